import {
  type Connection,
  decidingFlow,
  type FlowDecision,
  type FlowPeer,
  isFixed,
  lastingLabels,
  localEnd,
  peerName,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { allowingRule, decidedBy, type FlowEnd } from "@bulrush/verdict";
import type { JSX } from "preact";
import { GraphBar } from "../components/graph-bar.tsx";
import { NodeLink } from "../components/node-link.tsx";
import { useModule } from "../components/use-module.ts";
import { DecisionView, PolicyLink } from "../components/verdict.tsx";
import { formatPolicyKinds, formatQuantity, formatTime } from "../data/format.ts";
import { currentValue } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import { type FlowInput, flowInput } from "../graph/flow-input.ts";
import { useGraph } from "../graph/use-graph.ts";
import { DenialHistory } from "./denial-history.tsx";
import { endText, isBlocked, portText, type TrafficStatus, STATUSES, statusOf } from "./status.ts";

const BASELINE_TIER = "kube-baseline";
/** The order of every Kubernetes NetworkPolicy within the default tier. */
const NETWORK_POLICY_ORDER = 1000;

export function StatusTag({ status }: { readonly status: TrafficStatus }): JSX.Element {
  return <span class={`tag ${STATUSES[status].tone}`}>{STATUSES[status].text}</span>;
}

/** Renders a connection's totals, the decision at each end and, for a denial, what would allow it. */
export function ConnectionDetails({ connection }: { readonly connection: Connection }): JSX.Element {
  const { latest, flows, allowed, denied } = connection;
  const status = statusOf(connection);
  const service = flows.find((flow) => flow.service)?.service;
  const deciding = decidingFlow(connection);
  // During a rollout, an end's latest flow may be that of an old pod, which is still allowed.
  const sides = connection.sides.map((side) => (side.direction === latest.direction ? latest : side));
  const facts = [
    allowed > 0 && formatQuantity(allowed, "connection"),
    denied > 0 && `${formatQuantity(denied, "sampled packet")} denied`,
    flows.some(({ undated }) => undated) && "undated traffic",
    flows.some(({ isOpen }) => isOpen) && "found open",
    service && `through Service ${service.name ?? service.address}`,
    latest.domain && `resolved from ${latest.domain}`,
    `last at ${formatTime(latest.lastMs)}`,
  ];
  const isStoppedAtSource = isBlocked(status) && latest.direction === "egress" && !latest.decision.builtIn;
  return (
    <>
      <p>
        <StatusTag status={status} /> <strong>{portText(latest)}</strong>
      </p>
      <p class="name">
        {endText(connection, "source")} → {endText(connection, "destination")}
      </p>
      <p class="dim">{facts.filter(Boolean).join(", ")}</p>
      {status === "fixed" && <p>Was denied by {formatPolicyKinds(deciding.decision.by) || "an unknown cause"}.</p>}
      <DenialHistory flow={deciding} />
      {status === "unanswered" &&
        (latest.destination.kind === "hidden" ? (
          <p>The destination never replied. This token cannot show whether its policy denied the connection.</p>
        ) : (
          <p>No denial was recorded, but the destination never replied.</p>
        ))}
      {latest.unverified && <p class="text-warn">The manager cannot confirm that this node ran the workload.</p>}
      {(isStoppedAtSource ? [latest] : sides).map((flow) => (
        <Side key={flow.direction} flow={flow} />
      ))}
      {isStoppedAtSource && latest.destination.kind === "workload" && <UnreachedSide flow={latest} />}
      <Pod title="Source" peer={latest.source} />
      <Pod title="Destination" peer={latest.destination} />
      {latest.source.kind !== "hidden" && latest.destination.kind !== "hidden" && (
        <a href={routeHash("explain", { ...toInput(latest) })}>Explain with the current policies</a>
      )}
    </>
  );
}

/** Renders the pod of a recent connection, with the labels that it had then. */
function Pod({ title, peer }: { readonly title: string; readonly peer: FlowPeer }): JSX.Element | null {
  if (peer.kind !== "workload") return null;
  return (
    <div>
      {title} pod: <span class="name">{peer.pod}</span> <span class="dim brief">{peer.address}</span>
      <ul class="labels" aria-label={`${title} labels`}>
        {lastingLabels(peer).map(([name, value]) => (
          <li key={name} class="tag">
            {name}={value}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Side({ flow }: { readonly flow: RecordedFlow }): JSX.Element {
  const { direction, decision, staged, node, domainReason } = flow;
  return (
    <>
      <p>
        {direction === "egress" ? "Egress" : "Ingress"} on <NodeLink name={node} />:{" "}
        <RecordedDecision decision={decision} />
      </p>
      {domainReason !== undefined && (
        <p class="dim">
          {flow.domain}: {domainReason}
        </p>
      )}
      {!isFixed(flow) && <Remedy flow={flow} />}
      {staged !== undefined && staged.verdict !== decision.verdict && (
        <>
          <p>
            With staged policies: <RecordedDecision decision={staged} />
          </p>
          {!isFixed(flow) && <Remedy flow={{ ...flow, decision: staged }} />}
        </>
      )}
    </>
  );
}

/** The record has no decision for the destination of a flow that its source denied, but it may need a rule too. */
function UnreachedSide({ flow }: { readonly flow: RecordedFlow }): JSX.Element {
  const result = currentValue(useGraph("explain", toInput(flow)))?.result;
  const side = result?.ok ? result.explanations[0]?.verdict.ingress : undefined;
  if (side === undefined) return <p class="dim">The destination's ingress policy must also allow it.</p>;
  const decision = { ...side, by: decidedBy(side, "ingress") };
  return (
    <>
      <p>
        Ingress, if it arrived now: <RecordedDecision decision={decision} />
      </p>
      <Remedy flow={{ ...flow, direction: "ingress", decision }} />
    </>
  );
}

function RecordedDecision({ decision }: { readonly decision: FlowDecision }): JSX.Element {
  return (
    <>
      <DecisionView {...decision} /> {decision.by === "" && "(cause unknown)"}
    </>
  );
}

/** Renders the NetworkPolicy rule that would allow a denied flow, or the reason why no such rule helps. */
function Remedy({ flow }: { readonly flow: RecordedFlow }): JSX.Element | null {
  const { verdict, tier, policy, isolatedBy = [] } = flow.decision;
  // In the default tier, the denying policy's order decides whether a NetworkPolicy is evaluated before it.
  const needsOrder = verdict === "deny" && tier === "default" && policy !== "";
  const tiers = useGraph("policies", needsOrder ? null : undefined);
  if (verdict === "allow" || (tier === "" && policy === "")) return null;
  if (needsOrder && tiers.value === undefined) return <GraphBar query={tiers} />;
  const denying = tiers.value?.result.flatMap(({ policies }) => policies).find(({ id }) => id === policy);
  if (needsOrder && denying === undefined) return <p class="notice">That policy no longer exists.</p>;
  const isAfterNetworkPolicies = denying ? (denying.order ?? Infinity) > NETWORK_POLICY_ORDER : tier === BASELINE_TIER;
  const obstacle = obstacleOf(flow, isAfterNetworkPolicies);
  const rule = obstacle === undefined ? allowingRule(flow) : undefined;
  if (rule === undefined)
    return <p class="notice">{obstacle ?? "No rule can be drafted from what is known of this peer."}</p>;
  const target = isolatedBy.find((id) => id.includes("KubernetesNetworkPolicy/"));
  return (
    <div>
      To allow it, add this rule to <code>spec.{flow.direction}</code> of{" "}
      {target ? <PolicyLink policy={target} /> : `a Kubernetes NetworkPolicy that selects ${peerName(localEnd(flow))}`}:
      <Rule line={rule} />
      {target && <p class="dim">The rule applies to every pod that this policy selects.</p>}
      {tier === BASELINE_TIER && <p>That policy isolates the pod, so it must also allow the pod's other traffic.</p>}
    </div>
  );
}

function Rule({ line }: { readonly line: string }): JSX.Element {
  const { module, error } = useModule(() => import("./rule-yaml.ts"));
  // The comment is a warning, which must not scroll out of view.
  const [rule = "", comment] = line.split("  # ");
  return (
    <>
      {module ? <pre class="rule">{module.ruleYaml(rule)}</pre> : <p>{error ?? "Loading …"}</p>}
      {comment && <p class="text-warn">Note: {comment}.</p>}
    </>
  );
}

/**
 * Returns why a rule in a Kubernetes NetworkPolicy would not allow a denied flow, and what would.
 *
 * @param isAfterNetworkPolicies Whether the denying policy is evaluated after NetworkPolicies.
 */
function obstacleOf(flow: RecordedFlow, isAfterNetworkPolicies: boolean): string | undefined {
  const { tier, policy } = flow.decision;
  const isPod = localEnd(flow).kind === "workload";
  if (isPod && (isAfterNetworkPolicies || tier === "")) return undefined;
  if (policy !== "")
    return "A NetworkPolicy rule will not help against a Deny rule that is evaluated first. Narrow the Deny rule, or put an Allow rule before it.";
  if (!isPod)
    return "A NetworkPolicy rule will not help, because it does not apply to hosts. Add an Allow rule to a GlobalNetworkPolicy that selects the host endpoint.";
  if (tier !== "default")
    return `A NetworkPolicy rule will not help, because tier ${tier} denies what none of its rules match. Add an Allow or Pass rule to a policy in that tier.`;
  return undefined;
}

function toInput({ source, destination, domain, ...traffic }: RecordedFlow): FlowInput {
  // The pod may be gone, and its address reused. A node has several addresses.
  const endOf = (peer: FlowPeer): FlowEnd =>
    peer.kind === "workload" ? { workload: peerName(peer) } : { address: peer.address };
  const target = domain === undefined ? endOf(destination) : { domain };
  return flowInput({ ...traffic, source: endOf(source), destination: target });
}
