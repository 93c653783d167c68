import type { SyncerType } from "@bulrush/proto";
import type { Metrics } from "@bulrush/service";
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
  metrics.gaugeFamilyFrom(
    { name: "typha_breadcrumb_seq_number", help: "Sequence number of the newest breadcrumb", labels },
    perCache(({ head }) => head.sequence),
  );
  metrics.gaugeFamilyFrom(
    { name: "typha_cache_size", help: "Keys in the cache", labels },
    perCache(({ head }) => head.snapshot.size),
  );
  metrics.counterFamilyFrom(
    { name: "typha_updates_total", help: "Updates from the syncer", labels },
    perCache(({ counters }) => counters.updates),
  );
  metrics.counterFamilyFrom(
    { name: "typha_updates_skipped", help: "Updates skipped because they did not change the cache", labels },
    perCache(({ counters }) => counters.skipped),
  );
  const batch = metrics.summaryFamily({ name: "typha_breadcrumb_size", help: "KVs in a breadcrumb", labels });
  metrics.counterFamilyFrom(
    { name: "typha_snapshots_generated", help: "Snapshots built", labels },
    perCache(({ counters }) => counters.snapshots.generated),
  );
  metrics.counterFamilyFrom(
    { name: "typha_snapshots_reused", help: "Snapshot requests served from an already encoded snapshot", labels },
    perCache(({ counters }) => counters.snapshots.reused),
  );
  metrics.gaugeFamilyFrom(
    { name: "typha_snapshot_compressed_bytes", help: "Bytes of the newest snapshot", labels },
    perCache(({ counters }) => counters.snapshots.bytes),
  );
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
