import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openRouteConnection, type RouteConnection } from "@bulrush/netlink";
import { tempDirectory } from "@bulrush/testkit";
import { digits, median } from "@bulrush/testkit/bench";
import type { RouteTarget } from "../src/features/routes/route-class.ts";
import { RouteTable } from "../src/features/routes/route-table.ts";
import { Interfaces } from "../src/kernel/interfaces.ts";
import { runApply } from "../src/testing/apply.ts";
import { type BenchOptions, measureTime } from "./timing.ts";
import { runTool } from "./tool.ts";

const LIMIT = 0.7;
const DEVICE = "cali0";
const ROUNDS = 6;

function addressOf(number: number): string {
  return `10.${65 + (number >> 16)}.${(number >> 8) & 255}.${number & 255}/32`;
}

/**
 * Measures adding, resyncing and deleting the routes of one workload interface, relative to `ip -batch`. The `ip`
 * command cannot diff routes, so its resync baseline replaces them all.
 */
export async function routes({ print, quick }: BenchOptions): Promise<void> {
  const count = quick ? 1000 : 10_000;
  const kernel = openRouteConnection();
  const device = createDevice(kernel);
  const targets = Array.from(
    { length: count },
    (_, i): RouteTarget => ({ destination: addressOf(i), protocol: 3, metric: 1024, type: "unicast", scope: "link" }),
  );
  const samples = { added: [] as number[], compared: [] as number[], deleted: [] as number[] };
  const baseline = { added: [] as number[], compared: [] as number[], deleted: [] as number[] };
  const folder = tempDirectory();
  const lines = (verb: string): string =>
    targets
      .map(({ destination }) => `route ${verb} ${destination} dev ${DEVICE} scope link proto 3 metric 1024`)
      .join("\n");
  writeFileSync(join(folder, "add"), lines("replace"));
  writeFileSync(join(folder, "delete"), lines("del"));
  try {
    for (let round = 0; round < ROUNDS; round++) {
      const interfaces = new Interfaces();
      interfaces.put(DEVICE, { name: DEVICE, index: device, up: true, mtu: 1500, addresses: new Set() });
      const table = new RouteTable(4, interfaces, {
        InterfacePrefix: ["cali"],
        RemoveExternalRoutes: true,
        DeviceRouteProtocol: 3,
      });
      const apply = (): void => {
        const { failures } = runApply({ routes: kernel }, (context) => {
          table.release(context);
          table.apply(context, () => false);
        });
        if (failures.length > 0) throw new Error(failures[0]?.cause);
      };
      apply();
      table.setRoutes("local-workload", DEVICE, targets);
      samples.added.push((await measureTime(apply)).cpuMs);
      table.queueResync();
      samples.compared.push((await measureTime(apply)).cpuMs);
      if (kernel.routes({ family: 4, device }).length !== count)
        throw new Error("The kernel has an unexpected number of routes");
      table.setRoutes("local-workload", DEVICE, []);
      samples.deleted.push((await measureTime(apply)).cpuMs);
      baseline.added.push(runTool(`ip -batch ${join(folder, "add")}`).cpuMs);
      baseline.compared.push(runTool(`ip -batch ${join(folder, "add")}`).cpuMs);
      baseline.deleted.push(runTool(`ip -batch ${join(folder, "delete")}`).cpuMs);
    }
  } finally {
    rmSync(folder, { recursive: true });
    kernel.write({ kind: "delete-link", link: DEVICE });
    kernel.close();
  }
  for (const metric of ["added", "compared", "deleted"] as const) {
    // Discard the first round, which includes JIT compilation.
    const [value, floor] = [median(samples[metric].slice(1)), median(baseline[metric].slice(1))];
    print({
      bench: "routes",
      case: { routes: count },
      metric,
      value: digits(value),
      unit: "ms CPU",
      floor: digits(floor),
      ratio: digits(value / floor),
      limit: LIMIT,
    });
  }
}

function createDevice(kernel: RouteConnection): number {
  kernel.write({ kind: "add-veth", veth: { name: DEVICE, up: true, peer: { name: `${DEVICE}p` } } });
  kernel.write({ kind: "change-link", link: `${DEVICE}p`, change: { up: true } });
  const link = kernel.link(DEVICE);
  if (link === undefined) throw new Error(`Device ${DEVICE} not found`);
  return link.index;
}
