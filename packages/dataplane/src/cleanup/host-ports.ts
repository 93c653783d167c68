import { type TableReadback, Transaction } from "@bulrush/nftables";

/** The `name` in the CNI configuration of Bulrush's own pod network. */
export const CNI_NETWORK_NAME = "bulrush";

/** The portmap plugin adds one commented jump per pod and protocol to this chain of the iptables `nat` table. */
const ENTRY_CHAIN = "CNI-HOSTPORT-DNAT";
const OWN_COMMENT = `dnat name: "${CNI_NETWORK_NAME}" `;
/**
 * Most iptables versions store a rule's comment as an opaque match, so the comment appears hex-encoded in the `key` of
 * a rule read from nftables.
 */
const OWN_COMMENT_HEX = Buffer.from(OWN_COMMENT).toString("hex");

/**
 * Plans the removal of the hostPort rules of Bulrush's pod network from an iptables-nft `nat` table. The portmap plugin
 * finds rules by network name, so a CNI installed later would never delete them. They would capture traffic to their
 * host ports until a reboot.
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
