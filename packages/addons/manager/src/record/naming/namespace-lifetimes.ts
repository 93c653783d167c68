/**
 * A namespace can be deleted, and its name given to another team. RBAC knows only the name, so the record must tell the
 * two apart: the writer never adds the flows of both to one row, and a tenant reads only the rows of the present one.
 * Starting a tenant's query at the creation would not do, because a row's buckets span up to a day, and its labels and
 * denials have no bucket.
 */
import type { RecordedFlow } from "@bulrush/proto/flows";
import type { Database } from "../storage/database.ts";
import { type FlowRow, FOREVER_MS } from "../storage/schema.ts";
import { isOneOf } from "../storage/sql.ts";
import type { FlowTimes } from "./lease-index.ts";

/** A namespace's first flows may seem to begin this long before it, because nodes read events in windows, and clocks differ. */
export const EARLY_START_MS = 60_000;

/** When the latest namespace of each name was created. A name that the record does not know is absent. */
export type NamespaceStarts = ReadonlyMap<string, number>;

/** @param deleted With "never", a deleted namespace starts at the end of time: its successor is not known yet. */
export async function loadNamespaceStarts(
  db: Database,
  names: Iterable<string>,
  deleted: "created" | "never",
): Promise<NamespaceStarts> {
  const leases = await db
    .selectFrom("leases")
    .select(["name", "from_ms", "until_ms"])
    .where("kind", "=", "namespace")
    .where("address", "is", null)
    .where(isOneOf(db, "name", names))
    .orderBy("until_ms")
    .orderBy("from_ms")
    .execute();
  const starts = new Map<string, number>();
  for (const { name, from_ms, until_ms } of leases)
    starts.set(name, deleted === "never" && until_ms < FOREVER_MS ? FOREVER_MS : from_ms);
  return starts;
}

/** Returns whether connections with these times belong to an earlier namespace of the same name. */
export function isOfPredecessor(starts: NamespaceStarts, namespace: string | undefined, times: FlowTimes): boolean {
  const startMs = namespace === undefined ? undefined : starts.get(namespace);
  return startMs !== undefined && (times.lastMs < startMs || times.firstMs < startMs - EARLY_START_MS);
}

/** Returns the times of a row's whole life. */
export function timesOf({ first_ms, last_ms }: FlowRow): FlowTimes {
  return { firstMs: first_ms, lastMs: last_ms };
}

/** Returns the namespaces in which a flow names something. */
export function namespacesOf({ source, destination, service }: RecordedFlow): string[] {
  return [source.namespace, destination.namespace, namespaceOfService(service)].filter((name) => name !== undefined);
}

/** Returns the namespace in a Service's `NAMESPACE/NAME`. */
export function namespaceOfService(service: { readonly name?: string } | undefined): string | undefined {
  return service?.name?.split("/")[0];
}
