import type { CachesView, CacheView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { formatBytes, formatCount, formatDuration } from "../data/format.ts";
import { usePolled } from "../data/use-polled.ts";
import { Pending } from "../components/pending.tsx";
import { Stats } from "../components/stats.tsx";

/** Renders the cache size, datastore freshness and propagation latency of each sync stream. */
export function StreamsPage(): JSX.Element {
  const polled = usePolled<CachesView>("/api/v1/caches");
  return (
    <>
      <Pending polled={polled} what="the streams" />
      {polled.value?.caches.map((cache) => (
        <Stream key={cache.syncer} cache={cache} />
      ))}
    </>
  );
}

function Stream({ cache }: { readonly cache: CacheView }): JSX.Element {
  const { propagation, retained, kinds } = cache;
  const ms = (value: number | null): string => (value === null ? "–" : formatDuration(value));
  return (
    <section>
      <h2>
        {cache.syncer} <span class={`tag ${cache.status === "in-sync" ? "good" : "warn"}`}>{cache.status}</span>
      </h2>
      <Stats
        items={[
          { name: "Keys", value: formatCount(cache.keys), note: `sequence ${formatCount(cache.sequence)}` },
          { name: "Last datastore response", value: `${formatDuration(cache.upstreamAgeMs)} ago` },
          {
            name: "Propagation latency",
            value: ms(propagation.p50Ms),
            note:
              propagation.samples === 0
                ? "no acks received yet"
                : `p90 ${ms(propagation.p90Ms)}, p99 ${ms(propagation.p99Ms)}, max ${ms(propagation.maxMs)}`,
          },
          { name: "Flush window", value: formatDuration(cache.flushWindowMs) },
          {
            name: "Resume buffer",
            value: formatBytes(retained.bytes),
            note: `${formatCount(retained.breadcrumbs)} breadcrumbs from sequence ${formatCount(retained.oldestSequence)}`,
          },
          {
            name: "Updates",
            value: formatCount(cache.updates),
            note: `${formatCount(cache.skipped)} no-op updates skipped`,
          },
        ]}
      />
      <div class="scroll" tabIndex={0} role="region" aria-label={`Kinds of ${cache.syncer}`}>
        <table>
          <thead>
            <tr>
              <th>Kind</th>
              <th>State</th>
              <th class="number">Keys</th>
              <th class="number">Invalid</th>
              <th class="number">Last response</th>
            </tr>
          </thead>
          <tbody>
            {kinds.map(({ kind, status, reason, code, since, invalid, upstreamAgeMs, keys }) => (
              <tr key={kind}>
                <td>{kind}</td>
                <td>
                  {status}
                  {reason !== null && (
                    <div class="text-warn small">
                      {reason}
                      {code === null ? "" : ` (${code})`}
                      {since === null ? "" : `, since ${new Date(since).toLocaleString()}`}
                    </div>
                  )}
                </td>
                <td class="number">{formatCount(keys)}</td>
                <td class={`number ${invalid > 0 ? "text-warn" : ""}`}>{formatCount(invalid)}</td>
                <td class="number">{upstreamAgeMs === null ? "–" : `${formatDuration(upstreamAgeMs)} ago`}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
