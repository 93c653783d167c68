import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { must } from "@bulrush/base";
import { waitFor, type WaitOptions } from "@bulrush/testkit";
import { FirstArrival } from "../../harness/cluster/first-arrival.ts";
import { fetchMetricLines } from "../../harness/endpoints.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { Lab } from "../../harness/lab/lab.ts";
import type { Program } from "../../harness/program.ts";
import { type Growth, PeakMemory } from "./memory.ts";
import {
  ALLOWED,
  CANARIES,
  CANARY_POLICY,
  DENIED,
  type Flow,
  HOSTS,
  type Mover,
  MOVERS,
  podOf,
  POLICIES,
  TENANT,
} from "./resources.ts";
import type { Writer } from "./writers.ts";

const LEAK_PROBE_INTERVAL_MS = 10;
const LEAK_PORT = 7000;
const CHECK_PORT = 7100;
const METRICS_PORT = 9093;

/**
 * Monitors the victim namespace's connectivity and the Typha and agent processes during an attack. Probes are
 * unanswered UDP datagrams, so conntrack never marks them as established and policy applies to each one.
 */
export class Monitor {
  readonly #cluster: Lab;
  readonly #admin: Writer;
  readonly #programs: ReadonlyMap<string, Program>;
  readonly #memory = new Map<string, PeakMemory>();
  readonly #leaks = new Set<string>();
  readonly #moved = new Set<Mover>();
  #watchers: Promise<void>[] = [];
  #isStopped = false;
  #isCanaryDenied = false;

  constructor(cluster: Lab, admin: Writer) {
    this.#cluster = cluster;
    this.#admin = admin;
    this.#programs = new Map([
      ["Typha", cluster.typha],
      ...HOSTS.map((host) => [`agent ${host}`, cluster.agent(host)] as const),
    ]);
  }

  /**
   * Checks that every test flow works without policy, creates the victim namespace's policies, and starts watching for
   * denied traffic that gets through.
   */
  async start(): Promise<void> {
    await this.waitUntil("open", [
      ...DENIED,
      ...ALLOWED,
      ...CANARIES,
      ...MOVERS.map((pod): Flow => [pod, "shop/client"]),
    ]);
    for (const policy of POLICIES) await this.#admin.create(policy);
    await this.waitUntil("closed", DENIED);
    this.#watchers = DENIED.map((flow, i) => this.#watch(flow, LEAK_PORT + i));
    for (const [name, program] of this.#programs) this.#memory.set(name, new PeakMemory(program));
  }

  /**
   * Measures policy enforcement delay by alternately creating and deleting a policy in the victim's namespace. Throws
   * if Typha or an agent has exited, a denied flow got through, or an allowed flow is blocked.
   *
   * @returns Milliseconds from the completed write until both hosts enforce the change.
   */
  async toggleCanary(): Promise<number> {
    this.#isCanaryDenied = !this.#isCanaryDenied;
    await (this.#isCanaryDenied ? this.#admin.create(CANARY_POLICY) : this.#admin.delete(CANARY_POLICY));
    const startMs = performance.now();
    await this.waitUntil(this.#isCanaryDenied ? "closed" : "open", CANARIES);
    const delayMs = Math.round(performance.now() - startMs);
    this.#assertIntact();
    for (const flow of ALLOWED)
      assert.ok(await this.#isOpen(flow, 100), `Allowed flow ${flow.join(" -> ")} is blocked`);
    return delayMs;
  }

  /**
   * Alternately takes a pod's address away and gives it back, as the pod's kubelet would report it.
   *
   * @returns Milliseconds from the completed write until the pod's traffic stops or starts.
   */
  async toggleAddress(pod: Mover): Promise<number> {
    const isMoved = !this.#moved.delete(pod);
    if (isMoved) this.#moved.add(pod);
    await this.#admin.update(podOf(pod, isMoved) as KubeObject);
    const startMs = performance.now();
    await this.waitUntil(isMoved ? "closed" : "open", [[pod, "shop/client"]]);
    return Math.round(performance.now() - startMs);
  }

  /** Returns the number of the tenant's updates that Typha holds. Throws if it holds those of another namespace. */
  async heldUpdates(): Promise<number> {
    const lines = await fetchMetricLines(METRICS_PORT, "bulrush_typha_held_updates{");
    for (const line of lines) assert.ok(line.includes(`namespace="${TENANT}"`), line);
    return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  async waitUntil(state: "open" | "closed", flows: readonly Flow[], options: WaitOptions = {}): Promise<void> {
    for (const flow of flows) {
      const check = async (): Promise<boolean> => (await this.#isOpen(flow, 5)) === (state === "open");
      await waitFor(`${flow.join(" -> ")} is ${state}`, check, { onRetry: () => this.#assertIntact(), ...options });
    }
  }

  /**
   * Returns the process whose memory grew most since the previous call, and the largest memory growth of any process
   * since monitoring began.
   */
  takeGrowth(): Growth & { readonly process: string } {
    const all = [...this.#memory].map(([process, memory]) => ({ process, ...memory.takeGrowth() }));
    const totalGrowthMB = all.reduce((max, growth) => Math.max(max, growth.totalGrowthMB), 0);
    return { ...all.reduce((a, b) => (b.growthMB > a.growthMB ? b : a)), totalGrowthMB };
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#watchers);
  }

  #assertIntact(): void {
    for (const program of this.#programs.values()) program.assertRunning();
    assert.ok(this.#leaks.size === 0, `Denied flows opened: ${[...this.#leaks].join(", ")}`);
  }

  async #watch(flow: Flow, port: number): Promise<void> {
    const probe = this.#openProbe(flow, port);
    while (!this.#isStopped) {
      if (await probe.isOpen(1)) this.#leaks.add(flow.join(" -> "));
      await setTimeout(LEAK_PROBE_INTERVAL_MS);
    }
    probe.close();
  }

  #isOpen(flow: Flow, attempts: number): Promise<boolean> {
    const probe = this.#openProbe(flow, CHECK_PORT);
    return probe.isOpen(attempts).finally(() => probe.close());
  }

  #openProbe([from, to]: Flow, port: number): FirstArrival {
    const { network } = this.#cluster;
    const { namespace, plan } = must(network.pod(to), to);
    return new FirstArrival(must(network.pod(from), from).namespace, namespace, must(plan.addresses[0], to), port);
  }
}
