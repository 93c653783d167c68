import { type FSWatcher, watch } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import { leadsToGate } from "./cni-config.ts";
import { modifiedAtMs, readText } from "./files.ts";
import { callRecordOf } from "./gate.ts";

/** Time for the runtime to finish a pod's setup with the previous configuration, or to reach the gate in a teardown. */
const GRACE_MS = 5000;
/** Sandboxes that are watched for a teardown. Further ones are not tracked. */
const MAX_SANDBOXES = 1024;
/** The result of the `loopback` plugin, which containerd runs for every sandbox, independently of the pod network. */
const LOOPBACK_RESULT = /^cni-loopback-.+-lo$/;

/**
 * The container runtime's use of a CNI configuration since the file was written.
 *
 * - `idle`: nothing was observed.
 * - `used`: it called the gate.
 * - `bypassed`: it started the most recent pod with a configuration that lacks the gate.
 * - `unreachable`: it created and removed a sandbox without calling the gate, as it does if it cannot find the
 *   executable. A failure of another plugin looks different, because the teardown calls the gate first.
 */
export type GateUse = "idle" | "used" | "bypassed" | "unreachable";

/** Observes whether the container runtime uses the gate, from the gate's call record and the runtime's result cache. */
export class GateMonitor {
  readonly #config: FelixConfig;
  readonly #clock: Clock;
  #watcher: FSWatcher | undefined;
  /** Modification time of the observed configuration. Invariant: the fields below describe only later events. */
  #writtenAtMs: number | undefined;
  /** The loopback results that were written and still exist. */
  readonly #sandboxes = new Set<string>();
  /** Monotonic time at which the first of them was removed. */
  #teardownAtMs: number | undefined;
  /** Kept in memory, because the runtime removes a result together with its pod. */
  #lastPod: { readonly startedAtMs: number; readonly gated: boolean } | undefined;

  constructor(config: FelixConfig, clock: Clock) {
    this.#config = config;
    this.#clock = clock;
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
    await this.#findLastPod(writtenAtMs + GRACE_MS);
    const calledAtMs = (await modifiedAtMs(callRecordOf(this.#config.CNIGateFile))) ?? 0;
    const called = calledAtMs >= writtenAtMs;
    if (!called && this.#clock.monotonicMs() - (this.#teardownAtMs ?? Infinity) >= GRACE_MS) return "unreachable";
    if (this.#lastPod?.gated === false && this.#lastPod.startedAtMs > calledAtMs) return "bypassed";
    return called || this.#lastPod?.gated === true ? "used" : "idle";
  }

  close(): void {
    this.#watcher?.close();
  }

  /** The results of a failed sandbox exist only for milliseconds, so polling would miss them. */
  #watch(): void {
    try {
      this.#watcher ??= watch(this.#config.CNIResultDir, (event, name) => {
        if (name === null || !LOOPBACK_RESULT.test(name)) return;
        if (event === "change" && this.#sandboxes.size < MAX_SANDBOXES) this.#sandboxes.add(name);
        if (event === "rename" && this.#sandboxes.delete(name)) this.#teardownAtMs ??= this.#clock.monotonicMs();
      }).on("error", () => (this.#watcher = undefined));
    } catch {
      // The directory may not exist yet, or inotify may be exhausted. The next call tries again.
    }
  }

  async #findLastPod(afterMs: number): Promise<void> {
    const { CNIResultDir } = this.#config;
    // An unreadable cache is no evidence, and must not keep the gate closed.
    for (const name of await readdir(CNIResultDir).catch(() => [])) {
      // Skip the loopback interface and secondary networks.
      if (!name.endsWith("-eth0")) continue;
      const path = join(CNIResultDir, name);
      const startedAtMs = (await modifiedAtMs(path).catch(() => 0)) ?? 0;
      if (startedAtMs <= (this.#lastPod?.startedAtMs ?? afterMs)) continue;
      const config = await podConfigIn(path);
      if (config !== undefined) this.#lastPod = { startedAtMs, gated: leadsToGate(config) };
    }
  }
}

/**
 * Returns the CNI configuration with which a result was created. Returns undefined for an invalid file, and for the
 * containers of other programs that share the cache, such as nerdctl.
 */
async function podConfigIn(path: string): Promise<string | undefined> {
  try {
    const { cniArgs, config } = JSON.parse((await readText(path)) ?? "") as { cniArgs: string[][]; config: string };
    return cniArgs.some(([name]) => name === "K8S_POD_NAME") ? Buffer.from(config, "base64").toString() : undefined;
  } catch {
    return undefined;
  }
}
