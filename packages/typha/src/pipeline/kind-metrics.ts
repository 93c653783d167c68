import { ADDRESS_CONFLICT } from "@bulrush/convert";
import type { KindReport } from "@bulrush/datastore";
import type { SyncerType } from "@bulrush/proto";
import type { Metrics } from "@bulrush/runtime";
import type { Pipeline } from "./pipeline.ts";

type KindSource = Pick<Pipeline, "type" | "kinds" | "backlogs" | "problems">;

/**
 * Registers the per-kind gauges, which are evaluated on each scrape. Call once per registry. Healthy kinds have no
 * `*_since_timestamp_seconds` series, so dashboards show only problems.
 */
export function registerKindMetrics(metrics: Metrics, sources: readonly KindSource[]): void {
  const collect = <T>(read: (report: KindReport, syncer: SyncerType) => readonly T[]): readonly T[] =>
    sources.flatMap((source) => source.kinds().flatMap((report) => read(report, source.type)));
  /** Registers a gauge with one series per kind. A kind for which `read` returns undefined has none. */
  const perKind = (name: string, help: string, read: (report: KindReport) => number | undefined): void =>
    metrics.gaugeFamilyFrom({ name, help, labels: ["syncer", "kind"] }, () =>
      collect((report, syncer) => {
        const value = read(report);
        return value === undefined ? [] : [[{ syncer, kind: report.kind }, value] as const];
      }),
    );
  perKind(
    "bulrush_typha_kind_in_sync",
    "1 if the resource kind is in sync with the datastore, otherwise 0",
    ({ status }) => (status === "in-sync" ? 1 : 0),
  );
  perKind(
    "bulrush_typha_kind_stale",
    "1 if the resource kind's watch has stopped delivering changes and has not been replaced yet, otherwise 0",
    ({ isStale }) => (isStale ? 1 : 0),
  );
  perKind("bulrush_typha_kind_keys", "Keys in the cache, by resource kind", ({ keys }) => keys);
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_kind_degraded_since_timestamp_seconds",
      help: "Unix time at which the resource kind became degraded, by last error code; absent while it is healthy",
      labels: ["syncer", "kind", "code"],
    },
    () =>
      collect(({ kind, sinceMs, code = "NOT_LISTED_YET" }, syncer) =>
        sinceMs === undefined ? [] : [[{ syncer, kind, code }, sinceMs / 1000] as const],
      ),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_held_updates",
      help: "Objects whose latest change is delayed because their namespace exceeds its write rate; absent if there are none",
      labels: ["kind", "namespace"],
    },
    () =>
      sources
        .flatMap((source) => source.backlogs())
        .map(({ kind, namespace, events }) => [{ kind, namespace }, events] as const),
  );
  perKind(
    "bulrush_typha_invalid_objects",
    "Invalid objects in the datastore, by resource kind",
    ({ invalid }) => invalid?.items ?? 0,
  );
  perKind(
    "bulrush_typha_invalid_objects_since_timestamp_seconds",
    "Unix time at which the oldest invalid object was detected; absent if there is none",
    ({ invalid }) => invalid && invalid.sinceMs / 1000,
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_invalid_object_info",
      help: "1 for each invalid or over-budget object, for up to 1,000 objects per resource kind",
      labels: ["kind", "namespace", "name"],
    },
    () =>
      sources
        .flatMap((source) => source.problems())
        .filter(({ severity, enforceable }) => severity === "error" && !enforceable)
        .map(({ kind = "", namespace = "", name = "" }) => [{ kind, namespace, name }, 1] as const),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_address_conflicts",
      help: "Claims of an object to addresses that are not its own, for up to 1,000 claims",
      labels: ["kind", "namespace", "name"],
    },
    () => {
      const conflicts = sources.flatMap((source) => source.problems()).filter(({ code }) => code === ADDRESS_CONFLICT);
      const byObject = Map.groupBy(conflicts, ({ kind, namespace, name }) => [kind, namespace, name].join("/"));
      return Array.from(byObject.values(), (claims) => {
        const { kind = "", namespace = "", name = "" } = claims[0] ?? {};
        return [{ kind, namespace, name }, claims.length] as const;
      });
    },
  );
}
