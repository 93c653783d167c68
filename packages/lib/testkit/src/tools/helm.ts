import { execa } from "execa";
import { CHART } from "./paths.ts";
import { helmBinary } from "./programs.ts";

/** Returns the output of `helm template`, by default for kube-system. Rejects with execa's error if Helm fails. */
export async function template(
  args: readonly string[],
  helm: () => Promise<string> = helmBinary,
  chart: string = CHART,
): Promise<string> {
  const defaults = ["--namespace=kube-system", "--kube-version=1.30.0"];
  return (await execa(await helm(), ["template", "bulrush", chart, ...defaults, ...args])).stdout;
}
