import {
  addFlows,
  endsOf,
  type FlowDenial,
  type FlowGap,
  flowKey,
  type FlowPeer,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  matchesQuery,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { type AccessReviewer, httpError, type UserInfo } from "@bulrush/server-runtime";
import { withPolicyVerdict } from "../record/denials/episode.ts";

/** Reads the record. With `readable`, it reads only the flows that were recorded at the pods of these namespaces. */
type Read = (query: FlowQuery, readable?: ReadonlySet<string>) => Promise<FlowRecord>;

/**
 * Namespaces that a tenant's query may name. A query with more gets HTTP 403. Separately, access is reviewed for this
 * many namespaces in the answer, and further ones that the query did not name count as forbidden.
 */
const MAX_REVIEWS = 200;
/** Every pod knows these Services. */
const PUBLIC_SERVICES: ReadonlySet<string | undefined> = new Set(["default/kubernetes", "kube-system/kube-dns"]);
/** The message of a node's gap can name nodes, replicas and the traffic of other namespaces. */
const GAP_MESSAGES: Readonly<Record<FlowGap["kind"], string>> = {
  "not-recording": "A node was not recording",
  partial: "A node cannot see denied packets, domain names or untracked traffic",
  "lost-events": "A node lost events",
  "over-limit": "A node had more flows than it keeps",
  storage: "A node could not store flows",
  flood: "A node had more unanswered or denied flows than it keeps",
  truncated: "More flows match than fit in an answer; narrow the query",
};

/**
 * Returns undefined if `user` may read all namespaces, and otherwise `named`, which defaults to a ServiceAccount's own.
 *
 * @throws An error with HTTP status 403 unless the user may read the flows of each.
 */
export async function authorizedNamespaces(
  user: UserInfo,
  named: readonly string[],
  reviewer: Pick<AccessReviewer, "canReadFlows">,
): Promise<readonly string[] | undefined> {
  if (await reviewer.canReadFlows(user, undefined)) return undefined;
  const caller = user.username ?? "";
  const namespaces = named.length > 0 ? named : /^system:serviceaccount:([^:]*)/.exec(caller)?.slice(1);
  if (namespaces === undefined || namespaces.length > MAX_REVIEWS)
    throw httpError(403, `User ${caller} cannot read the flows of all namespaces; name a namespace`);
  for (const namespace of namespaces)
    if (!(await reviewer.canReadFlows(user, namespace)))
      throw httpError(
        403,
        `User ${caller} cannot read the flows of namespace "${namespace}": it may not list pods there`,
      );
  return namespaces;
}

/**
 * Answers a query with what `user` may read. The record is read only after the query has been authorized.
 *
 * @throws Like {@link authorizedNamespaces}.
 */
export async function queryAs(
  user: UserInfo,
  query: FlowQuery,
  reviewer: Pick<AccessReviewer, "canReadFlows">,
  read: Read,
  nowMs: number,
): Promise<FlowRecord> {
  const namespaces = await authorizedNamespaces(user, query.namespaces ?? [], reviewer);
  if (namespaces === undefined) return read(query);

  // The record would match `workload` against hidden names, which truncation or timing could then reveal.
  const { workload = "", ...nameless } = query;
  const record = await read({ ...nameless, namespaces }, new Set(namespaces));
  const readable = new Set<string | undefined>(namespaces);
  const peers = new Set(record.flows.flatMap(endsOf).flatMap(({ namespace }) => namespace ?? []));
  for (const namespace of peers.values().take(MAX_REVIEWS))
    if (await reviewer.canReadFlows(user, namespace)) readable.add(namespace);

  // Separate flows would show how many workloads a hidden peer stands for.
  const flows = new Map<string, RecordedFlow>();
  for (const flow of visibleFlows(record.flows, readable, nowMs)) {
    const key = `${flow.answered > 0} ${flowKey(flow)}`;
    if (matchesQuery(flow, { workload })) flows.set(key, addFlows(flows.get(key), flow));
  }
  const gaps = record.gaps
    .filter(({ namespace }) => namespace === undefined || readable.has(namespace))
    .map((gap) => ({ ...gap, node: "", message: gap.node === "" ? gap.message : GAP_MESSAGES[gap.kind] }));
  return {
    ...record,
    flows: [...flows.values()],
    gaps: [...new Map(gaps.map((gap) => [JSON.stringify(gap), gap])).values()],
    coverage: record.coverage.filter(({ namespace }) => readable.has(namespace)),
  };
}

/** Returns the flows as a user sees them who may read only these namespaces. */
export function visibleFlows(
  flows: readonly RecordedFlow[],
  readable: ReadonlySet<string | undefined>,
  nowMs: number,
): RecordedFlow[] {
  return flows.filter((flow) => readable.has(localEnd(flow).namespace)).map((flow) => redact(flow, readable, nowMs));
}

/** Removes the names in other namespaces. A decision names only policies of the flow's own namespace or the cluster. */
function redact(flow: RecordedFlow, readable: ReadonlySet<string | undefined>, nowMs: number): RecordedFlow {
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
  const visible = { ...(mayNameService && ends.destination.kind !== "hidden" ? flow : nameless), ...ends };
  return flow.denial === undefined ? visible : { ...visible, denial: redactDenial(flow.denial, ends, nowMs) };
}

/** Today's verdict for a hidden peer would let a tenant spell out that peer's labels, by editing its own policy. */
function redactDenial(
  denial: FlowDenial,
  ends: Pick<RecordedFlow, "source" | "destination">,
  nowMs: number,
): FlowDenial {
  if (!endsOf(ends).some(({ kind }) => kind === "hidden")) return denial;
  const changes = denial.changes.filter(({ side }) => side === undefined || ends[side].kind !== "hidden");
  return withPolicyVerdict({ ...denial, changes }, "unknown", nowMs);
}
