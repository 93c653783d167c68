/** The options that commands share: those that select a cluster, an installation and a node, and kubectl's aliases. */
import { pushAll } from "@bulrush/base";
import type { Arguments, Command, OptionSpec } from "./command.ts";
import type { CommandIo } from "./io.ts";

/** As in kubectl, every command accepts these, so that a shell alias can set them. */
export const KUBECONFIG_OPTIONS: readonly OptionSpec[] = [
  { name: "kubeconfig", value: "FILE", doc: "Kubeconfig file. Default: KUBECONFIG, or ~/.kube/config." },
  { name: "context", value: "NAME", doc: "Kubeconfig context. Default: the current context." },
];

/** Names the installation. A command that has no `-n` of its own also accepts `-n` for it. */
export const INSTALLATION_OPTION: OptionSpec = {
  name: "bulrush-namespace",
  value: "NAMESPACE",
  doc: "Namespace in which Bulrush is installed. Default: detected.",
};

/** Returns the `-n` option with its meaning in one command. */
export function namespaceOption(doc: string): OptionSpec {
  return { name: "namespace", short: "n", value: "NAMESPACE", doc };
}

const INSTALLATION_ALIAS = namespaceOption("Same as --bulrush-namespace.");

const NODE_OPTION: OptionSpec = {
  name: "node",
  value: "NAME",
  doc: "Run in the agent pod of this node, instead of on the local host.",
};

/** kubectl's other ways to name manifests, for every command with `-f PATH`. The parser adds their values to -f. */
const FILE_ALIASES: readonly OptionSpec[] = [
  {
    name: "kustomize",
    short: "k",
    value: "DIR",
    doc: "A Kustomize directory to build. Requires kustomize or kubectl.",
  },
  { name: "filename", value: "PATH", doc: "Same as -f.", isHidden: true },
  { name: "recursive", short: "R", doc: "Directories are always read recursively.", isHidden: true },
];

/** For the commands without an -A of their own, which cover all namespaces anyway. */
const ALL_NAMESPACES: OptionSpec = { name: "all-namespaces", short: "A", doc: "Has no effect.", isHidden: true };

/** Returns a command's own options, followed by those that this module adds. */
export function optionsOf({ options, nodeArguments }: Command): readonly OptionSpec[] {
  const all = [...options, ...(nodeArguments === undefined ? [] : [NODE_OPTION, INSTALLATION_OPTION])];
  const lacks = (option: OptionSpec): boolean => !all.some(({ name }) => name === option.name);
  if (all.includes(INSTALLATION_OPTION) && lacks(INSTALLATION_ALIAS)) all.push(INSTALLATION_ALIAS);
  if (all.some(({ name, value }) => name === "file" && value === "PATH")) pushAll(all, FILE_ALIASES);
  if (lacks(ALL_NAMESPACES)) all.push(ALL_NAMESPACES);
  return [...new Set([...all, ...KUBECONFIG_OPTIONS])];
}

/** Returns the namespace that the command line names as the installation's, if any. */
export function installationNamespace(args: Arguments): string | undefined {
  return args.get(INSTALLATION_OPTION.name) ?? (args.accepts(INSTALLATION_ALIAS) ? args.get("namespace") : undefined);
}

/** Returns whether the command line selects a Kubernetes cluster. */
export function namesCluster(args: Arguments): boolean {
  return KUBECONFIG_OPTIONS.some(({ name }) => args.has(name)) || installationNamespace(args) !== undefined;
}

/** Applies --kubeconfig and --context to the environment. They override every variable that selects another server. */
export function withKubeconfigOptions(args: Arguments, env: CommandIo["env"]): CommandIo["env"] {
  const kubeconfig = args.get("kubeconfig");
  const context = args.get("context");
  if (!kubeconfig && !context) return env;
  const overrides = Object.entries({
    DATASTORE_TYPE: "kubernetes",
    K8S_API_ENDPOINT: undefined,
    ...(kubeconfig && { KUBECONFIG: kubeconfig }),
    ...(context && { K8S_CURRENT_CONTEXT: context }),
  }).flatMap(([name, value]): [string, string | undefined][] => [
    [name, value],
    [`CALICO_${name}`, undefined],
  ]);
  const unset = { BULRUSH_DATASTORE_CONFIG: undefined, KUBERNETES_SERVICE_HOST: undefined };
  return { ...env, ...unset, ...Object.fromEntries(overrides) };
}
