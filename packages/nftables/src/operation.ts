import type { BaseChain, KeyField, RuleState, SetState, TableFamily } from "./state.ts";
import type { Verdict } from "./statement.ts";

/** Identifies a table by family and name. */
export interface TableRef {
  readonly family: TableFamily;
  readonly name: string;
}

/** A set without its elements. Adding an existing set with a different key or interval flag fails with EEXIST. */
export type SetShape = Omit<SetState, "elements">;

/** An element of a set with timeouts. */
export interface ExpiringElement {
  /** The element in canonical text. */
  readonly element: string;
  /** Milliseconds until the kernel removes the element. */
  readonly timeoutMs: number;
}

/** A verdict map without its elements. */
export interface MapShape {
  readonly name: string;
  readonly key: KeyField;
}

/** The kernel-assigned ID of a rule. */
export type RuleHandle = number;

/** One operation of a transaction. Except for rules, adding an identical object again succeeds. */
export type NftOperation =
  | {
      readonly kind: "add-table";
      readonly table: TableRef;
      /** Sets or clears the dormant flag of a new or existing table. A dormant table receives no packets. */
      readonly dormant?: boolean;
    }
  /** Deletes a table and all objects in it. */
  | { readonly kind: "delete-table"; readonly table: TableRef }
  | {
      readonly kind: "add-chain";
      readonly table: TableRef;
      readonly chain: string;
      readonly base?: BaseChain;
    }
  /** Deletes a chain and its rules. Fails with EBUSY while a rule or verdict map refers to the chain. */
  | { readonly kind: "delete-chain"; readonly table: TableRef; readonly chain: string }
  /** Deletes all rules in a chain. Jumps to the chain remain valid. */
  | { readonly kind: "flush-chain"; readonly table: TableRef; readonly chain: string }
  /** Appends a rule to a chain, or inserts it ahead of the rule `before`. */
  | {
      readonly kind: "add-rule";
      readonly table: TableRef;
      readonly chain: string;
      readonly rule: RuleState;
      readonly before?: RuleHandle;
    }
  | { readonly kind: "delete-rule"; readonly table: TableRef; readonly chain: string; readonly handle: RuleHandle }
  | { readonly kind: "add-set"; readonly table: TableRef; readonly set: SetShape }
  | { readonly kind: "delete-set"; readonly table: TableRef; readonly set: string }
  | { readonly kind: "flush-set"; readonly table: TableRef; readonly set: string }
  /** Adds elements to a set. A duplicate is ignored. Fails with ENOENT if the set does not exist. */
  | {
      readonly kind: "add-elements";
      readonly table: TableRef;
      readonly set: SetShape;
      readonly elements: readonly string[];
    }
  /** Removes elements from a set. Fails with ENOENT if any element is missing. */
  | {
      readonly kind: "delete-elements";
      readonly table: TableRef;
      readonly set: SetShape;
      readonly elements: readonly string[];
    }
  | { readonly kind: "add-map"; readonly table: TableRef; readonly map: MapShape }
  | { readonly kind: "delete-map"; readonly table: TableRef; readonly map: string }
  | {
      readonly kind: "add-map-elements";
      readonly table: TableRef;
      readonly map: MapShape;
      readonly elements: readonly (readonly [key: string, verdict: Verdict])[];
    }
  | {
      readonly kind: "delete-map-elements";
      readonly table: TableRef;
      readonly map: MapShape;
      readonly keys: readonly string[];
    };

/** A named object in a table. */
interface ObjectRef {
  readonly kind: "chain" | "set" | "map";
  readonly name: string;
}

/** Returns the object that an operation changes, or `undefined` for an operation on the table itself. */
export function objectOf(operation: NftOperation): ObjectRef | undefined {
  if ("chain" in operation) return { kind: "chain", name: operation.chain };
  if ("set" in operation) return { kind: "set", name: nameOf(operation.set) };
  return "map" in operation ? { kind: "map", name: nameOf(operation.map) } : undefined;
}

function nameOf(object: string | { readonly name: string }): string {
  return typeof object === "string" ? object : object.name;
}

/** Describes an operation for logs and errors, for example "add-rule ip calico filter-cali-FORWARD". */
export function describeOperation(operation: NftOperation): string {
  const { kind, table } = operation;
  const object = objectOf(operation);
  const text = `${kind} ${table.family} ${table.name}${object === undefined ? "" : ` ${object.name}`}`;
  if ("handle" in operation) return `${text} handle ${operation.handle}`;
  if ("elements" in operation) return `${text} (${operation.elements.length})`;
  return "keys" in operation ? `${text} (${operation.keys.length})` : text;
}
