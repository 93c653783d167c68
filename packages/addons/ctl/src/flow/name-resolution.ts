/**
 * A connection to a name starts with a DNS query, which policy can deny although it allows the connection itself.
 * The verdict stays that of the connection, because a client may know the address already.
 */
import { CLUSTER_DNS, exampleDnsServer, exampleFlow, Replayer } from "@bulrush/analysis/replay";
import { formatAddress, isHostCidr, parseAddress, parseCidr } from "@bulrush/ip";
import { SERVICE_ACCOUNT_LABEL, type WorkloadEndpoint } from "@bulrush/model";
import { decidedBy, type Flow, type FlowText, type FlowVerdict, parseFlow } from "@bulrush/verdict";
import type { StateExplainer } from "./explain-input.ts";

const DNS_SERVICE = `${CLUSTER_DNS.namespace}/${CLUSTER_DNS.service}`;
/** Matches `node:NAME`, and kubectl's forms such as `nodes/NAME` and `no/NAME`. */
const NODE_REFERENCE = /^(?:no|nodes?)[:/]/;
const DOTTED_NAME = /^[^/:]+\.[^/:]+$/;
const QUERY = { protocol: "udp", port: 53 } as const;

/**
 * Returns why the source of a flow cannot resolve its destination. Returns undefined if it can, if the destination is
 * not a DNS name, or if the state does not tell.
 *
 * @param to The destination as the user wrote it.
 * @param service The Service that `to` stands for, if any.
 */
export function whyUnresolvable(
  flow: Flow,
  to: unknown,
  service: string | undefined,
  explainer: StateExplainer,
): string | undefined {
  const name = String(to);
  if (parseAddress(name) !== undefined || NODE_REFERENCE.test(name)) return undefined;
  const isName = service !== undefined || DOTTED_NAME.test(name);
  if (!isName || !("workload" in flow.source)) return undefined;
  const pod = flow.source.workload;
  const isDnsHidden = explainer.unread?.outside?.includes(CLUSTER_DNS.namespace) === false;
  const cause = isDnsHidden ? denialAtClient(pod, explainer) : denialOnPath(pod, explainer);
  if (cause === undefined || reachesOtherResolver(pod, explainer)) return undefined;
  return `${pod} cannot resolve ${name}, because it cannot reach cluster DNS: ${cause}. Allow UDP and TCP port 53`;
}

/** Returns the cause if policy denies a pod's query at every server of cluster DNS. */
function denialOnPath(pod: string, explainer: StateExplainer): string | undefined {
  const targets = explainer.targets({ from: pod, to: `service:${DNS_SERVICE}`, ...QUERY });
  const verdicts = "problem" in targets ? [] : targets.flows.map((each) => verdictOf(each, explainer));
  const [first] = verdicts;
  if (first === undefined || verdicts.some((each) => each?.verdict !== "deny")) return undefined;
  const direction = first.egress?.verdict === "deny" ? "egress" : "ingress";
  const side = first[direction];
  if (side?.verdict !== "deny") return "denied at a host endpoint";
  return `${direction} denied by ${decidedBy(side, direction) || "default"}`;
}

/**
 * Returns the cause if a pod's egress policy denies its query. A tenant may not read the DNS pods, so the destination
 * is an example pod with their conventional label.
 */
function denialAtClient(pod: string, { updates }: StateExplainer): string | undefined {
  const update = updates.find(({ key }) => key.type === "WorkloadEndpoint" && key.workload === pod);
  if (update === undefined) return undefined;
  const { labels } = update.value as WorkloadEndpoint;
  const [namespace = "", name = ""] = pod.split("/");
  const serviceAccount = labels.get(SERVICE_ACCOUNT_LABEL) ?? "default";
  const client = { namespace, name, serviceAccount, address: "", labels: Object.fromEntries(labels) };
  const server = exampleDnsServer(CLUSTER_DNS.namespace, Object.fromEntries([CLUSTER_DNS.label]));
  const query = exampleFlow("egress", { kind: "workload", ...client }, server, QUERY);
  const { verdict, by } = new Replayer({ updates }).replay(query);
  return verdict === "deny" ? by : undefined;
}

/** Returns whether a pod may query a single address that a rule lists for DNS, such as that of a node-local cache. */
function reachesOtherResolver(pod: string, explainer: StateExplainer): boolean {
  const rules = [...explainer.core.state.policies.values()].flatMap(({ policy }) => policy.outbound_rules);
  const dnsRules = rules.filter(({ dst_ports }) => dst_ports?.some(({ first }) => first === QUERY.port));
  const networks = new Set(dnsRules.flatMap(({ dst_net = [] }) => dst_net));
  const clusterIps = explainer.core.state.services.get(DNS_SERVICE)?.cluster_ips ?? [];
  const addresses = [...networks]
    .flatMap((text) => parseCidr(text) ?? [])
    .filter(isHostCidr)
    .map(formatAddress)
    // kube-proxy replaces the Service's address before policy sees it, so a rule for that address is a common mistake.
    .filter((address) => !clusterIps.includes(address));
  return addresses.some((to) => verdictOf({ from: pod, to, ...QUERY }, explainer)?.verdict === "allow");
}

function verdictOf(text: FlowText, explainer: StateExplainer): FlowVerdict | undefined {
  const parsed = parseFlow(text, explainer.ends);
  return "problem" in parsed ? undefined : explainer.explain(parsed.flow);
}
