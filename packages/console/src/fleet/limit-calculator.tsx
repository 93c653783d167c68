import { DEFAULT_LIMITS, type ForecastInputs, forecastLimit } from "@bulrush/fleet";
import { forecastQuery } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import * as v from "valibot";
import { LineChart } from "../components/line-chart.tsx";
import { Stats } from "../components/stats.tsx";
import { forecastSeries } from "../data/forecast-series.ts";
import { formatCount } from "../data/format.ts";
import type { Series } from "../data/series.ts";

const FIELDS = [
  ["typhas", "Ready Typhas"],
  ["nodes", "Nodes"],
  ["lower", "Lower limit"],
  ["upper", "Upper limit"],
  ["syncerTypes", "Streams per node"],
  ["connections", "Connections (optional)"],
] as const;
const EXAMPLE: ForecastInputs = { ...DEFAULT_LIMITS, typhas: 3, nodes: 100, syncerTypes: 1 };

interface Props {
  /** The running cluster, if it is known. */
  readonly cluster: ForecastInputs | undefined;
}

/** Renders the connection limit calculator. It uses Typha's formula, and the input rules of Typha's forecast API. */
export function LimitCalculator({ cluster }: Props): JSX.Element {
  const [values, setValues] = useState({ ...(cluster ?? EXAMPLE), connections: "" });
  const entered = FIELDS.map(([name]) => [name, String(values[name])]).filter(([, text]) => text !== "");
  const parsed = v.safeParse(forecastQuery, Object.fromEntries(entered));
  return (
    <section>
      <h2>Connection limit forecast{cluster?.rebalancing === false && ", with rebalancing"}</h2>
      <form class="fields short" onSubmit={(event) => event.preventDefault()}>
        {FIELDS.map(([name, label]) => (
          <label key={name}>
            {label}
            <input
              name={name}
              inputMode="numeric"
              value={values[name]}
              onInput={({ currentTarget }) => setValues({ ...values, [name]: currentTarget.value })}
            />
          </label>
        ))}
      </form>
      <div aria-live="polite">
        {parsed.success ? (
          <Forecast planned={parsed.output} cluster={cluster} />
        ) : (
          <p class="notice bad">{`${v.getDotPath(parsed.issues[0])}: ${parsed.issues[0].message}`}</p>
        )}
      </div>
    </section>
  );
}

/** Renders a forecast, and plots the limit and load up to twice the larger of the actual and the planned node count. */
function Forecast({ planned, cluster }: Props & { readonly planned: ForecastInputs }): JSX.Element {
  const { limit, reason, connections, mean, ratio, warnings } = forecastLimit(planned);
  // Reach at least the node count at which the load meets the lower limit. Below it, the limit is flat.
  const maxNodes = Math.max(2 * planned.nodes, 2 * (cluster?.nodes ?? 0), planned.lower * Math.max(1, planned.typhas));
  const series = [...forecastSeries(planned, maxNodes)];
  if (cluster !== undefined) series.push(markerOf("Current cluster", "text", cluster));
  if (planned.nodes !== cluster?.nodes || planned.typhas !== cluster.typhas)
    series.push(markerOf("What-if", "series-3", planned));
  return (
    <>
      <Stats
        items={[
          { name: "Projected limit", value: formatCount(limit), note: reason },
          { name: "Total connections", value: formatCount(connections) },
          { name: "Mean per Typha", value: mean === null ? "–" : formatCount(mean) },
          { name: "Headroom", value: ratio === null ? "–" : `${formatCount(ratio)}× the mean` },
        ]}
      />
      {warnings.map(({ code, message }) => (
        <p key={code} class="notice warn">
          {message}
        </p>
      ))}
      <LineChart label="Connections per Typha by node count" series={series} x="nodes" xRange={[0, maxNodes]} />
    </>
  );
}

function markerOf(name: string, color: Series["color"], inputs: ForecastInputs): Series {
  return { name, color, style: "marker", points: [{ x: inputs.nodes, y: forecastLimit(inputs).mean ?? 0 }] };
}
