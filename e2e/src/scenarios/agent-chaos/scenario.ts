import { messageOf, seededRandom } from "@bulrush/base";
import { Choices, waitFor } from "@bulrush/testkit";
import { type Fault, FAULTS, type HostConnections, floodNotifications, openHostConnections } from "./faults.ts";
import { assertNoLeaks, verifyFlows, settleTraffic, waitForRepairReport, waitForNoDrift } from "./checks.ts";
import { chaosResources, writeResources, startChaosSession, startChaosTraffic } from "./fixture.ts";
import type { LabSession } from "../../harness/lab/session.ts";
import type { Traffic } from "../../harness/lab/traffic.ts";
import type { Scenario } from "../scenario.ts";

const HOSTS = ["host-a", "host-b"] as const;
const ROUNDS = 8;
const QUICK_ROUNDS = 1;
/** Number of times an agent is killed in each round. */
const KILLS = 6;
const QUICK_KILLS = 1;

/** Injects faults into a test cluster, checks the traffic after each fault and accumulates the results. */
class ChaosRun {
  readonly #session: LabSession;
  readonly #traffic: Traffic;
  readonly #choices: Choices;
  readonly #progress: (text: string) => void;
  readonly #connections: Readonly<Record<(typeof HOSTS)[number], HostConnections>>;
  readonly totals = { kills: 0, faults: 0, overruns: 0, longestRepairMs: 0, longestOpenMs: 0, packets: 0, leaked: 0 };

  constructor(session: LabSession, traffic: Traffic, choices: Choices, progress: (text: string) => void) {
    this.#progress = progress;
    this.#session = session;
    this.#traffic = traffic;
    this.#choices = choices;
    this.#connections = {
      "host-a": openHostConnections(session, "host-a"),
      "host-b": openHostConnections(session, "host-b"),
    };
  }

  close(): void {
    for (const connections of Object.values(this.#connections)) connections.close();
  }

  /** Kills an agent at a random point while it applies a change, then restarts it. */
  async kill(): Promise<void> {
    const host = this.#choices.pick(HOSTS);
    const { nft } = this.#connections[host];
    const agent = this.#session.cluster.agent(host);
    this.#traffic.reset();
    const before = nft.generation();
    writeResources(chaosResources(this.#choices));
    // Kill the agent after a random number of nftables commits or a random delay, whichever comes first.
    const commits = this.#choices.below(3);
    const delayMs = this.#choices.between(0, 20);
    await waitFor(`the agent on ${host} commits a transaction`, () => nft.generation() > before, { intervalMs: 5 });
    const firstCommitMs = performance.now();
    while (nft.generation() <= before + commits && performance.now() - firstCommitMs < delayMs);
    await agent.stop("SIGKILL");
    await verifyFlows(this.#traffic, `After the agent on ${host} was killed during an apply`);
    this.#countPackets();
    this.#session.cluster.startAgent(host);
    await this.#session.refresh(180_000);
    await waitForNoDrift(host);
    await verifyFlows(this.#traffic, `After the agent on ${host} restarted`);
    this.#countPackets();
    this.totals.kills++;
  }

  /** Injects a fault into a random host's kernel and waits for the agent to repair it. */
  async injectFault(fault: Fault): Promise<void> {
    const host = this.#choices.pick(HOSTS);
    await this.#verifyTraffic(`Before: ${fault.name}`);
    const sinceMs = Date.now();
    const startMs = performance.now();
    const expected = fault.inject(this.#connections[host], this.#choices);
    await this.#verifyRepair(host, fault, sinceMs, startMs, expected);
    this.totals.faults++;
  }

  /** Injects a fault while the agent is paused and its netlink buffers have overflowed, then waits for the repair. */
  async injectFaultWithOverrun(fault: Fault): Promise<void> {
    const host = this.#choices.pick(HOSTS);
    const { pid } = this.#session.cluster.agent(host);
    await this.#verifyTraffic(`Before: ${fault.name}, with lost netlink notifications`);
    const sinceMs = Date.now();
    process.kill(pid, "SIGSTOP");
    let startMs: number;
    let expected: ReturnType<Fault["inject"]>;
    try {
      floodNotifications(this.#connections[host]);
      expected = fault.inject(this.#connections[host], this.#choices);
    } finally {
      startMs = performance.now();
      process.kill(pid, "SIGCONT");
    }
    await this.#verifyRepair(host, fault, sinceMs, startMs, expected);
    this.totals.overruns++;
  }

  async #verifyRepair(
    host: string,
    fault: Fault,
    sinceMs: number,
    startMs: number,
    expected: ReturnType<Fault["inject"]>,
  ): Promise<void> {
    if (expected !== undefined) await waitForRepairReport(host, sinceMs, expected);
    await waitForNoDrift(host);
    const elapsedMs = Math.round(performance.now() - startMs);
    this.#progress(`${host}: ${fault.name}: repaired in ${elapsedMs} ms`);
    this.totals.longestRepairMs = Math.max(this.totals.longestRepairMs, elapsedMs);
    if (fault.breaksEnforcement) {
      this.totals.longestOpenMs = Math.max(this.totals.longestOpenMs, elapsedMs);
      await settleTraffic(this.#traffic);
    } else assertNoLeaks(this.#traffic.report(), fault.name);
    await this.#verifyTraffic(`After the repair of: ${fault.name}`);
  }

  async #verifyTraffic(phase: string): Promise<void> {
    this.#countPackets();
    this.#traffic.reset();
    await verifyFlows(this.#traffic, phase);
  }

  #countPackets(): void {
    this.totals.packets += this.#traffic.report().reduce((sum, { sent }) => sum + sent, 0);
    this.#traffic.reset();
  }
}

export const agentChaos: Scenario = {
  name: "agent-chaos",
  summary: "Agents recover from SIGKILL during an apply, out-of-band kernel changes and lost netlink notifications",
  async run({ progress, quick, seed, steps }) {
    const choices = new Choices(seededRandom(seed));
    const rounds = quick ? QUICK_ROUNDS : (steps ?? ROUNDS);
    const session = await startChaosSession(chaosResources(choices));
    try {
      const traffic = await startChaosTraffic(session);
      const run = new ChaosRun(session, traffic, choices, progress);
      try {
        for (let round = 1; round <= rounds; round++) {
          for (let i = 0; i < (quick ? QUICK_KILLS : KILLS); i++) await run.kill();
          for (const fault of FAULTS) await run.injectFault(fault);
          // Each round uses the next fault. A quick run uses only the first and most severe fault, a deleted table.
          await run.injectFaultWithOverrun(FAULTS[(round - 1) % FAULTS.length] as Fault);
          progress(`round ${round} of ${rounds}: ${JSON.stringify(run.totals)}`);
        }
      } catch (error) {
        throw new Error(`${session.cluster.logs()}\n${messageOf(error)}`);
      } finally {
        run.close();
        await traffic.stop();
      }
      return { rounds, ...run.totals };
    } finally {
      await session.stop();
    }
  },
};
