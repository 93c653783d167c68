import { type FSWatcher, watch } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import { leadsToGate } from "./cni-config.ts";
import { modifiedAtMs, readText } from "./files.ts";
import { companionOf } from "./gate.ts";
import { type PodIdentity, podOf } from "./gate-server.ts";

/** Time for the runtime to finish a pod's setup with the previous configuration, or to reach the gate in a teardown. */
const GRACE_MS = 5000;
/** Time for the kubelet to get to the sandboxes of the previous boot. */
const REBOOT_GRACE_MS = 60_000;
/** Sandboxes that are watched for a teardown. Further ones are not tracked. */
const MAX_SANDBOXES = 1024;
/** The result of the `loopback` plugin, which containerd runs for every sandbox, independently of the pod network. */
const LOOPBACK_RESULT = /^cni-loopback-(.+)-lo$/;
/** The result of a sandbox's pod network. */
const POD_RESULT = /-([^-]+)-eth0$/;
/** The result of a sandbox's second network, which containerd attaches only if `max_conf_num` is not 1. */
const SECOND_RESULT = /-([^-]+)-eth1$/;

/**
 * The container runtime's use of a CNI configuration since the file was written.
 *
 * - `idle`: nothing was observed.
 * - `used`: it called the gate.
 * - `bypassed`: it started the most recent pod with a configuration that lacks the gate.
 * - `unreachable`: it gave up a new sandbox, or is stuck in the teardown of an older one, without calling the gate, as
 *   it does if it cannot find the executable. A failure of another plugin looks different, because the teardown calls the gate first.
 * - `refused`: it called the gate, which refused a pod because it could not see the agent's files or reach its socket.
 */
export type GateUse = "idle" | "used" | "bypassed" | "unreachable" | "refused";

/** Observes whether the container runtime uses the gate, from the gate's call record and the runtime's result cache. */
export class GateMonitor {
  readonly #config: FelixConfig;
  readonly #clock: Clock;
  readonly #isKnown: (pod: PodIdentity) => boolean;
  #watcher: FSWatcher | undefined;
  /** Modification time of the observed configuration. Invariant: the fields below describe only later events. */
  #writtenAtMs: number | undefined;
  /** The loopback results that were written and still exist. */
  readonly #sandboxes = new Set<string>();
  /** Monotonic time at which the first of them was removed. */
  #teardownAtMs: number | undefined;
  /** The IDs of sandboxes whose teardown may have begun, with the monotonic time by which it should have ended. */
  readonly #teardownDeadlines = new Map<string, number>();
  /** The existing results that cannot be those of a later pod. Skipping them keeps an idle pass cheap on a full node. */
  #knownResults = new Set<string>();
  /** Kept in memory, because the runtime removes a result together with its pod. */
  #lastPod: { readonly startedAtMs: number; readonly gated: boolean } | undefined;
  #sawSecondNetwork = false;
  /** Unix time. The gate was right to refuse pods while no agent ran. */
  readonly #startedAtMs: number;

  /** `isKnown` returns whether the datastore assigns a pod to this node. */
  constructor(config: FelixConfig, clock: Clock, isKnown: (pod: PodIdentity) => boolean) {
    this.#isKnown = isKnown;
    this.#config = config;
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
  }

