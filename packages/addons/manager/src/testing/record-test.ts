/** Shared fixtures of the record's test suites. Each suite runs on SQLite and on PostgreSQL. */
import type { Update } from "@bulrush/model";
import type { DatabaseLocation } from "../record/storage/database.ts";
import { pod, type RecordRig } from "./record-rig.ts";

/** Starts a replica at a second of the test, in a cluster with these objects. */
export type Start = (second: number, ...updates: Update[]) => Promise<RecordRig>;

/** Registers a test that has an empty database of its own. */
export type RecordTest = (
  title: string,
  body: (start: Start, location: DatabaseLocation) => Promise<void>,
  options?: Pick<DatabaseLocation, "limitBytes">,
) => void;

export const WEB = pod("shop/web-1", "10.0.1.2");
export const DB = pod("shop/db-0", "10.0.2.2", { node: "b" });
export const DENY = { verdict: "deny", tier: "", policy: "", rule: null, by: "" } as const;

export function range(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}
