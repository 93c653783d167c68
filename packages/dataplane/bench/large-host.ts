import { seededRandom, systemClock } from "@bulrush/base";
import { Transaction } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { digits, median } from "@bulrush/testkit/bench";
import { openHostKernel } from "../src/kernel/host-kernel.ts";
import { createDataplane } from "../src/loop/dataplane.ts";
import { testConfig } from "../src/testing/config.ts";
import { type BenchOptions, type Timing, measureTime } from "./timing.ts";
import { endpoint, policies, sets } from "./fixture.ts";

const SIZES = { sets: 2000, members: 50, policies: 1000 } as const;
const ENDPOINTS = 500;
const POLICIES_PER_ENDPOINT = 50;
const REFRESH_S = 3600;

/**
 * Measures a dual-stack host with many workloads and policies: the first apply, a restart without changes, and the idle
 * CPU use of the hourly refresh.
 */
export async function largeHost({ print, quick }: BenchOptions): Promise<void> {
  const divisor = quick ? 5 : 1;
  const endpoints = ENDPOINTS / divisor;
  const messages: ToDataplane[] = [
    ...sets(SIZES.sets / divisor, SIZES.members),
    ...policies(SIZES.policies / divisor, SIZES.sets / divisor),
    ...Array.from({ length: endpoints }, (_, i) =>
      endpoint(POLICIES_PER_ENDPOINT, "Deny", i, SIZES.policies / divisor),
    ),
    { msg: "InSync" },
  ];
  const base = {
    bench: "large-host",
    case: { endpoints, policiesEach: POLICIES_PER_ENDPOINT, sets: SIZES.sets / divisor },
  } as const;
  const host = new Host();
  const first = await measureTime(() => host.start(messages));
  const rules = host.rules;
  print({ ...base, metric: "rules of both families", value: rules, unit: "rules" });
  print({ ...base, metric: "first apply", value: digits(first.cpuMs), unit: "ms CPU" });
  await host.stop();
  const restarted = new Host();
  const restart = await measureTime(() => restarted.start(messages));
  if (restarted.transactions > 1) throw new Error("The restart did more than renew the verdict cache");
  print({ ...base, metric: "restart, no change", value: digits(restart.cpuMs), unit: "ms CPU" });
  const refreshes: Timing[] = [];
  for (let i = 0; i < 5; i++) refreshes.push(await measureTime(() => restarted.readBack()));
  const refreshMs = median(refreshes.slice(2).map(({ cpuMs }) => cpuMs));
  print({ ...base, metric: "read back, no change", value: digits(refreshMs), unit: "ms CPU" });
  print({ ...base, metric: "idle CPU share", value: digits(refreshMs / REFRESH_S / 1000), unit: "cores" });
  print({ ...base, metric: "resident memory", value: Math.round(process.memoryUsage().rss / 1e6), unit: "MB" });
  await restarted.stop();
  const kernel = openHostKernel();
  const tables = ["ip", "ip6"] as const;
  for (const family of tables) kernel.nft.run(new Transaction().deleteTable({ family, name: "calico" }));
  kernel.close();
}

/** A dataplane that programs the current network namespace. */
class Host {
  readonly #kernel = openHostKernel();
  #onApplied: () => void = () => undefined;
  #sequence = 0;
  rules = 0;
  transactions = 0;
  readonly #dataplane = createDataplane({
    config: testConfig(),
    kernel: this.#kernel,
    clock: systemClock({ keepAlive: true }),
    random: seededRandom(1),
    events: {
      onApplied: () => this.#onApplied(),
      onStatus: ({ counters }) => {
        this.rules = counters.rules.ip + counters.rules.ip6;
        this.transactions = counters.nftTransactions;
      },
      onFatal: (error) => {
        throw error;
      },
    },
  });

  async start(messages: readonly ToDataplane[]): Promise<void> {
    await this.#dataplane.send(messages);
    await this.#waitForApplied();
  }

  async readBack(): Promise<void> {
    this.#dataplane.resync();
    await this.#waitForApplied();
  }

  #waitForApplied(): Promise<void> {
    const applied = new Promise<void>((resolve) => (this.#onApplied = resolve));
    this.#dataplane.mark(this.#sequence++);
    return applied;
  }

  async stop(): Promise<void> {
    await this.#dataplane.stop();
    this.#kernel.close();
  }
}
