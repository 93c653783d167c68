import {
  DEFAULT_FLOW_LIMIT,
  type FlowGap,
  type FlowPeer,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  matchesQuery,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { httpError, type UserInfo } from "@bulrush/server";
import type { FlowAccess } from "./flow-access.ts";
import { FlowMerger } from "./flow-merger.ts";
import { inTurns, type NextTurn } from "./turns.ts";

/** The number of namespaces for which one query asks the API server. Any others count as forbidden. */
const MAX_REVIEWS = 200;
/** Every pod knows these Services. */
const PUBLIC_SERVICES: ReadonlySet<string | undefined> = new Set(["default/kubernetes", "kube-system/kube-dns"]);
/** The message of a gap can name nodes, replicas and the traffic of other namespaces. */
const GAP_MESSAGES: Readonly<Record<FlowGap["kind"], string>> = {
  "not-recording": "A node was not recording",
  partial: "A node cannot see denied packets, domain names or untracked traffic",
  "lost-events": "A node lost events",
  "over-limit": "A node had more flows than it keeps",
  storage: "A node could not store flows",
  "no-answer": "Some nodes did not answer",
  truncated: "More flows match than fit in an answer; narrow the query",
};

/**
 * Answers a query with what `user` may read.
 *
 * @throws An error with HTTP status 403 if the query names a namespace that the user may not read. A
 *   ServiceAccount that names none must be able to read its own.
 */
export async function queryAs(
  user: UserInfo,
  query: FlowQuery,
  access: FlowAccess,
  nextTurn: NextTurn,
): Promise<FlowRecord> {
  const caller = user.username ?? "";
  if (await access.canRead(user, undefined)) return access.query(query, { caller });
  // Any pod can get a token, which alone must not put every node to work.
  const home = /^system:serviceaccount:([^:]*)/.exec(caller)?.slice(1) ?? [];
  for (const namespace of query.namespaces?.length ? query.namespaces : home)
    if (!(await access.canRead(user, namespace)))
      throw httpError(
        403,
        `User ${caller} cannot read the flows of namespace "${namespace}": it may not list pods there`,
      );

  // With a small limit, truncation would show whether a filter matches a hidden name.
  const record = await access.query({ ...query, limit: Math.max(query.limit ?? 0, DEFAULT_FLOW_LIMIT) }, { caller });
  const merger = new FlowMerger(query, record.toMs);
  const ends = record.flows.flatMap(({ source, destination }) => [source, destination]);
  const mentioned = new Set([...ends, ...record.gaps].flatMap(({ namespace }) => namespace ?? []));
  if (mentioned.size > MAX_REVIEWS && !query.namespaces?.length)
    throw httpError(403, `User ${caller} cannot read the flows of all namespaces; name a namespace`);
  const readable = new Set<string | undefined>(query.namespaces);
  for (const namespace of mentioned.values().take(MAX_REVIEWS))
    if (await access.canRead(user, namespace)) readable.add(namespace);

  for await (const flows of inTurns(record.flows, nextTurn))
    for (const flow of visibleFlows(flows, readable)) if (matchesQuery(flow, query)) merger.addFlow(flow);
  const gaps = record.gaps
    .filter(({ namespace }) => namespace === undefined || readable.has(namespace))
    .map((gap) => ({ ...gap, node: "", message: GAP_MESSAGES[gap.kind] }));
  for (const gap of new Map(gaps.map((each) => [JSON.stringify(each), each])).values()) merger.addGap(gap);
  merger.addEnd(record);
  return merger.finish();
}

/** Returns the flows as a user sees them who may read only these namespaces. */
export function visibleFlows(
  flows: readonly RecordedFlow[],
  readable: ReadonlySet<string | undefined>,
): RecordedFlow[] {
  return flows.filter((flow) => readable.has(localEnd(flow).namespace)).map((flow) => redact(flow, readable));
}

/** Removes the names in other namespaces. A decision names only policies of the flow's own namespace or the cluster. */
function redact(flow: RecordedFlow, readable: ReadonlySet<string | undefined>): RecordedFlow {
  const hide = (peer: FlowPeer): FlowPeer => {
    const { namespace, labels } = peer;
    const isClusterDns = namespace === "kube-system" && labels?.["k8s-app"] === "kube-dns";
    if (namespace === undefined || readable.has(namespace) || isClusterDns) return peer;
    return { kind: "hidden", name: "", namespace, address: "" };
  };
  const ends = { source: hide(flow.source), destination: hide(flow.destination) };
  const { service, domain: _domain, domainReason: _reason, ...nameless } = flow;
  const name = service?.name;
  const mayNameService = name === undefined || PUBLIC_SERVICES.has(name) || readable.has(name.split("/")[0]);
  return { ...(mayNameService && ends.destination.kind !== "hidden" ? flow : nameless), ...ends };
}
