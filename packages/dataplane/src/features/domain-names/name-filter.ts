/**
 * A starved agent cannot even read every DNS packet, so the kernel must know which ones it may let pass. nftables cannot
 * parse a name, but it can search a packet for signatures: eight bytes that every question for a pattern contains.
 *
 *     *.example.com    3 w w w 7 e x a m p l e 3 c o m 0
 *                                      └─────────────┘
 *
 * The filter only selects a queue. A false match makes a packet wait for the agent, but never allows a connection.
 */
import type { Operand, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { match } from "../policy/render/statements.ts";
import { ADDRESS_TYPES, CLASS_IN } from "./dns-message.ts";
import { endingOf } from "./scope.ts";

const SET = "signatures";
const SIGNATURE_BYTES = 8;
/** The offsets of a signature's two 32-bit words. */
const WORD_OFFSETS = [0, 4] as const;
/** Clears the bit in which uppercase and lowercase letters differ. */
const IGNORE_CASE = 0xdfdfdfdf;
/** The question follows the UDP and DNS headers. Older kernels cannot load a word from an offset above 255. */
const OFFSETS = { first: 20, last: 251 } as const;

/** Updates the table's signatures. Returns the alternative matches for a UDP packet that may ask for a pattern. */
export function matchNames(table: DesiredTable, patterns: readonly string[]): Statement[][] {
  const signatures = patterns.flatMap(signaturesOf);
  // A pattern such as `api.*` can end in anything, so every packet matches.
  if (signatures.some(({ length }) => length < SIGNATURE_BYTES)) return [[]];
  table.set(SET, ["mark", "mark"], false).replace(new Set(signatures.map(formatElement)));
  table.markSetDirty(SET);
  const alternatives: Statement[][] = [];
  for (let offset: number = OFFSETS.first; offset <= OFFSETS.last; offset++) {
    const parts = WORD_OFFSETS.map(
      (word): Operand => ({ kind: "raw", offset: offset + word, bytes: 4, mask: IGNORE_CASE }),
    );
    alternatives.push([match({ kind: "concat", parts }, "==", { kind: "set", name: SET })]);
  }
  return alternatives;
}

/** Returns buffers that start with the pattern's signatures, or shorter ones if it has none. */
function signaturesOf(pattern: string): Buffer[] {
  const labels = endingOf(pattern).split(".").filter(Boolean);
  const encoded = labels.map((label) => String.fromCharCode(label.length) + label);
  const name = Buffer.from(`${encoded.join("")}\0`, "latin1");
  // The question's type and class complete a short ending.
  if (name.length < SIGNATURE_BYTES) return ADDRESS_TYPES.map((type) => Buffer.of(...name, 0, type, 0, CLASS_IN));
  // The names of all Services end alike, so only their start tells them apart.
  if (labels.includes("svc")) return [name];
  // Without the final zero, the signature is also in the names of the search path, which CoreDNS's autopath answers.
  return [name.subarray(-SIGNATURE_BYTES - 1)];
}

/** The words are of type `mark`, which is in host byte order. */
function formatElement(signature: Buffer): string {
  const words = WORD_OFFSETS.map((offset) => (signature.readUInt32LE(offset) & IGNORE_CASE) >>> 0);
  return words.map((word) => `0x${word.toString(16).padStart(8, "0")}`).join(" . ");
}
