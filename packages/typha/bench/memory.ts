import type { BenchRow } from "@bulrush/testkit/bench";
import type { TyphaBenchOptions } from "./fan-out.ts";
import { medians } from "./processes.ts";
import { measureResident } from "./resident.ts";
import { round } from "./row.ts";

const CLIENTS = 1000;
const PER_SECOND = 100;
const TRAFFIC_SECONDS = 20;

/** Measures Typha's resident memory with a full cache, with 1,000 clients, and after sustained updates. */
export async function* benchMemory(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const servers = options.quick === true ? 1 : 3;
  const filled = await medians(servers, async () => {
    const { emptyBytes, clientBytes } = await measureResident({ keys: 100_000, clients: CLIENTS });
    return { emptyBytes, clientBytes };
  });
  yield row({ keys: 100_000, clients: 0 }, filled.emptyBytes);
  yield row({ keys: 100_000, clients: CLIENTS }, filled.clientBytes);
  const ticks = PER_SECOND * TRAFFIC_SECONDS;
  const { trafficBytes } = await medians(servers, async () => {
    const figures = await measureResident({ keys: 10_000, clients: CLIENTS, ticks, perSecond: PER_SECOND });
    return { trafficBytes: figures.trafficBytes };
  });
  const traffic = { keys: 10_000, clients: CLIENTS, updatesPerSecond: PER_SECOND, seconds: TRAFFIC_SECONDS };
  yield row(traffic, trafficBytes);
}

function row(sizes: BenchRow["case"], bytes: number): BenchRow {
  return { bench: "memory", case: sizes, metric: "resident memory", value: round(bytes / 1e6, 1), unit: "MB" };
}
