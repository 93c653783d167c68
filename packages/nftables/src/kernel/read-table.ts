import { must } from "@bulrush/base";
import { type MessageReader, type MessageWriter, type NetlinkSocket, writeNfgen } from "@bulrush/netlink";
import { anonymousSetKey } from "../compile/anonymous-set.ts";
import { decodeKey, keyFieldsOf, keyShape } from "../element/key-shape.ts";
import { decodeMapElements, decodeSetElements } from "../element/set-elements.ts";
import { type Expression, expressionKey, type DecodedExpression } from "../expression/expression.ts";
import { type KernelElement, readElements, readIPv4Elements, writeElementsHeader } from "../object/element-codec.ts";
import type { DecodedRule } from "../object/rule-codec.ts";
import { type DecodedSet, readSet, SET_FLAG, writeSetRef } from "../object/set-codec.ts";
import { readIsDormant, readObjectCount, readTableName, writeTable } from "../object/table-codec.ts";
import type { ExpiringElement, TableRef } from "../operation.ts";
import type {
  ChainReadback,
  CountedRule,
  KnownElements,
  MapReadback,
  RuleReadback,
  SetReadback,
  TableReadback,
} from "../readback.ts";
import type { KeyField } from "../state.ts";
import { DATATYPE } from "../wire/datatype.ts";
import { FAMILY_NAME, FAMILY_NUMBER, NFT_MSG } from "../wire/message-type.ts";
import { dump } from "./dump.ts";
import { type ChainHints, getChain, listAllRules, listRules, readChains, targetOf } from "./read-chains.ts";

/** The set flags that Bulrush writes, plus NFT_SET_CONCAT, which nft adds. Sets with other flags are unsupported. */
const SUPPORTED_SET_FLAGS = SET_FLAG.interval | SET_FLAG.map | SET_FLAG.timeout | SET_FLAG.dynamic | 0x80;

/** Reads a table without checking for concurrent changes. Returns `undefined` if the table does not exist. */
export function readTableOnce(
  socket: NetlinkSocket,
  table: TableRef,
  known: KnownElements | undefined,
  likelyChains: readonly string[],
): TableReadback | undefined {
  const family = FAMILY_NUMBER[table.family];
  const header = getTable(socket, family, table.name);
  if (header === undefined) return undefined;

  const sets = listSets(socket, table);
  const elements = new Map<string, KernelElement[]>();
  const addresses = new Map<string, ReadonlySet<string>>();
  for (const set of sets) {
    if ((set.flags & SET_FLAG.timeout) !== 0) continue;
    const isNamedSet = (set.flags & (SET_FLAG.anonymous | SET_FLAG.map)) === 0;
    const knownTexts = isNamedSet ? known?.(set.name) : undefined;
    const texts = knownTexts ?? listAddresses(socket, family, set);
    if (texts === undefined) elements.set(set.name, listElements(socket, family, set));
    else addresses.set(set.name, texts);
  }

  const named = sets.filter(isNamed);
  const toSet = (set: DecodedSet): SetReadback => setReadback(set, elements.get(set.name), addresses.get(set.name));
  const maps = new Map(named.filter(isMap).map((set) => [set.name, mapReadback(set, elements)]));

  const mapTargets = [...maps.values()].flatMap(targetsOfMap);
  const hints = { count: header.objects - named.length, mapTargets, likelyChains };
  const anonymous = anonymousKeys(sets, elements);
  const keys = new Map<string, string>();
  const chains = readChains(socket, table, hints, (rule) => ruleReadback(rule, anonymous, keys));
  return {
    family: table.family,
    name: table.name,
    dormant: header.dormant,
    chains,
    sets: new Map(named.filter((set) => !isMap(set)).map((set) => [set.name, toSet(set)])),
    maps,
  };
}

/** Returns whether a table exists and is not dormant. */
export function isTableActive(socket: NetlinkSocket, { family, name }: TableRef): boolean {
  return getTable(socket, FAMILY_NUMBER[family], name)?.dormant === false;
}

