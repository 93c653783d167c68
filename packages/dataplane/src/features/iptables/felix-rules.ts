/** Recognizes and removes the rules that Calico's Felix leaves behind in iptables. */
import { type FirewallChain, type TableReadback, Transaction } from "@bulrush/nftables";
import type { Kernel } from "../../kernel/kernel.ts";

/**
 * Name prefix of Bulrush's own chains in iptables. It starts with "cali-" so that a returning Felix removes these
 * chains, in the transaction that adds its own.
 */
export const OWN_CHAIN_PREFIX = "cali-bulrush-";

/** Matches the hash comment that Felix puts on its iptables rules. */
const FELIX_COMMENT = /^cali:[A-Za-z0-9_-]{1,16}/;
const COMMENT_MATCH = /\bunknown match 0x([0-9a-f]+)/g;
/**
 * Matches "cali:" at the start of a hex-encoded iptables comment. The preceding byte is always zero: it either
 * terminates the previous field or is the high byte of the netlink attribute type.
 */
const FELIX_COMMENT_BYTES = new RegExp(`^(?:..)*?00${Buffer.from("cali:").toString("hex")}`);
const COMMENT_NAME_BYTES: string = Buffer.from("comment\0").toString("hex");

interface Rule {
  /** The canonical text of the rule's expressions. */
  readonly key: string;
  readonly comment?: string;
}

/** True for the names of the iptables chains that current and older versions of Felix create. */
export function isFelixChain(name: string): boolean {
  return /^(cali|califw|felix)-/.test(name) && !name.startsWith(OWN_CHAIN_PREFIX);
}

/** Returns the chain that a rule jumps or goes to, or "". */
export function jumpTarget({ key }: Rule): string {
  return /\b(?:jump|goto) ([^\s;]+)/.exec(key)?.[1] ?? "";
}

/** True for a rule that Felix added to a base chain. It jumps to a Felix chain or has Felix's hash comment. */
export function isFelixRule(rule: Rule): boolean {
  return (
    isFelixChain(jumpTarget(rule)) ||
    FELIX_COMMENT.test(rule.comment ?? "") ||
    [...rule.key.matchAll(COMMENT_MATCH)].some(
      ([, bytes = ""]) => bytes.includes(COMMENT_NAME_BYTES) && FELIX_COMMENT_BYTES.test(bytes),
    )
  );
}

/** Returns the chains that a forward chain jumps to directly. May throw a NetlinkError. */
export function jumpTargets(chain: FirewallChain): string[] {
  return chain
    .rules(chain.name)
    .flat()
    .flatMap((step) => (step.name === "immediate" && step.data && "chain" in step.data ? step.data.chain : []));
}

/** True if a forward chain of either iptables backend jumps to Felix's rules. May throw a NetlinkError. */
export function jumpsToFelix(chain: FirewallChain): boolean {
  return jumpTargets(chain).some(isFelixChain);
}

/** True if Felix's rules filter forwarded IPv4 packets in either iptables backend. False if they cannot be read. */
export function hasFelixIptablesRules({ firewall }: Pick<Kernel, "firewall">): boolean {
  try {
    const chains = [
      firewall?.read({ family: "ip", table: "filter", hook: "forward", name: "FORWARD" }),
      ...(firewall?.readLegacy() ?? []),
    ];
    return chains.some((chain) => chain?.family === "ip" && jumpsToFelix(chain));
  } catch {
    return false;
  }
}

/**
 * Returns a transaction that removes Felix's rules and chains from an iptables-nft table. A Felix chain that another
 * program's regular chain jumps to is flushed but not deleted.
 */
export function planRemoval(table: TableReadback): Transaction {
  const ref = { family: table.family, name: table.name };
  const transaction = new Transaction();
  const felixChains = [...table.chains.values()].filter(({ name }) => isFelixChain(name));
  const referenced = new Set<string>();
  for (const { base, name, rules } of table.chains.values()) {
    if (isFelixChain(name)) continue;
    for (const rule of rules)
      if (base !== undefined && isFelixRule(rule)) transaction.deleteRule(ref, name, rule.handle);
      else referenced.add(jumpTarget(rule));
  }
  for (const { name, rules } of felixChains) if (rules.length > 0) transaction.flushChain(ref, name);
  for (const { name } of felixChains) if (!referenced.has(name)) transaction.deleteChain(ref, name);
  return transaction;
}
