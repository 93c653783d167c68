import { getOrInsert } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { type Cidr, containsCidr, formatCidr, parseAddress, parseCidr, subtractCidrs } from "@bulrush/ip";
import { type Direction, matchesDomain, ORCHESTRATOR_LABEL, SERVICE_ACCOUNT_LABEL } from "@bulrush/model";
import type { TierInfo } from "@bulrush/proto";
import { type FlowPeer, localEnd, networkOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { parseSelector, type Selector } from "@bulrush/selector";
import {
  decidedBy,
  type Evidence,
  FlowError,
  hostEndpointNode,
  type HostVerdict,
  type ResolvedEnd,
  selectedSlices,
  type SideVerdict,
} from "@bulrush/verdict";
import type { Input } from "../peers/cluster.ts";
import { workloadOf } from "../peers/ends.ts";
import { ANY_NODE, filterTiers, OpenState } from "../peers/open-state.ts";
import { type Cases, inEveryCase } from "./cases.ts";
import { type PodVersions, podVersions, selects, type StandIn, standInOf, UNKNOWN } from "./stand-in.ts";

/** The verdict of a recorded flow at the end that recorded it. */
export interface ReplayVerdict {
  readonly verdict: "allow" | "deny" | "unknown";
  /** The cause of a denial, or the reason why the verdict is unknown. */
  readonly by: string;
  /** The matching rules, including Log and Pass. Unless `isCertain`, the match depends on something unknown. */
  readonly matches: readonly { direction: Direction; policy: string; rule: number; isCertain: boolean }[];
}

/** The decision of a workload's policy, or of one stage of a host endpoint's. */
export interface Stage {
  readonly direction: Direction;
  /** Whether the stage is at the end that recorded the flow. */
  readonly isOwn: boolean;
  readonly result: SideVerdict | HostVerdict;
}

export interface ReplayerOptions {
  /** The state before a change. Recorded workloads get the labels and ports that differ from it. */
  readonly baseline?: Replayer;
  /** Set if the state has the policies of only this namespace, so that workloads in others cannot be evaluated. */
  readonly namespace?: string | undefined;
}

interface End extends ResolvedEnd {
  readonly role: "source" | "destination";
  readonly peer: FlowPeer;
  /** Set if the end is or may be a pod. */
  readonly standIn: StandIn | undefined;
  /** Set instead of the address for outside peers that were summed. */
  readonly network?: Cidr | undefined;
}

/** Each peer is looked up in several states and cases. */
const STAND_IN_KEYS = new WeakMap<FlowPeer, string>();

/** Evaluates recorded flows under a state, which needs no pods, Namespaces or Nodes. Staged policies are ignored. */
export class Replayer {
  /** Has every enforced policy, and no workloads. */
  readonly state: DataplaneState;
  readonly #input: Input;
  readonly #options: ReplayerOptions;
  readonly #open: OpenState;
  readonly #pods: ReadonlyMap<string, PodVersions>;
  readonly #standIns = new Map<string, StandIn>();
  /** The policies that may select each stand-in. */
  readonly #tiers = new Map<StandIn, readonly TierInfo[]>();
  readonly #selectors = new Map<string, Selector>();

  constructor(input: Input, options: ReplayerOptions = {}) {
    this.#input = input;
    this.#options = options;
    const withoutPods = input.updates.filter(({ key }) => key.type !== "WorkloadEndpoint");
    this.#open = new OpenState(withoutPods, new Set());
    this.#pods = podVersions((options.baseline ?? this).#input.updates, input.updates);
    this.state = this.#open.state;
  }

  /** Returns false if a selector certainly does not match a recorded workload. */
  maySelect(selector: string, peer: FlowPeer): boolean {
    return this.#selects(selector, this.#standInOf(peer) ?? UNKNOWN) !== false;
  }

  /** Returns the verdict at the end that recorded a flow. That of a malformed flow is unknown. */
  replay(flow: RecordedFlow): ReplayVerdict {
    if (isUnidentified(localEnd(flow))) return { verdict: "unknown", by: UNIDENTIFIED, matches: [] };
    const { results, isComplete, uncertainty } = inEveryCase((cases) =>
      this.stages(flow, cases).filter(({ isOwn }) => isOwn),
    );
    const matched = results.flatMap((stages, index) =>
      stages.flatMap(({ direction, result }) =>
        result.steps.flatMap(({ outcome, policy, rule }) =>
          rule !== null && (outcome === "matched" || !isComplete) ? { index, direction, policy, rule } : [],
        ),
      ),
    );
    const byRule = Map.groupBy(matched, ({ direction, policy, rule }) => `${direction} ${policy} ${rule}`);
    const matches = [...byRule.values()].flatMap((group) => {
      const isCertain = isComplete && new Set(group.map(({ index }) => index)).size === results.length;
      return group.slice(0, 1).map(({ direction, policy, rule }) => ({ direction, policy, rule, isCertain }));
    });
    const denials = results.flatMap((stages) => stages.find(isDenyingStage) ?? []);
    if (!isComplete || (denials[0] && denials.length < results.length))
      return { verdict: "unknown", by: uncertainty, matches };
    return denials[0] ? { verdict: "deny", by: causeOf(denials[0]), matches } : { verdict: "allow", by: "", matches };
  }

  /** Evaluates the whole path of a flow in the current case. Throws FlowError if the flow is malformed. */
  stages(flow: RecordedFlow, cases: Cases): Stage[] {
    const { protocol, port, icmp, ipVersion, node } = flow;
    const source = this.#endOf(flow, "source", cases);
    const other = this.#endOf(flow, "destination", cases);
    const isHairpin = source.workload && other.workload && flow.source.address === flow.destination.address;
    const destination = isHairpin ? { ...other, workload: source.workload } : other;
    const ends = [source, destination];
    const evidence: Evidence = {
      assume: (field, values) => {
        const end = ends.find(({ role, network }) => network && field === `the ${role} address`);
        return end?.network ? isWithin(end.network, values.split(","), cases) : cases.assume(field, values);
      },
      isResolved: (patterns) => isResolved(flow, patterns) ?? cases.assume("the domain name", patterns.join()),
      isMember: (id, address) => {
        const end = ends.find((each) => each.address === address);
        return end && this.#isMember(id, end, flow, cases);
      },
    };
    // A translation to the same address puts a node that only forwards the flow on its path.
    const isForwarded = !ends.some(({ workload, host }) => (workload?.id.hostname ?? host?.name) === node);
    const original = flow.service ?? (isForwarded ? { address: flow.destination.address, port } : undefined);
    const verdict = this.#open.explainer.explain({
      source: { assumed: source },
      destination: { assumed: destination },
      protocol,
      ipVersion,
      evidence,
      ...(port !== undefined && { port }),
      ...(icmp && { icmp }),
      ...(original && { original: { address: original.address, port: original.port, node } }),
    });
    const stages: Stage[] = [];
    for (const direction of ["egress", "ingress"] as const) {
      const result = verdict[direction];
      if (result) stages.push({ direction, result, isOwn: direction === flow.direction });
    }
    for (const result of verdict.hosts ?? [])
      stages.push({ direction: result.direction, result, isOwn: hostEndpointNode(result.endpoint) === node });
    for (const { result } of stages) cases.work += result.steps.length;
    return stages;
  }

  #endOf(flow: RecordedFlow, role: End["role"], cases: Cases): End {
    const peer = flow[role];
    const address = parseAddress(peer.address);
    if (address === undefined && peer.kind !== "hidden")
      throw new FlowError(`"${peer.address}" is not an IP address`, { code: "FLOW_INVALID" });
    const standIn = this.#standInOf(peer);
    const host = peer.kind === "node" ? { name: peer.name } : undefined;
    const network = networkOf(peer) === peer.address ? undefined : parseCidr(peer.name);
    if (network) return { role, peer, standIn, address: undefined, network, host, workload: undefined };
    if (peer.kind !== "workload" || !standIn) return { role, peer, standIn, address, host, workload: undefined };

    const { namespace = "", node = peer === localEnd(flow) ? flow.node : ANY_NODE } = peer;
    const open = this.#open;
    const candidates = getOrInsert(this.#tiers, standIn, () => {
      const all = (this.#options.namespace ?? namespace) === namespace ? open.tiersIn(namespace) : [];
      return filterTiers(all, (id) => selects(open.selectorOf(id).root, standIn) !== false);
    });
    const tiers = filterTiers(candidates, (id) => {
      const { root, text } = open.selectorOf(id);
      return selects(root, standIn) ?? assumeLabels({ role, standIn }, text, cases);
    });
    const profiles = standIn.profiles ?? [open.profileOf(namespace)];
    const workload = workloadOf(node, standIn.labels.get(ORCHESTRATOR_LABEL) ?? "", tiers, profiles);
    return { role, peer, standIn, address, host, workload };
  }

  #standInOf(peer: FlowPeer): StandIn | undefined {
    if (peer.namespace === undefined) return isUnidentified(peer) ? UNKNOWN : undefined;
    const key = getOrInsert(STAND_IN_KEYS, peer, () =>
      JSON.stringify([peerName(peer), peer.labels, peer.namespaceLabels, peer.serviceAccount, peer.ports]),
    );
    const inherited = (profile: string) =>
      this.#input.assumedProfiles?.has(profile) ? undefined : this.#open.profileLabels.get(profile);
    return getOrInsert(this.#standIns, key, () => standInOf(peer, this.#pods.get(peerName(peer)) ?? {}, inherited));
  }

  #selects(text: string, standIn: StandIn): boolean | undefined {
    const selector = getOrInsert(this.#selectors, text, () => parseSelector(text));
    return selects(selector.root, standIn);
  }

  /** Implements {@link Evidence.isMember}. The state's IP sets have the network sets, hosts and EndpointSlices. */
  #isMember(id: string, end: End, flow: RecordedFlow, cases: Cases): boolean | undefined {
    const set = this.#open.describeIpSet(id);
    const { role, standIn, host } = end;
    if (end.network) return isWithin(end.network, this.state.ipSets.get(id)?.members ?? [], cases);
    if (set.kind === "service") return this.#isBackend(set.service, end, flow, cases);
    if (set.kind === "node") {
      if (host === undefined || this.#open.explainer.nodeOf(host.name)) return undefined;
      return this.#selects(set.selector, UNKNOWN) ?? cases.assume(`the labels of node ${host.name}`, id);
    }
    if (standIn === undefined) return undefined;
    const isSelected = this.#selects(set.selector, standIn) ?? assumeLabels(end, set.selector, cases);
    if (set.kind === "selector") {
      if (isSelected) return true;
      const nets = end.address ? undefined : this.state.ipSets.get(id)?.members;
      return nets?.size ? cases.assume(`the ${role} address`, [...nets].join()) : undefined;
    }
    if (!isSelected) return undefined;
    if (standIn.ports === undefined) return cases.assume(`the named ports of the ${role}`, set.port);
    const names = set.port.split(", ");
    return standIn.ports
      .filter(({ name, protocol }) => names.includes(name) && String(protocol).toLowerCase() === flow.protocol)
      .some(({ port }) => (role === "source" ? cases.assume("the source port", `${port}`) : port === flow.port));
  }

  #isBackend(name: string, end: End, flow: RecordedFlow, cases: Cases): boolean | undefined {
    const { peer, role, standIn } = end;
    const service = this.#open.services.get(name);
    const hasSelector = Object.keys(service?.spec?.selector ?? {}).length > 0;
    // The next connection to such a Service goes to its present endpoints, as after the API server has moved.
    const isCalled = role === "destination" && flow.service?.name === name;
    if (isCalled && !hasSelector && this.#open.servicesWithSlices.has(name)) return true;
    // The EndpointSlices of a selector list today's pods, which may have reused a recorded address.
    if (this.#open.servicesWithSlices.has(name) && !(hasSelector && standIn)) return undefined;
    const { namespace, address } = peer;
    if (namespace !== undefined && !name.startsWith(`${namespace}/`)) return false;
    if (service && hasSelector && standIn?.ports) {
      const { labels, ports } = standIn;
      const pod = { namespace: namespace ?? "", name: peer.name, labels, ports, addresses: [address] };
      const [slice] = selectedSlices(service, [pod]);
      if (slice === undefined || role === "source") return slice !== undefined;
      return (slice.ports ?? []).some(
        (each) => each.port === flow.port && each.protocol?.toLowerCase() === flow.protocol,
      );
    }
    const isDeleted = !service && (this.#options.baseline ?? this).#open.services.has(name);
    if (isDeleted || (hasSelector && peer.kind === "external")) return false;
    if (isCalled) return true;
    return cases.assume(`the backends of Service ${name}`, JSON.stringify([role, service?.spec?.selector]));
  }
}

export const UNIDENTIFIED = "it depends on the policies of a pod that the record does not identify";

export function isUnidentified({ kind }: FlowPeer): boolean {
  return kind === "hidden" || kind === "unknown";
}

export function isDenyingStage({ result }: Stage): boolean {
  return result.verdict === "deny";
}

/** Returns "ingress denied by NetworkPolicy shop/db (no rule allows it)". */
export function causeOf({ direction, result }: Stage): string {
  const where = "endpoint" in result ? ` at host endpoint ${result.endpoint}` : "";
  const by = decidedBy(result, direction);
  return `${direction}${where} denied${by === "" ? `: ${result.why}` : ` by ${by}`}`;
}

/** Returns whether the addresses of a network are in `nets`. If only some are, it depends on the case. */
function isWithin(network: Cidr, nets: Iterable<string>, cases: Cases): boolean {
  const overlapping = [...nets]
    .flatMap((text) => parseCidr(text) ?? [])
    .filter((cidr) => containsCidr(cidr, network) || containsCidr(network, cidr));
  if (overlapping.length === 0 || subtractCidrs(network, overlapping).length === 0) return overlapping.length > 0;
  return cases.assume(`the peers' addresses in ${formatCidr(network)}`, overlapping.map(formatCidr).join());
}

/** Two states share the answer only if the labels that they know are the same. */
function assumeLabels({ role, standIn }: Pick<End, "role" | "standIn">, selector: string, cases: Cases): boolean {
  const whose = standIn?.ports ? `${role}'s namespace or service account` : role;
  const known = [...(standIn?.labels ?? [])].filter(
    ([name]) => name === SERVICE_ACCOUNT_LABEL || selector.includes(name),
  );
  return cases.assume(`the labels of the ${whose}`, `${selector} ${known.join()}`);
}

/** Returns whether the source looked the destination up by a matching name, or undefined if the record cannot tell. */
function isResolved(flow: RecordedFlow, patterns: readonly string[]): boolean | undefined {
  const { destination, domain, service } = flow;
  if (domain !== undefined) return matchesDomain(patterns, domain);
  if (destination.kind === "external") return undefined;
  // A name opens no address in the cluster but that of a Service, which only the source's node sees.
  const zones = patterns.flatMap(
    (pattern) => /\.(?:svc\.(.+)|(cluster\.local))$/.exec(pattern)?.slice(1).join("") ?? [],
  );
  if (zones.length === 0 || destination.kind === "node" || (flow.direction === "egress" && !service)) return false;
  const host = service?.name?.split("/").reverse().join(".");
  return host === undefined ? undefined : zones.some((zone) => matchesDomain(patterns, `${host}.svc.${zone}`));
}
