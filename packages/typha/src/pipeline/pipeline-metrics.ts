import type { SyncerType } from "@bulrush/proto";
import type { Metrics } from "@bulrush/runtime";
import type { PublishResult, SnapshotCache } from "../cache/snapshot-cache.ts";

/** Records the metrics of one snapshot cache. */
export interface CacheMetrics {
  onPublished(result: PublishResult): void;
  onInvalid(): void;
}

/**
 * Registers the metrics of all snapshot caches, and returns a function that gives the recorder of one cache. Call once
 * per registry. `typha_*` names match Calico's; `bulrush_typha_*` names are additions.
 *
 * @param caches Called on each scrape.
 */
export function createPipelineMetrics(
  metrics: Metrics,
  caches: () => readonly SnapshotCache[],
): (type: SyncerType) => CacheMetrics {
  const labels = ["syncer"] as const;
  const perCache = (read: (cache: SnapshotCache) => number) => () =>
    caches().map((cache) => [{ syncer: cache.syncer }, read(cache)] as const);
  const gauge = (name: string, help: string, read: (cache: SnapshotCache) => number): void =>
    metrics.gaugeFamilyFrom({ name, help, labels }, perCache(read));
  const counter = (name: string, help: string, read: (counters: SnapshotCache["counters"]) => number): void =>
    metrics.counterFamilyFrom(
      { name, help, labels },
      perCache(({ counters }) => read(counters)),
    );
  gauge("typha_breadcrumb_seq_number", "Sequence number of the newest breadcrumb", ({ head }) => head.sequence);
  gauge("typha_cache_size", "Keys in the cache", ({ head }) => head.snapshot.size);
  counter("typha_updates_total", "Updates from the syncer", (c) => c.updates);
  counter("typha_updates_skipped", "Updates skipped because they did not change the cache", (c) => c.skipped);
  const batch = metrics.summaryFamily({ name: "typha_breadcrumb_size", help: "KVs in a breadcrumb", labels });
  counter("typha_snapshots_generated", "Snapshots built", (c) => c.snapshots.generated);
  counter(
    "typha_snapshots_reused",
    "Snapshot requests served from an already encoded snapshot",
    (c) => c.snapshots.reused,
  );
  gauge("typha_snapshot_compressed_bytes", "Bytes of the newest snapshot", ({ counters }) => counters.snapshots.bytes);
  const invalid = metrics.counterFamily({
    name: "bulrush_typha_invalid_updates",
    help: "Updates whose value could not be encoded for clients",
    labels,
  });
  return (syncer) => {
    invalid.with({ syncer }).inc(0);
    const sizes = batch.with({ syncer });
    return {
      onPublished({ crumbs }) {
        for (const crumb of crumbs) sizes.observe(crumb.deltas.length);
      },
      onInvalid: () => invalid.with({ syncer }).inc(),
    };
  };
}
