import type { LimitForecast, StatusView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatCount } from "../data/format.ts";
import { fetchJson } from "../data/use-polled.ts";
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

function inputsOf({ balance, connections }: StatusView): Inputs {
  const peerStreams = balance?.peers.map(({ streams }) => streams) ?? [];
  const total = peerStreams.every((streams) => streams !== null)
    ? String(peerStreams.reduce<number>((sum, streams) => sum + (streams ?? 0), connections.streaming))
    : "";
  return {
    typhas: String(balance?.typhas ?? 3),
    nodes: String(balance?.nodes ?? 100),
    lower: String(balance?.settings.lower ?? 400),
    upper: String(balance?.settings.upper ?? 10_000),
    syncerTypes: String(balance?.settings.syncerTypes ?? 1),
    connections: balance === null ? "" : total,
  };
}

/**
 * Renders the connection limit calculator. Typha computes the results with the formula that it uses for its own limit.
 */
function LimitCalculator({ status }: { readonly status: StatusView }): JSX.Element {
  const [inputs, setInputs] = useState<Inputs>(() => inputsOf(status));
  const [forecast, setForecast] = useState<LimitForecast>();
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    const abort = new AbortController();
    const query = new URLSearchParams(Object.entries(inputs).filter(([, value]) => value !== ""));
    fetchJson<LimitForecast>(`/api/v1/forecast?${query}`, abort.signal).then(
      (response) => {
        setForecast(response);
        setProblem(undefined);
      },
      (error: unknown) => {
        if (!abort.signal.aborted) setProblem((error as Error).message);
      },
    );
    return () => abort.abort();
  }, [inputs]);
  const { mean, ratio } = forecast ?? {};
  return (
    <section>
      <h2>Limit calculator</h2>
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
    </section>
  );
}
