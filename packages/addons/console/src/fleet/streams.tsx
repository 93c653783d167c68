import type { CachesView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { Pending } from "../components/pending.tsx";
import { Table } from "../components/table.tsx";
import { formatCount, formatDuration } from "../data/format.ts";
import { currentValue, usePolled } from "../data/use-polled.ts";

const COLUMNS = ["Stream", "State", "Keys", "Last datastore response"];

/** Renders the size and freshness of one Typha's sync streams, and the kinds that it cannot read. */
export function Streams(): JSX.Element {
  const polled = usePolled<CachesView>("/api/v1/caches");
  return (
    <section>
      <h2>Streams</h2>
      <Pending polled={polled} what="the streams" />
      <Table label="Streams" columns={COLUMNS} numeric={["Keys"]} items={currentValue(polled)?.caches ?? []}>
        {({ syncer, status, keys, upstreamAgeMs, kinds }) => (
          <tr key={syncer}>
            <td>{syncer}</td>
            <td>
              <span class={`tag ${status === "in-sync" ? "good" : "warn"}`}>{status}</span>
              {kinds.map(({ kind, reason }) => reason && <div class="text-warn small">{`${kind}: ${reason}`}</div>)}
            </td>
            <td class="number">{formatCount(keys)}</td>
            <td>{formatDuration(upstreamAgeMs)} ago</td>
          </tr>
        )}
      </Table>
    </section>
  );
}
