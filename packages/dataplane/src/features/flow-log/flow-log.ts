import { areWithin, canonicalAddress, familyOf } from "@bulrush/ip";
import type { ConntrackFlow, LogPacket } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import { BUILT_IN_DROPS, type DropName } from "@bulrush/verdict/node";
import type { FlowBatch, FlowSource } from "../../api/flow-record.ts";
import type { Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import type { FlowSockets } from "../../kernel/kernel.ts";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { DomainNames } from "../domain-names/domain-names.ts";
import { parseSegment } from "../domain-names/segment.ts";
import type { EnforcedPolicy } from "../flow-evaluation/enforced-policy.ts";
import type { DroppedPacket, DropWatch } from "../policy/drop-watch.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import { FLOW_LOG_GROUPS, parseFlowPrefix } from "../policy/render/flow-prefix.ts";
import { DeniedNames } from "./denied-names.ts";
import { EarlyReplies } from "./early-replies.ts";
import { FlowCapture, type KernelSubscription } from "./flow-capture.ts";
import { ObservedNames } from "./observed-names.ts";
import { REPLY_GROUP, ReplyTable, UNTRACKED_REPLY } from "./reply-table.ts";
import { FIRST_EPHEMERAL_PORT, packetKey, type Tally, type TallyPart, toObservedFlow } from "./tally.ts";

/** The most DNS replies to read ahead for a verdict that depends on a name. */
const READ_AHEAD = 100;
/** The sources with which every interface configures itself: the unspecified and IPv6 link-local addresses. */
const AUTOCONFIGURATION = /^(?:fe80:|::$|0\.0\.0\.0$)/;
const TCP = 6;
/** How the ptp, AWS VPC and Azure CNI plugins begin the names of their veths. */
const POD_VETH_PREFIXES = ["veth", "eni", "azv"];

interface FlowLogOptions {
  readonly sockets: FlowSockets;
  readonly policy: EnforcedPolicy;
  readonly replyTable: DesiredTable;
  /** Returns false if the kernel has rejected `replyTable`. */
  readonly copiesReplies: () => boolean;
  readonly domainNames: DomainNames;
  readonly drops: DropWatch;
  readonly replacedByStaged: () => ReadonlySet<string>;
  readonly onFlows: (batch: FlowBatch) => void;
}

/** Runs the flow capture in an enforcing dataplane, and adds what needs rules: denials, Log rules and domain names. */
export class FlowLog implements Reconciler {
  readonly #host: Host;
  readonly #domainNames: DomainNames;
  readonly #drops: DropWatch;
  readonly #capture: FlowCapture;
  readonly #table: ReplyTable;
  readonly #replies: KernelSubscription;
  readonly #deniedNames: DeniedNames;
  readonly #earlyReplies = new EarlyReplies();
  readonly #names = new ObservedNames((resolver, isService) => this.#isTrusted(resolver, isService));
  /** The addresses of the trusted resolvers, as far as they are known. Built on demand. */
  #resolvers: ReadonlySet<string | undefined> | undefined;
  #podCidrs: readonly string[] = [];
  #knowsResolvers = false;
  #havePodsChanged = false;

  constructor(host: Host, options: FlowLogOptions) {
    const { copiesReplies, domainNames, onFlows, policy, replacedByStaged, replyTable, sockets } = options;
    this.#host = host;
    this.#domainNames = domainNames;
    this.#drops = options.drops;
    this.#table = new ReplyTable(replyTable);
    this.#deniedNames = new DeniedNames((pod, address) => domainNames.resolutionsOf(pod, address));
    const source = (
      name: string,
      groups: readonly number[],
      onPacket: (packet: LogPacket) => void,
    ): KernelSubscription => ({
      name,
      open(onLost) {
        if (!host.config.packetLog) throw new Error("the kernel lacks nft_log, nft_limit or nfnetlink_log");
        return sockets.openPacketLog({ groups, onPacket, onLost });
      },
    });
    this.#replies = source("DNS replies", [REPLY_GROUP], (packet) => this.#onReply(packet));
    const denials = source("denied packets", Object.values(FLOW_LOG_GROUPS), (packet) => this.#onLogged(packet));
    this.#capture = new FlowCapture({
      ...host,
      kernel: { ...host.kernel, ...sockets },
      inputs: () => ({ ...policy.inputs(), isResolved: (flow, patterns) => this.#isResolved(flow, patterns) }),
      replacedByStaged,
      sources: [denials, this.#replies],
      blindSpot: () =>
        copiesReplies() ? undefined : "Flows lack domain names: the kernel rejected the table calico-flows",
      isUnknownPod: (address) => this.#isUnknownPod(address),
      onTally: ({ direction, flow, pod }) => {
        if (pod !== undefined && direction === "egress") this.#names.onConnection(pod, flow);
      },
      split: (tally) => this.#splitByName(tally),
      onFlows,
    });
  }

  onUpdate(message: ToDataplane): void {
    this.#capture.onUpdate(message);
    this.#deniedNames.onUpdate(message);
    this.#havePodsChanged ||= message.msg.startsWith("WorkloadEndpoint");
    if (message.msg === "WorkloadEndpointUpdate") this.#readEarlyReplies();
    if (message.msg === "ResolversUpdate") this.#knowsResolvers = message.addresses.length > 0;
  }

  onInterfaceEvent(): void {
    this.#capture.onInterfaceEvent();
  }

  /** Runs before the policy rules change, so that a new pod's first lookup is copied. */
  updateTable(network: PodNetwork | undefined): void {
    const { bridges = [], cidrs = [] } = network ?? {};
    this.#podCidrs = cidrs;
    const { config, endpoints } = this.#host;
    if (!config.packetLog) return;
    const prefixes = [...new Set([...config.InterfacePrefix, ...POD_VETH_PREFIXES])];
    this.#table.setUnknownPods(endpoints.allowsUnknownPods ? { prefixes, bridges } : undefined);
    if (this.#havePodsChanged) this.#table.update(new Set(this.#capture.pods.addresses()));
    this.#havePodsChanged = false;
  }

  /** Runs after the policy rules, which load the conntrack modules. */
  apply(): void {
    this.#resolvers = undefined;
    this.#capture.onBatchEnd();
  }

  stop(): void {
    this.#capture.stop();
  }

  /**
   * Records a packet of a built-in drop: at the local pod or host that sent it, or else at its destination. A
   * packet that a policy guard has only counted is not recorded.
   */
  onDrop(name: DropName, packet: DroppedPacket, { onlyCounts = false } = {}): void {
    const { endpoints, interfaces } = this.#host;
    // The source address may be forged, so only the interface tells the sender.
    const interfaceName = interfaces.byIndex(packet.inputDevice ?? 0)?.name ?? "";
    const pod = endpoints.ownerOf(interfaceName);
    const isPodRouterMessage = pod !== undefined && name === "router-message";
    if (AUTOCONFIGURATION.test(packet.source) && !isPodRouterMessage) return;
    this.#drops.onSample({ drop: name, onlyCounts }, packet, pod?.id.workload);
    if (onlyCounts) return;
    const [sender] = pod ? addressesOf(pod.endpoint) : [];
    const isFromHost = packet.inputDevice === undefined && this.#capture.pods.at(packet.destination) === undefined;
    const direction = pod || isFromHost ? "egress" : "ingress";
    const rule = { verdict: "deny", direction, tier: "", policy: "", rule: name, builtIn: { sender } } as const;
    // A late packet from a server would make a flow for each port of its clients.
    const { destinationPort = 0, sourcePort = 0 } = packet;
    const isReply = destinationPort >= FIRST_EPHEMERAL_PORT && sourcePort < FIRST_EPHEMERAL_PORT;
    this.#add(`${name} ${direction} ${sender}`, isReply ? withoutPorts(packet) : packet, rule);
  }

  #onLogged(packet: LogPacket): void {
    const rule = parseFlowPrefix(packet.prefix);
    if (rule === undefined) return;
    // Policy sees such a packet if conntrack has forgotten its connection, which policy may well allow.
    const isStale = rule.verdict === "deny" && packet.isSyn === false;
    if (Object.hasOwn(BUILT_IN_DROPS, rule.rule))
      this.onDrop(rule.rule as DropName, packet, { onlyCounts: rule.verdict === "log" });
    else if (isStale) this.onDrop("conntrack-invalid", withoutPorts(packet));
    else this.#add(packet.prefix, packet, rule);
  }

  #isUnknownPod(address: string): boolean {
    if (!this.#host.endpoints.allowsUnknownPods) return false;
    return areWithin([address], this.#podCidrs) || this.#capture.pods.hasSandboxAt(address);
  }

  #readEarlyReplies(): void {
    const hasPod = (address: string): boolean => this.#capture.pods.at(address) !== undefined;
    const nowMs = this.#host.clock.monotonicMs();
    for (const { bytes, destination } of this.#earlyReplies.take(hasPod, nowMs)) {
      const pod = this.#capture.pods.at(destination);
      if (pod !== undefined) this.#names.onReply(pod, bytes, nowMs);
    }
  }

  /** Learns a name from a DNS reply. An untracked reply of this node, as from NodeLocal DNSCache, also shows a lookup. */
  #onReply(packet: LogPacket): void {
    const { bytes, destination, destinationPort = 0, prefix, protocol, source } = packet;
    const { judge, pods, window } = this.#capture;
    const pod = pods.at(destination);
    if (pod === undefined) {
      if (this.#host.endpoints.allowsUnknownPods) this.#earlyReplies.add(packet, this.#host.clock.monotonicMs());
      return;
    }
    this.#names.onReply(pod, bytes, this.#host.clock.monotonicMs());
    // Any other sender could invent a lookup, and a TCP connection counts once.
    const isLookup = prefix === UNTRACKED_REPLY && judge.evaluator.localAddresses.has(source);
    if (!isLookup || (protocol === TCP && parseSegment(bytes)?.tcp?.isSyn !== true)) return;
    const ports = { sourcePort: destinationPort, destinationPort: 53 };
    const flow = flowOf({ protocol, source: destination, destination: source, ...ports });
    window.add(`${prefix} ${packetKey(flow)}`, 1, 1, () => flow);
  }

  #add(ruleKey: string, packet: DroppedPacket, rule: FlowSource): void {
    const flow = flowOf(packet);
    // A packet that matches a Log rule is counted when it is allowed or denied.
    const count = rule.verdict === "deny" ? 1 : 0;
    this.#capture.window.add(`${ruleKey} ${packetKey(flow)}`, count, 0, () => flow, rule);
  }

  /** The observed names also cover staged rules, and lookups that the DNS thread has yet to report. */
  #isResolved(flow: ConntrackFlow, patterns: readonly string[]): boolean {
    if (this.#domainNames.isResolved(flow, patterns)) return true;
    this.#replies.reader?.read(READ_AHEAD);
    const pod = this.#capture.pods.at(flow.original.source);
    return pod !== undefined && this.#names.matches(pod, flow.original.destination, patterns);
  }

  /**
   * A node learns the addresses of the trusted Services only once a rule has domain names. Until then, any Service
   * counts here, and the manager checks the flow's `resolver`.
   */
  #isTrusted(resolver: string, isService: boolean): boolean {
    const { DNSTrustedServers: servers } = this.#host.config;
    this.#resolvers ??= new Set([...servers.map(canonicalAddress), ...this.#domainNames.trustedResolvers().addresses]);
    // An entry that names a Service has no canonical address.
    const namesService = this.#resolvers.has(undefined);
    return this.#resolvers.has(resolver) || (isService && namesService && !this.#knowsResolvers);
  }

  #splitByName(tally: Tally): TallyPart[] {
    const { answered, count, direction, origin, pod, verdicts } = tally;
    if (pod === undefined || direction === "ingress" || verdicts?.decision.builtIn) return [tally];
    if (verdicts?.decision.verdict === "deny") {
      const denied = this.#deniedNames.describe(toObservedFlow(tally), pod.workload.endpoint);
      if (denied !== undefined) return [{ count, answered, ...denied }];
    }
    const opened = origin === "dump" ? 0 : count;
    const lookups = this.#names.take(pod, tally.flow.original.destination, opened, this.#host.clock.monotonicMs());
    if (lookups.length === 0) return [tally];
    // Packets do not tell which connection was for which name, so the names share them evenly.
    const share = (total: number, i: number): number => Math.floor((total + i) / lookups.length);
    return lookups.map(({ names: [domain = ""], resolver }, i) => ({
      domain,
      ...(!this.#isTrusted(resolver, false) && { resolver }),
      count: share(count, i),
      answered: share(answered, i),
    }));
  }
}

/** Returns the conntrack entry that a first packet would create without NAT. */
function flowOf({
  destination,
  destinationPort,
  icmp,
  protocol,
  source,
  sourcePort = 0,
}: DroppedPacket): ConntrackFlow {
  const hasPorts = destinationPort !== undefined;
  const original = { source, destination, ...(hasPorts && { sourcePort, destinationPort }), ...(icmp && { icmp }) };
  const reply = { source: destination, destination: source, ...(hasPorts && { sourcePort: destinationPort }) };
  return { family: familyOf(source), protocol, original, reply, status: 0, mark: 0, zone: 0 };
}

function withoutPorts(packet: DroppedPacket): DroppedPacket {
  const { sourcePort: _, destinationPort: __, ...rest } = packet;
  return rest;
}
