/** The flow record as agents upload it and the manager serves it. See docs/design/flows.md. */
import * as v from "valibot";
import { count } from "../admin/schemas.ts";
import { doc, type Infer } from "../schema.ts";

const optionalText = (description: string) => v.exactOptional(doc(v.string(), description));
const unixMs = v.pipe(count, v.maxValue(8.64e15), v.description("Unix milliseconds."));
const labels = v.record(v.string(), v.string());

const flowPeer = v.object({
  kind: doc(
    v.picklist(["workload", "node", "external", "unknown", "hidden"]),
    "A node is also a host-network pod or a host endpoint. An unknown address may have been a pod's. A hidden peer is a workload in a namespace that the caller may not read.",
  ),
  name: doc(
    v.string(),
    "The pod's owner, such as its Deployment, or the node, or else the address, or the network of summed outside peers. Empty if hidden.",
  ),
  namespace: optionalText("Of a workload or a hidden peer."),
  address: doc(v.string(), "In a recent connection. Empty if hidden."),
  pod: optionalText("In that connection."),
  node: optionalText("Where that pod ran."),
  labels: v.exactOptional(doc(labels, "That pod's own labels, as in its metadata.")),
  otherLabels: v.exactOptional(
    doc(v.array(labels), "Those of the workload's other pods in this flow: other roles, and versions that still run."),
  ),
  namespaceLabels: v.exactOptional(labels),
  serviceAccount: v.exactOptional(v.string()),
  ports: v.exactOptional(
    doc(v.array(v.object({ name: v.string(), protocol: v.string(), port: count })), "That pod's named ports."),
  ),
  isApiServer: v.exactOptional(doc(v.literal(true), "Set for a present endpoint of the Service default/kubernetes.")),
});
/** One end of a flow, as of the time of the flow. */
export type FlowPeer = Infer<typeof flowPeer>;

const decision = v.object({
  verdict: v.picklist(["allow", "deny"]),
  tier: v.string(),
  policy: doc(v.string(), "KIND/NAMESPACE/NAME, KIND/NAME or profile/NAME. Empty if no policy's rule decided."),
  rule: doc(v.nullable(count), "The zero-based index after conversion."),
  by: doc(v.string(), 'The cause in words, such as "NetworkPolicy shop/db ingress[0]". Empty if unknown.'),
  builtIn: optionalText("The name of the built-in rule that dropped the packets, if no policy denied them."),
  isolatedBy: v.exactOptional(doc(v.array(v.string()), "For a default deny, the policies that select the endpoint.")),
});
export type FlowDecision = Infer<typeof decision>;

const denialChange = v.object({
  kind: v.picklist(["policy", "labels"]),
  side: v.exactOptional(doc(v.picklist(["source", "destination"]), "The end whose pod or namespace got other labels.")),
  atMs: v.exactOptional(unixMs),
  message: doc(v.string(), 'For example, "NetworkPolicy shop/db was updated".'),
});
/** A change of the deciding policy, or of an end's labels, that preceded a denial. */
export type DenialChange = Infer<typeof denialChange>;

const denial = v.object({
  state: doc(
    v.picklist(["ongoing", "idle", "fixed"]),
    "The state now, whatever the query's period. An idle denial is not known to be fixed, but had no attempt for five minutes.",
  ),
  startMs: doc(unixMs, "The first denial since the connection last worked or was long unused. May precede the period."),
  lastMs: doc(unixMs, "The latest denial of this connection. May follow the period."),
  perMinute: v.exactOptional(doc(v.number(), "The average rate since startMs, in the unit of the flow's count.")),
  policyVerdict: doc(
    v.picklist(["allow", "deny", "unknown"]),
    "The verdict of the present policies at this end, for the labels that the workloads have now.",
  ),
  allowedMs: v.exactOptional(doc(unixMs, "When this end last allowed the connection, if that was after lastMs.")),
  changes: doc(v.array(denialChange), "What changed just before startMs, as far as the manager saw it."),
});
/** The history and the present state of a denied connection. */
export type FlowDenial = Infer<typeof denial>;

/** The fields that the manager computes for an answer. Uploads and exports lack them. */
const answerFields = {
  isOpen: v.exactOptional(doc(v.literal(true), "Set if a connection was found open. The count is then at least 1.")),
  undated: v.exactOptional(
    doc(
      v.object({ count, answered: count }),
      "More connections, which may or may not lie in the period. Only their total, firstMs and lastMs are known.",
    ),
  ),
  timeline: v.exactOptional(doc(v.array(count), "The count in each of the answer's buckets, if the query asks.")),
  denial: v.exactOptional(doc(denial, "Set for the first 500 flows of an answer that are denied or staged to be.")),
};

