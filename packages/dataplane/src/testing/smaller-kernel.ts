/**
 * Imitates a kernel that was built without some options. It follows net/netfilter/Kconfig, and looks at the text of
 * each rule, so that it shares nothing with the agent's table of features.
 */
import { NFT_ERROR_CODES, type NftConnection, NftError, type NftOperation } from "@bulrush/nftables";
import { describeOperation, formatRule, type NftFailure } from "@bulrush/nftables/testing";

type Needs = (operation: NftOperation) => boolean;

const family =
  (name: string): Needs =>
  (operation) =>
    operation.table.family === name && (operation.kind === "add-chain" || operation.kind === "add-rule");

const text =
  (pattern: RegExp, only?: string): Needs =>
  (operation) => {
    if (operation.kind !== "add-rule" || (only !== undefined && operation.table.family !== only)) return false;
    const rule = formatRule(operation.rule, operation.table.family);
    return pattern.test(rule.replaceAll(/"[^"]*"|(?:goto|jump) \S+/g, ""));
  };

const extension =
  (...kinds: string[]): Needs =>
  (operation) =>
    operation.kind === "add-rule" &&
    operation.rule.statements.some((each) => kinds.includes("xt" in each && each.xt ? `xt-${each.kind}` : each.kind));

const isNatChain: Needs = (operation) => operation.kind === "add-chain" && operation.base?.type === "nat";

const OPTIONS = {
  NF_TABLES_IPV4: family("ip"),
  NF_TABLES_IPV6: family("ip6"),
  NF_TABLES_INET: family("inet"),
  NF_TABLES_ARP: family("arp"),
  NF_TABLES_BRIDGE: family("bridge"),
  NFT_COUNTER: text(/\bcounter\b/),
  NFT_CT: text(/\bct (?!count)|\bnotrack\b/),
  NF_CONNTRACK_MARK: text(/\bct (?:original )?mark\b/),
  NFT_FIB_IPV4: text(/\bfib /, "ip"),
  NFT_FIB_IPV6: text(/\bfib /, "ip6"),
  NFT_FIB_INET: text(/\bfib /, "inet"),
  NFT_NAT: (operation) => isNatChain(operation) || text(/\b[sd]nat (?:ip6? )?to\b/)(operation),
  NFT_MASQ: text(/\bmasquerade\b/),
  NFT_REJECT: text(/\breject\b/),
  NFT_REJECT_IPV6: text(/\breject\b/, "ip6"),
  NF_LOG_IPV6: text(/\blog\b(?!.*\bgroup\b)/, "ip6"),
  NFT_CONNLIMIT: text(/\bct count\b/),
  NFT_LIMIT: text(/\blimit rate\b/),
  NFT_LOG: text(/\blog\b/),
  NETFILTER_NETLINK_LOG: text(/\blog\b.*\bgroup\b/),
  NFT_QUEUE: extension("queue"),
  NETFILTER_XT_TARGET_NFQUEUE: extension("xt-queue"),
  NFT_COMPAT: extension("xt-queue", "xt-udp"),
  /** Not an option: a user namespace forbids it. */
  PAYLOAD_WRITES: text(/\bdscp set\b/),
} satisfies Record<string, Needs>;

/** A build option, without `CONFIG_`. */
export type KernelOption = keyof typeof OPTIONS;

/** Returns a connection that behaves like `nft`, except that `run` replaces its method. */
export function withRun(nft: NftConnection, run: NftConnection["run"]): NftConnection {
  return new Proxy(nft, {
    get(target, name): unknown {
      const value: unknown = name === "run" ? run : Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

/** Returns a connection that refuses every transaction that needs one of the options, as such a kernel would. */
export function withoutOptions(nft: NftConnection, options: readonly KernelOption[]): NftConnection {
  if (options.length === 0) return nft;
  return withRun(nft, (transaction, runOptions) => {
    const failures = transaction.operations.flatMap((operation, index): NftFailure[] =>
      options.some((option) => OPTIONS[option](operation))
        ? [{ index, operation: describeOperation(operation), errno: 2, errnoName: "ENOENT" }]
        : [],
    );
    if (failures.length === 0) return nft.run(transaction, runOptions);
    throw new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures });
  });
}

export const REQUIRED_OPTIONS: readonly KernelOption[] = [
  "NF_TABLES_IPV4",
  "NF_TABLES_IPV6",
  "NFT_COUNTER",
  "NFT_CT",
  "NF_CONNTRACK_MARK",
];

const FIB = ["NFT_FIB_IPV4", "NFT_FIB_IPV6", "NFT_FIB_INET"] as const;
const QUEUES = ["NFT_QUEUE", "NETFILTER_XT_TARGET_NFQUEUE"] as const;
const SINGLE = [
  ...FIB,
  "NF_TABLES_INET",
  "NF_TABLES_ARP",
  "NF_TABLES_BRIDGE",
  "NFT_NAT",
  "NFT_MASQ",
  "NFT_REJECT",
  "NFT_CONNLIMIT",
  "NFT_LIMIT",
  "NFT_LOG",
  "NETFILTER_NETLINK_LOG",
] as const;

/** Kernels that lack only optional features: each one alone, and the sets of published distribution configurations. */
export const SMALLER_KERNELS: Readonly<Record<string, readonly KernelOption[]>> = {
  ...Object.fromEntries(SINGLE.map((option) => [`a kernel without ${option}`, [option]])),
  "a kernel that cannot queue packets": QUEUES,
  "a kernel without iptables extensions": ["NFT_COMPAT"],
  "a user namespace": ["PAYLOAD_WRITES"],
  "Azure Linux 3": ["NFT_FIB_IPV6", "NFT_FIB_INET", "NF_TABLES_BRIDGE"],
  "Azure Linux 2 and Photon OS 5": [...FIB, "NF_TABLES_BRIDGE", "NF_TABLES_ARP", "NFT_CONNLIMIT"],
  "Container-Optimized OS 6.1": [...FIB, "NF_TABLES_BRIDGE", "NF_TABLES_ARP"],
  "a kernel that cannot log or reject IPv6 packets": ["NF_LOG_IPV6", "NFT_REJECT_IPV6"],
  LinuxKit: FIB,
  "Talos 1.9": ["NF_TABLES_BRIDGE", "NF_TABLES_ARP", "NFT_CONNLIMIT"],
  "Talos 1.11": ["NF_TABLES_BRIDGE", "NF_TABLES_ARP"],
};
