import { unreachable } from "@bulrush/base";
import { type MessageWriter, NLM_F, writeNfgen } from "@bulrush/netlink";
import { ANONYMOUS_SET_NAME } from "../compile/compile-match.ts";
import { compileRule } from "../compile/compile-rule.ts";
import { areIndependent } from "../compile/shared-statement.ts";
import { encodeMapElements, encodeSetElements, ipv4Words, setKeyShape } from "../element/set-elements.ts";
import { writeChain } from "../object/chain-codec.ts";
import { type KernelElement, writeElements, writeElementsHeader, writeIPv4Elements } from "../object/element-codec.ts";
import {
  type RuleRef,
  writeRuleBody,
  writeRuleComment,
  writeRulePosition,
  writeRuleRef,
  writeRuleStatements,
} from "../object/rule-codec.ts";
import { type NewSet, SET_FLAG, writeSet, writeSetRef } from "../object/set-codec.ts";
import { writeTable } from "../object/table-codec.ts";
import type { MapShape, NftOperation, SetShape, TableRef } from "../operation.ts";
import { FAMILY_NUMBER, NFT_MSG } from "../wire/message-type.ts";

/** Number of set elements to encode at a time. Each takes about 300 bytes of heap until it is written. */
const ENCODE_BATCH = 1000;

/** Writes a netlink message header. Called once per message, before its attributes are written. */
export type BeginMessage = (type: number, flags: number) => void;

/**
 * Encodes operations as the netlink messages of one batch. An operation can span several messages: long element lists
 * are split, and anonymous sets are created before their rule.
 */
export class OperationWriter {
  readonly #writer: MessageWriter;
  readonly #begin: BeginMessage;
  /** Batch-local set IDs let later messages refer to a set that is not committed yet. */
  #lastSetId = 0;

  constructor(writer: MessageWriter, begin: BeginMessage) {
    this.#writer = writer;
    this.#begin = begin;
  }

