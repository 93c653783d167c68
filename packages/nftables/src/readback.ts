import type { RuleHandle } from "./operation.ts";
import type { BaseChain, KeyField, TableFamily } from "./state.ts";
import type { Verdict } from "./statement.ts";

/** A consistent snapshot of one table in the kernel. */
export interface TableReadback {
  readonly family: TableFamily;
  readonly name: string;
  /** Whether the table is dormant, which means that its base chains receive no packets. */
  readonly dormant: boolean;
  readonly chains: ReadonlyMap<string, ChainReadback>;
  /** The table's named sets. An anonymous set is instead part of the comparison key of the rule that uses it. */
  readonly sets: ReadonlyMap<string, SetReadback>;
  /** The verdict maps, keyed by name. */
  readonly maps: ReadonlyMap<string, MapReadback>;
}

/**
 * Returns the elements to report for a named set instead of reading them, or `undefined` to read them. Reading takes
 * time that grows with the square of the set's size.
 */
export type KnownElements = (set: string) => ReadonlySet<string> | undefined;

/** A chain read from the kernel, with its rules in evaluation order. */
export interface ChainReadback {
  readonly name: string;
  /** The hook settings of a base chain. Absent for a regular chain. */
  readonly base?: BaseChain;
  readonly rules: readonly RuleReadback[];
}

/** A rule read from the kernel. The kernel stores only compiled expressions, so rules are compared by `key`. */
export interface RuleReadback {
  /** The kernel-assigned ID, valid until the rule is replaced or deleted. */
  readonly handle: RuleHandle;
  /** The comment stored in the rule's user data, if any. */
  readonly comment?: string;
  /**
   * The canonical text of the rule's expressions, without counter values and with anonymous sets expanded. It equals
   * `ruleKey()` of the rule that was written.
   */
  readonly key: string;
  /** The values of the rule's first counter, if any. */
  readonly counter?: { readonly packets: bigint; readonly bytes: bigint };
}

/** A rule's counter, comment and jump target, for collecting per-rule traffic statistics. */
export interface CountedRule {
  readonly chain: string;
  readonly comment?: string;
  /** The target chain of the rule's jump or goto verdict. */
  readonly target?: string;
  readonly counter?: { readonly packets: bigint; readonly bytes: bigint };
}

/** A named set read from the kernel. */
export interface SetReadback {
  readonly name: string;
  /** The key fields, or `undefined` if the set has an unsupported type and can only be deleted. */
  readonly key: readonly KeyField[] | undefined;
  readonly interval: boolean;
  /** The maximum number of elements. Absent if the set is unbounded. */
  readonly size?: number;
  /** Set if the elements expire. `elements` is then empty: see `NftConnection.expiringElements`. */
  readonly timeout?: true;
  /** The elements in the canonical text of {@link SetState}. A range that is not a CIDR appears as "first-last". */
  readonly elements: ReadonlySet<string>;
}

/** A verdict map read from the kernel. */
export interface MapReadback {
  readonly name: string;
  /** The key field, or `undefined` if the map has an unsupported type and can only be deleted. */
  readonly key: KeyField | undefined;
  readonly elements: ReadonlyMap<string, Verdict>;
}
