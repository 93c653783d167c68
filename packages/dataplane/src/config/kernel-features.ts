/**
 * Distributions build their kernels with different nftables options, and a kernel rejects a whole transaction for one
 * statement that it lacks. This table lists everything that the agent asks of nftables. The agent probes each row at
 * startup, and the result drives rendering, the node's problems, preflight and docs/reference/kernel-requirements.md.
 */
import type { BaseChain, Operand, Statement, TableFamily } from "@bulrush/nftables";

/** The facts about a node that decide whether a missing feature weakens its protection. */
export interface NodeUsage {
  /** Whether the node has pod addresses, by IP family. */
  readonly pods: Readonly<Record<4 | 6, boolean>>;
  /** Pod interfaces lack a workload prefix, so the agent has to discover them. */
  readonly discoveredPods: boolean;
  readonly podBridges: boolean;
  readonly tunnels: boolean;
  readonly connectionLimits: boolean;
  readonly dscp: boolean;
}

export interface FeatureRow {
  /** The kernel's build option. */
  readonly option: string;
  /**
   * The objects that test for the feature: a chain in a table of `family` and, if `statements` is set, a rule with those
   * statements. The kernel has the feature if it accepts them.
   */
  readonly probe: {
    readonly family: TableFamily;
    readonly base?: BaseChain;
    readonly statements?: readonly Statement[];
    /** Set by {@link withoutStartingConntrack}. A kernel that has the feature refuses the rule with EINVAL. */
    readonly usesConntrack?: true;
  };
  /** Set if no pod can be policed without the feature. */
  readonly isRequired?: true;
  /** The IPv4 feature that this row repeats for IPv6. If both are missing, only that one is named. */
  readonly ipv6Of?: KernelFeature;
  /** Describes the effect of the feature's absence to the user, in full sentences. */
  readonly loss: string;
  /** Set if the loss weakens the protection of some nodes. `where` completes "on a node ...". */
  readonly weakens?: {
    readonly where: string;
    readonly test: (node: NodeUsage) => boolean;
    /** Set if known pods can then bypass policy, so that such a node is unready even without `AlwaysFailClosed`. */
    readonly allowsBypass?: true;
  };
  /** If set, the loss is reported only on the nodes for which this returns true. */
  readonly isUsed?: (node: NodeUsage) => boolean;
}

const filter = (hook: BaseChain["hook"]): BaseChain => ({ type: "filter", hook, priority: 0, policy: "accept" });
const isZero = (left: Operand): Statement => ({ kind: "match", left, op: "==", right: { kind: "value", value: 0 } });
const inIpv4 = (...statements: Statement[]): FeatureRow["probe"] => ({ family: "ip", statements });
const inIpv6 = (...statements: Statement[]): FeatureRow["probe"] => ({ family: "ip6", statements });
const NAT_CHAIN: BaseChain = { ...filter("postrouting"), type: "nat" };
const MASQUERADE: Statement = { kind: "masquerade", fullyRandom: true };
const REJECT: Statement = { kind: "reject", with: "icmpx-port-unreachable" };
const LOG: Statement = { kind: "log", prefix: "probe", level: "info" };
const ROUTE_LOOKUP = isZero({ kind: "fib", result: "oif", flags: ["saddr", "iif"] });
const NO_POLICY = "No policy can be enforced.";
const NO_QUEUE = "Starting pods lose their first packets, and rules with domain names open no addresses.";

/**
 * Returns a probe for statements that use conntrack. A valid rule would register conntrack's hooks, and the rollback
 * would unregister them, which drops the packets in every program's queues.
 *
 * The kernel looks up all expressions of a rule before it initializes the first one (nf_tables_newrule). So the rule
 * starts with a conntrack key that has a needless direction (nft_ct_get_init). The answer is ENOENT if an expression is
 * missing, EOPNOTSUPP if the key is missing, and otherwise EINVAL.
 */