  /** Encodes one operation. Throws NFT_INVALID for invalid input, after which the batch must be discarded. */
  write(operation: NftOperation): void {
    const { table } = operation;
    const writer = this.#writer;
    switch (operation.kind) {
      case "add-table":
        return this.#writeMessage(NFT_MSG.NEWTABLE, NLM_F.CREATE, table, () =>
          writeTable(writer, table.name, operation.dormant),
        );
      case "delete-table":
        return this.#writeMessage(NFT_MSG.DELTABLE, 0, table, () => writeTable(writer, table.name));
      case "add-chain":
        return this.#writeMessage(NFT_MSG.NEWCHAIN, NLM_F.CREATE, table, () =>
          writeChain(writer, table.family, table.name, operation.chain, operation.base),
        );
      case "delete-chain":
        return this.#writeMessage(NFT_MSG.DELCHAIN, 0, table, () =>
          writeChain(writer, table.family, table.name, operation.chain),
        );
      case "flush-chain":
        return this.#deleteRule(table, { table: table.name, chain: operation.chain });
      case "delete-rule":
        return this.#deleteRule(table, { table: table.name, chain: operation.chain, handle: operation.handle });
      case "add-rule":
        return this.#writeRule(operation);
      case "add-set":
        return void this.#addSet(table, kernelSet(operation.set));
      case "add-map":
        return void this.#addSet(table, kernelMap(operation.map));
      case "delete-set":
        return this.#writeMessage(NFT_MSG.DELSET, 0, table, () => writeSetRef(writer, table.name, operation.set));
      case "delete-map":
        return this.#writeMessage(NFT_MSG.DELSET, 0, table, () => writeSetRef(writer, table.name, operation.map));
      case "flush-set":
        return this.#writeMessage(NFT_MSG.DELSETELEM, 0, table, () =>
          writeElementsHeader(writer, table.name, operation.set),
        );
      case "add-elements":
        return this.#writeSetElements(NFT_MSG.NEWSETELEM, table, operation.set, operation.elements);
      case "delete-elements":
        return this.#writeSetElements(NFT_MSG.DELSETELEM, table, operation.set, operation.elements);
      case "add-map-elements": {
        const elements = encodeMapElements(operation.map, operation.elements);
        return this.#writeElements(NFT_MSG.NEWSETELEM, table, operation.map.name, elements);
      }
      case "delete-map-elements": {
        const elements = encodeMapElements(
          operation.map,
          operation.keys.map((key) => [key, undefined] as const),
        );
        return this.#writeElements(NFT_MSG.DELSETELEM, table, operation.map.name, elements);
      }
      default:
        return unreachable(operation);
    }
  }

  #writeMessage(type: number, flags: number, table: TableRef, body: () => void): void {
    this.#begin(type, flags);
    writeNfgen(this.#writer, FAMILY_NUMBER[table.family]);
    body();
    this.#writer.endMessage();
  }

  /** Returns the set's batch-local ID. */
  #addSet(table: TableRef, set: NewSet): number {
    const id = ++this.#lastSetId;
    this.#writeMessage(NFT_MSG.NEWSET, NLM_F.CREATE, table, () => writeSet(this.#writer, table.name, set, id));
    return id;
  }

  #deleteRule(table: TableRef, ref: RuleRef): void {
    this.#writeMessage(NFT_MSG.DELRULE, 0, table, () => writeRuleRef(this.#writer, ref));
  }

  #writeRule({ table, chain, rule, before }: Extract<NftOperation, { kind: "add-rule" }>): void {
    if (before === undefined && areIndependent(rule.statements, table.family)) {
      this.#begin(NFT_MSG.NEWRULE, NLM_F.CREATE | NLM_F.APPEND);
      writeNfgen(this.#writer, FAMILY_NUMBER[table.family]);
      writeRuleRef(this.#writer, { table: table.name, chain });
      writeRuleStatements(this.#writer, rule.statements, table.family);
      writeRuleComment(this.#writer, rule.comment);
      this.#writer.endMessage();
      return;
    }
    const compiled = compileRule(rule, table.family);
    const setIds = compiled.sets.map((set) => {
      const id = this.#addSet(table, {
        name: ANONYMOUS_SET_NAME,
        flags: SET_FLAG.anonymous | SET_FLAG.constant | (set.interval ? SET_FLAG.interval : 0),
        keyDatatype: set.datatype,
        keyBytes: set.bytes,
        keyOrder: set.order,
        verdicts: false,
        size: set.elements.length,
      });
      this.#writeElements(NFT_MSG.NEWSETELEM, table, ANONYMOUS_SET_NAME, set.elements, id);
      return id;
    });
    this.#writeMessage(NFT_MSG.NEWRULE, NLM_F.CREATE | (before === undefined ? NLM_F.APPEND : 0), table, () => {
      writeRuleRef(this.#writer, { table: table.name, chain });
      if (before !== undefined) writeRulePosition(this.#writer, before);
      writeRuleBody(this.#writer, compiled, setIds);
      writeRuleComment(this.#writer, rule.comment);
    });
  }

  #writeSetElements(type: number, table: TableRef, set: SetShape, texts: readonly string[]): void {
    const words = ipv4Words(set, texts);
    if (words === undefined) {
      for (let next = 0; next < texts.length; next += ENCODE_BATCH) {
        const elements = encodeSetElements(set, texts.slice(next, next + ENCODE_BATCH));
        this.#writeElements(type, table, set.name, elements);
      }
      return;
    }
    for (let next = 0; next < words.length; )
      this.#writeMessage(type, elementFlags(type), table, () => {
        writeElementsHeader(this.#writer, table.name, set.name);
        next = writeIPv4Elements(this.#writer, words, next);
      });
  }

  #writeElements(type: number, table: TableRef, set: string, elements: readonly KernelElement[], id?: number): void {
    for (let next = 0; next < elements.length; )
      this.#writeMessage(type, elementFlags(type), table, () => {
        writeElementsHeader(this.#writer, table.name, set, id);
        next = writeElements(this.#writer, elements, next);
      });
  }
}

function kernelSet(set: SetShape): NewSet {
  const shape = setKeyShape(set);
  return {
    name: set.name,
    flags: (set.interval ? SET_FLAG.interval : 0) | (set.timeout ? SET_FLAG.timeout | SET_FLAG.dynamic : 0),
    keyDatatype: shape.datatype,
    keyBytes: shape.bytes,
    keyOrder: shape.fields[0]?.order ?? "big",
    key: set.key,
    verdicts: false,
    size: set.size,
  };
}

function kernelMap({ key, name }: MapShape): NewSet {
  return { ...kernelSet({ name, key: [key], interval: false }), flags: SET_FLAG.map, verdicts: true };
}

/** Returns the flags of a message that adds or deletes elements. */
function elementFlags(type: number): number {
  return type === NFT_MSG.NEWSETELEM ? NLM_F.CREATE : 0;
}
