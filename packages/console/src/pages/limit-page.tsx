import type { ForecastInputs, LimitForecast, StatusView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { forecastSeries } from "../data/forecast-series.ts";
import { formatCount } from "../data/format.ts";
import type { Series } from "../data/series.ts";
import { fetchJson } from "../data/use-polled.ts";
import { LineChart } from "../components/line-chart.tsx";
import { Stats } from "../components/stats.tsx";

type Inputs = Readonly<Record<"typhas" | "nodes" | "lower" | "upper" | "syncerTypes" | "connections", string>>;

const FIELDS: readonly (readonly [name: keyof Inputs, label: string])[] = [
  ["typhas", "Ready Typhas"],
  ["nodes", "Nodes"],
  ["lower", "Lower limit"],
  ["upper", "Upper limit"],
  ["syncerTypes", "Streams per node"],
  ["connections", "Connections (optional)"],
];

/** Renders this Typha's connection limit, the inputs to the limit, and a calculator for other cluster sizes. */
export function LimitPage({ status }: { readonly status: StatusView | undefined }): JSX.Element {
  if (status === undefined) return <p class="dim">Loading the connection limit …</p>;
  const { connections, balance } = status;
  return (
    <>
      <Stats
        items={[
          { name: "Active streams", value: formatCount(connections.streaming) },
          balance === null
            ? { name: "Limit", value: "none", note: "TYPHA_CONNECTIONREBALANCINGMODE is not kubernetes" }
            : {
                name: "Limit",
                value: formatCount(balance.limit),
                note: balance.reason,
                tone: connections.streaming > balance.limit ? "warn" : "good",
              },
          { name: "Upper limit", value: formatCount(connections.limit), note: "further connections are rejected" },
          ...(balance === null
            ? []
            : [
                { name: "Ready Typhas", value: balance.typhas === null ? "unknown" : formatCount(balance.typhas) },
                { name: "Nodes", value: balance.nodes === null ? "unknown" : formatCount(balance.nodes) },
              ]),
        ]}
      />
      {balance?.problem !== null && balance?.problem !== undefined && <p class="notice warn">{balance.problem}</p>}
      {balance !== null && balance.peers.length > 0 && <Peers balance={balance} />}
      <LimitCalculator key={balance === null ? "none" : "some"} status={status} />
    </>
  );
}

function Peers({ balance }: { readonly balance: NonNullable<StatusView["balance"]> }): JSX.Element {
  return (
    <section>
      <h2>Peer Typhas</h2>
      <div class="scroll" tabIndex={0} role="region" aria-label="Peer Typhas">
        <table>
          <thead>
            <tr>
              <th>Address</th>
              <th class="number">Streams</th>
              <th class="number">Limit</th>
              <th>Accepts clients</th>
            </tr>
          </thead>
          <tbody>
            {balance.peers.map(({ address, streams, limit, acceptsClients }) => (
              <tr key={address}>
                <td>{address}</td>
                <td class="number">{streams === null ? "unreachable" : formatCount(streams)}</td>
                <td class="number">{limit === null ? "–" : formatCount(limit)}</td>
                <td>{acceptsClients ? "yes" : "no"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

/** Returns the connections of all replicas, or undefined if a replica does not respond. */
function totalStreams({ balance, connections }: StatusView): number | undefined {
  const peers = balance?.peers ?? [];
  if (peers.some(({ streams }) => streams === null)) return undefined;
  return peers.reduce((sum, { streams }) => sum + (streams ?? 0), connections.streaming);
}

function inputsOf({ balance }: StatusView): Inputs {
  return {
    typhas: String(balance?.typhas ?? 3),
    nodes: String(balance?.nodes ?? 100),
    lower: String(balance?.settings.lower ?? 400),
    upper: String(balance?.settings.upper ?? 10_000),
    syncerTypes: String(balance?.settings.syncerTypes ?? 1),
    connections: "",
  };
}

/**
 * Renders the connection limit calculator. Typha computes the results with the formula that it uses for its own limit.
 */
function LimitCalculator({ status }: { readonly status: StatusView }): JSX.Element {
  const [inputs, setInputs] = useState<Inputs>(() => inputsOf(status));
  const [result, setResult] = useState<{ readonly inputs: Inputs; readonly forecast: LimitForecast }>();
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    const abort = new AbortController();
    const query = new URLSearchParams(Object.entries(inputs).filter(([, value]) => value !== ""));
    fetchJson<LimitForecast>(`/api/v1/forecast?${query}`, abort.signal).then(
      (response) => {
        setResult({ inputs, forecast: response });
        setProblem(undefined);
      },
      (error: unknown) => {
        if (!abort.signal.aborted) setProblem((error as Error).message);
      },
    );
    return () => abort.abort();
  }, [inputs]);
  const forecast = result?.forecast;
  const { mean, ratio } = forecast ?? {};
  return (
    <section>
      <h2>What if</h2>
      <form class="fields" onSubmit={(event) => event.preventDefault()}>
        {FIELDS.map(([name, label]) => (
          <label key={name}>
            {label}
            <input
              name={name}
              inputMode="numeric"
              value={inputs[name]}
              onInput={({ currentTarget }) => setInputs({ ...inputs, [name]: currentTarget.value })}
            />
          </label>
        ))}
      </form>
      <div aria-live="polite">
        {problem !== undefined && <p class="notice bad">{problem}</p>}
        {problem === undefined && forecast !== undefined && (
          <>
            <Stats
              items={[
                { name: "Projected limit", value: formatCount(forecast.limit), note: forecast.reason },
                { name: "Total connections", value: formatCount(forecast.connections) },
                { name: "Mean per Typha", value: mean === undefined || mean === null ? "–" : formatCount(mean) },
                {
                  name: "Headroom",
                  value: ratio === undefined || ratio === null ? "–" : `${ratio.toFixed(2)} times the mean`,
                },
              ]}
            />
            {forecast.warnings.map(({ code, message }) => (
              <p key={code} class="notice warn">
                {message}
              </p>
            ))}
          </>
        )}
      </div>
      {problem === undefined && result !== undefined && <ForecastPlot {...result} status={status} />}
    </section>
  );
}

interface PlotProps {
  /** Inputs that Typha has accepted. */
  readonly inputs: Inputs;
  readonly forecast: LimitForecast;
  readonly status: StatusView;
}

/** Plots the limit and load up to twice the larger of the actual and the planned node count. */
function ForecastPlot({ inputs, forecast, status }: PlotProps): JSX.Element {
  const { connections } = forecast;
  const planned: ForecastInputs = {
    typhas: Number(inputs.typhas),
    nodes: Number(inputs.nodes),
    lower: Number(inputs.lower),
    upper: Number(inputs.upper),
    syncerTypes: Number(inputs.syncerTypes),
    connections,
  };
  const { nodes = null, typhas = null } = status.balance ?? {};
  const total = totalStreams(status);
  // Reach at least the node count at which the load meets the lower limit. Below it, the limit is flat.
  const maxNodes = Math.max(2 * planned.nodes, 2 * (nodes ?? 0), planned.lower * Math.max(1, planned.typhas));
  const marker = (name: string, color: Series["color"], x: number, y: number): Series => ({ name, color, style: "marker", points: [{ x, y }] });
  const series = [
    ...forecastSeries(planned, maxNodes),
    ...(nodes === null || typhas === null || total === undefined ? [] : [marker("Current cluster", "text", nodes, total / Math.max(1, typhas))]),
    ...(planned.nodes === nodes && planned.typhas === typhas ? [] : [marker("What-if", "series-3", planned.nodes, forecast.mean ?? 0)]),
  ];
  const label = "Connections per Typha by node count";
  return <LineChart label={label} series={series} x="nodes" xRange={[0, maxNodes]} formatY={formatCount} />;
}
