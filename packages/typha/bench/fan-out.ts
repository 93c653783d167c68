import { type BenchRow, median } from "@bulrush/testkit/bench";
import { runPair } from "./processes.ts";
import { round } from "./row.ts";

export interface TyphaBenchOptions {
  /** Runs fewer messages and repetitions, for a less precise result. */
  readonly quick?: boolean;
}

interface FanOutCase {
  readonly clients: number;
  readonly perTick: number;
  /** Messages delivered per repetition, summed over all clients. */
  readonly messages: number;
  /** Upper bound on the ratio of the server's CPU time to the floor. */
  readonly floorLimit?: number;
}

const KEYS = 10_000;
/** Overhead of a TLS 1.3 record: header, content type and tag (RFC 8446 section 5.2). Each message is one record. */
const TLS_RECORD_BYTES = 22;
const CASES: readonly FanOutCase[] = [
  { clients: 100, perTick: 1, messages: 50_000, floorLimit: 1.35 },
  { clients: 500, perTick: 1, messages: 20_000, floorLimit: 1.25 },
  { clients: 1000, perTick: 1, messages: 15_000, floorLimit: 1.25 },
  { clients: 1000, perTick: 10, messages: 15_000 },
  { clients: 1000, perTick: 50, messages: 15_000 },
];
/** A case with a single client, which isolates the fixed cost of publishing a batch. */
const TICK_COST = { clients: 1, perTick: 50, messages: 2000 };

/**
 * Measures server CPU per client and message over mutual TLS. Compares it with
 * the cost of writing the same bytes to raw TLS sockets (the floor).
 */
export async function* benchFanOut(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const quick = options.quick === true;
  for (const benchCase of CASES) yield* await runCase(benchCase, quick);
  yield await runTickCost(quick);
}

async function runCase(benchCase: FanOutCase, quick: boolean): Promise<BenchRow[]> {
  const { clients, perTick, floorLimit } = benchCase;
  const ticks = Math.ceil((quick ? benchCase.messages / 5 : benchCase.messages) / clients);
  const result = await measure(clients, perTick, ticks, quick ? 3 : 5);
  const value = round(median(result.typha), 2);
  const floor = round(median(result.floor), 2);
  const common = { bench: "fanout", case: { clients, perTick, keys: KEYS } };
  const comparison = { floor, ratio: round(value / floor, 3), ...(floorLimit !== undefined && { limit: floorLimit }) };
  return [
    { ...common, metric: "server CPU", value, unit: "us CPU per client x message", ...comparison },
    {
      ...common,
      metric: "bytes",
      value: round(result.bytes + TLS_RECORD_BYTES, 0),
      unit: "bytes per client x message",
    },
  ];
}

async function runTickCost(quick: boolean): Promise<BenchRow> {
  const { clients, perTick, messages } = TICK_COST;
  const result = await measure(clients, perTick, quick ? messages / 5 : messages, quick ? 3 : 5);
  const value = round(median(result.typha), 1);
  return {
    bench: "fanout",
    case: { clients, perTick, keys: KEYS },
    metric: "fixed cost of a tick",
    value,
    unit: "us CPU per tick",
  };
}

interface Measurement {
  readonly typha: readonly number[];
  readonly floor: readonly number[];
  readonly bytes: number;
}

function measure(clients: number, perTick: number, ticks: number, repetitions: number): Promise<Measurement> {
  return runPair({ keys: KEYS, perTick, clients: "fan-out-clients.ts", args: [clients, ticks, repetitions] });
}
