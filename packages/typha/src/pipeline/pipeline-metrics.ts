import { SYNCER_TYPES, type SyncerType } from "@bulrush/proto";
import type { Metrics } from "@bulrush/service";
import type { PublishResult, SnapshotCache } from "../cache/snapshot-cache.ts";

/** Records the metrics of one snapshot cache. */
export interface CacheMetrics {
  onPublished(result: PublishResult): void;
  onInvalid(): void;
}

/** Metrics of all snapshot caches. `typha_*` names match Calico's; `bulrush_typha_*` names are additions. */
export interface PipelineMetrics {
  cache(type: SyncerType): CacheMetrics;
  /** Copies the caches' current statistics into the metrics. Call periodically. */
  collect(caches: readonly SnapshotCache[]): void;
}

/** Registers the cache metrics, initialized to zero for every syncer type. Call once per registry. */
export function createPipelineMetrics(metrics: Metrics): PipelineMetrics {
  const labels = ["syncer"] as const;
  const sequence = metrics.gaugeFamily({
    name: "typha_breadcrumb_seq_number",
    help: "Sequence number of the newest breadcrumb",
    labels,
  });
  const size = metrics.gaugeFamily({ name: "typha_cache_size", help: "Keys in the cache", labels });
  const updates = metrics.counterFamily({ name: "typha_updates_total", help: "Updates from the syncer", labels });
  const skipped = metrics.counterFamily({
    name: "typha_updates_skipped",
    help: "Updates skipped because they did not change the cache",
    labels,
  });
  const batch = metrics.summaryFamily({ name: "typha_breadcrumb_size", help: "KVs in a breadcrumb", labels });
  const generated = metrics.counterFamily({ name: "typha_snapshots_generated", help: "Snapshots built", labels });
  const reused = metrics.counterFamily({
    name: "typha_snapshots_reused",
    help: "Snapshot requests served from an already encoded snapshot",
    labels,
  });
  const snapshotBytes = metrics.gaugeFamily({
    name: "typha_snapshot_compressed_bytes",
    help: "Bytes of the newest snapshot",
    labels,
  });
  const invalid = metrics.counterFamily({
    name: "bulrush_typha_invalid_updates",
    help: "Updates whose value could not be encoded for clients",
    labels,
  });
  const retained = metrics.gaugeFamily({
    name: "bulrush_typha_retained_breadcrumbs",
    help: "Breadcrumbs in the resume buffer for reconnecting clients",
    labels,
  });
  const retainedBytes = metrics.gaugeFamily({
    name: "bulrush_typha_retained_bytes",
    help: "Estimated memory of the resume buffer in bytes",
    labels,
  });
  for (const syncer of SYNCER_TYPES) {
    for (const family of [sequence, size, snapshotBytes, retained, retainedBytes]) family.with({ syncer }).set(0);
    for (const family of [updates, skipped, generated, reused, invalid]) family.with({ syncer }).inc(0);
  }
  const reported = new Map<SyncerType, { generated: number; reused: number }>();
  return {
    cache(syncer) {
      const children = {
        updates: updates.with({ syncer }),
        skipped: skipped.with({ syncer }),
        batch: batch.with({ syncer }),
        invalid: invalid.with({ syncer }),
      };
      return {
        onPublished({ crumbs, skipped: skippedCount }) {
          children.updates.inc(crumbs.reduce((sum, crumb) => sum + crumb.deltas.length, skippedCount));
          children.skipped.inc(skippedCount);
          for (const crumb of crumbs) children.batch.observe(crumb.deltas.length);
        },
        onInvalid: () => children.invalid.inc(),
      };
    },
    collect(caches) {
      for (const cache of caches) {
        const { syncer, head, history, counters } = cache;
        sequence.with({ syncer }).set(head.sequence);
        size.with({ syncer }).set(head.snapshot.size);
        retained.with({ syncer }).set(history.count);
        retainedBytes.with({ syncer }).set(history.bytes);
        snapshotBytes.with({ syncer }).set(counters.snapshots.bytes);
        const before = reported.get(syncer) ?? { generated: 0, reused: 0 };
        generated.with({ syncer }).inc(counters.snapshots.generated - before.generated);
        reused.with({ syncer }).inc(counters.snapshots.reused - before.reused);
        reported.set(syncer, { generated: counters.snapshots.generated, reused: counters.snapshots.reused });
      }
    },
  };
}
