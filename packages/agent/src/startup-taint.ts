/**
 * Beside another CNI plugin, a new node can start pods before its agent has written any rule. A Node that has the
 * startup taint, from Typha or from its kubelet, gets no ordinary pod until this module removes the taint.
 */
import { Backoff, type CancelTimer, messageOf } from "@bulrush/base";
import { type NodeResource, type Update } from "@bulrush/model";
import type { NodeProblem } from "@bulrush/proto";
import type { Runtime } from "@bulrush/runtime";
import type { AgentListener } from "./listener.ts";

/** How often a tainted node checks whether it enforces policy. The check makes no request. */
const CHECK_INTERVAL_MS = 500;
const RETRY = { initialMs: 1000, maxMs: 30_000 } as const;

interface StartupTaintOptions extends Runtime {
  readonly node: string;
  /** If false, the taint is only reported. */
  readonly isEnabled: boolean;
  /** Returns why a new pod might not be policed on this node, or undefined if it would be. */
  readonly enforcementProblem: () => string | undefined;
  /** Removes the taint, and returns whether the Node had it. Rejects on failure. */
  readonly remove: (signal: AbortSignal) => Promise<boolean>;
  /** Called when the result of `notices` has changed. */
  readonly onNotices: () => void;
}

/**
 * Removes the startup taint whenever the stream shows it and the node enforces policy, so also from a Node that is
 * tainted later or registered again. An untainted node runs no timer and makes no request.
 *
 * Invariant: at most one check is scheduled or running, and `#isChecking` is true for that time.
 */
export class StartupTaint implements AgentListener {
  readonly #options: StartupTaintOptions;
  readonly #backoff: Backoff;
  readonly #stop = new AbortController();
  #isTainted = false;
  #isChecking = false;
  #cancel: CancelTimer | undefined;
  #notice: NodeProblem | undefined;

  constructor(options: StartupTaintOptions) {
    this.#options = options;
    this.#backoff = new Backoff(RETRY, options.random);
  }

  onUpdates(updates: readonly Update[]): void {
    for (const { key, value } of updates)
      if (key.type === "Resource" && key.kind === "Node" && key.name === this.#options.node)
        this.#setTainted((value as NodeResource | undefined)?.status?.hasStartupTaint === true);
  }

  onReset(): void {
    this.#setTainted(false);
  }

  /** Returns why the Node keeps the taint, if it does. */
  notices(): readonly NodeProblem[] {
    return this.#notice === undefined ? [] : [this.#notice];
  }

  stop(): void {
    this.#stop.abort();
    this.#cancel?.();
  }

  #setTainted(isTainted: boolean): void {
    this.#isTainted = isTainted;
    if (!isTainted) {
      this.#backoff.reset();
      this.#setNotice(undefined);
    } else if (!this.#options.isEnabled) {
      const remedy =
        "Turn on the chart values startupTaint.enabled, admissionPolicies.enabled and webhook.enabled, or remove the taint from the node and its node group";
      this.#report("the agent is not configured to remove it", remedy);
    } else if (!this.#isChecking) this.#schedule(CHECK_INTERVAL_MS);
  }

  #schedule(delayMs: number): void {
    this.#isChecking = this.#isTainted && !this.#stop.signal.aborted;
    if (this.#isChecking) this.#cancel = this.#options.clock.after(delayMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    const problem = this.#options.enforcementProblem();
    if (problem !== undefined) {
      this.#report(`the node does not enforce policy yet: ${problem}`, "If this persists, read the agent's log");
      this.#schedule(CHECK_INTERVAL_MS);
      return;
    }
    if (this.#isTainted) await this.#remove();
    // Keep checking after a removal, until the stream shows the Node without the taint. If the taint is put back at once,
    // the stream may report no change, so nothing else would start the next check.
    this.#schedule(this.#isTainted ? this.#backoff.nextMs() : 0);
  }

  async #remove(): Promise<void> {
    const { logger, remove } = this.#options;
    try {
      if (await remove(this.#stop.signal)) logger.info("Removed the startup taint");
      this.#setNotice(undefined);
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      logger.warn("Failed to remove the startup taint; retrying", { error });
      const remedy =
        "Check that the agent can reach the API server, and that ClusterRole bulrush-startup-taint is bound";
      this.#report(`the agent failed to remove it: ${messageOf(error)}`, remedy);
    }
  }

  #report(reason: string, remedy: string): void {
    if (!this.#isTainted) return;
    const message = `The startup taint keeps pods off the node, because ${reason}`;
    this.#setNotice({ kind: "StartupTaintKept", subject: this.#options.node, message, remedy });
  }

  #setNotice(notice: NodeProblem | undefined): void {
    if (notice?.message === this.#notice?.message) return;
    this.#notice = notice;
    this.#options.onNotices();
  }
}
