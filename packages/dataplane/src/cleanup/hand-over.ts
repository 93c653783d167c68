/** Kernel operations for the moments in which a node changes between Felix and Bulrush. */
import { closing } from "@bulrush/base";
import type { NftConnection, TableRef } from "@bulrush/nftables";
import { hasFelixIptablesRules } from "../features/iptables/felix-rules.ts";
import { ARP_TABLE } from "../features/policy/render/arp-chains.ts";
import { HOOK_CHAIN, layered } from "../features/policy/render/layer.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { runInStages } from "../kernel/nftables/stage-transaction.ts";
import { planDeletion, standbyName } from "../kernel/nftables/table-swap.ts";
import { isOwnTable, TABLE_NAME } from "../kernel/nftables/tables.ts";

/** The base chains through which both the agent and Felix apply policy. Reading a whole table can take seconds. */
const FILTER_CHAINS = [HOOK_CHAIN.forward, HOOK_CHAIN.input, HOOK_CHAIN.output].map((name) => layered("filter", name));

/**
 * Returns true if this network namespace has the policy rules of a previous agent or of Felix.
 *
 * @throws CodedError if the kernel cannot be read.
 */
export function hasPolicyRules(): boolean {
  using kernel = closing(openHostKernel());
  // A failed install or a completed rebuild leaves a table that filters nothing.
  const filters = (name: string): boolean =>
    kernel.nft.isActive("ip", name) && FILTER_CHAINS.some((chain) => hasHookedRules(kernel.nft, name, chain));
  return filters(TABLE_NAME) || filters(standbyName(TABLE_NAME)) || hasFelixIptablesRules(kernel);
}

/** Returns true if the rules of a Bulrush agent filter packets. Throws a CodedError if the kernel cannot be read. */
export function hasAgentRules(): boolean {
  using kernel = closing(openHostKernel());
  // Felix uses the same table, but has no chain of this name.
  return [TABLE_NAME, standbyName(TABLE_NAME)].some(
    (name) => kernel.nft.isActive("ip", name) && hasHookedRules(kernel.nft, name, "filter-POSTROUTING-LATE"),
  );
}

function hasHookedRules(nft: NftConnection, table: string, name: string): boolean {
  const chain = nft.readChain("ip", table, name);
  return chain?.base !== undefined && chain.rules.length > 0;
}

/** Lists the dataplane's tables that a Felix neither uses nor removes. Throws a NetlinkError if the listing fails. */
export function findHandOverTables(nft: NftConnection): TableRef[] {
  return nft.tables().filter(({ name }) => isOwnTable(name) && name !== TABLE_NAME && name !== ARP_TABLE);
}

/**
 * Deletes tables without dropping the packets that they allow. All of them stop receiving packets in one transaction,
 * because they depend on each other's packet marks.
 *
 * @throws NftError if a write fails. The tables may then be dormant.
 */
export function deleteTables(nft: NftConnection, tables: readonly TableRef[]): void {
  runInStages(nft, planDeletion(tables), (part) => nft.run(part));
}
