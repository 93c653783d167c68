import { objectEntries, type FieldSchema } from "../field.ts";
import { attempt, InvalidValue, MALFORMED } from "../invalid-value.ts";
import { parseSetting, readsDatastore } from "../load.ts";
import type { Setting } from "../setting.ts";
import { FELIX_TABLE } from "./table.ts";

const ANNOTATION = /^config\.projectcalico\.org\/(.*)$/s;
const SETTING_NAME = /^[\w.-]+$/;
/** Characters of a value that a message quotes. Longer text is truncated. */
const MAX_QUOTED_LENGTH = 120;

/** A FelixConfiguration that has not been validated. */
interface FelixResource {
  readonly metadata?: { readonly annotations?: unknown };
  readonly spec?: unknown;
}

/** An invalid value in a FelixConfiguration. */
interface FieldProblem {
  /** Path of the invalid field, from the root of the resource. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

/** Derives `vxlanPort` from `VXLANPort`, and `reportingTTL` from `ReportingTTLSecs`. */
function fieldName(name: string): string {
  return name
    .replace(/^(AWS|BPF|IP|MTU|NAT|NFT|VXLAN|XDP|.)/, (head) => head.toLowerCase())
    .replace(/(Secs|Millis)$/, "");
}

/** The settings that have a field in FelixConfiguration's `spec`, by field name. */
export const FELIX_FIELDS: ReadonlyMap<string, Setting & { readonly name: string }> = new Map(
  Object.entries<Setting>(FELIX_TABLE).flatMap(([name, setting]) => {
    const field = setting.field ?? (readsDatastore(setting) && fieldName(name));
    return field === false ? [] : [[field, { ...setting, name }] as const];
  }),
);

/** The CRD schema of each field of FelixConfiguration's `spec`, except `nodeSelector`. */
export const FELIX_FIELD_SCHEMAS: Readonly<Record<string, FieldSchema>> = Object.fromEntries(
  [...FELIX_FIELDS].map(([field, { type }]) => [field, type.field.schema]),
);

/** Fields that Calico's client adds to the FelixConfiguration named `default`. */
export const FELIX_CONFIGURATION_DEFAULTS: Readonly<Record<string, string>> = Object.fromEntries(
  [...FELIX_FIELDS].flatMap(([field, { resourceDefault }]) => (resourceDefault ? [[field, resourceDefault]] : [])),
);

const BY_LOWERCASE_NAME = new Map(Object.entries<Setting>(FELIX_TABLE).map(([name, row]) => [name.toLowerCase(), row]));

/**
 * Returns the text of each setting in a FelixConfiguration, by name. Annotations override fields.
 *
 * Invalid values are included. Omitting one would make it look unset, and an agent would start with the default.
 */
export function felixParametersOf(resource: FelixResource): ReadonlyMap<string, string> {
  const parameters = new Map<string, string>();
  if (attempt(() => objectEntries(resource.spec ?? {})) instanceof InvalidValue)
    for (const { name, reload } of FELIX_FIELDS.values()) if (reload) parameters.set(name, `${MALFORMED}spec`);
  for (const { name, value, text } of assignments(resource))
    if (text !== "" && SETTING_NAME.test(name))
      parameters.set(name, text instanceof InvalidValue ? MALFORMED + quote(value) : text);
  return parameters;
}

/** Returns the value of a setting's field that means the same as `text`, or undefined if there is none. */
export function felixFieldValue(setting: Setting, text: string): unknown {
  const parsed = parseSetting(setting, text, {});
  if (parsed instanceof InvalidValue) return undefined;
  const candidates = typeof parsed === "object" ? [parsed, text] : [`${text}s`, `${text}ms`, parsed, text];
  return candidates.find((candidate) => {
    const result = attempt(() => setting.type.field.toText(candidate));
    if (result instanceof InvalidValue || result === "") return false;
    return JSON.stringify(parseSetting(setting, result, {})) === JSON.stringify(parsed);
  });
}

/** Returns the values in a FelixConfiguration that an agent would reject. Unknown fields are not reported. */
export function felixResourceProblems(resource: FelixResource): FieldProblem[] {
  const problems: FieldProblem[] = [];
  const assigned = new Set<string>();
  for (const { name, path, value, text } of assignments(resource)) {
    if (!SETTING_NAME.test(name)) problems.push({ path, message: "Invalid setting name" });
    const setting = BY_LOWERCASE_NAME.get(name.toLowerCase());
    if (setting === undefined || text === "") continue;
    assigned.add(name);
    const result = text instanceof InvalidValue ? text : parseSetting(setting, text.trim(), {});
    if (!(result instanceof InvalidValue)) continue;
    const subject = result.path.length === 0 ? quote(value) : "The value";
    problems.push({ path: [...path, ...result.path], message: `${subject} ${result.message}` });
  }
  if (assigned.has("RouteTableRange") && assigned.has("RouteTableRanges"))
    problems.push({ path: ["spec", "routeTableRanges"], message: "Cannot be combined with routeTableRange" });
  return problems;
}

/** A setting that a field or an annotation of a FelixConfiguration sets. */
interface FieldAssignment {
  readonly name: string;
  readonly path: string[];
  readonly value: unknown;
  readonly text: string | InvalidValue;
}

function* assignments({ spec, metadata }: FelixResource): Generator<FieldAssignment> {
  for (const [field, value] of propertiesOf(spec)) {
    if (field === "nodeSelector") continue;
    // Forward FelixConfiguration fields that Typha does not know, because a newer agent may support them.
    const setting = FELIX_FIELDS.get(field);
    const name = setting?.name ?? field.charAt(0).toUpperCase() + field.slice(1);
    const toText = setting?.type.field.toText ?? untypedText;
    yield { name, path: ["spec", field], value, text: attempt(() => toText(value)) };
  }
  for (const [key, value] of propertiesOf(metadata?.annotations)) {
    const name = ANNOTATION.exec(key)?.[1];
    if (name !== undefined) yield { name, path: ["metadata", "annotations", key], value, text: untypedText(value) };
  }
}

/** Returns whether an annotation of a FelixConfiguration overrides a setting. */
export function isSettingAnnotation(key: string): boolean {
  return ANNOTATION.test(key);
}

function propertiesOf(value: unknown): [string, unknown][] {
  const entries = attempt(() => objectEntries(value ?? {}));
  return entries instanceof InvalidValue ? [] : entries;
}

function untypedText(value: unknown): string {
  const items: unknown[] = Array.isArray(value) ? value : [value];
  return items.some((item) => typeof item === "object") ? MALFORMED + quote(value) : items.join(",");
}

function quote(value: unknown): string {
  return JSON.stringify(value).slice(0, MAX_QUOTED_LENGTH);
}

/**
 * Returns annotations that mark each critical setting of a FelixConfiguration as invalid. An agent then keeps its last
 * good value for that setting, or does not start.
 */
export function invalidateCriticalSettings(resource: FelixResource, reason: string): Record<string, string> {
  const names = [...felixParametersOf(resource).keys()];
  const critical = names.filter((name) => BY_LOWERCASE_NAME.get(name.toLowerCase())?.critical);
  return Object.fromEntries(critical.map((name) => [`config.projectcalico.org/${name}`, MALFORMED + reason]));
}
