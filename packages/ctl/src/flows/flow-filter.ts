import { containsAddress, parseAddress, parseCidr } from "@bulrush/ip";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import { parsePortOption } from "../cli/option-values.ts";
import { usageError } from "../errors.ts";

export type FilteredFlow = Pick<DeniedFlowView, "source" | "destination" | "port" | "policy" | "verdict"> & {
  readonly node?: string;
};
type End = FilteredFlow["source"];
type Predicate<T> = (value: T) => boolean;

export const FILTER_OPTIONS: readonly OptionSpec[] = [
  {
    name: "namespace",
    short: "n",
    value: "NAMESPACE",
    doc: "Select flows from or to this namespace. Default: that of the kubeconfig's context.",
  },
  { name: "all-namespaces", short: "A", doc: "Select flows of all namespaces, and of nodes." },
  {
    name: "pod",
    value: "PEER",
    doc: "Select flows from or to PEER: [NAMESPACE/]NAME, node:NAME, an IP address or a CIDR. NAME also selects the pods whose names start with NAME-.",
  },
  { name: "from", value: "PEER", doc: "Select flows from PEER." },
  { name: "to", value: "PEER", doc: "Select flows to PEER." },
  { name: "port", value: "PORT", doc: "Select flows to this destination port." },
  { name: "policy", value: "NAME", doc: "Select flows that a rule of the policy [NAMESPACE/]NAME decided." },
  { name: "verdict", value: "VERDICT", doc: "Select flows with this verdict: deny or log.", choices: ["deny", "log"] },
  { name: "node", value: "NAME", doc: "Select flows that this node reported." },
];

/** Returns whether an option names a namespace or an address, so that the default namespace must not hide its flows. */
export function hasOwnScope(args: Arguments): boolean {
  const peers = ["pod", "from", "to"].flatMap((name) => args.all(name));
  return (
    args.has("node") ||
    [...peers, ...args.all("policy")].some((text) => text.includes("/") || parseAddress(text) !== undefined)
  );
}

/** Parses the filters other than the namespace. A flow must match every option, and any value of a repeated option. */
export function flowFilter(args: Arguments): Predicate<FilteredFlow> {
  const ports = args.all("port").map(parsePortOption);
  for (const text of args.all("verdict"))
    if (text !== "deny" && text !== "log") throw usageError(`--verdict ${text} is neither deny nor log`);
  const selects = (option: string, matches: Predicate<string>): boolean =>
    !args.has(option) || args.all(option).some(matches);
  return ({ source, destination, node, policy, port, verdict }) =>
    selects("pod", (text) => [source, destination].some(peerFilter(text))) &&
    selects("from", (text) => peerFilter(text)(source)) &&
    selects("to", (text) => peerFilter(text)(destination)) &&
    selects("node", (text) => node === text) &&
    selects("policy", (text) => `/${policy}`.endsWith(`/${text}`)) &&
    selects("port", () => ports.some((wanted) => port === wanted)) &&
    selects("verdict", (text) => verdict === text);
}

/** Returns whether either end of a flow is in `namespace`. Undefined means all namespaces. */
export function isInNamespace({ source, destination }: FilteredFlow, namespace: string | undefined): boolean {
  return namespace === undefined || source.namespace === namespace || destination.namespace === namespace;
}

function peerFilter(text: string): Predicate<End> {
  const cidr = parseCidr(text) ?? parseCidr(`${text}/${text.includes(":") ? 128 : 32}`);
  return ({ address, namespace, name }) => {
    if (cidr === undefined)
      return name !== null && `${text.includes("/") ? `${namespace}/` : ""}${name}-`.startsWith(`${text}-`);
    const parsed = parseAddress(address);
    return parsed !== undefined && containsAddress(cidr, parsed);
  };
}