const flowTotal = v.object({
  direction: doc(v.picklist(["ingress", "egress"]), "Egress is seen at the source, and ingress at the destination."),
  source: flowPeer,
  destination: doc(flowPeer, "After DNAT: the backend, not the Service."),
  ipVersion: v.picklist([4, 6]),
  protocol: doc(v.string(), "A lowercase name such as tcp, or a number."),
  port: v.exactOptional(doc(count, "The destination port after DNAT.")),
  icmp: v.exactOptional(v.object({ type: count, code: count })),
  service: v.exactOptional(
    doc(
      v.object({ name: optionalText("NAMESPACE/NAME, if known."), address: v.string(), port: v.exactOptional(count) }),
      "The destination before DNAT, if the recording node translated it.",
    ),
  ),
  domain: optionalText("The name for which the source resolved the destination."),
  domainReason: optionalText("For a denial, why that name did not allow the flow."),
  decision: doc(decision, "What happened to the flow at this end."),
  staged: v.exactOptional(
    doc(decision, "The decision with staged policies enforced, if any applies. In shadow mode, Bulrush's decision."),
  ),
  loggedBy: optionalText("The policy whose Log rule matched."),
  count: doc(count, "Connections in the period, or for a denial the sampled packets."),
  answered: doc(count, "Connections to which the destination replied."),
  firstMs: unixMs,
  lastMs: unixMs,
  node: doc(v.string(), "The node that recorded the period's latest connection."),
  unverified: v.exactOptional(
    doc(
      v.literal(true),
      "Set if the manager cannot confirm that the end at which the node recorded the flow is that node or its pod.",
    ),
  ),
});

export const recordedFlow = v.object({ ...flowTotal.entries, ...answerFields });
/** The totals of like connections, seen at one of their ends. A connection between two pods has two such flows. */
export type RecordedFlow = Infer<typeof recordedFlow>;

const gap = v.object({
  kind: doc(
    v.picklist(["not-recording", "partial", "lost-events", "over-limit", "storage", "flood", "truncated"]),
    "Partial means that a node cannot see one kind of traffic, such as denied packets. A flood costs only unanswered and denied flows.",
  ),
  node: doc(v.string(), "Empty if the gap is not of one node."),
  namespace: optionalText("Set if only this namespace is affected."),
  fromMs: unixMs,
  toMs: unixMs,
  message: doc(v.string(), "The cause, without the node and the times."),
});
/** A period for which flows may be missing. */
export type FlowGap = Infer<typeof gap>;

const coverage = v.object({
  namespace: doc(v.string(), "Empty for the flows of hosts, whose running time is that of the nodes."),
  fromMs: doc(unixMs, "The start of the measurement: the query's sinceMs, or else the start of the record."),
  runningMs: doc(count, "The sum of the pods' running times since then."),
  observedMs: doc(count, "The part of runningMs whose flows are in the record."),
});
/** How much of a namespace's life the record has seen. */
export type FlowCoverage = Infer<typeof coverage>;

const name = v.pipe(v.string(), v.maxLength(600), v.regex(/^[ -\uffff]*$/, "has a control character"));
const names = v.pipe(v.array(name), v.maxLength(1000));

export const flowQuery = v.strictObject({
  sinceMs: v.exactOptional(
    doc(unixMs, "Rounded down to a bucket. Time before the record began is a gap. The default is that beginning."),
  ),
  untilMs: v.exactOptional(doc(unixMs, "Exclusive, and rounded up to a bucket. The default is now.")),
  namespaces: v.exactOptional(doc(names, "Selects flows with either end in one of these namespaces.")),
  workload: v.exactOptional(doc(name, "Either end, as NAME or NAMESPACE/NAME, or a domain name.")),
  node: v.exactOptional(doc(name, "Selects the flows whose latest connection in the period this node recorded.")),
  verdict: v.exactOptional(v.picklist(["allow", "deny", "staged-allow", "staged-deny", "log"])),
  policy: v.exactOptional(doc(name, "NAME, NAMESPACE/NAME or the whole ID.")),
  bothEnds: v.exactOptional(
    doc(v.boolean(), "Makes node and policy select whole connections, with the other end's flows."),
  ),
  limit: v.exactOptional(doc(v.pipe(count, v.maxValue(100_000)), "Keeps the latest flows. The default is 10,000.")),
  timeline: v.exactOptional(doc(v.boolean(), "Adds each flow's counts by bucket.")),
});
export type FlowQuery = Infer<typeof flowQuery>;

