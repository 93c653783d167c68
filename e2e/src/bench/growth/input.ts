import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { admit, appPods, calicoObject, NAMESPACE, times } from "./resources.ts";
import type { Shape } from "./shapes.ts";

/** The files of one shape at one size. */
export interface Input {
  readonly resources: readonly Resource[];
  /** The directory that holds the others, and the state and logs of the daemons. */
  readonly directory: string;
  /** The directory of manifests, which is also the datastore. */
  readonly manifests: string;
  /** A new Kubernetes policy, for `diff`. */
  readonly change: string;
  /** A new Calico policy that selects nothing, for the commands that write to the datastore. */
  readonly addition: string;
  readonly tests: string;
}

export function writeInput(directory: string, shape: Shape, size: number): Input {
  const { make, resourcesPerFile = 2000, isTestCount } = shape;
  const resources = make(size);
  const manifests = join(directory, "manifests");
  mkdirSync(manifests, { recursive: true });
  for (let i = 0; i < resources.length; i += resourcesPerFile)
    writeManifest(join(manifests, `f${i}.json`), resources.slice(i, i + resourcesPerFile));
  const change = join(directory, "change.json");
  writeManifest(change, [admit("new", "a0", [appPods("a1")], 64_000)]);
  const addition = join(directory, "addition.json");
  writeManifest(addition, [calicoObject("GlobalNetworkPolicy", "new", { selector: "has(nobody)" })]);
  const tests = join(directory, "tests.json");
  const flow = { from: `${NAMESPACE}/p1`, to: `${NAMESPACE}/p0`, expect: "deny" };
  const cases = times(isTestCount ? size : 10, (i) => ({ ...flow, port: 20_000 + i }));
  writeFileSync(tests, JSON.stringify({ tests: cases }));
  return { resources, directory, manifests, change, addition, tests };
}
