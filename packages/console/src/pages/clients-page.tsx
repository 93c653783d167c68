import type { FleetClientsView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { formatBytes, formatCount, formatDuration } from "../data/format.ts";
import {
  sequenceLag,
  type ClientQuery,
  type ClientOrder,
  type FleetClient,
  selectClients,
} from "../data/select-clients.ts";
import { usePolled } from "../data/use-polled.ts";
import { NodeLink } from "../components/node-link.tsx";
import { Paged } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { Stats } from "../components/stats.tsx";

const COLUMNS: readonly (readonly [ClientOrder, string])[] = [
  ["node", "Node"],
  ["typha", "Typha"],
  ["stream", "Stream"],
  ["version", "Version"],
  ["behind", "Behind"],
  ["lag", "Lag"],
  ["connected", "Connected"],
  ["bytes", "Sent"],
];
/** The number of table rows to add at a time. */
const PAGE_SIZE = 100;
/** Clients with at least this much lag are highlighted. */
const SLOW_MS = 1000;

/** Renders the clients of all Typhas with their stream positions and lag. */
export function ClientsPage(): JSX.Element {
  const polled = usePolled<FleetClientsView>("/api/v1/fleet/clients");
  const { value } = polled;
  const [query, setQuery] = useState<ClientQuery>({
    search: "",
    stream: undefined,
    order: "lag",
    isDescending: true,
  });
  const clients = value?.clients ?? [];
  const matches = useMemo(() => selectClients(clients, query), [clients, query]);
  if (value === undefined) return <Pending polled={polled} what="the clients" />;
  const slow = clients.filter(({ lagMs }) => lagMs >= SLOW_MS).length;
  const streams = [...new Set(clients.map(({ syncer }) => syncer))].sort();
  return (
    <>
      <Pending polled={polled} what="the clients" />
      {value.unreachable.length > 0 && (
        <p class="notice warn">The clients of unreachable Typhas are not listed: {value.unreachable.join(", ")}</p>
      )}
      <Stats
        items={[
          { name: "Streams", value: formatCount(clients.length) },
          { name: "Nodes", value: formatCount(new Set(clients.map(({ hostname }) => hostname)).size) },
          { name: "Lag over 1 s", value: formatCount(slow), tone: slow > 0 ? "warn" : "good" },
          { name: "Receiving snapshot", value: formatCount(clients.filter(({ inSnapshot }) => inSnapshot).length) },
          { name: "Total sent", value: formatBytes(clients.reduce((sum, { bytesSent }) => sum + bytesSent, 0)) },
        ]}
      />
      <div class="row bar">
        <label>
          Search{" "}
          <input
            type="search"
            value={query.search}
            placeholder="node, Typha or version"
            onInput={({ currentTarget }) => setQuery({ ...query, search: currentTarget.value })}
          />
        </label>
        <label>
          Stream{" "}
          <select onChange={({ currentTarget }) => setQuery({ ...query, stream: currentTarget.value || undefined })}>
            <option value="">all</option>
            {streams.map((stream) => (
              <option key={stream}>{stream}</option>
            ))}
          </select>
        </label>
        <span class="dim" aria-live="polite">
          {formatCount(matches.length)} of {formatCount(clients.length)}
        </span>
      </div>
      {clients.length === 0 ? (
        <p>No clients are connected.</p>
      ) : (
        <Paged items={matches} size={PAGE_SIZE}>
          {(rows) => <ClientTable {...{ rows, query, setQuery }} />}
        </Paged>
      )}
    </>
  );
}

interface TableProps {
  readonly rows: readonly FleetClient[];
  readonly query: ClientQuery;
  readonly setQuery: (query: ClientQuery) => void;
}

function ClientTable({ rows, query, setQuery }: TableProps): JSX.Element {
  const nowMs = Date.now();
  const sortBy = (order: ClientOrder): void =>
    setQuery({ ...query, order, isDescending: query.order === order ? !query.isDescending : order === "lag" });
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label="Clients">
      <table class="nowrap">
        <thead>
          <tr>
            {COLUMNS.map(([order, title]) => (
              <th key={order} aria-sort={ariaSort(query, order)} class={isNumber(order) ? "number" : undefined}>
                <button type="button" class="plain" onClick={() => sortBy(order)}>
                  {title}
                  {query.order === order ? (query.isDescending ? " ↓" : " ↑") : ""}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((client) => (
            <tr key={`${client.typha} ${client.connectionId}`}>
              <td>
                <NodeLink name={client.hostname} /> {client.duplicate && <span class="tag warn">duplicate</span>}
                <div class="dim small">{client.peer}</div>
              </td>
              <td>{client.typha}</td>
              <td>{client.syncer}</td>
              <td>
                {client.version || "unknown"}
                <div class="dim small">{client.info}</div>
              </td>
              <td
                class="number"
                title={`Applied sequence ${client.appliedSequence ?? "unknown"} of ${client.serverSequence}`}
              >
                {client.inSnapshot ? "in snapshot" : formatCount(sequenceLag(client))}
              </td>
              <td class={`number ${client.lagMs >= SLOW_MS ? "text-warn" : ""}`}>{formatDuration(client.lagMs)}</td>
              <td class="number" title={client.connectedAt}>
                {formatDuration(Math.max(0, nowMs - Date.parse(client.connectedAt)))}
              </td>
              <td class="number">{formatBytes(client.bytesSent)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function isNumber(order: ClientOrder): boolean {
  return order === "behind" || order === "lag" || order === "connected" || order === "bytes";
}

function ariaSort(query: ClientQuery, order: ClientOrder): "ascending" | "descending" | undefined {
  if (query.order !== order) return undefined;
  return query.isDescending ? "descending" : "ascending";
}
