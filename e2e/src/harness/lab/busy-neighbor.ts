import { openNftConnection, Transaction } from "@bulrush/nftables";
import type { NetNamespace } from "./namespace.ts";

const TABLE = { family: "ip", name: "nat" } as const;
const CHAINS = 30_000;
/** Fits the send buffer of a netlink socket in a user namespace. */
const CHAINS_PER_TRANSACTION = 1000;

const chainName = (serial: number): string => `KUBE-SEP-${String(serial).padStart(16, "0")}`;

/**
 * Uses nftables as kube-proxy does through iptables-nft in a large cluster: it keeps 30,000 chains, and replaces one
 * every `intervalMs`. Each commit interrupts the dumps of all other programs. Disposal deletes the table.
 */
export function startBusyNeighbor(host: NetNamespace, intervalMs: number): Disposable {
  const nft = host.run(openNftConnection);
  for (let first = 0; first < CHAINS; first += CHAINS_PER_TRANSACTION) {
    const transaction = new Transaction().addTable(TABLE);
    for (let i = 0; i < CHAINS_PER_TRANSACTION; i++) transaction.addChain(TABLE, chainName(first + i));
    nft.run(transaction);
  }
  let oldest = 0;
  const timer = setInterval(() => {
    nft.run(new Transaction().deleteChain(TABLE, chainName(oldest)).addChain(TABLE, chainName(oldest + CHAINS)));
    oldest++;
  }, intervalMs);
  return {
    [Symbol.dispose](): void {
      clearInterval(timer);
      nft.run(new Transaction().deleteTable(TABLE));
      nft.close();
    },
  };
}
