/**
 * nft has no name for the type of `ct id`. It declares a set with such a key by example, as in `typeof meta iif . ct id`,
 * and keeps the example in the set's user data. Without it, `nft list ruleset` prints text that `nft -f` refuses, and a
 * host that saves its firewall that way would boot without one.
 */
import { CT_KEY } from "../expression/ct.ts";
import { META_KEY } from "../expression/meta.ts";
import { invalid } from "../invalid.ts";
import type { KeyField } from "../state.ts";
import { littleEndian } from "../wire/bytes.ts";

/** Values of `enum expr_types` in the nft source code. */
const EXPRESSION = { meta: 9, ct: 12, concat: 13 } as const;
/** NFTNL_UDATA_SET_KEY_TYPEOF in libnftnl. */
const KEY_TYPEOF = 3;
const NO_DIRECTION = 0xffff_ffff;

interface Example {
  readonly text: string;
  readonly type: number;
  /** The expression's attributes, in the order of their numbers. */
  readonly attributes: readonly number[];
}

const EXAMPLES: { readonly [F in KeyField]?: Example } = {
  iface_index: { text: "meta iif", type: EXPRESSION.meta, attributes: [META_KEY.iif] },
  ct_id: { text: "ct id", type: EXPRESSION.ct, attributes: [CT_KEY.id, NO_DIRECTION] },
};

/** Formats the declaration of a set's key. */
export function formatKeyType(key: readonly KeyField[]): string {
  if (!key.includes("ct_id")) return `type ${key.join(" . ")}`;
  return `typeof ${key.map((field) => exampleOf(field).text).join(" . ")}`;
}

/** Returns the user data entry that declares a concatenated key by example, or no bytes if its types have names. */
export function typeofUserData(key: readonly KeyField[]): number[] {
  if (!key.includes("ct_id")) return [];
  const parts = key.map(exampleOf).flatMap(({ attributes, type }, index) => {
    const data = attributes.flatMap((value, number) => entry(number, littleEndian(value, 4)));
    return entry(index, expression(type, data));
  });
  return entry(KEY_TYPEOF, expression(EXPRESSION.concat, parts));
}

function exampleOf(field: KeyField): Example {
  const example = EXAMPLES[field];
  if (example === undefined) throw invalid("key field beside ct_id", field);
  return example;
}

function expression(type: number, data: readonly number[]): number[] {
  return [...entry(0, littleEndian(type, 4)), ...entry(1, data)];
}

function entry(type: number, value: Uint8Array | readonly number[]): number[] {
  return [type, value.length, ...value];
}
