import type { BenchRow } from "@bulrush/testkit/bench";
import type { TyphaBenchOptions } from "./fan-out.ts";
import { runPair, scaled } from "./processes.ts";
import { reference } from "./reference.ts";
import { round } from "./row.ts";

/** Result printed by the client process of the propagation benchmark. */
export interface PropagationFigures {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** Server CPU usage, as a percentage of one core. */
  readonly corePercent: number;
  /** Mean number of KVs per message. Exceeds 1 if the server batched updates. */
  readonly kvsPerMessage: number;
}

const KEYS = 10_000;
const CLIENTS = 1000;
const SECONDS = 20;
const QUICK_SECONDS = 5;

/** Latency limits per update rate: ratios to Calico's latency, or milliseconds at rates that saturate Calico. */
const RATES = [
  { perSecond: 10, p50: 0.6, p99: 0.4, saturated: false },
  { perSecond: 25, p50: 0.6, p99: 0.4, saturated: false },
  { perSecond: 100, p50: 25, p99: 50, saturated: true },
] as const;
const SATURATED_CORE_PERCENT = 70;

/**
 * Measures the latency from publishing one key to its arrival at the last of 1,000 mutual TLS clients, at fixed rates.
 */
export async function* benchPropagation(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const seconds = options.quick === true ? QUICK_SECONDS : SECONDS;
  for (const rate of RATES) {
    const { perSecond } = rate;
    const args = [CLIENTS, perSecond, perSecond * seconds];
    const { scale, result } = await scaled(() =>
      runPair<PropagationFigures>({ keys: KEYS, perTick: 1, clients: "propagation-clients.ts", args }),
    );
    const common = { bench: "propagation", case: { clients: CLIENTS, keys: KEYS, perSecond } };
    for (const [metric, name, limit] of [
      ["p50", "p50Ms", rate.p50],
      ["p99", "p99Ms", rate.p99],
    ] as const) {
      const value = round(result[name], 1);
      const baseline = round(reference("propagation", perSecond, name) * scale, 1);
      const ratio = rate.saturated ? {} : { ratio: round(value / baseline, 3) };
      yield { ...common, metric, value, unit: "ms", reference: baseline, ...ratio, limit };
    }
    yield {
      ...common,
      metric: "server CPU",
      value: round(result.corePercent, 1),
      unit: "% of a core",
      reference: reference("propagation", perSecond, "corePercent"),
      ...(rate.saturated && { limit: SATURATED_CORE_PERCENT }),
    };
    yield { ...common, metric: "KVs per message", value: round(result.kvsPerMessage, 2), unit: "KVs" };
  }
}
