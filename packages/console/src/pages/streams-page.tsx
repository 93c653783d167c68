import type { CachesView, CacheView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { formatCount, formatDuration } from "../data/format.ts";
import { usePolled } from "../data/use-polled.ts";
import { Pending } from "../components/pending.tsx";
import { Stats } from "../components/stats.tsx";
import { TableFrame } from "../components/table.tsx";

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
  const { propagation, kinds } = cache;
  const numeric = ["Keys", "Invalid", "Last response"];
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
            value: formatDuration(propagation.p50Ms),
            note:
              propagation.samples === 0
                ? "no acks received yet"
                : `p90 ${formatDuration(propagation.p90Ms)}, p99 ${formatDuration(propagation.p99Ms)}, max ${formatDuration(propagation.maxMs)}`,
          },
          { name: "Flush window", value: formatDuration(cache.flushWindowMs) },
          {
            name: "Updates",
            value: formatCount(cache.updates),
            note: `${formatCount(cache.skipped)} no-op updates skipped`,
          },
        ]}
      />
      <TableFrame label={`Kinds of ${cache.syncer}`} columns={["Kind", "State", ...numeric]} numeric={numeric}>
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
      </TableFrame>
    </section>
  );
}
