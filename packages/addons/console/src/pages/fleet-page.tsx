import { maxOf, minOf } from "@bulrush/base";
import { explainBounds, explainFailover, explainLimit, explainMoves, fleetLimits, forecastLimit } from "@bulrush/fleet";
import type { FleetView, StatusView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { LineChart } from "../components/line-chart.tsx";
import { PagedList } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { Problems } from "../components/problems.tsx";
import { healthOf } from "../components/server-header.tsx";
import { Stats } from "../components/stats.tsx";
import { Table } from "../components/table.tsx";
import type { ConsoleDiagnosis } from "../data/diagnosis.ts";
import { formatCount, formatDuration, formatLatency, formatTime } from "../data/format.ts";
import { type Series, seriesColor } from "../data/series.ts";
import type { Polled } from "../data/use-polled.ts";
import { Clients } from "../fleet/clients.tsx";
import { Streams } from "../fleet/streams.tsx";

const MIN_TIME_RANGE_MS = 120_000;
/** By Typha name. Each replica has its own last contact with a stopped one, and any replica may answer a poll. */
const lastSeenMs = new Map<string, number>();

interface PageProps {
  readonly polled: Polled<FleetView>;
  readonly diagnosis: ConsoleDiagnosis;
}

/** Renders the health, load, connection limit and clients of all Typhas. */
export function FleetPage({ polled, diagnosis }: PageProps): JSX.Element {
  const { value: fleet } = polled;
  // The last response would show a healthy fleet. Only its history is still true.
  if (polled.error !== undefined)
    return (
      <>
        <p class={diagnosis.outage === undefined ? "notice bad" : "dim"}>Failed to load the fleet: {polled.error}</p>
        {fleet !== undefined && <Charts fleet={fleet} />}
      </>
    );
  if (fleet === undefined) return <Pending polled={polled} what="the fleet" />;
  return (
    <>
      <Summary fleet={fleet} />
      <Problems problems={diagnosis.findings} omittedProblems={fleet.omittedProblems} />
      <Typhas fleet={fleet} />
      <Limit fleet={fleet} />
      <Charts fleet={fleet} />
      <Events fleet={fleet} />
      <Streams />
      <Clients />
    </>
  );
}

interface Props {
  readonly fleet: FleetView;
}

function Summary({ fleet }: Props): JSX.Element {
  const { typhas, agents, pods, rejectedObjects } = fleet;
  const { expected, connected, unknown, unexpected = 0 } = agents;
  const ready = typhas.filter(({ report }) => report?.status.ready === true).length;
  const staying = typhas.filter(({ report }) => report?.status.state !== "draining").length;
  const toneOf = (count: number, tone: "warn" | "bad") => (count > 0 ? tone : "good");
  return (
    <Stats
      items={[
        { name: "Fleet", ...healthOf(fleet) },
        {
          name: "Ready Typhas",
          value: `${ready} of ${typhas.length}`,
          tone: ready === 0 ? "bad" : toneOf(staying - ready, "warn"),
        },
        {
          name: "Connected agents",
          value: expected
            ? `${formatCount(connected - unexpected)} of ${formatCount(expected)}`
            : formatCount(connected),
          note: `${formatCount(agents.missing)} missing, ${formatCount(agents.lagging)} lagging${unknown === 0 ? "" : `, ${formatCount(unknown)} unknown`}`,
          tone: agents.missing > 0 || connected === 0 ? "bad" : toneOf(agents.lagging + unknown, "warn"),
        },
        {
          name: "Pods without enforcement",
          value: formatCount(pods.unprotected),
          note: `of ${formatCount(pods.running)} reported by agents`,
          tone: toneOf(pods.unprotected, "bad"),
        },
        { name: "Rejected objects", value: formatCount(rejectedObjects), tone: toneOf(rejectedObjects, "bad") },
      ]}
    />
  );
}

function Charts({ fleet }: Props): JSX.Element {
  const { connections, latency, xRange } = useMemo(() => chartsOf(fleet), [fleet]);
  return (
    <div class="columns bar">
      <LineChart label="Connections per Typha" series={connections} xRange={xRange} />
      <LineChart
        label="Propagation latency (p99)"
        series={latency}
        xRange={xRange}
        formatY={formatLatency}
        note={
          latency.every(({ points }) => points.length === 0)
            ? "No agent has acknowledged a change in this period."
            : "From Typha reading a change to an agent acknowledging it."
        }
      />
    </div>
  );
}

type TyphaProcess = Pick<NonNullable<FleetView["stopped"]>[number], "name" | "history" | "events">;

/** Returns the history of each running or stopped Typha process. A restarted Typha has two under one name. */
function processesOf({ typhas, stopped = [] }: FleetView): TyphaProcess[] {
  return [...typhas.flatMap(({ name, report }) => (report === null ? [] : { name, ...report })), ...stopped];
}

interface FleetCharts {
  readonly connections: readonly Series[];
  readonly latency: readonly Series[];
  readonly xRange: readonly [min: number, max: number];
}

function chartsOf(fleet: FleetView): FleetCharts {
  const processes = processesOf(fleet).sort((a, b) => a.name.localeCompare(b.name));
  const names = [...new Set(processes.map(({ name }) => name))];
  const perTypha = (style: Series["style"], field: "streams" | "limit" | "p99Ms"): Series[] =>
    processes.map(({ name, history }) => ({
      name,
      color: seriesColor(names.indexOf(name)),
      style,
      points: history.flatMap(({ at, [field]: y }) => (y === null ? [] : { x: Date.parse(at), y })),
    }));
  const streams = perTypha("line", "streams");
  const limits = perTypha("limit", "limit").map((series): Series => ({ ...series, name: "Limit", color: "bad" }));
  // Use the Typhas' clocks, because the browser's may differ.
  const times = streams.flatMap(({ points }) => points.map(({ x }) => x));
  const end = times.length === 0 ? Date.now() : maxOf(times);
  const start = Math.min(minOf(times), end - MIN_TIME_RANGE_MS);
  return {
    connections: [...streams, ...limits],
    latency: perTypha("dots", "p99Ms"),
    xRange: [start, end] as const,
  };
}

function Typhas({ fleet }: Props): JSX.Element {
  const numeric = ["Connections", "Limit", "Upper limit", "Latency p50", "Latency p99"];
  const stopped = new Map(fleet.stopped?.map((each) => [each.name, each]));
  for (const { name, seenMs } of fleet.stopped ?? []) lastSeenMs.set(name, Math.max(seenMs, lastSeenMs.get(name) ?? 0));
  const listed = new Set(fleet.typhas.map(({ name }) => name));
  const gone = [...stopped.values()].filter(({ name }) => !listed.has(name));
  const rows = [...fleet.typhas, ...gone.map((each) => ({ ...each, report: null }))];
  return (
    <section>
      <h2>Typhas</h2>
      <Table label="Typhas" columns={["Name", "State", ...numeric, "Version"]} numeric={numeric} items={rows}>
        {({ name, address, report }, i) => (
          <tr key={i}>
            <td>
              {name}
              {address !== name && <div class="dim small">{address}</div>}
            </td>
            {report === null ? (
              <td colSpan={7}>
                {listed.has(name) ? <span class="tag bad">unreachable</span> : <span class="tag">stopped</span>}{" "}
                {stopped.has(name) && <span class="dim">last seen at {formatTime(lastSeenMs.get(name) ?? 0)}</span>}
              </td>
            ) : (
              <>
                <td>
                  <span class={`tag ${toneOfReplica(report.status)}`}>
                    {report.status.ready ? "ready" : report.status.state.replace("running", "not ready")}
                  </span>
                  <div class="text-warn small">{report.status.balance?.problem}</div>
                </td>
                <td class="number">{formatCount(report.streams)}</td>
                <td class="number">
                  {formatCount(report.limit)}
                  <div class="dim small">{report.status.balance?.reason ?? "rebalancing is disabled"}</div>
                </td>
                <td class="number">{formatCount(report.status.connections.limit)}</td>
                <td class="number">{formatDuration(report.propagation.p50Ms)}</td>
                <td class="number">{formatDuration(report.propagation.p99Ms)}</td>
                <td>{report.status.version}</td>
              </>
            )}
          </tr>
        )}
      </Table>
    </section>
  );
}

/** Draining is a planned state, so it gets no color. */
function toneOfReplica({ ready, state }: StatusView): string {
  if (ready) return "good";
  return state === "draining" ? "" : "warn";
}

function Limit({ fleet }: Props): JSX.Element | null {
  const limits = fleetLimits(fleet);
  if (typeof limits === "string") return null;
  const { inputs } = limits;
  const { limit, connections } = forecastLimit(inputs);
  const failover = explainFailover(inputs);
  return (
    <section aria-label="Connection limit">
      <h2>Connection limit</h2>
      <ul class="panel">
        <li>
          <strong>{formatCount(limit)} per Typha:</strong> {explainLimit({ ...inputs, connections })}
          <div class="dim small">The bounds are {explainBounds(inputs, limits.typhas)}.</div>
        </li>
        <li>
          <strong>Moving:</strong> {explainMoves(limits)}
        </li>
        <li class={failover.survives ? "" : "text-warn"}>
          <strong>Failover:</strong> {failover.text}
        </li>
      </ul>
    </section>
  );
}

function Events({ fleet }: Props): JSX.Element {
  const events = processesOf(fleet)
    .flatMap(({ name, events }) => events.toReversed().map((event) => ({ ...event, typha: name })))
    // The chart shows the moves. One row for each client would bury the changes that caused them.
    .filter(({ kind }) => kind === "limit")
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  return (
    <section aria-label="Limit changes">
      <h2>Limit changes</h2>
      {events.length === 0 ? (
        <p class="dim">None recorded.</p>
      ) : (
        <PagedList items={events} size={10} listClass="panel">
          {({ at, typha, reason, message }, i) => (
            <li key={i}>
              {message}
              <div class="dim small">
                <time dateTime={at}>{new Date(at).toLocaleString()}</time> · {typha} · {reason}
              </div>
            </li>
          )}
        </PagedList>
      )}
    </section>
  );
}