/** Lists the elements of a named set with timeouts. The list is empty if the set or its table does not exist. */
export function listExpiringElements(socket: NetlinkSocket, table: TableRef, name: string): ExpiringElement[] {
  const set = findSet(socket, table, name);
  const key = set && supportedKey(set, SUPPORTED_SET_FLAGS);
  if (set === undefined || key === undefined) return [];
  const shape = keyShape(key);
  return listElements(socket, FAMILY_NUMBER[table.family], set).flatMap(({ timeoutMs = Infinity, ...element }) =>
    element.catchall === true ? [] : [{ element: decodeKey(shape, element.key), timeoutMs }],
  );
}

/** Lists the elements of a named set. Returns `undefined` if the set or its table does not exist. */
export function listSetElements(socket: NetlinkSocket, table: TableRef, name: string): ReadonlySet<string> | undefined {
  const family = FAMILY_NUMBER[table.family];
  const set = findSet(socket, table, name);
  if (set === undefined) return undefined;
  return listAddresses(socket, family, set) ?? setReadback(set, listElements(socket, family, set)).elements;
}

function findSet(socket: NetlinkSocket, table: TableRef, name: string): DecodedSet | undefined {
  if (getTable(socket, FAMILY_NUMBER[table.family], table.name) === undefined) return undefined;
  return listSets(socket, table).find((set) => set.name === name);
}

function listSets(socket: NetlinkSocket, { family, name }: TableRef): DecodedSet[] {
  const attributes = (writer: MessageWriter): void => writeSetRef(writer, name, "");
  const sets = dump(socket, "List sets", NFT_MSG.GETSET, FAMILY_NUMBER[family], attributes, readSet);
  return sets.filter(({ table }) => table === name);
}

/** Lists the tables of every supported family. */
export function listTables(socket: NetlinkSocket): TableRef[] {
  return [...FAMILY_NAME].flatMap(([number, family]) =>
    dump(socket, "List tables", NFT_MSG.GETTABLE, number, () => {}, readTableName).map((name) => ({ family, name })),
  );
}

/** Lists the rules of a table with their counters. The list is empty if the table does not exist. */
export function listCountedRules(
  socket: NetlinkSocket,
  table: TableRef,
  likelyChains: readonly string[],
  only?: string,
): CountedRule[] {
  if (only !== undefined) return listRules(socket, table, only).map(countedRule);
  return listAllRules(socket, table, () => readChainHints(socket, table, likelyChains), countedRule);
}

function readChainHints(socket: NetlinkSocket, table: TableRef, likelyChains: readonly string[]): ChainHints {
  const family = FAMILY_NUMBER[table.family];
  const objects = getTable(socket, family, table.name)?.objects ?? 0;
  const named = listSets(socket, table).filter(isNamed);
  const maps = named.filter(isMap);
  const elements = new Map(maps.map((map) => [map.name, listElements(socket, family, map)]));
  const mapTargets = maps.flatMap((map) => targetsOfMap(mapReadback(map, elements)));
  return { count: objects - named.length, mapTargets, likelyChains };
}

function isNamed({ flags }: DecodedSet): boolean {
  return (flags & SET_FLAG.anonymous) === 0;
}

function isMap({ flags }: DecodedSet): boolean {
  return (flags & SET_FLAG.map) !== 0;
}

function targetsOfMap({ elements }: MapReadback): string[] {
  return [...elements.values()].flatMap((verdict) => ("chain" in verdict ? verdict.chain : []));
}

/** Reads one chain, or returns `undefined` if it does not exist. Rule keys name anonymous sets without expanding them. */
export function readOneChain(socket: NetlinkSocket, table: TableRef, name: string): ChainReadback | undefined {
  const header = getChain(socket, table, name);
  if (header === undefined) return undefined;
  const keys = new Map<string, string>();
  return { ...header, rules: listRules(socket, table, name).map((rule) => ruleReadback(rule, new Map(), keys)) };
}

