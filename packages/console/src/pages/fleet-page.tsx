import { maxOf, minOf } from "@bulrush/base";
import { fleetLimits } from "@bulrush/fleet";
import type { FleetView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { LineChart } from "../components/line-chart.tsx";
import { PagedList } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { Problems } from "../components/problems.tsx";
import { healthOf } from "../components/server-header.tsx";
import { Stats } from "../components/stats.tsx";
import { Table } from "../components/table.tsx";
import { formatCount, formatDuration, formatTime } from "../data/format.ts";
import { type Series, seriesColor } from "../data/series.ts";
import type { Polled } from "../data/use-polled.ts";
import { Clients } from "../fleet/clients.tsx";
import { LimitCalculator } from "../fleet/limit-calculator.tsx";
import { Streams } from "../fleet/streams.tsx";

const MIN_TIME_RANGE_MS = 120_000;

/** Renders the health, load, connection limit and clients of all Typhas. */
export function FleetPage({ polled }: { readonly polled: Polled<FleetView> }): JSX.Element {
  const { value: fleet } = polled;
  const limits = fleet && fleetLimits(fleet);
  return (
    <>
      <Pending polled={polled} what="the fleet" />
      {fleet !== undefined && (
        <>
          <Summary fleet={fleet} />
          <Problems {...fleet} />
          <Typhas fleet={fleet} />
          <Charts fleet={fleet} />
          <Events fleet={fleet} />
          <LimitCalculator cluster={typeof limits === "object" ? limits.inputs : undefined} />
          <Streams />
          <Clients />
        </>
      )}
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
  const toneOf = (count: number, tone: "warn" | "bad") => (count > 0 ? tone : "good");
  return (
    <Stats
      items={[
        { name: "Fleet", ...healthOf(fleet) },
        { name: "Ready Typhas", value: `${ready} of ${typhas.length}`, tone: toneOf(typhas.length - ready, "warn") },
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
      <LineChart label="Connections per Typha" series={connections} x="time" xRange={xRange} />
      <LineChart
        label="Propagation latency (p99)"
        series={latency}
        x="time"
        xRange={xRange}
        formatY={formatDuration}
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
                {stopped.has(name) && (
                  <span class="dim">last seen at {formatTime(stopped.get(name)?.seenMs ?? 0)}</span>
                )}
              </td>
            ) : (
              <>
                <td>
                  <span class={`tag ${report.status.ready ? "good" : "warn"}`}>
                    {report.status.ready ? "ready" : report.status.state.replace("running", "not ready")}
                  </span>
                  <div class="text-warn small">{report.status.balance?.problem}</div>
                </td>
                <td class={`number ${report.streams > report.limit ? "text-warn" : ""}`}>
                  {formatCount(report.streams)}
                </td>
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

function Events({ fleet }: Props): JSX.Element {
  const events = processesOf(fleet)
    .flatMap(({ name, events }) => events.toReversed().map((event) => ({ ...event, typha: name })))
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  return (
    <section aria-label="Limit changes and shed connections">
      <h2>Limit changes and shed connections</h2>
      {events.length === 0 ? (
        <p class="dim">None recorded.</p>
      ) : (
        <PagedList items={events} size={10} listClass="panel">
          {({ at, typha, kind, reason, message }, i) => (
            <li key={i}>
              <span class="tag">{kind}</span> {message}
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