function withoutStartingConntrack(probe: FeatureRow["probe"], key: "status" | "mark" = "status"): FeatureRow["probe"] {
  const invalidMatch = isZero({ kind: "ct", key: `original ${key}` });
  const statements = [invalidMatch, ...(probe.statements ?? [])];
  return { ...probe, statements, usesConntrack: true };
}

function fibRow(family: 4 | 6): FeatureRow {
  return {
    option: `CONFIG_NFT_FIB_IPV${family}`,
    probe: { family: family === 4 ? "ip" : "ip6", statements: [ROUTE_LOOKUP] },
    loss: `Forged IPv${family} sources are not detected on a veth whose pod is still unknown, or from hosts that bypass a tunnel. A pod can send only from its own addresses, so one that routes a subnet, such as a VPN gateway, must masquerade it.`,
    weakens: {
      where: `with IPv${family} pods, and either a tunnel or a CNI plugin whose interfaces do not match InterfacePrefix`,
      test: ({ discoveredPods, pods, tunnels }) => pods[family] && (discoveredPods || tunnels),
    },
  };
}

/** The statements that the kernel implements separately for each IP family. */
type PerFamily = "nat" | "masquerade" | "reject" | "log";

/** The name of a row of {@link KERNEL_FEATURES}. */
export type KernelFeature =
  | TableFamily
  | "counter"
  | "conntrack"
  | "conntrack-mark"
  | "fib-ip"
  | "fib-ip6"
  | "fib-inet"
  | PerFamily
  | `${PerFamily}-ip6`
  | "connlimit"
  | "limit"
  | "nflog"
  | "queue"
  | "xt-queue"
  | "xt-udp"
  | "dscp";

/** The features that a kernel lacks. */
export type MissingFeatures = ReadonlySet<KernelFeature>;

