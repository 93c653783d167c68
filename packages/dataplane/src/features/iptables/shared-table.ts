/**
 * The iptables-nft tables are shared with kube-proxy, which can have tens of thousands of chains in them and change some
 * every second. No read of such a table as a whole would be cheap or consistent, so this module reads chains by name.
 */
import { hasCode } from "@bulrush/base";
import {
  type ChainReadback,
  NFT_ERROR_CODES,
  type NftConnection,
  type TableReadback,
  type TableRef,
  type Transaction,
} from "@bulrush/nftables";
import { jumpTarget, OWN_CHAIN_PREFIX } from "./felix-rules.ts";

const BUILT_IN_CHAINS = ["PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"];
const ENTRY_CHAINS = [...BUILT_IN_CHAINS, ...BUILT_IN_CHAINS.map((name) => `${OWN_CHAIN_PREFIX}${name}`)];
/** Attempts to commit while other programs change the ruleset. The last attempt's error is thrown. */
const MAX_COMMIT_ATTEMPTS = 10;

/**
 * Which chains to read: the built-in ones and our own, also those that they lead to, or all. Those of Kubernetes are
 * always left out.
 */
type Extent = "entry" | "reachable" | "all";

/** Reads a part of an iptables-nft table. A missing table has no chains. Throws if the kernel refuses a read. */
export function readSharedTable(nft: NftConnection, { family, name }: TableRef, extent: Extent): TableReadback {
  const chains = new Map<string, ChainReadback>();
  const names = new Set([...ENTRY_CHAINS, ...(extent === "all" ? nft.chainNames(family, name) : [])]);
  for (const chainName of names) {
    if (chainName === "" || chainName.startsWith("KUBE-")) continue;
    const chain = nft.readChain(family, name, chainName);
    if (chain === undefined) continue;
    chains.set(chainName, chain);
    if (extent !== "entry") for (const rule of chain.rules) names.add(jumpTarget(rule));
  }
  return { family, name, dormant: false, chains, sets: new Map(), maps: new Map() };
}

/**
 * Runs a transaction that refers to rules in the base chains of `tables` by handle. Handles start over when a table is
 * replaced, so those chains must be unchanged. Commits to other chains do not invalidate the plan.
 *
 * @param plannedAt The ruleset generation from before the tables were read.
 * @throws NftError `NFT_STALE_GENERATION` if the transaction must be planned again.
 */
export function commitToSharedTables(
  nft: NftConnection,
  transaction: Transaction,
  tables: readonly TableReadback[],
  plannedAt: number,
): void {
  let expectedGeneration = plannedAt;
  for (let attempt = 1; ; attempt++) {
    try {
      nft.run(transaction, { expectedGeneration });
      return;
    } catch (error) {
      if (!hasCode(error, NFT_ERROR_CODES.staleGeneration) || attempt === MAX_COMMIT_ATTEMPTS) throw error;
      expectedGeneration = nft.generation();
      if (!tables.every((table) => hasSameBaseChains(nft, table))) throw error;
    }
  }
}

function hasSameBaseChains(nft: NftConnection, { chains, family, name }: TableReadback): boolean {
  const baseChains = [...chains.values()].filter(({ base }) => base !== undefined);
  return baseChains.every((chain) => fingerprint(chain) === fingerprint(nft.readChain(family, name, chain.name)));
}

function fingerprint(chain: ChainReadback | undefined): string {
  const rules = chain?.rules.map(({ comment, handle, key }) => [handle, key, comment]);
  return JSON.stringify([chain?.base, rules]);
}
