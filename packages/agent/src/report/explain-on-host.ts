/** Answers `bulrushctl explain` from one host's desired state, with what the agent knows to be in the way of it. */
import { DataplaneState, policyIdText } from "@bulrush/calc";
import { type DataplaneConfig, fallbackRules, type HostReport, type Resolution } from "@bulrush/dataplane";
import { parseAddress } from "@bulrush/ip";
import { parseKey, type Update } from "@bulrush/model";
import { problemText, type ToDataplane } from "@bulrush/proto";
import {
  explainFlow,
  FlowError,
  type FlowTargets,
  type FlowText,
  isHostToItself,
  knownEnds,
  parseFlow,
  Services,
} from "@bulrush/verdict";
import type { CalcDriver } from "../graph/calc-driver.ts";
import { replay } from "../graph/replay.ts";
import { withRejections } from "./explain-rejected.ts";
import { explainResolved, isAllowedByName } from "./explain-resolved.ts";
import type { RejectedPolicies } from "./rejected-policies.ts";
import { externalAddresses } from "./standalone-report.ts";
import { type AgentVerdict, withProblems } from "./with-problems.ts";

const PUBLISHED_PORT_NOTE =
  "If DNAT publishes this port, as Docker does, only applyOnForward policy applies, to the container's address and port";

/** The verdict for a flow, or the reason why the flow cannot be evaluated. */
export type HostExplanation = { readonly verdict: AgentVerdict } | { readonly problem: string };

/** The agent's state from which a verdict on this host is explained. */
export interface ExplainedHost {
  readonly state: DataplaneState;
  readonly settings: DataplaneConfig;
  readonly report: Omit<HostReport, "endpoints">;
  /** Returns the primary name of a host endpoint's interface, if the endpoint has an alternative one. */
  readonly primaryNameOf: (id: string) => string | undefined;
  /** Supplies selectors and labels. */
  readonly lookups: Partial<CalcDriver["lookups"]>;
  /** The local pods without an address. */
  readonly pending: readonly Update[];
  /** The addresses that the local pods have resolved. */
  readonly resolutions: readonly Resolution[];
  readonly rejected: Pick<RejectedPolicies, "list" | "byDataplane">;
}

/** Evaluates a flow between a local pod and any address. Returns a `problem` if it is invalid or names an unknown pod. */
export function explainOnHost(text: FlowText, host: ExplainedHost): HostExplanation {
  const { settings, lookups, pending, resolutions, rejected } = host;
  const { phase, reason, problems, notices = [] } = host.report;
  const state = enforcedState(host);
  const ends = knownEnds(state, pending);
  // The agent knows the backends of a Service only as far as a domain name rule needs them.
  const targets: FlowTargets = isAllowedByName(text, resolutions)
    ? { flows: [text] }
    : new Services(state, ends, undefined, lookups.isScoped).targetsOf(text);
  if ("problem" in targets) return targets;
  const parsed = parseFlow(targets.flows[0] ?? text, ends);
  const blocked = notices.filter(({ kind }) => kind === "BlockedPod");
  const paused = notices.filter(({ kind }) => kind === "EnforcementPaused");
  const unprotected = problems.filter(({ kind }) => kind === "UnprotectedHost");
  if ("problem" in parsed) {
    const named = blocked.filter(({ subject }) => subject === text.from || subject === text.to);
    const reasons = [...named, ...unprotected].map(problemText);
    return { problem: `${parsed.problem}. ${reasons.join(" ") || "The agent knows only the pods on its own node"}` };
  }
  try {
    const canLearn = !problems.some(({ kind }) => kind === "DomainNamesUnavailable");
    const details = { ...lookups, whatIf: true, hostname: settings.FelixHostname, settingsOf: () => settings };
    const explained = explainResolved(state, parsed.flow, { resolutions, canLearn }, (flow, isResolved) =>
      explainFlow(state, flow, { ...details, isResolved }),
    );
    const verdict = withRejections(explained, state, parsed.flow, rejected.list(), lookups);
    const hosts = settings.Standalone ? (verdict.hosts ?? []) : undefined;
    const isUnplaced = hosts?.length === 0 && !verdict.ingress && !verdict.egress;
    if (isUnplaced && unprotected.length === 0 && !isHostToItself(state, parsed.flow))
      return {
        problem: `Neither ${String(text.from)} nor ${String(text.to)} is an address of an interface that has a HostEndpoint. Use node:${settings.FelixHostname} for this host and its published ports`,
      };
    const mayBeForwarded = hosts?.some(
      ({ endpoint, direction, stage }) =>
        direction === "ingress" && stage === "normal" && state.hostEndpoints.get(endpoint)?.forward_tiers.length,
    );
    const to = parseAddress(String(text.to));
    const isRemotePod =
      to && lookups.itemsAt?.(to, "endpoint").some(({ path }) => parseKey(path)?.type === "PeerGroup");
    const notes = [
      ...(targets.note === undefined || isRemotePod ? [] : [targets.note]),
      ...(verdict.notes ?? []),
      ...(mayBeForwarded ? [PUBLISHED_PORT_NOTE] : []),
      ...(phase === "in-sync" ? [] : [`The kernel may not enforce this policy yet (${phase}: ${reason})`]),
    ];
    return {
      verdict: {
        ...withProblems(verdict, state, parsed.flow, [...problems, ...blocked, ...paused]),
        ...(notes.length > 0 && { notes }),
      },
    };
  } catch (error) {
    if (!(error instanceof FlowError)) throw error;
    return { problem: error.message };
  }
}

