import type { BenchRow } from "@bulrush/testkit/bench";
import type { TyphaBenchOptions } from "./fan-out.ts";
import { runPair } from "./processes.ts";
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

const UPDATES_PER_SECOND = [10, 25, 100];

/**
 * Measures the latency from publishing one key to its arrival at the last of 1,000 mutual TLS clients, at fixed rates.
 */
export async function* benchPropagation(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const seconds = options.quick === true ? QUICK_SECONDS : SECONDS;
  for (const perSecond of UPDATES_PER_SECOND) {
    const args = [CLIENTS, perSecond, perSecond * seconds];
    const result = await runPair<PropagationFigures>({
      keys: KEYS,
      perTick: 1,
      clients: "propagation-clients.ts",
      args,
    });
    const common = { bench: "propagation", case: { clients: CLIENTS, keys: KEYS, perSecond } };
    yield { ...common, metric: "p50", value: round(result.p50Ms, 1), unit: "ms" };
    yield { ...common, metric: "p99", value: round(result.p99Ms, 1), unit: "ms" };
    yield { ...common, metric: "server CPU", value: round(result.corePercent, 1), unit: "% of a core" };
    yield { ...common, metric: "KVs per message", value: round(result.kvsPerMessage, 2), unit: "KVs" };
  }
}