function countedRule(rule: DecodedRule): CountedRule {
  const { chain, comment, expressions } = rule;
  const counter = counterOf(expressions);
  const target = targetOf(rule);
  return {
    chain,
    ...(comment === undefined ? {} : { comment }),
    ...(target === undefined ? {} : { target }),
    ...(counter === undefined ? {} : { counter: { packets: counter.packets, bytes: counter.bytes } }),
  };
}

interface TableHeader {
  readonly dormant: boolean;
  /** See {@link readObjectCount}. */
  readonly objects: number;
}

/** Returns `undefined` if the table does not exist. */
function getTable(socket: NetlinkSocket, family: number, name: string): TableHeader | undefined {
  const decode = (message: MessageReader): TableHeader => ({
    dormant: readIsDormant(message),
    objects: readObjectCount(message),
  });
  const request = (writer: MessageWriter): void => {
    writeNfgen(writer, family);
    writeTable(writer, name);
  };
  return socket.get("Get table", NFT_MSG.GETTABLE, request, decode, ["ENOENT"]);
}

/** Limit on the dumps of one set while each finds new elements. The elements found so far are then returned. */
const MAX_ELEMENT_DUMPS = 4;

/**
 * Lists the elements of a set, each once.
 *
 * The kernel resumes a dump by position and does not report that positions have moved. In a hash set, they move without
 * a new generation when the set is resized in the background, which repeats some elements and skips others, and when
 * expired elements are collected, which only skips. Such a dump is repeated until it finds nothing new.
 */
function listElements(socket: NetlinkSocket, family: number, set: DecodedSet): KernelElement[] {
  const chunks = dumpElements(socket, family, set);
  const first = chunks.flat();
  if ((set.flags & SET_FLAG.interval) !== 0) return first;
  const found = new Map(first.map((element) => [element.key.join(), element]));
  const hasRepeats = found.size < first.length;
  const mayHaveExpired = chunks.length > 1 && (set.flags & SET_FLAG.timeout) !== 0;
  let mayBeIncomplete = hasRepeats || mayHaveExpired;
  for (let dumps = 1; mayBeIncomplete && dumps < MAX_ELEMENT_DUMPS; dumps++) {
    const before = found.size;
    const next = dumpElements(socket, family, set).flat();
    for (const element of next) found.set(element.key.join(), element);
    mayBeIncomplete = found.size > before;
  }
  return [...found.values()];
}

/** Dumps the elements of a set once, and returns those of each message. */
function dumpElements(socket: NetlinkSocket, family: number, { name, table }: DecodedSet): KernelElement[][] {
  const attributes = (writer: MessageWriter): void => writeElementsHeader(writer, table, name);
  return dump(socket, "List set elements", NFT_MSG.GETSETELEM, family, attributes, readElements);
}

/**
 * Lists a set of single IPv4 addresses, the common case, without allocating element objects. Returns `undefined` if
 * {@link listElements} is needed: for any other set, or if an element is repeated or has extra attributes.
 */
function listAddresses(socket: NetlinkSocket, family: number, set: DecodedSet): Set<string> | undefined {
  if (set.flags !== 0 || set.keyDatatype !== DATATYPE.ipv4_addr || set.keyBytes !== 4) return undefined;
  const texts = new Set<string>();
  let isPlain = true;
  const decode = (message: MessageReader): undefined => {
    isPlain = isPlain && readIPv4Elements(message, texts);
  };
  const attributes = (writer: MessageWriter): void => writeElementsHeader(writer, set.table, set.name);
  dump(socket, "List set elements", NFT_MSG.GETSETELEM, family, attributes, decode);
  return isPlain ? texts : undefined;
}

