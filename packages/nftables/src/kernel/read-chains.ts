/**
 * The kernel filters a dump of rules by table, but not a dump of chains, and kube-proxy can have tens of thousands of
 * chains. This module finds a table's chains through its rules and by name, and uses the table's object count to prove
 * that none is missing.
 */
import { getOrInsert } from "@bulrush/base";
import { type MessageReader, type MessageWriter, type NetlinkSocket, writeNfgen } from "@bulrush/netlink";
import { readChain, writeChain } from "../object/chain-codec.ts";
import { type DecodedRule, readRule, writeRuleRef } from "../object/rule-codec.ts";
import type { TableRef } from "../operation.ts";
import type { BaseChain } from "../state.ts";
import { FAMILY_NUMBER, NFT_MSG } from "../wire/message-type.ts";
import { dump } from "./dump.ts";

/**
 * Rule count after which the rest of a table is dumped one chain at a time. The kernel rescans from the first rule for
 * every datagram of a dump, so a whole-table dump takes quadratic time.
 */
const MAX_RULES_PER_DUMP = 20_000;

interface ChainHeader {
  readonly name: string;
  readonly base?: BaseChain;
}

/** Prior knowledge of the chains of a table, from before they are read. */
export interface ChainHints {
  /** An upper bound on their number. */
  readonly count: number;
  /** The chains that verdict maps lead to. */
  readonly mapTargets: readonly string[];
  /** Other names to try. */
  readonly likelyChains: readonly string[];
}

/** The rules of as many whole chains as one dump covers. */
interface FirstRules {
  readonly byChain: ReadonlyMap<string, DecodedRule[]>;
  /** True if the table has no other rules. */
  readonly isComplete: boolean;
}

/** Reads every chain of a table. Lists the chains of other tables only if `hints` and the rules do not lead to all. */
export function readChains<Rule>(
  socket: NetlinkSocket,
  table: TableRef,
  hints: ChainHints,
  convert: (rule: DecodedRule) => Rule,
  { byChain, isComplete }: FirstRules = listFirstRules(socket, table),
): Map<string, ChainHeader & { readonly rules: Rule[] }> {
  const chains = new Map<string, ChainHeader & { readonly rules: Rule[] }>();
  const candidates = new Set([...byChain.keys(), ...hints.mapTargets]);
  const targets = new Set(hints.mapTargets);

  function visit(name: string): void {
    if (chains.has(name)) return;
    // The target of a jump exists and has no hook, which saves a request.
    const header = targets.has(name) ? { name } : getChain(socket, table, name);
    if (header === undefined) return;
    const rules = byChain.get(name) ?? (isComplete ? [] : listRules(socket, table, name));
    chains.set(name, { ...header, rules: rules.map(convert) });
    for (const target of rules.flatMap((rule) => targetOf(rule) ?? [])) {
      targets.add(target);
      candidates.add(target);
    }
  }

  for (const name of candidates) visit(name);
  for (const name of hints.likelyChains) if (chains.size < hints.count) visit(name);
  // In a large table, those chains can have rules that lead to further ones.
  for (const name of candidates) visit(name);
  if (chains.size < hints.count) for (const name of listChainNames(socket, table)) visit(name);
  return chains;
}

/** Lists the rules of a table, chain by chain. Calls `readHints` only if one dump does not cover them. */
export function listAllRules<Rule>(
  socket: NetlinkSocket,
  table: TableRef,
  readHints: () => ChainHints,
  convert: (rule: DecodedRule) => Rule,
): Rule[] {
  const first = listFirstRules(socket, table);
  if (first.isComplete) return [...first.byChain.values()].flat().map(convert);
  const chains = readChains(socket, table, readHints(), convert, first);
  return [...chains.values()].flatMap(({ rules }) => rules);
}

function listFirstRules(socket: NetlinkSocket, table: TableRef): FirstRules {
  const rules = listRules(socket, table, "", MAX_RULES_PER_DUMP);
  const isComplete = rules.length < MAX_RULES_PER_DUMP;
  const partialChain = isComplete ? undefined : rules.at(-1)?.chain;
  const byChain = new Map<string, DecodedRule[]>();
  for (const rule of rules) if (rule.chain !== partialChain) getOrInsert(byChain, rule.chain, () => []).push(rule);
  return { byChain, isComplete };
}

/** Lists the rules of a chain in order, or those of the whole table if `chain` is "". */
export function listRules(socket: NetlinkSocket, table: TableRef, chain: string, limit?: number): DecodedRule[] {
  const attributes = (writer: MessageWriter): void => writeRuleRef(writer, { table: table.name, chain });
  return dump(socket, "List rules", NFT_MSG.GETRULE, FAMILY_NUMBER[table.family], attributes, readRule, limit);
}

/** Reads a chain without its rules. Returns `undefined` if the chain or its table does not exist. */
export function getChain(socket: NetlinkSocket, table: TableRef, name: string): ChainHeader | undefined {
  const request = (writer: MessageWriter): void => {
    writeNfgen(writer, FAMILY_NUMBER[table.family]);
    writeChain(writer, table.family, table.name, name);
  };
  const decode = (message: MessageReader): ChainHeader => {
    const { base } = readChain(message, table.family);
    return base === undefined ? { name } : { name, base };
  };
  return socket.get("Get chain", NFT_MSG.GETCHAIN, request, decode, ["ENOENT"]);
}

/**
 * Lists the chains of a table by dumping those of its whole family. The deletion of any earlier chain can make a pass
 * skip some, so an interrupted pass is merged with a second one.
 */
export function listChainNames(socket: NetlinkSocket, { family, name }: TableRef): string[] {
  const request = (writer: MessageWriter): void => writeNfgen(writer, FAMILY_NUMBER[family]);
  const decode = (message: MessageReader): string | undefined => {
    const chain = readChain(message, family);
    return chain.table === name ? chain.name : undefined;
  };
  const first = socket.dumpOnce("List chains", NFT_MSG.GETCHAIN, request, decode);
  if (!first.isInterrupted) return first.items;
  const second = socket.dumpOnce("List chains", NFT_MSG.GETCHAIN, request, decode);
  return [...new Set([...first.items, ...second.items])];
}

/** Returns the chain that a rule jumps or goes to, if any. */
export function targetOf({ expressions }: DecodedRule): string | undefined {
  for (const { expression } of expressions)
    if (expression.name === "immediate" && expression.data !== undefined && "chain" in expression.data)
      return expression.data.chain;
  return undefined;
}
