import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { seededRandom, systemClock } from "@bulrush/base";
import { MessageWriter, NETLINK_NETFILTER, NetlinkSocket } from "@bulrush/netlink";
import {
  formatRuleset,
  type NftConnection,
  openNftConnection,
  planTable,
  type TableState,
  Transaction,
} from "@bulrush/nftables";
import { encodeTransaction } from "@bulrush/nftables/testing";
import type { ToDataplane } from "@bulrush/proto";
import { tempDirectory } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { zeroCounters } from "../src/api/status.ts";
import { WorkloadEndpoints } from "../src/core/workload-endpoints.ts";
import { RulesetManagers } from "../src/features/policy/managers/ruleset-managers.ts";
import { renderRuleset } from "../src/features/policy/render-ruleset.ts";
import { openHostKernel } from "../src/kernel/host-kernel.ts";
import { Interfaces } from "../src/kernel/interfaces.ts";
import { probeKernel } from "../src/kernel/nftables/probe.ts";
import { RulesetProgrammer } from "../src/kernel/nftables/ruleset-programmer.ts";
import { createDataplane } from "../src/loop/dataplane.ts";
import { testConfig } from "../src/testing/config.ts";
import { type BenchOptions, type Timing, measureTime } from "./timing.ts";
import { runTool } from "./tool.ts";
import { endpoint, member, policy, RULES_PER_POLICY, type Sizes, createFixture } from "./fixture.ts";

const BENCH = "dataplane";
const IPV4_ONLY = testConfig({ Ipv6Support: "false" });

const LIMIT = { first: 0.5, changeP99Ms: 20 } as const;

/** Numbers of unmeasured warm-up iterations, which keep JIT compilation time out of the results. */
const READ_WARM_UP = 5;
const RENDER_WARM_UP = 3000;
const FIRST_WARM_UP = 3;

/** Same netlink send buffer size as in production. */
const SEND_BUFFER_BYTES = 64 * 1024 * 1024;

const POLICIES_PER_ENDPOINT = 10;

/** Runs the ruleset managers and the nftables programmer on the real kernel, without the apply loop. */
export class RulesetHarness {
  readonly nft: NftConnection = openNftConnection();
  readonly #endpoints = new WorkloadEndpoints();
  readonly #counters = zeroCounters();
  readonly #managers: RulesetManagers;
  readonly #programmer: RulesetProgrammer;

