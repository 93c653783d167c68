import { type FieldPath, isObject, type JsonObject } from "@bulrush/model";
import { type Cidr, containsCidr, formatCidr, isMasked, maskCidr, parseCidr } from "@bulrush/ip";
import type { ManifestResource } from "@bulrush/convert";
import { objectAt } from "../../repository/object-at.ts";
import type { LintContext } from "../context.ts";
import { DIRECTIONS, listInField } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** A CIDR string and its field path in the manifest. */
interface CidrField {
  readonly path: FieldPath;
  readonly text: string;
}

/** Warns about CIDRs with host bits, mistyped match-all CIDRs and ineffective exclusions. */
export function* networkWarnings({ resources }: LintContext): Iterable<Warning> {
  for (const entry of resources) {
    for (const { path, text } of networksOf(entry.resource.spec)) {
      const cidr = parseCidr(text);
      if (cidr === undefined) continue;
      if (!isMasked(cidr)) {
        const masked = formatCidr(maskCidr(cidr));
        const message = `"${text}" has host bits set and is treated as ${masked}; omit the prefix length to match a single address`;
        yield { code: "unmasked-network", entry, path, message };
      } else if (isSuspiciousZeroCidr(cidr)) {
        const all = text.includes(":") ? "::/0" : "0.0.0.0/0";
        const message = `"${text}" matches almost no usable addresses; use ${all} to match all addresses`;
        yield { code: "zero-address-network", entry, path, message };
      }
    }
    yield* exceptWarnings(entry);
  }
}

/** Names of the fields that contain CIDRs, in any kind and at any depth. */
const NETWORK_FIELDS: ReadonlySet<string> = new Set(["nets", "notNets", "networks", "except", "cidr", "reservedCIDRs"]);

function* networksOf(value: unknown, path: FieldPath = ["spec"], depth = 0): Iterable<CidrField> {
  if (depth > MAX_DEPTH) return;
  if (Array.isArray(value)) {
    for (const [i, item] of value.entries()) yield* networksOf(item, [...path, i], depth + 1);
    return;
  }
  if (!isObject(value)) return;
  for (const [name, child] of Object.entries(value)) {
    const childPath = [...path, name];
    if (!NETWORK_FIELDS.has(name)) yield* networksOf(child, childPath, depth + 1);
    else if (typeof child === "string") yield { path: childPath, text: child };
    else if (Array.isArray(child))
      for (const [i, text] of child.entries()) if (typeof text === "string") yield { path: [...childPath, i], text };
  }
}

/** Maximum depth to search for CIDR fields. No resource kind nests them deeper. */
const MAX_DEPTH = 8;

/** Detects a likely typo for /0, such as 0.0.0.0/24. Prefixes up to /8 are valid splits or reserved ranges. */
function isSuspiciousZeroCidr({ family, words, prefixLength }: Cidr): boolean {
  if (words.some((word) => word !== 0)) return false;
  return family === 4 ? prefixLength > 8 && prefixLength < 32 : prefixLength > 8 && prefixLength <= 64;
}

/** Warns about `notNets` entries that do not overlap `nets`. */
function* exceptWarnings(entry: ManifestResource): Iterable<Warning> {
  for (const direction of DIRECTIONS)
    for (const [i, rule] of listInField(entry.resource.spec, direction).entries())
      for (const side of ["source", "destination"])
        yield* exceptWarningsOfSide(entry, objectAt(rule, side), ["spec", direction, i, side]);
}

/** Checks the source or destination of one rule, which is at `path`. */
function* exceptWarningsOfSide(
  entry: ManifestResource,
  side: JsonObject | undefined,
  path: FieldPath,
): Iterable<Warning> {
  const nets = listInField(side, "nets").flatMap((text) => parseCidr(String(text)) ?? []);
  if (nets.length === 0) return;
  const notNets = listInField(side, "notNets").map(String);
  for (const [index, text] of notNets.entries()) {
    const excluded = parseCidr(text);
    if (excluded === undefined) continue;
    const overlaps = nets.some((net) => containsCidr(net, excluded) || containsCidr(excluded, net));
    if (overlaps) continue;
    const message = `"${text}" does not overlap any entry in nets, so it excludes nothing`;
    yield { code: "except-outside", entry, path: [...path, "notNets", index], message };
  }
}