  /** Returns the evidence for the configuration at `path`. Call it right after writing the file, then periodically. */
  async observe(path: string): Promise<GateUse> {
    const writtenAtMs = await modifiedAtMs(path);
    if (writtenAtMs !== this.#writtenAtMs) {
      this.#writtenAtMs = writtenAtMs;
      this.#teardownAtMs = this.#lastPod = undefined;
      this.#sandboxes.clear();
    }
    if (writtenAtMs === undefined) return "idle";
    this.#watch();
    if (await this.#hasRefusedWhileOpen()) return "refused";
    await this.#findLastPod(writtenAtMs + GRACE_MS);
    const calledAtMs = (await modifiedAtMs(companionOf(this.#config.CNIGateFile, "called"))) ?? 0;
    const called = calledAtMs >= writtenAtMs;
    if (!called && this.#clock.monotonicMs() - (this.#teardownAtMs ?? Infinity) >= GRACE_MS) return "unreachable";
    if (called || this.#lastPod?.gated === true) this.#teardownDeadlines.clear();
    else if (await this.#isTeardownStuck()) return "unreachable";
    if (this.#lastPod?.gated === false && this.#lastPod.startedAtMs > calledAtMs) return "bypassed";
    return called || this.#lastPod?.gated === true ? "used" : "idle";
  }

  /** Returns whether the runtime attaches pods to more than the first configuration. A copy would then count twice. */
  async loadsSeveralConfigs(): Promise<boolean> {
    for (const name of await this.#listResults())
      if (!this.#sawSecondNetwork && SECOND_RESULT.test(name))
        this.#sawSecondNetwork ||= (await readPodResult(join(this.#config.CNIResultDir, name))) !== undefined;
    return this.#sawSecondNetwork;
  }

  /** Notes that the node has rebooted. The kubelet then starts a pod only after it has torn down its old sandbox. */
  async expectTeardowns(): Promise<void> {
    for (const name of await this.#listResults()) {
      const id = POD_RESULT.exec(name)?.[1];
      if (id !== undefined) this.#expectTeardown(id, REBOOT_GRACE_MS);
    }
  }

  close(): void {
    this.#watcher?.close();
  }

  /** The results of a failed sandbox exist only for milliseconds, so polling would miss them. */
  #watch(): void {
    try {
      this.#watcher ??= watch(this.#config.CNIResultDir, (event, name) => {
        const secondId = SECOND_RESULT.exec(name ?? "")?.[1];
        if (this.#sandboxes.has(`cni-loopback-${secondId}-lo`)) this.#sawSecondNetwork = true;
        const id = LOOPBACK_RESULT.exec(name ?? "")?.[1];
        if (name === null || id === undefined) return;
        if (event === "rename") this.#expectTeardown(id, GRACE_MS);
        if (event === "change" && this.#sandboxes.size < MAX_SANDBOXES) this.#sandboxes.add(name);
        if (event === "rename" && this.#sandboxes.delete(name)) this.#teardownAtMs ??= this.#clock.monotonicMs();
      }).on("error", () => (this.#watcher = undefined));
    } catch {
      // The directory may not exist yet, or inotify may be exhausted. The next call tries again.
    }
  }

  /** The gate refuses a pod after it has tried for longer than the grace period. */
  async #hasRefusedWhileOpen(): Promise<boolean> {
    const { CNIGateFile } = this.#config;
    const refusedAtMs = await modifiedAtMs(companionOf(CNIGateFile, "refused"));
    if (refusedAtMs === undefined) return false;
    const openedAtMs = (await modifiedAtMs(CNIGateFile)) ?? Infinity;
    const listenedAtMs = (await modifiedAtMs(companionOf(CNIGateFile, "sock"))) ?? 0;
    return refusedAtMs - Math.max(openedAtMs, listenedAtMs, this.#startedAtMs) >= GRACE_MS;
  }

  #expectTeardown(id: string, withinMs: number): void {
    if (this.#teardownDeadlines.size < MAX_SANDBOXES)
      this.#teardownDeadlines.set(id, this.#clock.monotonicMs() + withinMs);
  }

  /** containerd removes a sandbox's loopback result first, and the other one only if every plugin succeeds. */
  async #isTeardownStuck(): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    const overdue = [...this.#teardownDeadlines].filter(([, deadlineMs]) => deadlineMs <= nowMs);
    if (overdue.length === 0) return false;
    const names = await this.#listResults();
    for (const [id] of overdue) {
      const name = names.find((each) => each.endsWith(`-${id}-eth0`));
      const isHalfRemoved = name !== undefined && !names.includes(`cni-loopback-${id}-lo`);
      // Other programs share the cache, and the runtime leaves the results of some pods that are long gone.
      const result = isHalfRemoved ? await readPodResult(join(this.#config.CNIResultDir, name)) : undefined;
      if (result !== undefined && this.#isKnown(result.pod)) return true;
      this.#teardownDeadlines.delete(id);
    }
    return false;
  }

  /** An unreadable cache is no evidence, and must not keep the gate closed. */
  #listResults(): Promise<string[]> {
    return readdir(this.#config.CNIResultDir).catch(() => []);
  }

  async #findLastPod(afterMs: number): Promise<void> {
    const { CNIResultDir } = this.#config;
    // Skip the loopback interface and secondary networks.
    const names = new Set((await this.#listResults()).filter((name) => name.endsWith("-eth0")));
    this.#knownResults = this.#knownResults.intersection(names);
    for (const name of names.difference(this.#knownResults)) {
      const path = join(CNIResultDir, name);
      const startedAtMs = (await modifiedAtMs(path).catch(() => 0)) ?? 0;
      if (startedAtMs <= (this.#lastPod?.startedAtMs ?? afterMs)) {
        this.#knownResults.add(name);
        continue;
      }
      const result = await readPodResult(path);
      if (result !== undefined) this.#lastPod = { startedAtMs, gated: leadsToGate(result.config) };
    }
  }
}

/**
 * Returns a result's pod, and the CNI configuration that created it. Returns undefined for an invalid file, and for the
 * containers of other programs that share the cache, such as nerdctl.
 */
async function readPodResult(path: string): Promise<{ pod: PodIdentity; config: string } | undefined> {
  try {
    const { cniArgs, config } = JSON.parse((await readText(path)) ?? "") as { cniArgs: string[][]; config: string };
    const pod = podOf(cniArgs);
    return pod && { pod, config: Buffer.from(config, "base64").toString() };
  } catch {
    return undefined;
  }
}