  constructor() {
    // In a user namespace, the kernel refuses the rules that modify packets.
    const config = { ...IPV4_ONLY, missingFeatures: probeKernel(this.nft) };
    this.#managers = new RulesetManagers({
      config,
      endpoints: this.#endpoints,
      interfaces: new Interfaces(),
      log: (_level, message) => fail(message),
    });
    this.#programmer = new RulesetProgrammer({
      nft: this.nft,
      clock: systemClock(),
      tables: [...this.#managers.tables.values()],
      signal: new AbortController().signal,
      counters: this.#counters,
      log: (_level, message, fields) => fail(`${message} ${JSON.stringify(fields)}`),
    });
  }

  async program(...messages: readonly ToDataplane[]): Promise<void> {
    for (const message of messages) {
      this.#endpoints.onUpdate(message);
      this.#managers.onUpdate(message);
    }
    do {
      this.#managers.completeDeferredWork();
      await this.#programmer.apply();
    } while (this.#managers.hasDeferredRemovals);
  }

  async readBack(): Promise<void> {
    const before = this.#counters.nftTransactions;
    this.#programmer.queueRefresh();
    await this.#programmer.apply();
    if (this.#counters.nftTransactions !== before) fail("The refresh wrote to nftables although nothing changed");
  }

  close(): void {
    this.nft.run(new Transaction().deleteTable({ family: "ip", name: "calico" }));
    this.nft.close();
  }
}

/** Measures a set member change, a chain replacement and a refresh at several table sizes. */
export async function changes({ print, quick }: BenchOptions): Promise<void> {
  const tables: readonly Sizes[] = [
    { sets: 100, members: 20, policies: 100 },
    { sets: 500, members: 50, policies: 500 },
    ...(quick ? [] : [{ sets: 2000, members: 100, policies: 2000 }]),
  ];
  for (const sizes of tables) {
    const harness = new RulesetHarness();
    await harness.program(...createFixture(sizes));
    const size = { sets: sizes.sets, members: sizes.members, chains: sizes.policies, rules: RULES_PER_POLICY };
    const rounds = quick ? 50 : 200;
    const memberMs: number[] = [];
    const chainMs: number[] = [];
    for (let i = 0; i < rounds; i++) {
      const change = { msg: "IPSetDeltaUpdate", id: "s:0" } as const;
      const members = [member(0, 200)];
      const added = i % 2 === 0;
      const delta = { ...change, added_members: added ? members : [], removed_members: added ? [] : members };
      memberMs.push((await measureTime(() => harness.program(delta))).cpuMs);
      chainMs.push((await measureTime(() => harness.program(policy(0, sizes.sets, 1 + (i % 2))))).cpuMs);
    }
    const readMs: number[] = [];
    for (let i = 0; i < READ_WARM_UP; i++) await harness.readBack();
    for (let i = 0; i < (quick ? 3 : 5); i++) readMs.push((await measureTime(() => harness.readBack())).cpuMs);
    harness.close();
    const samples = { "member added or removed": memberMs, "chain replaced": chainMs, "read back, no change": readMs };
    for (const [metric, values] of Object.entries(samples))
      print({ bench: BENCH, case: size, metric, value: digits(median(values)), unit: "ms CPU" });
  }
}

/**
 * Measures the time to program a full ruleset into an empty network namespace, relative to `nft -f`. Must be the first
 * benchmark in the process, because it also reports the time before JIT warm-up.
 */
export async function initialProgramming({ print, quick }: BenchOptions): Promise<void> {
  const sizes: Sizes = quick
    ? { sets: 100, members: 100, policies: 100 }
    : { sets: 1000, members: 100, policies: 1000 };
  const messages = createFixture(sizes);
  const samplesMs: number[] = [];
  for (let i = 0; i < FIRST_WARM_UP + 3; i++) {
    const harness = new RulesetHarness();
    samplesMs.push((await measureTime(() => harness.program(...messages))).cpuMs);
    harness.close();
  }
  const tables = renderRuleset(messages, IPV4_ONLY);
  const text = tables.map((table) => formatRuleset(table)).join("\n");
  const folder = tempDirectory();
  const file = join(folder, "ruleset.nft");
  writeFileSync(file, text);
  const floors: number[] = [];
  const kernelMs: number[] = [];
  for (let i = 0; i < 3; i++) {
    floors.push(runTool(`nft -f ${file}`).cpuMs);
    for (const { family, name } of tables) runTool(`nft delete table ${family} ${name}`);
    kernelMs.push(await measureKernelTime(tables));
  }
  const floor = median(floors);
  const row = (metric: string, list: readonly number[]): BenchRow => ({
    bench: BENCH,
    case: { rules: sizes.policies * RULES_PER_POLICY, members: sizes.sets * sizes.members },
    metric,
    value: digits(median(list)),
    unit: "ms CPU",
    floor: digits(floor),
    ratio: digits(median(list) / floor),
  });
  print({ ...row("initial programming", samplesMs.slice(FIRST_WARM_UP)), limit: LIMIT.first });
  print(row("initial programming, before JIT warm-up", samplesMs.slice(0, 1)));
  print(row("initial programming, kernel only", kernelMs));
}

/** Returns the CPU milliseconds that the kernel needs to create the nftables tables. Deletes the tables afterward. */
async function measureKernelTime(tables: readonly TableState[]): Promise<number> {
  const transaction = new Transaction();
  const cleanUp = new Transaction();
  for (const table of tables) {
    planTable(table, undefined, transaction);
    cleanUp.deleteTable(table);
  }
  const socket = NetlinkSocket.open(NETLINK_NETFILTER, { sendBufferBytes: SEND_BUFFER_BYTES });
  const writer = new MessageWriter();
  const send = (batch: Transaction): Promise<Timing> => {
    const { lastSeq } = encodeTransaction(batch, writer, () => socket.nextSeq(), undefined);
    return measureTime(() => {
      const { rejections } = socket.exchange("Send a batch", writer.bytes, lastSeq, () => true);
      if (rejections.length > 0) fail("The kernel rejected the nftables batch");
    });
  };
  const { cpuMs } = await send(transaction);
  await send(cleanUp);
  socket.close();
  return cpuMs;
}

/** Measures the latency from one dataplane message to its nftables commit, with 10,000 rules installed. */
export async function oneChange({ print, quick }: BenchOptions): Promise<void> {
  const sizes: Sizes = { sets: 1000, members: 100, policies: 1000 };
  const kernel = openHostKernel();
  let onApplied: () => void = () => undefined;
  const dataplane = createDataplane({
    config: IPV4_ONLY,
    kernel,
    clock: systemClock({ keepAlive: true }),
    random: seededRandom(1),
    events: { onApplied: () => onApplied(), onFatal: (error) => fail(error.message) },
  });
  let sequence = 0;
  const apply = async (...messages: readonly ToDataplane[]): Promise<number> => {
    const startMs = performance.now();
    const applied = new Promise<void>((resolve) => (onApplied = resolve));
    await dataplane.send(messages);
    dataplane.mark(++sequence);
    await applied;
    return performance.now() - startMs;
  };
  await apply(...createFixture(sizes, POLICIES_PER_ENDPOINT), { msg: "InSync" });
  const latenciesMs: number[] = [];
  for (let i = 0; i < (quick ? 30 : 200); i++) {
    // Stay below the throttle of ten applies per second, so that queueing delay is not measured.
    await new Promise((resolve) => setTimeout(resolve, 110));
    latenciesMs.push(
      await apply(
        i % 2 === 0
          ? policy(i % sizes.policies, sizes.sets, 1 + i)
          : endpoint(POLICIES_PER_ENDPOINT, i % 4 === 1 ? "Pass" : "Deny", i - (i % POLICIES_PER_ENDPOINT)),
      ),
    );
  }
  await dataplane.stop();
  kernel.nft.run(new Transaction().deleteTable({ family: "ip", name: "calico" }));
  kernel.close();
  const base = { bench: BENCH, case: { rules: sizes.policies * RULES_PER_POLICY }, unit: "ms" } as const;
  print({ ...base, metric: "one change, median", value: digits(median(latenciesMs)) });
  print({ ...base, metric: "one change, p99", value: digits(quantile(latenciesMs, 0.99)), limit: LIMIT.changeP99Ms });
}

/** Measures the conversion of messages to netlink bytes, without kernel access. */
export async function rendering({ print, quick }: BenchOptions): Promise<void> {
  const rounds = quick ? 1000 : 3000;
  const writer = new MessageWriter();
  const sets = Array.from(
    { length: 10 },
    (_, i): ToDataplane => ({ msg: "IPSetUpdate", id: `s:${i}`, type: "NET", members: [] }),
  );
  /** Returns the mean CPU microseconds needed to render and encode one `change` message. */
  const measure = async (before: readonly ToDataplane[], change: (round: number) => ToDataplane): Promise<number> => {
    const config = IPV4_ONLY;
    const endpoints = new WorkloadEndpoints();
    const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: fail });
    const feed = (message: ToDataplane): void => {
      endpoints.onUpdate(message);
      managers.onUpdate(message);
    };
    for (const message of before) feed(message);
    managers.completeDeferredWork();
    const [table] = managers.tables.values();
    if (table === undefined) return fail("No table was rendered");
    table.markApplied();
    const runRound = (round: number): void => {
      feed(change(round));
      managers.completeDeferredWork();
      const difference = table.difference();
      if (difference === undefined) return fail("The change did not affect the ruleset");
      const transaction = new Transaction();
      planTable(difference.desired, difference.current, transaction);
      let seq = 0;
      encodeTransaction(transaction, writer, () => ++seq, undefined);
      table.markApplied();
    };
    for (let i = 0; i < RENDER_WARM_UP; i++) runRound(i);
    const { cpuMs } = await measureTime(() => {
      for (let i = 0; i < rounds; i++) runRound(i);
    });
    return (cpuMs / rounds) * 1000;
  };
  const policies = Array.from({ length: 10 }, (_, i) => policy(i, 10));
  const rows = [
    [
      "policy of 10 rules",
      await measure([...sets, ...policies, endpoint(10)], (round) => policy(0, 10, 1 + (round % 2))),
    ],
    [
      "endpoint with 10 policies",
      await measure([...sets, ...policies], (round) => endpoint(10, round % 2 === 0 ? "Pass" : "Deny")),
    ],
  ] as const;
  for (const [metric, value] of rows)
    print({
      bench: BENCH,
      case: { to: "netlink bytes" },
      metric: `rendering: ${metric}`,
      value: digits(value),
      unit: "us CPU",
    });
}

function fail(message: string): never {
  throw new Error(message);
}
