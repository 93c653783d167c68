import type { BenchRow } from "@bulrush/testkit/bench";
import type { TyphaBenchOptions } from "./fan-out.ts";
import { medians, runPair } from "./processes.ts";
import { round } from "./row.ts";

/** Result of a snapshot run. CPU and bytes are per client; `wallMs` lasts until the last client is in sync. */
export interface SnapshotFigures {
  readonly cpuMs: number;
  readonly wallMs: number;
  /** Bytes received per client, excluding TLS overhead. */
  readonly bytes: number;
  /** Longest event loop iteration, or 0 if it was not measured. */
  readonly longestIterationMs: number;
  readonly longestIterationCpuMs: number;
}

const KEYS = 100_000;
/** TLS overhead per payload byte: header, content type and tag of each 16 KiB record (RFC 8446 section 5.2). */
const TLS_OVERHEAD = 22 / 16_384;
const HANDSHAKE_BYTES = 3000;

/** The update that the server publishes before the clients connect. */
type PriorUpdate = "nothing" | "one tick" | "a change in every chunk";
const PRIOR_UPDATE_CODES: Readonly<Record<PriorUpdate, number>> = {
  nothing: 0,
  "one tick": 1,
  "a change in every chunk": 2,
};

interface Run {
  readonly keys: number;
  readonly clients: number;
  readonly atOnce: number;
  readonly repetitions: number;
  readonly before: PriorUpdate;
  readonly watch?: boolean;
}

/**
 * Measures snapshot delivery over mutual TLS: 100,000 keys to 200 concurrent clients,
 * 100,000 keys to the first client after a change, and 100 keys to 1,000 clients.
 */
export async function* benchSnapshot(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const repetitions = options.quick === true ? 3 : 5;
  yield* await benchConcurrentClients(repetitions);
  // After a single-key update Bulrush reuses almost all of the encoded snapshot.
  yield* await benchFirstClientAfterChange("one tick", repetitions);
  yield* await benchFirstClientAfterChange("a change in every chunk", repetitions);
  yield* await benchEventLoopDelay(repetitions);
  yield* await benchAccepts(options.quick === true ? 1 : 5);
}

async function benchConcurrentClients(repetitions: number): Promise<BenchRow[]> {
  const clients = 200;
  const result = await run({ keys: KEYS, clients, atOnce: clients, repetitions, before: "one tick" });
  const common = { bench: "snapshot", case: { clients, keys: KEYS, before: "one tick" } };
  const bytes = result.bytes * (1 + TLS_OVERHEAD) + HANDSHAKE_BYTES;
  return [
    row(common, "server CPU", result.cpuMs, "ms CPU per client"),
    row(common, "wall time to last client", result.wallMs, "ms"),
    row(common, "bytes", bytes / 1e6, "MB per client"),
  ];
}

async function benchFirstClientAfterChange(before: PriorUpdate, repetitions: number): Promise<BenchRow[]> {
  const result = await run({ keys: KEYS, clients: 1, atOnce: 1, repetitions, before });
  const common = { bench: "snapshot", case: { clients: 1, keys: KEYS, before } };
  return [row(common, "wall time to in-sync", result.wallMs, "ms"), row(common, "server CPU", result.cpuMs, "ms CPU")];
}

/** Measures event loop delay in separate runs, because monitoring keeps the loop busy and would distort CPU results. */
async function benchEventLoopDelay(repetitions: number): Promise<BenchRow[]> {
  const before = "a change in every chunk";
  const result = await run({ keys: KEYS, clients: 1, atOnce: 1, repetitions, before, watch: true });
  const common = { bench: "snapshot", case: { clients: 1, keys: KEYS, before } };
  return [
    { ...common, metric: "longest pause", value: round(result.longestIterationMs, 1), unit: "ms", limit: 20 },
    // Unlike wall time, CPU time is not affected by other load on the machine.
    { ...common, metric: "longest pause", value: round(result.longestIterationCpuMs, 1), unit: "ms CPU", limit: 20 },
  ];
}

async function benchAccepts(servers: number): Promise<BenchRow[]> {
  const keys = 100;
  const clients = 1000;
  const result = await medians(servers, () => run({ keys, clients, atOnce: 32, repetitions: 1, before: "nothing" }));
  const common = { bench: "snapshot", case: { clients, keys, atOnce: 32 } };
  return [row(common, "accept to in-sync", result.cpuMs, "ms CPU per client")];
}

type RowStart = Pick<BenchRow, "bench" | "case">;

function row(start: RowStart, metric: string, value: number, unit: string): BenchRow {
  return { ...start, metric, value: round(value, 2), unit };
}

function run({ keys, clients, atOnce, repetitions, before, watch }: Run): Promise<SnapshotFigures> {
  const args = [clients, atOnce, repetitions, PRIOR_UPDATE_CODES[before], watch === true ? 1 : 0];
  return runPair<SnapshotFigures>({ keys, perTick: 1, isLean: true, clients: "snapshot-clients.ts", args });
}
