import { clientLagMs, isAgent } from "@bulrush/fleet";
import type { FleetClientsView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { NodeLink } from "../components/node-link.tsx";
import { Pending } from "../components/pending.tsx";
import { SearchInput } from "../components/search-input.tsx";
import { Table } from "../components/table.tsx";
import { formatBytes, formatCount, formatDuration } from "../data/format.ts";
import { currentValue, usePolled } from "../data/use-polled.ts";
import { changedHash, routeHash, useRoute } from "../data/use-route.ts";
import { hasWords } from "../flows/use-flows.ts";

type Client = FleetClientsView["clients"][number];

/** The choices for the URL parameter `sort`. The first is the default. */
const SORTS = [
  { id: "lag", title: "Lag", valueOf: clientLagMs },
  { id: "keys", title: "Keys", valueOf: ({ scopeKeys }: Client) => scopeKeys ?? -1 },
  { id: "bytes", title: "Sent", valueOf: ({ sentBytes }: Client) => sentBytes },
] as const;
const COLUMNS = ["Node", "Typha", "Stream", "Version", "Lag", "Connected", "Keys", "Sent"];

/** Renders the clients of all reachable Typhas. The URL parameters are `search` and `sort`. */
export function Clients(): JSX.Element {
  const polled = usePolled<FleetClientsView>("/api/v1/fleet/clients");
  const { query } = useRoute();
  const search = query.get("search") ?? "";
  const { title, valueOf } = SORTS.find(({ id }) => id === query.get("sort")) ?? SORTS[0];
  const links = new Map(SORTS.map((each) => [each.title, changedHash({ sort: each.id })]));
  const clients = currentValue(polled)?.clients ?? [];
  const matches = clients
    .filter((it) => hasWords([it.hostname, it.peer, it.typha, it.syncer, it.info, it.version].join(" "), search))
    .sort((a, b) => valueOf(b) - valueOf(a) || a.hostname.localeCompare(b.hostname));
  return (
    <section>
      <h2>Clients</h2>
      <Pending polled={polled} what="the clients" />
      <div class="row bar">
        <SearchInput label="Search clients" placeholder="Node, Typha or version" />
        <span class="dim" aria-live="polite">
          {formatCount(matches.length)} of {formatCount(clients.length)}
        </span>
      </div>
      <Table label="Clients" columns={COLUMNS} numeric={["Keys", "Sent"]} sort={{ by: title, links }} items={matches}>
        {(client) => (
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
            <td>
              {formatDuration(clientLagMs(client))}
              {client.inSnapshot && <div class="dim small">in snapshot</div>}
            </td>
            <td>{formatDuration(Math.max(0, Date.now() - Date.parse(client.connectedAt)))}</td>
            <td class="number">
              <Keys client={client} />
            </td>
            <td class="number">{formatBytes(client.sentBytes)}</td>
          </tr>
        )}
      </Table>
    </section>
  );
}

function Keys({ client }: { readonly client: Client }): JSX.Element {
  const text = client.scopeKeys === undefined ? "–" : formatCount(client.scopeKeys);
  if (client.scopeKeys === undefined || !isAgent(client)) return <>{text}</>;
  return (
    <a href={routeHash("node", { name: client.hostname, scope: "1" })} title="Show what makes this scope wide">
      {text}
    </a>
  );
}
