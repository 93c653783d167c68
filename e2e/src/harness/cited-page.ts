import { execa } from "execa";

/** Bulrush does not know this setting, so `preflight` cites the page about configuration. */
const UNKNOWN_SETTING = `apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata:
  name: default
  annotations: { config.projectcalico.org/NoSuchSetting: "1" }
spec: {}
`;

/** Makes the `bulrushctl` at `executable` cite a page of the documentation, and returns its link. */
export async function citedPage(executable: string): Promise<string | undefined> {
  const { stdout } = await execa(executable, ["preflight", "-f", "-"], { input: UNKNOWN_SETTING });
  return /\S+\.md\b/.exec(stdout)?.[0];
}