/** Returns the canonical text of each anonymous set, by set name. Rules are compared using this text. */
function anonymousKeys(
  sets: readonly DecodedSet[],
  elements: ReadonlyMap<string, readonly KernelElement[]>,
): ReadonlyMap<string, string> {
  const keys = new Map<string, string>();
  for (const set of sets) {
    if ((set.flags & SET_FLAG.anonymous) === 0) continue;
    const key = anonymousSetKey({
      datatype: set.keyDatatype,
      interval: (set.flags & SET_FLAG.interval) !== 0,
      elements: elements.get(set.name) ?? [],
    });
    // The text by which anonymous sets are compared omits verdicts. Identify an anonymous map by its name instead, so
    // that it is never mistaken for a desired set with the same keys.
    keys.set(set.name, (set.flags & SET_FLAG.map) === 0 ? key : `anonymous map ${set.name}`);
  }
  return keys;
}

/** Returns the first counter expression of a rule, if any. */
function counterOf(expressions: readonly DecodedExpression[]): Extract<Expression, { name: "counter" }> | undefined {
  for (const { expression } of expressions) if (expression.name === "counter") return expression;
  return undefined;
}

/**
 * Converts a decoded kernel rule to the form that is compared with desired rules. `keys` interns the comparison
 * strings, because many rules have identical expressions.
 */
function ruleReadback(
  rule: DecodedRule,
  anonymous: ReadonlyMap<string, string>,
  keys: Map<string, string>,
): RuleReadback {
  const text = rule.expressions.map((decoded) => keyOf(decoded, anonymous)).join("; ");
  const key = keys.get(text) ?? text;
  if (key === text) keys.set(text, text);
  const counter = counterOf(rule.expressions);
  return {
    handle: rule.handle,
    ...(rule.comment === undefined ? {} : { comment: rule.comment }),
    key,
    ...(counter === undefined ? {} : { counter: { packets: counter.packets, bytes: counter.bytes } }),
  };
}

function keyOf({ expression, key }: DecodedExpression, anonymous: ReadonlyMap<string, string>): string {
  if (expression.name !== "lookup") return key;
  const contents = anonymous.get(expression.set);
  return contents === undefined ? key : expressionKey(expression, () => contents);
}

/**
 * Returns the key fields of a set, or `undefined` if the set is unsupported. The key length is checked too, because the
 * kernel does not validate it against the datatype.
 */
function supportedKey(set: DecodedSet, flags: number): KeyField[] | undefined {
  if ((set.flags & ~flags) !== 0) return undefined;
  const key = keyFieldsOf(set.keyDatatype);
  return key !== undefined && keyShape(key).bytes === set.keyBytes ? key : undefined;
}

/** `known` replaces `elements` if the elements are already available as text. */
function setReadback(set: DecodedSet, elements?: readonly KernelElement[], known?: ReadonlySet<string>): SetReadback {
  const interval = (set.flags & SET_FLAG.interval) !== 0;
  const key = supportedKey(set, SUPPORTED_SET_FLAGS);
  const header = { name: set.name, key, interval, ...(set.size !== undefined && { size: set.size }) };
  if (key === undefined || (interval && key.length > 1)) return { ...header, key: undefined, elements: new Set() };
  if ((set.flags & SET_FLAG.timeout) !== 0) return { ...header, timeout: true, elements: new Set() };
  const texts = known ?? decodeSetElements(keyShape(key), interval, must(elements, "the elements of a set"));
  return { ...header, elements: texts };
}

function mapReadback(set: DecodedSet, elements: ReadonlyMap<string, readonly KernelElement[]>): MapReadback {
  const key = set.verdicts ? supportedKey(set, SET_FLAG.map) : undefined;
  const [only] = key ?? [];
  if (only === undefined || key?.length !== 1) return { name: set.name, key: undefined, elements: new Map() };
  const verdicts = decodeMapElements(keyShape([only]), must(elements.get(set.name), "the elements of a map"));
  return { name: set.name, key: only, elements: verdicts };
}