/**
 * Returns the state with the fallbacks that the kernel has for the policies that the dataplane rejected. The other
 * stages of the agent have put theirs into the state already.
 *
 * Its host endpoint IDs have the form `node/name`, as flows and the graph of all hosts have them. A standalone host has
 * no Node that lists its addresses, so its endpoints also get those of their interfaces.
 */
function enforcedState(host: ExplainedHost): DataplaneState {
  const { primaryNameOf, state } = host;
  const { FelixHostname, Standalone } = host.settings;
  const rejections = host.rejected.byDataplane;
  if (state.hostEndpoints.size === 0 && rejections.length === 0) return state;
  const rejected = new Set(rejections.map(policyIdText));
  const copy = new DataplaneState();
  const interfaces = Standalone ? [...externalAddresses()] : [];
  const qualify = ({ id, endpoint }: Extract<ToDataplane, { msg: "HostEndpointUpdate" }>): ToDataplane => {
    const covered = primaryNameOf(id) ?? endpoint.name;
    const own = interfaces.flatMap(([name, addresses]) => ([name, "*"].includes(covered) ? addresses : []));
    const expected = {
      expected_ipv4_addrs: [...endpoint.expected_ipv4_addrs, ...own.filter((address) => !address.includes(":"))],
      expected_ipv6_addrs: [...endpoint.expected_ipv6_addrs, ...own.filter((address) => address.includes(":"))],
    };
    return { msg: "HostEndpointUpdate", id: `${FelixHostname}/${id}`, endpoint: { ...endpoint, ...expected } };
  };
  for (const message of replay(state)) {
    const isRejected = message.msg === "ActivePolicyUpdate" && rejected.has(policyIdText(message.id));
    if (isRejected) copy.apply(withFallback(message));
    else copy.apply(message.msg === "HostEndpointUpdate" ? qualify(message) : message);
  }
  return copy;
}

function withFallback(message: Extract<ToDataplane, { msg: "ActivePolicyUpdate" }>): ToDataplane {
  const { policy } = message;
  const inbound_rules = fallbackRules(policy.inbound_rules);
  const outbound_rules = fallbackRules(policy.outbound_rules);
  return { ...message, policy: { ...policy, inbound_rules, outbound_rules } };
}