export const flowRecord = v.object({
  fromMs: doc(
    unixMs,
    "Start of the counted period: sinceMs's bucket or, if that is later, the start of the record or an earlier flow that an agent had spooled.",
  ),
  toMs: doc(unixMs, "End of the counted period."),
  completeMs: v.exactOptional(
    doc(unixMs, "Counts are complete up to this time, apart from the gaps. Agents may still hold later repeats."),
  ),
  recordStartMs: v.exactOptional(doc(unixMs, "When the present record began.")),
  lostFromMs: v.exactOptional(doc(unixMs, "When an earlier record began, if one is known to have been lost.")),
  buckets: v.exactOptional(
    doc(v.array(unixMs), "The start of each bucket of the timelines, ascending. The last one ends at toMs."),
  ),
  nodes: doc(count, "Nodes that uploaded in the period."),
  flows: doc(v.array(recordedFlow), "Latest first."),
  gaps: v.array(gap),
  coverage: doc(v.array(coverage), "For each namespace of the query, or else for each one that the caller may read."),
});
/** The answer to a {@link FlowQuery}. */
export type FlowRecord = Infer<typeof flowRecord>;

const uploadedEnd = v.object({
  address: doc(v.string(), "Canonical, without a prefix length."),
  primary: optionalText("For a pod's second veth, the address by which the datastore knows the pod."),
  peer: v.exactOptional(
    doc(v.omit(flowPeer, ["isApiServer"]), "The agent's name for its own pod or host. The manager names other ends."),
  ),
  uidHash: v.exactOptional(doc(count, "Tells an own pod from an earlier one with the same name.")),
});

const uploadedFlow = v.object({
  ...v.omit(flowTotal, ["node", "unverified"]).entries,
  source: uploadedEnd,
  destination: uploadedEnd,
  resolver: optionalText("The address that resolved the domain, if the agent cannot tell whether it is trusted."),
  isOngoing: v.exactOptional(doc(v.literal(true), "The counts are lower bounds of the totals, not increments.")),
});
/** The totals of like connections between two addresses, since the upload that last had them. */
export type UploadedFlow = Infer<typeof uploadedFlow>;

/** A flow that differs from an earlier one only in its count and times. The ticket stands for all other fields. */
export type RepeatedFlow = readonly [ticket: string, count: number, firstMs: number, lastMs: number];

export const flowUpload = v.object({
  node: v.string(),
  stream: doc(v.string(), "Random. Each process of an agent has its own."),
  sequence: doc(count, "Increases within a stream. The manager ignores an upload that is not newer than the last."),
  sentMs: doc(unixMs, "The agent's clock at this attempt. The manager shifts all times by its offset."),
  fromMs: doc(unixMs, "Start of the period that is now observed. Flows and gaps can lie outside it."),
  toMs: unixMs,
  completeMs: doc(unixMs, "The agent holds no repeats from before this time."),
  storedSinceMs: v.exactOptional(
    doc(unixMs, "When a manager first stored an upload of this node. A younger record has replaced a lost one."),
  ),
  trustedResolvers: doc(v.array(v.string()), "The Services in DNSTrustedServers, as NAMESPACE/NAME."),
  flows: v.array(uploadedFlow),
  repeats: v.array(v.custom<RepeatedFlow>(isRepeatedFlow, "Expected [ticket, count, firstMs, lastMs]")),
  gaps: doc(v.array(v.omit(gap, ["node"])), "What the agent knows to be missing from the period."),
});
/** The body of an agent's upload to the manager. A retry differs only in `sentMs`, and in which flows are repeats. */
export type FlowUpload = Infer<typeof flowUpload>;

/** The response to an upload. */
export interface UploadReceipt {
  /** The indexes of the repeats that must be sent as whole flows. If there are any, nothing was stored. */
  readonly staleRepeats: readonly number[];
  /** The tickets for the upload's `flows`, by index. A flow may have none. */
  readonly tickets: readonly (string | null)[];
  /** The manager's clock minus the agent's. The agent needs it to end its totals where the buckets end. */
  readonly clockOffsetMs: number;
}

/** Most of the manager's input is repeats, and a tuple schema would allocate several objects for each. */
function isRepeatedFlow(value: unknown): boolean {
  if (!Array.isArray(value) || value.length !== 4) return false;
  const [ticket, ...numbers] = value as unknown[];
  return typeof ticket === "string" && numbers.every((each) => Number.isSafeInteger(each) && (each as number) >= 0);
}
