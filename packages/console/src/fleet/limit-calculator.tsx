import {
  DEFAULT_LIMITS,
  type FleetLimits,
  type ForecastInputs,
  forecastLimit,
  type LimitForecast,
} from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { forecastSeries } from "../data/forecast-series.ts";
import { formatCount } from "../data/format.ts";
import { clippedMaximum, type Series } from "../data/series.ts";
import { fetchJson } from "../data/fetch-api.ts";
import { authHeaders } from "../data/token.ts";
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

function inputsOf(live: FleetLimits | undefined): Inputs {
  const { typhas, nodes, lower, upper, syncerTypes } = live?.inputs ?? {
    ...DEFAULT_LIMITS,
    typhas: 3,
    nodes: 100,
    syncerTypes: 1,
  };
  return {
    typhas: String(typhas),
    nodes: String(nodes),
    lower: String(lower),
    upper: String(upper),
    syncerTypes: String(syncerTypes),
    connections: "",
  };
}

/**
 * Renders the connection limit calculator. The manager computes the results with Typha's formula.
 */
export function LimitCalculator({ live }: { readonly live: FleetLimits | undefined }): JSX.Element {
  const [inputs, setInputs] = useState<Inputs>(() => inputsOf(live));
  const [result, setResult] = useState<{ readonly inputs: Inputs; readonly forecast: LimitForecast }>();
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    const abort = new AbortController();
    const query = new URLSearchParams(Object.entries(inputs).filter(([, value]) => value !== ""));
    fetchJson<LimitForecast>(`/api/v1/forecast?${query}`, { headers: authHeaders(), signal: abort.signal }).then(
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
  const { mean = null, ratio = null } = forecast ?? {};
  return (
    <section>
      <h2>Connection limit forecast{live?.inputs.rebalancing === false && ", with rebalancing"}</h2>
      <form class="fields short" onSubmit={(event) => event.preventDefault()}>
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
                { name: "Mean per Typha", value: mean === null ? "–" : formatCount(mean) },
                { name: "Headroom", value: ratio === null ? "–" : `${formatCount(ratio)}× the mean` },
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
      {problem === undefined && result !== undefined && <ForecastPlot {...result} cluster={live?.inputs} />}
    </section>
  );
}

interface PlotProps {
  /** Inputs that the manager has accepted. */
  readonly inputs: Inputs;
  readonly forecast: LimitForecast;
  /** The running cluster, if it is known. */
  readonly cluster: ForecastInputs | undefined;
}

/** Plots the limit and load up to twice the larger of the actual and the planned node count. */
function ForecastPlot({ inputs, forecast, cluster }: PlotProps): JSX.Element {
  const { typhas, nodes } = cluster ?? {};
  const { connections } = forecast;
  const planned: ForecastInputs = {
    typhas: Number(inputs.typhas),
    nodes: Number(inputs.nodes),
    lower: Number(inputs.lower),
    upper: Number(inputs.upper),
    syncerTypes: Number(inputs.syncerTypes),
    connections,
  };
  // Reach at least the node count at which the load meets the lower limit. Below it, the limit is flat.
  const maxNodes = Math.max(2 * planned.nodes, 2 * (nodes ?? 0), planned.lower * Math.max(1, planned.typhas));
  const marker = (name: string, color: Series["color"], x: number, y: number): Series => ({
    name,
    color,
    style: "marker",
    points: [{ x, y }],
  });
  const series = [
    ...forecastSeries(planned, maxNodes),
    ...(cluster === undefined
      ? []
      : [marker("Current cluster", "text", cluster.nodes, forecastLimit(cluster).mean ?? 0)]),
    ...(planned.nodes === nodes && planned.typhas === typhas
      ? []
      : [marker("What-if", "series-3", planned.nodes, forecast.mean ?? 0)]),
  ];
  const yMax = clippedMaximum(series);
  return (
    <LineChart
      label="Connections per Typha by node count"
      series={series}
      x="nodes"
      xRange={[0, maxNodes]}
      formatY={formatCount}
      yMax={yMax}
      note={yMax === undefined ? undefined : `Limits above ${formatCount(yMax)} are outside the range of this chart.`}
    />
  );
}
