import type { AttributeReader, MessageWriter } from "@bulrush/netlink";

/** Formats the set of a lookup: its name, or its contents if the set is anonymous. */
export type SetText = (lookup: { readonly set: string; readonly setId?: number }) => string;

/** The kernel encoding and the canonical text of one type of expression. */
export interface ExpressionCodec<E> {
  /** The attribute types that `read` supports, by name. An expression with any other attribute decodes as "unknown". */
  readonly attributes: Readonly<Record<string, number>>;
  write(writer: MessageWriter, expression: E): void;
  read(attributes: AttributeReader): E;
  /** Returns the text by which rules are compared. */
  key(expression: E, setText: SetText): string;
}
