import assert from "node:assert/strict";
import { toItem } from "../boundary/datastore.ts";
import {
  CALICO_V3,
  type DatastoreKind,
  formatPath,
  type Issue,
  plainValue,
  type Resource,
  validateV1,
} from "@bulrush/model";
import { KeyTracker, type TrackedChange } from "../store/key-tracker.ts";
import { converterOf } from "../v1/converters.ts";

export interface ResourceState {
  readonly spec?: unknown;
  readonly status?: unknown;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly namespace?: string;
  /** The resource's revision. Defaults to a new, unique revision. */
  readonly revision?: string;
}

let revisions = 0;

export function createTracker(kind: DatastoreKind, usePodCIDR = false): KeyTracker {
  return new KeyTracker(converterOf(kind, { usePodCIDR }));
}

/**
 * Stores a Calico resource, or deletes it if `state` is undefined. Asserts that the resulting v1 updates pass the
 * validation that agents apply.
 */
export function applyState(
  keyTracker: KeyTracker,
  kind: DatastoreKind,
  name: string,
  state: ResourceState | undefined,
): Omit<TrackedChange, "sent"> {
  const { revision = String(++revisions), spec, status, ...metadata } = state ?? {};
  if (state === undefined) return { updates: keyTracker.delete({ kind, namespace: "", name }, revision), issues: [] };
  const parts = { ...(spec !== undefined && { spec }), ...(status !== undefined && { status }) };
  const item = toItem({ apiVersion: CALICO_V3, kind, metadata: { name, ...metadata }, ...parts });
  assert.ok(item);
  const change = keyTracker.set(item, revision);
  for (const { key, value } of change.updates) if (value !== undefined) assert.deepEqual(validateV1(key, value), []);
  return change;
}

/** Maps each updated path to its plain value, or to undefined for a deletion. */
export function valuesByPath({ updates }: Pick<TrackedChange, "updates">): Record<string, unknown> {
  return Object.fromEntries(updates.map(({ path, value }) => [path, value && plainValue(value)]));
}

export function convert(kind: DatastoreKind, name: string, state: ResourceState): Record<string, unknown> {
  return valuesByPath(applyState(createTracker(kind), kind, name, state));
}

/** Validates and converts a resource as if it had been read from the datastore. */
export function toV3<R extends Resource>(input: Resource): { resource: R | undefined; issues: readonly Issue[] } {
  const item = toItem(input);
  return { resource: item?.value as R | undefined, issues: item?.issues ?? [] };
}

export function fieldsOf(issues: readonly Issue[]): string[] {
  return issues.map(({ path }) => formatPath(path));
}
