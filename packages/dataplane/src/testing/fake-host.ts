import { type TableFamily, type TableReadback, Transaction } from "@bulrush/nftables";
import { FakeNft, type FakeNftOptions } from "@bulrush/nftables/testing";
import { FakeWireguard } from "@bulrush/netlink/testing";
import type { ToDataplane } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import type { FlowBatch } from "../api/flow-record.ts";
import type { DataplaneHandle, LocalDataplane } from "../api/handle.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { planSync } from "../kernel/nftables/keep-hooks.ts";
import { createDataplane } from "../loop/dataplane.ts";
import { renderRuleset } from "../features/policy/render-ruleset.ts";
import type { DataplaneStatus, FromDataplane } from "../api/status.ts";
import { testConfig } from "./config.ts";
import { FakeFiles } from "./fake-files.ts";
import { FakeFlows } from "./fake-flows.ts";
import { FakeRoutes } from "./fake-routes.ts";
import { FakeSysctls } from "./fake-sysctls.ts";
import { type KernelOption, withoutOptions, withRun } from "./smaller-kernel.ts";

/** Test host with a fake kernel that survives dataplane restarts, a manual clock, and a record of dataplane events. */
export class FakeHost {
  readonly nft: FakeNft;
  readonly routes: FakeRoutes = new FakeRoutes();
  readonly flows: FakeFlows = new FakeFlows(this.routes);
  readonly sysctls: FakeSysctls = new FakeSysctls();
  /** Interface attributes in sysfs, by paths such as "wireguard.cali/threaded". */
  readonly virtualDevices: FakeSysctls = new FakeSysctls();
  readonly files: FakeFiles = new FakeFiles();
  readonly wireguard: FakeWireguard = new FakeWireguard((name) => {
    const link = this.routes.link(name);
    return link?.kind === "wireguard" ? link : undefined;
  });
  /** Number of WireGuard private keys generated. Each key repeats one byte: 0x40, then 0x48, and so on. */
  #keyCount = 0;
  readonly clock: ManualClock = new ManualClock();
  readonly applied: number[] = [];
  readonly messages: FromDataplane[] = [];
  readonly logs: string[] = [];
  readonly fatal: Error[] = [];
  /** Calls made on the nftables watch, in order. */
  readonly watchCalls: ("pause" | "resume")[] = [];
  flowSockets: Kernel["flowSockets"];
  openPacketQueue: Kernel["openPacketQueue"];
  readonly flowBatches: FlowBatch[] = [];
  /** If true, opening the nftables watch fails. */
  failNftWatch = false;
  firewall: Kernel["firewall"];
  status: DataplaneStatus | undefined;
  #watch: Parameters<Kernel["openNftWatch"]>[0] | undefined;

  /** The build options that the kernel lacks, from the next start on. */
  missingOptions: readonly KernelOption[] = [];
  /** Answers the probes, so that they do not use up the errors that a test injects into `nft`. */
  readonly #probed: FakeNft;

  constructor(options: FakeNftOptions = {}) {
    this.#probed = new FakeNft(options);
    this.nft = new FakeNft(options);
  }

  /** Starts a dataplane on this host, with timer jitter fixed at its minimum. */
  start(settings: Readonly<Record<string, string>> = {}): LocalDataplane {
    const { flows, routes, sysctls } = this;
    const nft = withRun(this.nft, (transaction, options) => {
      const isProbe = transaction.operations[0]?.table.name === "calico-probe";
      (isProbe ? this.#probed : this.nft).run(transaction, options);
    });
    const kernel: Kernel = {
      nft: withoutOptions(nft, this.missingOptions),
      routes,
      conntrack: flows,
      ...(this.firewall && { firewall: this.firewall }),
      sysctls,
      virtualDevices: this.virtualDevices,
      files: this.files,
      wireguard: {
        open: () => (routes.missingKinds.has("wireguard") ? undefined : this.wireguard),
        newKey: () => Buffer.alloc(32, 0x40 + 8 * (this.#keyCount++ % 8)).toString("base64"),
      },
      openMonitor: (callbacks) => routes.openMonitor(callbacks),
      openNftWatch: (callbacks) => {
        if (this.failNftWatch) throw new Error("no listener");
        this.#watch = callbacks;
        const pause = (): void => void this.watchCalls.push("pause");
        const resume = (): void => void this.watchCalls.push("resume");
        return { pause, resume, close: () => Promise.resolve() };
      },
      ...(this.flowSockets && { flowSockets: this.flowSockets }),
      ...(this.openPacketQueue && { openPacketQueue: this.openPacketQueue }),
      close: () => undefined,
    };
    return createDataplane({
      config: testConfig(settings),
      kernel,
      clock: this.clock,
      random: () => 0,
      events: {
        onStatus: (status) => {
          this.status = status;
        },
        onApplied: (sequence) => this.applied.push(sequence),
        onMessage: (message) => this.messages.push(message),
        onLog: (level, message) => this.logs.push(`${level} ${message}`),
        onFlows: (batch) => this.flowBatches.push(batch),
        onFatal: (error) => this.fatal.push(error),
      },
    });
  }

  /** Simulates a ruleset change by another process, including the kernel's notification. */
  async editAndNotify(
    change: (transaction: Transaction) => void,
    tables: readonly string[] = ["ip calico"],
  ): Promise<void> {
    this.nft.edit(change);
    this.#watch?.onChange({ tables: new Set(tables), by: "nft (1234)" });
    await this.settle();
  }

  /** Simulates an overflow that drops nftables notifications. */
  async dropNotifications(): Promise<void> {
    this.#watch?.onLost();
    await this.settle();
  }

  /** Sends messages and runs the apply loop without advancing the clock. */
  async send(dataplane: DataplaneHandle, ...messages: readonly ToDataplane[]): Promise<void> {
    // A pass that backs off does not end until the clock advances.
    await Promise.race([dataplane.send(messages), this.settle()]);
    await this.settle();
  }

  /** Runs pending asynchronous work without advancing the clock. */
  async settle(): Promise<void> {
    for (let i = 0; i < 5; i++) await this.clock.advance(0);
  }

  /** Advances the clock in steps of at least 50 ms, and runs the apply loop after each step. */
  async advance(durationMs: number): Promise<void> {
    // Minutes pass in longer steps, because settling costs more than most steps do.
    const stepMs = Math.max(50, Math.ceil(durationMs / 500));
    for (let remainingMs = durationMs; remainingMs > 0; remainingMs -= stepMs) {
      await this.clock.advance(Math.min(stepMs, remainingMs));
      await this.settle();
    }
  }

  table(family: TableFamily = "ip"): TableReadback | undefined {
    const reads = this.nft.reads;
    const table = this.nft.readTable(family, family === "arp" ? "calico-arp" : "calico");
    this.nft.reads = reads;
    return table;
  }

  /** Returns the nftables operations needed to make the kernel match `renderRuleset(messages)`, or "" if it matches. */
  rulesetDiff(messages: readonly ToDataplane[], settings: Readonly<Record<string, string>> = {}): string {
    const transaction = new Transaction();
    for (const table of renderRuleset(messages, testConfig(settings)))
      transaction.append(planSync(table, this.table(table.family)));
    return transaction.operations.map(({ kind }) => kind).join(" ");
  }
}
