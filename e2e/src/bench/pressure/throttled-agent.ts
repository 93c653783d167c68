import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { CpuQuota } from "../../harness/cpu-quota.ts";
import type { Program } from "../../harness/program.ts";
import type { Stack } from "../processes/stack.ts";

/** The chart's liveness probe. */
const LIVENESS = { periodMs: 30_000, timeoutMs: 10_000, failureThreshold: 3 } as const;
/** An agent that uses at most this much CPU time in a second has no backlog. */
const IDLE_CPU_MS = 100;

/** A stack's agent under a CPU quota. As in a pod, it is killed if it fails its liveness probe. */
export class ThrottledAgent implements AsyncDisposable {
  readonly quota: CpuQuota = new CpuQuota();
  readonly #stack: Stack;
  #program: Program | undefined;
  #exited = AbortSignal.abort();

  constructor(stack: Stack) {
    this.#stack = stack;
  }

  /** Aborts when the current process has ended. */
  get exited(): AbortSignal {
    return this.#exited;
  }

  /** Returns the CPU time of the current process. Throws, with the end of its log, if it has exited. */
  cpuMs(): number {
    return this.#stack.cpuMs("agent");
  }

  /** Starts a process, which finds the rules and the saved state of the previous one. */
  start(): void {
    const program = this.#stack.launch("agent");
    this.quota.add(program);
    const exit = new AbortController();
    void program.exited.then(() => exit.abort());
    this.#program = program;
    this.#exited = exit.signal;
    void this.#probeLiveness(program);
  }

  async stop(): Promise<void> {
    this.quota.set(Infinity);
    await this.#program?.stop();
  }

  /** Removes the quota, and waits until an agent is ready and idle. */
  async settle(): Promise<void> {
    this.quota.set(Infinity);
    if (this.#exited.aborted) this.start();
    const isIdle = async (): Promise<boolean> => {
      const beforeMs = this.cpuMs();
      await sleep(1000);
      return this.cpuMs() - beforeMs <= IDLE_CPU_MS && (await this.#probe("/readiness"));
    };
    await waitFor("the agent is ready and idle", isIdle, this.#program?.whileRunning);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.quota[Symbol.dispose]();
  }

  async #probe(path: string): Promise<boolean> {
    const response = getInside(this.#stack.host, 9099, path).catch(() => undefined);
    const result = await Promise.race([response, sleep(LIVENESS.timeoutMs, undefined, { ref: false })]);
    return result?.status === 200;
  }

  async #probeLiveness(program: Program): Promise<void> {
    let failures = 0;
    while (failures < LIVENESS.failureThreshold) {
      await sleep(LIVENESS.periodMs, undefined, { ref: false });
      if (!program.isRunning) return;
      failures = (await this.#probe("/liveness")) ? 0 : failures + 1;
    }
    process.stderr.write("The agent failed its liveness probe\n");
    await program.stop("SIGKILL");
  }
}
