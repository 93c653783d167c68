import { must } from "@bulrush/base";
import { type MessageReader, type MessageWriter, NFGEN_BYTES } from "@bulrush/netlink";
import { type CompiledRule, compileStandalone } from "../compile/compile-rule.ts";
import { getEncodingCache } from "../compile/shared-statement.ts";
import { type Expression, type DecodedExpression, readExpressions, writeExpression } from "../expression/expression.ts";
import type { TableFamily } from "../state.ts";
import type { Statement } from "../statement.ts";
import { readComment, ruleUserData } from "./user-data.ts";

/** Constants from linux/netfilter/nf_tables.h: enum nft_rule_attributes. */
const NFTA_RULE = { TABLE: 1, CHAIN: 2, HANDLE: 3, EXPRESSIONS: 4, COMPAT: 5, POSITION: 6, USERDATA: 7 } as const;
/** Constants from linux/netfilter/nf_tables.h: enum nft_rule_compat_attributes. */
const NFTA_RULE_COMPAT = { PROTO: 1, FLAGS: 2 } as const;

/** Identifies one rule or, without `handle`, all rules of a chain. */
export interface RuleRef {
  readonly table: string;
  readonly chain: string;
  /** The kernel's handle of the rule to delete. */
  readonly handle?: number;
}

export function writeRuleRef(writer: MessageWriter, ref: RuleRef): void {
  writer.attrString(NFTA_RULE.TABLE, ref.table);
  if (ref.chain !== "") writer.attrString(NFTA_RULE.CHAIN, ref.chain);
  if (ref.handle !== undefined) writer.attrU64be(NFTA_RULE.HANDLE, ref.handle);
}

/** Writes the handle of the rule ahead of which a new rule is inserted. */
export function writeRulePosition(writer: MessageWriter, before: number): void {
  writer.attrU64be(NFTA_RULE.POSITION, before);
}

/** Writes a rule's expressions. `setIds` identifies its anonymous sets, created earlier in the batch. */
export function writeRuleBody(writer: MessageWriter, rule: CompiledRule, setIds: readonly number[]): void {
  const list = writer.nest(NFTA_RULE.EXPRESSIONS);
  for (const expression of rule.expressions) writeExpression(writer, withSetId(expression, setIds));
  writer.endNest(list);
  if (rule.xtProtocol !== undefined) {
    const compat = writer.nest(NFTA_RULE.COMPAT);
    writer.attrU32be(NFTA_RULE_COMPAT.PROTO, rule.xtProtocol);
    writer.attrU32be(NFTA_RULE_COMPAT.FLAGS, 0);
    writer.endNest(compat);
  }
}

/**
 * Encodes a rule's statements one by one, so no statement may depend on another. Statements that several rules share
 * are copied from a cache. May throw NFT_INVALID.
 */
export function writeRuleStatements(
  writer: MessageWriter,
  statements: readonly Statement[],
  family: TableFamily,
): void {
  const list = writer.nest(NFTA_RULE.EXPRESSIONS);
  for (const statement of statements) {
    const cache = getEncodingCache(statement)?.bytes;
    const bytes = cache?.get(family);
    if (bytes !== undefined) {
      writer.raw(bytes);
      continue;
    }
    const start = writer.length;
    for (const expression of compileStandalone(statement, family)) writeExpression(writer, expression);
    cache?.set(family, writer.bytes.slice(start));
  }
  writer.endNest(list);
}

export function writeRuleComment(writer: MessageWriter, comment: string | undefined): void {
  if (comment !== undefined) writer.attrBytes(NFTA_RULE.USERDATA, ruleUserData(comment));
}

function withSetId(expression: Expression, setIds: readonly number[]): Expression {
  if (expression.name !== "lookup" || expression.setId === undefined) return expression;
  return { ...expression, setId: must(setIds[expression.setId], "the id of an anonymous set") };
}

export interface DecodedRule {
  readonly table: string;
  readonly chain: string;
  readonly handle: number;
  readonly expressions: readonly DecodedExpression[];
  readonly comment: string | undefined;
}

export function readRule(message: MessageReader): DecodedRule {
  let table = "";
  let chain = "";
  let handle = 0;
  let expressions: readonly DecodedExpression[] = [];
  let comment: string | undefined;
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    switch (attributes.type) {
      case NFTA_RULE.TABLE:
        table = attributes.string();
        break;
      case NFTA_RULE.CHAIN:
        chain = attributes.string();
        break;
      case NFTA_RULE.HANDLE:
        handle = Number(attributes.u64be());
        break;
      case NFTA_RULE.EXPRESSIONS:
        expressions = readExpressions(attributes.nested());
        break;
      case NFTA_RULE.USERDATA:
        comment = readComment(attributes.bytes());
        break;
    }
  }
  return { table, chain, handle, expressions, comment };
}
