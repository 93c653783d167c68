import { type BenchRow, median } from "@bulrush/testkit/bench";
import { runPair, scaled } from "./processes.ts";
import { reference } from "./reference.ts";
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
  /** Maximum allowed ratio of Bulrush's CPU time to Calico's. */
  readonly limit: number;
  readonly floorLimit?: number;
  readonly bytesLimit?: number;
}

const KEYS = 10_000;
/** Overhead of a TLS 1.3 record: header, content type and tag (RFC 8446 section 5.2). Each message is one record. */
const TLS_RECORD_BYTES = 22;
const CASES: readonly FanOutCase[] = [
  { clients: 100, perTick: 1, messages: 50_000, limit: 0.55, floorLimit: 1.35, bytesLimit: 0.8 },
  { clients: 500, perTick: 1, messages: 20_000, limit: 0.5, floorLimit: 1.25 },
  { clients: 1000, perTick: 1, messages: 15_000, limit: 0.45, floorLimit: 1.25 },
  { clients: 1000, perTick: 10, messages: 15_000, limit: 0.32, bytesLimit: 0.8 },
  { clients: 1000, perTick: 50, messages: 15_000, limit: 0.18, bytesLimit: 0.8 },
];
/** A case with a single client, which isolates the fixed cost of publishing a batch. */
const TICK_COST = { clients: 1, perTick: 50, messages: 2000, limit: 0.5 };

/**
 * Measures server CPU per client and message over mutual TLS. Compares it with Calico's result, scaled to this machine,
 * and with the cost of writing the same bytes to raw TLS sockets (the floor).
 */
export async function* benchFanOut(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const quick = options.quick === true;
  for (const benchCase of CASES) yield* await runCase(benchCase, quick);
  yield await runTickCost(quick);
}

async function runCase(benchCase: FanOutCase, quick: boolean): Promise<BenchRow[]> {
  const { clients, perTick, floorLimit, bytesLimit } = benchCase;
  const ticks = Math.ceil((quick ? benchCase.messages / 5 : benchCase.messages) / clients);
  const { scale, result } = await scaled(() => measure(clients, perTick, ticks, quick ? 3 : 5));
  const value = round(median(result.typha), 2);
  const floor = round(median(result.floor), 2);
  const baseline = round(reference("fanOutMicroseconds", clients, perTick) * scale, 2);
  const common = {
    bench: "fanout",
    case: { clients, perTick, keys: KEYS },
    unit: "us CPU per client x message",
    value,
    floor,
  };
  const ratio = round(value / baseline, 3);
  const rows: BenchRow[] = [{ ...common, metric: "server CPU", reference: baseline, ratio, limit: benchCase.limit }];
  if (floorLimit !== undefined) {
    const metric = "server CPU against the floor";
    rows.push({ ...common, metric, ratio: round(value / floor, 3), limit: floorLimit });
  }
  if (bytesLimit === undefined) return rows;
  const bytes = result.bytes + TLS_RECORD_BYTES;
  const baselineBytes = reference("bytesPerMessage", perTick);
  rows.push({
    bench: "fanout",
    case: common.case,
    metric: "bytes",
    value: round(bytes, 0),
    unit: "bytes per client x message",
    reference: baselineBytes,
    ratio: round(bytes / baselineBytes, 3),
    limit: bytesLimit,
  });
  return rows;
}

async function runTickCost(quick: boolean): Promise<BenchRow> {
  const { clients, perTick, messages, limit } = TICK_COST;
  const { scale, result } = await scaled(() =>
    measure(clients, perTick, quick ? messages / 5 : messages, quick ? 3 : 5),
  );
  const value = round(median(result.typha), 1);
  const baseline = round(reference("tickMicroseconds", perTick) * scale, 1);
  return {
    bench: "fanout",
    case: { clients, perTick, keys: KEYS },
    metric: "fixed cost of a tick",
    value,
    unit: "us CPU per tick",
    reference: baseline,
    ratio: round(value / baseline, 3),
    limit,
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
