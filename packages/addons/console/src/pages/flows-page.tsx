import { type Connection, decidingFlow, endName, peerName } from "@bulrush/proto/flows";
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { NodeLink } from "../components/node-link.tsx";
import { Pending } from "../components/pending.tsx";
import { Table } from "../components/table.tsx";
import { formatQuantity, formatTime } from "../data/format.ts";
import { changedHash } from "../data/use-route.ts";
import { ConnectionDetails, StatusTag } from "../flows/connection-details.tsx";
import { FlowFilters } from "../flows/flow-filters.tsx";
import { connectionId, endText, isBlocked, portText, statusOf } from "../flows/status.ts";
import { useFlows } from "../flows/use-flows.ts";

const COLUMNS = ["From", "To", "Port", "Verdict", "Count", "Last seen", "Node", "Details"];
/** Connections seen within this time are ordered by their start, so that busy rows keep their places. */
const ACTIVE_MS = 60_000;

interface Props {
  /** The URL parameters of `useFlows`. */
  readonly query: URLSearchParams;
  readonly node?: string;
}

/** Renders the live list of the connections of the cluster, or of one node. */
export function FlowsPage({ query, node }: Props): JSX.Element {
  const flows = useFlows(query, { node });
  const rows = useMemo(() => latestFirst(flows.connections, flows.value?.toMs ?? 0), [flows.connections]);
  const [opened, setOpened] = useState<Connection>();
  const dialog = useRef<HTMLDialogElement>(null);
  const open = (connection: Connection): void => {
    setOpened(connection);
    dialog.current?.showModal();
  };
  const listed = opened && rows.find((each) => connectionId(each) === connectionId(opened));
  const selected = listed ?? opened;
  return (
    <>
      <FlowFilters query={query} flows={flows} />
      {flows.value !== undefined && rows.length === 0 && <p>No flows match.</p>}
      {rows.length > 0 && (
        <Table label="Flows" columns={COLUMNS} items={rows}>
          {(each) => <Row key={connectionId(each)} connection={each} onOpen={() => open(each)} />}
        </Table>
      )}
      <dialog ref={dialog} class="panel details" aria-label="Flow details" onClose={() => setOpened(undefined)}>
        <button type="button" class="close" onClick={() => dialog.current?.close()}>
          Close
        </button>
        {opened && !listed && (
          <p class="notice warn">This connection has left the list. These details are from when you opened it.</p>
        )}
        {flows.error !== undefined && opened && <Pending polled={flows} what="the flows" showsLast />}
        {selected && <ConnectionDetails connection={selected} />}
      </dialog>
    </>
  );
}

function latestFirst(connections: readonly Connection[], nowMs: number): Connection[] {
  const seenMs = ({ latest }: Connection): number => Math.min(latest.lastMs, nowMs - ACTIVE_MS);
  const startMs = ({ flows }: Connection): number => flows.reduce((ms, { firstMs }) => Math.min(ms, firstMs), nowMs);
  return connections.toSorted(
    (a, b) => seenMs(b) - seenMs(a) || startMs(b) - startMs(a) || connectionId(a).localeCompare(connectionId(b)),
  );
}

function Row({ connection, onOpen }: { readonly connection: Connection; readonly onOpen: () => void }): JSX.Element {
  const { latest } = connection;
  const { denial } = decidingFlow(connection);
  const status = statusOf(connection);
  // The latest flow alternates between the two ends, so an unblocked row shows the first side to keep its node stable.
  const { node } = isBlocked(status) ? latest : (connection.sides[0] ?? latest);
  return (
    <tr>
      <td>
        <PeerLink connection={connection} side="source" />
      </td>
      <td class="to">
        <PeerLink connection={connection} side="destination" /> <span class="dim">{latest.domain}</span>
      </td>
      <td class="brief">{portText(latest)}</td>
      <td class="brief">
        <StatusTag status={status} />
        {denial?.state === "ongoing" && <span class="dim"> since {formatTime(denial.startMs)}</span>}
      </td>
      <td class="brief dim">{countText(connection)}</td>
      <td class="brief dim">{formatTime(latest.lastMs)}</td>
      <td class="node">
        <NodeLink name={node} />
      </td>
      <td class="brief">
        <button type="button" onClick={onOpen}>
          {isBlocked(status) || status === "staged" ? "How to allow" : "Details"}
        </button>
      </td>
    </tr>
  );
}

function countText({ allowed, denied, flows }: Connection): string {
  const counts = [
    allowed > 0 && formatQuantity(allowed, "connection"),
    denied > 0 && `${formatQuantity(denied, "packet")} denied`,
    flows.some(({ undated }) => undated) && "undated traffic",
  ];
  return counts.filter(Boolean).join(", ");
}

function PeerLink({ connection, side }: { connection: Connection; side: "source" | "destination" }): JSX.Element {
  const peer = connection.latest[side];
  const text = endText(connection, side);
  const canFilter = peer.kind !== "hidden" && endName(connection, side) === peerName(peer);
  return canFilter ? <a href={changedHash({ workload: peerName(peer) })}>{text}</a> : <>{text}</>;
}
