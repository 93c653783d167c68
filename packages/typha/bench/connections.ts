import type { BenchRow } from "@bulrush/testkit/bench";
import type { TyphaBenchOptions } from "./fan-out.ts";
import { medians } from "./processes.ts";
import { measureResident } from "./resident.ts";
import { round } from "./row.ts";

const CLIENTS = 1000;
const KEYS = 100;
const IDLE_SECONDS = 10;

/**
 * Measures Typha's resident memory and CPU usage with 1,000 idle mutual TLS clients and 100 keys. `benchSnapshot`
 * measures the cost of connecting.
 */
export async function* benchConnections(options: TyphaBenchOptions = {}): AsyncGenerator<BenchRow> {
  const servers = options.quick === true ? 1 : 5;
  const result = await medians(servers, async () => {
    const { emptyBytes, clientBytes, idlePercent } = await measureResident({
      keys: KEYS,
      clients: CLIENTS,
      idleSeconds: IDLE_SECONDS,
    });
    return { perClientBytes: (clientBytes - emptyBytes) / CLIENTS, idlePercent };
  });
  const common = { bench: "connections", case: { clients: CLIENTS, keys: KEYS } };
  const kilobytes = result.perClientBytes / 1000;
  yield { ...common, metric: "resident memory", value: round(kilobytes, 1), unit: "KB per idle client" };
  yield { ...common, metric: "server CPU of idle clients", value: round(result.idlePercent, 2), unit: "% of a core" };
}
