import type { CommandEntry } from "../cli/command.ts";

type Groups = Readonly<Record<string, readonly Omit<CommandEntry, "group" | "menu">[]>>;

const MAIN: Groups = {
  Fleet: [
    {
      name: "status",
      summary: "Show the health of all Typhas and agents",
      load: async () => (await import("../fleet/status.ts")).status,
    },
    {
      name: "console",
      summary: "Open the web console",
      load: async () => (await import("../console/console.ts")).consoleCommand,
    },
    {
      name: "flows",
      summary: "Show recorded connections and their verdicts",
      load: async () => (await import("../flows/flows.ts")).flows,
    },
    {
      name: "wait",
      summary: "Wait until every node enforces the given manifests",
      load: async () => (await import("../fleet/wait.ts")).wait,
    },
    {
      name: "pause",
      summary: "Stop enforcing policy, on some nodes or on all",
      load: async () => (await import("../pause/pause.ts")).pause,
    },
    {
      name: "resume",
      summary: "Enforce policy again after a pause",
      load: async () => (await import("../pause/pause.ts")).resume,
    },
    {
      name: "limits",
      summary: "Check, plan or change Typha's connection limit",
      load: async () => (await import("../limits/limits.ts")).limits,
    },
    {
      name: "diagnostics",
      summary: "Write a support bundle without secrets",
      load: async () => (await import("../diagnostics/diagnostics.ts")).diagnostics,
    },
    {
      name: "preflight",
      summary: "Check a cluster or node before an install or a migration",
      load: async () => (await import("../preflight/preflight.ts")).preflight,
    },
  ],
  Policy: [
    {
      name: "validate",
      summary: "Validate manifests and report errors by file and field",
      load: async () => (await import("./validate.ts")).validate,
    },
    {
      name: "explain",
      summary: "Show whether a connection is allowed and which rule decides",
      load: async () => (await import("./explain.ts")).explain,
    },
    {
      name: "test",
      summary: "Test policy against a file of expected verdicts",
      load: async () => (await import("./test.ts")).testCommand,
    },
    {
      name: "diff",
      summary: "Show which connections a policy change would allow or deny",
      load: async () => (await import("./diff.ts")).diff,
    },
    {
      name: "connectivity",
      summary: "Show who may reach whom on which ports",
      load: async () => (await import("../connectivity/connectivity.ts")).connectivity,
    },
    {
      name: "suggest",
      summary: "Draft NetworkPolicies from recorded connections",
      load: async () => (await import("../flows/suggest.ts")).suggest,
    },
    {
      name: "rules",
      summary: "List unused rules, or map rule numbers to manifests",
      load: async () => (await import("./rules.ts")).rules,
    },
  ],
  Resources: [
    {
      name: "get",
      summary: "List resources in the datastore",
      load: async () => (await import("./get.ts")).get,
    },
    {
      name: "apply",
      summary: "Create or update resources in the datastore",
      load: async () => (await import("./apply.ts")).apply,
    },
    {
      name: "confirm",
      summary: "Make the changes of apply --confirm-within permanent",
      load: async () => (await import("./confirm.ts")).confirm,
    },
    {
      name: "rollback",
      summary: "Undo the changes of apply --confirm-within now",
      load: async () => (await import("./confirm.ts")).rollback,
    },
    {
      name: "delete",
      summary: "Delete resources from the datastore",
      load: async () => (await import("./delete.ts")).deleteCommand,
    },
  ],
  Other: [
    {
      name: "version",
      summary: "Show the version of bulrushctl",
      load: async () => (await import("./version.ts")).version,
    },
    {
      name: "completion",
      summary: "Print a shell completion script",
      load: async () => (await import("../cli/completion.ts")).completion,
    },
  ],
};

const DEBUG: Groups = {
  "Node (this host, or --node NAME)": [
    {
      name: "endpoints",
      summary: "List this node's endpoints and their policies",
      load: async () => (await import("../agent/endpoints.ts")).endpoints,
    },
    {
      name: "drift",
      summary: "Show drift between the desired and actual kernel state",
      load: async () => (await import("../agent/drift.ts")).drift,
    },
    {
      name: "counters",
      summary: "Show per-rule packet counters on this node",
      load: async () => (await import("./counters.ts")).counters,
    },
    {
      name: "dns",
      summary: "List the addresses that pods on this node have resolved",
      load: async () => (await import("../agent/dns.ts")).dns,
    },
    {
      name: "shadow",
      summary: "Show connections on this node that an agent in shadow mode would deny",
      load: async () => (await import("../agent/shadow.ts")).shadow,
    },
  ],
  "Policy internals": [
    {
      name: "selector",
      summary: "Match, format or identify a label selector",
      load: async () => (await import("./selector.ts")).selector,
    },
    {
      name: "convert",
      summary: "Convert manifests to internal key-value pairs",
      load: async () => (await import("./convert.ts")).convert,
    },
    {
      name: "calc",
      summary: "Show the calculation graph's dataplane messages for one host",
      load: async () => (await import("./calc.ts")).calc,
    },
    {
      name: "render",
      summary: "Show the nftables ruleset of one host",
      load: async () => (await import("./render.ts")).render,
    },
    {
      name: "watch",
      summary: "Stream updates from Typha",
      load: async () => (await import("../stream/watch.ts")).watch,
    },
  ],
};

const HIDDEN: Groups = {
  Hooks: [
    {
      name: "initialize",
      summary: "Create the ClusterInformation and built-in tiers in a datastore",
      load: async () => (await import("./initialize.ts")).initialize,
    },
    {
      name: "cleanup-nodes",
      summary: "Run bulrush-agent cleanup on every node after an uninstall",
      load: async () => (await import("../install/cleanup-nodes.ts")).cleanupNodes,
    },
    {
      name: "serve-probe",
      summary: "Run a probe pod for helm test",
      load: async () => (await import("../install/serve-probe.ts")).serveProbe,
    },
  ],
};

function entriesOf(groups: Groups, menu: CommandEntry["menu"]): readonly CommandEntry[] {
  return Object.entries(groups).flatMap(([group, entries]) => entries.map((entry) => ({ ...entry, group, menu })));
}

/** All subcommands, in the order that the help lists them. */
export const COMMANDS: readonly CommandEntry[] = [
  ...entriesOf(MAIN, "main"),
  ...entriesOf(DEBUG, "debug"),
  ...entriesOf(HIDDEN, "hidden"),
];