export const KERNEL_FEATURES: Readonly<Record<KernelFeature, FeatureRow>> = {
  ip: {
    option: "CONFIG_NF_TABLES_IPV4",
    probe: { family: "ip", base: filter("forward") },
    isRequired: true,
    loss: NO_POLICY,
  },
  ip6: {
    option: "CONFIG_NF_TABLES_IPV6",
    probe: { family: "ip6", base: filter("forward") },
    isRequired: true,
    loss: "No IPv6 policy can be enforced. Not needed if the kernel has no IPv6, or with FELIX_IPV6SUPPORT=false in the agent's environment (Helm: agent.extraEnv). A new node ignores ipv6Support in a FelixConfiguration.",
  },
  counter: { option: "CONFIG_NFT_COUNTER", probe: inIpv4({ kind: "counter" }), isRequired: true, loss: NO_POLICY },
  conntrack: {
    option: "CONFIG_NFT_CT",
    probe: withoutStartingConntrack(inIpv4({ kind: "notrack" })),
    isRequired: true,
    loss: NO_POLICY,
  },
  "conntrack-mark": {
    option: "CONFIG_NF_CONNTRACK_MARK",
    probe: withoutStartingConntrack(inIpv4(), "mark"),
    isRequired: true,
    loss: NO_POLICY,
  },
  inet: {
    option: "CONFIG_NF_TABLES_INET",
    probe: { family: "inet", base: filter("forward") },
    loss: `After a reboot, nothing is blocked until policy is programmed. ${NO_QUEUE} Flows have no domain names.`,
    weakens: { where: "of any kind", test: () => true },
  },
  bridge: {
    option: "CONFIG_NF_TABLES_BRIDGE",
    probe: { family: "bridge", base: filter("forward") },
    loss: "Pods on a bridge are policed by address only, so one with NET_RAW can bypass policy: it can forge its source, take a neighbor's addresses, or send VLAN-tagged or non-IP frames. Their packet rate limits are ignored. While the cluster has a policy, they receive no multicast or broadcast.",
    weakens: { where: "with pods on a bridge", test: ({ podBridges }) => podBridges, allowsBypass: true },
  },
  arp: {
    option: "CONFIG_NF_TABLES_ARP",
    probe: { family: "arp", base: filter("output") },
    loss: "The host may answer a workload's ARP request for the workload's own address.",
  },
  "fib-ip": fibRow(4),
  "fib-ip6": fibRow(6),
  "fib-inet": {
    option: "CONFIG_NFT_FIB_INET",
    probe: { family: "inet", statements: [ROUTE_LOOKUP] },
    loss: "Packets from the host's excluded interfaces to a starting pod may be delayed.",
  },
  nat: {
    option: "CONFIG_NFT_NAT",
    probe: withoutStartingConntrack({
      family: "ip",
      base: NAT_CHAIN,
      statements: [{ kind: "nat", type: "snat", address: "192.0.2.1" }],
    }),
    loss: "The agent applies no outgoing NAT, and does not translate the host's packets that enter a tunnel.",
  },
  "nat-ip6": {
    option: "CONFIG_NFT_NAT for IPv6",
    probe: { family: "ip6", base: NAT_CHAIN },
    ipv6Of: "nat",
    loss: "The agent translates no IPv6 packets.",
  },
  masquerade: {
    option: "CONFIG_NFT_MASQ",
    probe: withoutStartingConntrack(inIpv4(MASQUERADE)),
    loss: "Outgoing NAT needs NATOutgoingAddress, and the host's packets that enter a tunnel are not translated.",
  },
  "masquerade-ip6": {
    option: "CONFIG_NFT_MASQ for IPv6",
    probe: withoutStartingConntrack(inIpv6(MASQUERADE)),
    ipv6Of: "masquerade",
    loss: "The agent translates no IPv6 packets.",
  },
  reject: {
    option: "CONFIG_NFT_REJECT",
    probe: inIpv4(REJECT),
    loss: "Packets are dropped instead of rejected.",
  },
  "reject-ip6": {
    option: "CONFIG_NFT_REJECT_IPV6",
    probe: inIpv6(REJECT),
    ipv6Of: "reject",
    loss: "IPv6 packets are dropped instead of rejected.",
  },
  connlimit: {
    option: "CONFIG_NFT_CONNLIMIT",
    probe: withoutStartingConntrack(inIpv4({ kind: "connlimit", count: 1, over: true })),
    loss: "Connection limits are ignored.",
    weakens: { where: "with a pod that has a connection limit", test: ({ connectionLimits }) => connectionLimits },
  },
  limit: {
    option: "CONFIG_NFT_LIMIT",
    probe: inIpv4({ kind: "limit", rate: 1, unit: "second", burst: 5, over: true }),
    loss: "Packet rate limits and rate-limited Log rules are ignored, denied flows are not recorded, and one pod can fill the agent's packet queues.",
    weakens: { where: "with pods", test: ({ pods }) => pods[4] || pods[6] },
  },
  log: {
    option: "CONFIG_NFT_LOG",
    probe: inIpv4(LOG),
    loss: "Log rules write nothing to the kernel log.",
  },
  "log-ip6": {
    option: "CONFIG_NF_LOG_IPV6",
    probe: inIpv6(LOG),
    ipv6Of: "log",
    loss: "Log rules write no IPv6 packets to the kernel log.",
  },
  nflog: {
    option: "CONFIG_NETFILTER_NETLINK_LOG",
    probe: inIpv4({ kind: "nflog", group: 1, prefix: "probe", snaplen: 0 }),
    loss: "Denied flows are not recorded, and flows have no domain names.",
  },
  queue: {
    option: "CONFIG_NFT_QUEUE",
    probe: { family: "inet", statements: [{ kind: "queue", queue: 0, bypass: true, xt: false }] },
    loss: `${NO_QUEUE} The NFQUEUE target can replace it.`,
  },
  "xt-queue": {
    option: "CONFIG_NETFILTER_XT_TARGET_NFQUEUE",
    probe: { family: "inet", statements: [{ kind: "queue", queue: 0, bypass: true, xt: true }] },
    loss: "Nothing can replace CONFIG_NFT_QUEUE.",
  },
  "xt-udp": {
    option: "CONFIG_NFT_COMPAT",
    probe: inIpv4({ kind: "xt-udp", port: 1 }),
    loss: "The agent cannot open the VXLAN and WireGuard ports in an iptables firewall.",
    isUsed: ({ tunnels }) => tunnels,
  },
  dscp: {
    option: "packet modification, which a user namespace forbids",
    probe: inIpv4({ kind: "set-dscp", family: 4, dscp: 1 }),
    loss: "DSCP marks are ignored. Revocation resets an end of a connection only when that end sends.",
    isUsed: ({ dscp }) => dscp,
  },
};

