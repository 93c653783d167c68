import { type TableReadback, Transaction } from "@bulrush/nftables";

/** The `name` in the CNI configuration of Bulrush's own pod network. */
export const CNI_NETWORK_NAME = "bulrush";

/** The portmap plugin adds one commented jump per pod and protocol to this chain of the iptables `nat` table. */
const ENTRY_CHAIN = "CNI-HOSTPORT-DNAT";
const OWN_COMMENT = `dnat name: "${CNI_NETWORK_NAME}" `;
/** Most versions of iptables store a comment as an opaque match, which a rule's key shows in hexadecimal. */
const OWN_COMMENT_HEX = Buffer.from(OWN_COMMENT).toString("hex");

/**
 * Plans the removal of the hostPort rules of our pod network from an iptables-nft `nat` table. portmap finds a pod's
 * rules by network name, so the next CNI would never delete them, and they would shadow that port until a reboot.
 */
export function planHostPortRemoval(nat: TableReadback): Transaction {
  const table = { family: nat.family, name: nat.name };
  const transaction = new Transaction();
  const podChains = new Set<string>();
  for (const { comment = "", handle, key } of nat.chains.get(ENTRY_CHAIN)?.rules ?? []) {
    const target = /\bjump (CNI-DN-\w+)/.exec(key)?.[1];
    if (target === undefined || !(comment.startsWith(OWN_COMMENT) || key.includes(OWN_COMMENT_HEX))) continue;
    transaction.deleteRule(table, ENTRY_CHAIN, handle);
    podChains.add(target);
  }
  for (const chain of podChains) {
    transaction.flushChain(table, chain);
    transaction.deleteChain(table, chain);
  }
  return transaction;
}
