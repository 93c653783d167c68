import { containsCidr, parseCidr } from "@bulrush/ip";
import { flowQuery } from "@bulrush/proto/admin";
import {
  connectionsOf,
  type FlowPeer,
  type FlowQuery,
  networkOf,
  peerName,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { qualifiedEnd } from "@bulrush/verdict";
import { namespaceOption } from "../cli/cluster-options.ts";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import { parseChoice, parsePortOption } from "../cli/option-values.ts";
import { usageError } from "../errors.ts";

const VERDICTS = flowQuery.entries.verdict.wrapped.options;
const ENDS = { workload: ["source", "destination"], from: ["source"], to: ["destination"] } as const;

export const FILTER_OPTIONS: readonly OptionSpec[] = [
  namespaceOption("Select flows from or to this namespace. Default: that of the kubeconfig's context."),
  { name: "all-namespaces", short: "A", doc: "Select flows of all namespaces, and of nodes." },
  {
    name: "workload",
    value: "PEER",
    doc: "Select flows from or to PEER: [NAMESPACE/]NAME, TYPE/NAME as in deploy/web, svc/db or node/a, a domain name, an IP address or a CIDR. pod/NAME stands for the pod's workload.",
  },
  { name: "from", value: "PEER", doc: "Select flows from PEER." },
  { name: "to", value: "PEER", doc: "Select flows to PEER." },
  { name: "port", value: "PORT", doc: "Select flows to this target port or Service port." },
  { name: "policy", value: "NAME", doc: "Select flows that the policy [NAMESPACE/]NAME decided or logged." },
  {
    name: "verdict",
    value: "VERDICT",
    doc: `Select flows by verdict: ${VERDICTS.join(", ")}. staged-deny is allowed now, and denied once staged policies are enforced.`,
    choices: VERDICTS,
  },
  { name: "node", value: "NAME", doc: "Select flows whose latest connection in the period this node recorded." },
];

export interface FlowFilter {
  /** The conditions that the nodes evaluate. */
  readonly query: FlowQuery;
  /** Applies the other conditions to their answer. */
  readonly select: (flows: readonly RecordedFlow[]) => RecordedFlow[];
}

/**
 * Parses {@link FILTER_OPTIONS}. A flow must match every option. Throws CTL_USAGE for an invalid value.
 *
 * @param defaultNamespace Applies unless an option names a namespace, a node or an address.
 */
export function flowFilter(args: Arguments, defaultNamespace: string | undefined): FlowFilter {
  for (const { name, value } of FILTER_OPTIONS)
    if (value !== undefined && name !== "namespace" && name !== "port" && args.all(name).length > 1)
      throw usageError(`--${name} cannot be repeated`);
  const ports = args.all("port").map(parsePortOption);
  const node = args.get("node");
  const policy = args.get("policy");
  const [verdict] = args.all("verdict").map((text) => parseChoice("verdict", text, VERDICTS));
  const selected = args.has("all-namespaces") ? undefined : (args.get("namespace") ?? defaultNamespace);
  const peers = Object.entries(ENDS).flatMap(([option, ends]) =>
    args.all(option).map((text) => ({ ends, ...peerFilter(text, selected) })),
  );
  const hasOwnScope = node !== undefined || policy?.includes("/") === true || peers.some((peer) => peer.hasOwnScope);
  const namespace = hasOwnScope && !args.has("namespace") ? undefined : selected;
  const workload = peers.find((peer) => peer.workload !== undefined)?.workload;
  const matches = (flow: RecordedFlow): boolean =>
    peers.every((peer) => peer.ends.some((end) => peer.matches(flow[end], end === "destination" ? flow : {}))) &&
    (ports.length === 0 || ports.some((port) => port === flow.port || port === flow.service?.port));
  return {
    query: {
      ...(namespace && { namespaces: [namespace] }),
      ...(workload && { workload }),
      ...(node && { node }),
      ...(policy && { policy }),
      // A source's node also allows what the destination's node denies, so "allow" depends on the flows of both.
      ...(verdict && verdict !== "allow" && { verdict }),
    },
    // Both ends of a connection are kept, although only the source's flow has the Service.
    select: (all) =>
      connectionsOf(all)
        .filter(({ flows, allowed, denied }) => flows.some(matches) && (verdict !== "allow" || allowed > 0 || !denied))
        .flatMap(({ flows }) => flows.filter(({ decision }) => verdict !== "allow" || decision.verdict === "allow"))
        .sort((a, b) => b.lastMs - a.lastMs),
  };
}

interface PeerFilter {
  readonly hasOwnScope: boolean;
  /** The same condition for a query, if it has one. */
  readonly workload?: string;
  readonly matches: (end: FlowPeer, via: Pick<RecordedFlow, "service" | "domain">) => boolean;
}

function peerFilter(text: string, namespace: string | undefined): PeerFilter {
  const cidr = parseCidr(text) ?? parseCidr(`${text}/${text.includes(":") ? 128 : 32}`);
  if (cidr !== undefined) {
    const contains = (address = ""): boolean => {
      const parsed = parseCidr(address);
      return parsed !== undefined && (containsCidr(cidr, parsed) || containsCidr(parsed, cidr));
    };
    return { hasOwnScope: true, matches: (end, { service }) => contains(networkOf(end)) || contains(service?.address) };
  }
  const qualified = text.includes("/") ? String(qualifiedEnd(text, namespace ?? "*", () => false)) : text;
  const name = qualified.replace(/^(?:service:)?(?:\*\/)?/, "");
  const hasOwnScope = name.startsWith("node:") || (qualified === text && text.includes("/"));
  const isNamed = (id = ""): boolean => `/${id}`.endsWith(`/${name}`);
  if (qualified.startsWith("service:")) return { hasOwnScope, matches: (_, { service }) => isNamed(service?.name) };
  if (/^(?:po|pods?)\//.test(text)) {
    // The record keeps only the name of a workload's latest pod.
    const owners = [name, name.replace(/-(?:\d+|\w{5})$/, ""), name.replace(/-[\db-df-hj-np-tv-z]+-\w{5}$/, "")];
    return { hasOwnScope, matches: (end) => owners.includes(end.name) || owners.includes(peerName(end)) };
  }
  return {
    hasOwnScope,
    workload: name,
    matches: (end, { domain }) => [end.name, peerName(end), domain].includes(name),
  };
}
