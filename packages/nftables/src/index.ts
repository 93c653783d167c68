export type { NftConnection } from "./connection.ts";
export { shareStatement } from "./compile/shared-statement.ts";
export { ruleKey } from "./compile/rule-key.ts";
export { failedWith, NFT_ERROR_CODES, NftError } from "./errors.ts";
export { formatRuleset } from "./format/format-ruleset.ts";
export { openNftConnection } from "./kernel/open-nft-connection.ts";
export { type ExpiringElement, type NftOperation, objectOf, type SetShape, type TableRef } from "./operation.ts";
export { planTable } from "./plan/plan-table.ts";
export type { ChainReadback, CountedRule, TableReadback } from "./readback.ts";
export type {
  BaseChain,
  ChainState,
  KeyField,
  RuleState,
  SetState,
  TableFamily,
  TableState,
  VerdictMapState,
} from "./state.ts";
export {
  CT_STATE,
  CT_STATUS,
  type CtKey,
  type Literal,
  type MetaKey,
  type Operand,
  type PayloadField,
  type Right,
  type Statement,
  type Verdict,
} from "./statement.ts";
export { Transaction } from "./transaction.ts";
export type { NftWatch, NftWatchOptions } from "./watch/nft-watch.ts";
export { openNftWatch } from "./watch/open-nft-watch.ts";
export { protocolNumber } from "./wire/protocol.ts";
export { type Drop, findDrop } from "./firewall/find-drop.ts";
export type { FirewallChain, FirewallChainRef, Probe, ProbeEnd } from "./firewall/firewall-chain.ts";
export { type FirewallReader, openFirewallReader } from "./firewall/open-firewall-reader.ts";
