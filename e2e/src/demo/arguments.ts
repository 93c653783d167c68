import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { REPOSITORY } from "../harness/paths.ts";

const DEMO_DATASTORES = ["file", "kubernetes", "etcdv3"] as const;
export type DemoDatastore = (typeof DEMO_DATASTORES)[number];

export interface DemoArguments {
  readonly once: boolean;
  readonly json: boolean;
  /** Path of the manifest file or directory. */
  readonly path: string;
  /** True if the demo shows its two parts with the sample, instead of running the manifests as they are. */
  readonly hasStory: boolean;
  /** The datastore that Typha reads. Kubernetes and etcd are populated from the manifests. */
  readonly datastore: DemoDatastore;
}

export const DEMO_HELP = `Usage: npm start -- [--once] [-f PATH] [-o json] [--datastore file|kubernetes|etcdv3]

Run a small cluster on this machine, with three Typhas, the manager and one agent per node. Each Node, Pod and workload
in the manifests becomes a network namespace, and each pod listens on its containerPorts.

The first part shows the fan-out. It adds 58 Nodes with simulated agents to a copy of e2e/demo, and shows each Typha's
connections and limit. It then adds a policy, kills a Typha, and starts it again.

The second part observes the traffic of the namespace shop, drafts its policies, checks them, applies them with a
deadline and confirms them. It also tests every connection between pods, and compares it with 'bulrushctl explain'.

Afterward, edit a manifest to see the updated table and the propagation latency. Type 1, 2 or 3 and press Enter to kill
or start that Typha. The console is at http://localhost:9087/, and bulrushctl finds the demo without flags.

The demo does not change the host's network. Root is not required if unprivileged user namespaces are enabled. If
namespaces are not available, all agents are simulated, and the verdicts are computed, not probed.

Options:
  -f, --file PATH     Run the manifests in this file or directory as they are, instead of the two parts.
      --once          Exit after the first run. The exit code is 0 if there are connections and all match 'explain'.
  -o, --output json   Print the results as JSON. The last line is {"probed":true,"flows":[...]}.
      --datastore T   Use the file (default), kubernetes or etcdv3 datastore. The last two start a real kube-apiserver
                      or etcd, run the manifests as they are, and require 'npm run setup:kube'.
  -h, --help          Show this help.
`;

/** Parses the command line. Returns "help" for --help, or `{ error }` for invalid arguments. */
export function parseDemoArguments(args: readonly string[]): DemoArguments | "help" | { readonly error: string } {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        file: { type: "string", short: "f" },
        once: { type: "boolean", default: false },
        output: { type: "string", short: "o" },
        datastore: { type: "string", default: "file" },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    if (values.help) return "help";
    if (values.output !== undefined && values.output !== "json") return { error: `Unknown output '${values.output}'` };
    const datastore = DEMO_DATASTORES.find((name) => name === values.datastore);
    if (datastore === undefined) return { error: `Unknown datastore '${values.datastore}'` };
    // npm runs scripts in the repository root, so resolve relative paths against the user's directory (INIT_CWD).
    const base = process.env["INIT_CWD"] ?? process.cwd();
    const path = values.file === undefined ? join(REPOSITORY, "e2e", "demo") : resolve(base, values.file);
    if (!existsSync(path)) return { error: `No such file or directory: '${path}'` };
    const hasStory = values.file === undefined && datastore === "file";
    return { once: values.once, json: values.output === "json", path, hasStory, datastore };
  } catch (error) {
    return { error: (error as Error).message };
  }
}
