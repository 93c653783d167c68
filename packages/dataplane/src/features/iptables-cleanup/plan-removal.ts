import { type TableReadback, Transaction } from "@bulrush/nftables";

/** Matches the names of the iptables chains that current and older versions of Felix create. */
const FELIX_CHAIN = /^(cali|califw|felix)-/;
/** Captures the Felix chain that a rule jumps to, from the canonical text of the rule's expressions. */
const FELIX_JUMP = /\b(?:jump|goto) ((?:cali|califw|felix)-[^\s;]*)/;
/** Matches the hash comment that Felix puts on its iptables rules. */
const FELIX_COMMENT = /^cali:[A-Za-z0-9_-]{1,16}/;
const COMMENT_MATCH = /\bunknown match 0x([0-9a-f]+)/g;
/**
 * Matches "cali:" at the start of a hex-encoded iptables comment. The preceding byte is always zero: it either
 * terminates the previous field or is the high byte of the netlink attribute type.
 */
const FELIX_COMMENT_BYTES = new RegExp(`^(?:..)*?00${Buffer.from("cali:").toString("hex")}`);
const COMMENT_NAME_BYTES: string = Buffer.from("comment\0").toString("hex");

/**
 * Returns a transaction that removes Felix's rules and chains from an iptables-nft table. Felix's rules in base chains
 * are recognized by their jump target or hash comment. A Felix chain that another program's regular chain jumps to is
 * flushed but not deleted.
 */
export function planRemoval(table: TableReadback): Transaction {
  const ref = { family: table.family, name: table.name };
  const transaction = new Transaction();
  const felixChains = [...table.chains.values()].filter(({ name }) => FELIX_CHAIN.test(name));
  const referenced = new Set<string>();
  for (const { base, name, rules } of table.chains.values()) {
    if (FELIX_CHAIN.test(name)) continue;
    for (const { comment, handle, key } of rules) {
      const target = FELIX_JUMP.exec(key)?.[1];
      if (base !== undefined && (target !== undefined || hasFelixComment(key, comment)))
        transaction.deleteRule(ref, name, handle);
      else if (target !== undefined) referenced.add(target);
    }
  }
  for (const { name, rules } of felixChains) if (rules.length > 0) transaction.flushChain(ref, name);
  for (const { name } of felixChains) if (!referenced.has(name)) transaction.deleteChain(ref, name);
  return transaction;
}

function hasFelixComment(key: string, comment: string | undefined): boolean {
  if (comment !== undefined && FELIX_COMMENT.test(comment)) return true;
  return [...key.matchAll(COMMENT_MATCH)].some(
    ([, bytes = ""]) => bytes.includes(COMMENT_NAME_BYTES) && FELIX_COMMENT_BYTES.test(bytes),
  );
}
