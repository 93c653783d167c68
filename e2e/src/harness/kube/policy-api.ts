import { join } from "node:path";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { TOOLS_DIRECTORY } from "./binaries.ts";

/** Directory of the Go module that pins the version of sigs.k8s.io/network-policy-api. */
export const POLICY_API_MODULE: string = join(TOOLS_DIRECTORY, "cluster-policy");

/**
 * Downloads sigs.k8s.io/network-policy-api and returns its read-only directory. The default version is the pinned one.
 */
export async function policyApiDirectory(version?: string): Promise<string> {
  // Outside a module, Go does not record another version in go.sum.
  const go = execa({ cwd: version === undefined ? POLICY_API_MODULE : "/", env: goEnvironment(), timeout: 120_000 });
  const module = ["sigs.k8s.io/network-policy-api", ...(version === undefined ? [] : [version])].join("@");
  const { stdout } = await go`go mod download -json ${module}`;
  return (JSON.parse(stdout) as { Dir: string }).Dir;
}