/** Returns the feature that something in a table of the given family needs. A family stands for its built-in parts. */
type Needs<T extends { readonly kind: string }> = {
  readonly [K in T["kind"]]: (item: Extract<T, { kind: K }>, family: TableFamily) => KernelFeature;
};

const builtIn = (_: unknown, family: TableFamily): KernelFeature => family;

const perFamily = ({ kind }: { readonly kind: PerFamily }, family: TableFamily): KernelFeature =>
  family === "ip6" ? `${kind}-ip6` : kind;

// The compiler requires an entry for every kind of operand and statement, and a row for every feature.
const OPERAND_NEEDS: Needs<Operand> = {
  payload: builtIn,
  meta: builtIn,
  raw: builtIn,
  constant: builtIn,
  concat: ({ parts }, family) => parts.map((part) => operandNeeds(part, family)).find((f) => f !== family) ?? family,
  ct: ({ key }) => (key === "mark" ? "conntrack-mark" : "conntrack"),
  fib: (_, family) => (family === "ip" || family === "ip6" ? `fib-${family}` : "fib-inet"),
};

const STATEMENT_NEEDS: Needs<Statement> = {
  match: ({ left }, family) => operandNeeds(left, family),
  vmap: ({ key }, family) => operandNeeds(key, family),
  "update-set": ({ key }, family) => operandNeeds(key, family),
  verdict: builtIn,
  "set-priority": builtIn,
  "set-mark": ({ of }, family) => (of === "ct" ? "conntrack-mark" : family),
  counter: () => "counter",
  notrack: () => "conntrack",
  nat: perFamily,
  masquerade: perFamily,
  reject: perFamily,
  connlimit: () => "connlimit",
  limit: () => "limit",
  log: perFamily,
  nflog: () => "nflog",
  queue: ({ xt }) => (xt ? "xt-queue" : "queue"),
  "xt-udp": () => "xt-udp",
  "set-dscp": () => "dscp",
  "set-reset-flag": () => "dscp",
  "restore-destination": () => "dscp",
};

function operandNeeds(operand: Operand, family: TableFamily): KernelFeature {
  return OPERAND_NEEDS[operand.kind](operand as never, family);
}

/** Returns the feature that a statement needs in a table of the given family. */
export function statementNeeds(statement: Statement, family: TableFamily): KernelFeature {
  return STATEMENT_NEEDS[statement.kind](statement as never, family);
}

/** Returns whether the rules of an IP family can look up routes. */
export function hasFib(missing: MissingFeatures, family: 4 | 6): boolean {
  return !missing.has(family === 4 ? "fib-ip" : "fib-ip6");
}

export type QueueStatement = Extract<Statement, { kind: "queue" }>;

/** Returns the statement by which this kernel sends packets to an NFQUEUE, with `bypass` set, if it has one. */
export function queueStatement(missing: MissingFeatures, queue: number): QueueStatement | undefined {
  const xt = missing.has("queue");
  return xt && missing.has("xt-queue") ? undefined : { kind: "queue", queue, bypass: true, xt };
}
