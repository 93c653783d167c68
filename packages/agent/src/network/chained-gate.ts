/**
 * Decides when the gate is part of another CNI's network.
 *
 * The gate is on by default, on nodes whose directories the chart can only guess. So it is placed only while there is a
 * policy to wait for, and whatever goes wrong with it costs the node the gate, never its agent or its pod network.
 */
import { join } from "node:path";
import { type Clock, messageOf } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { FelixConfig } from "@bulrush/config";
import type { NodeProblem } from "@bulrush/proto";
import type { Logger } from "@bulrush/runtime";
import { leadsToGate, readConfigs } from "./cni-config.ts";
import { type Readiness, readinessAfterUse, WAITING_FOR_RULES } from "./cni-readiness.ts";
import { modifiedAtMs } from "./files.ts";
import { closeGate, GATE_PLUGIN, installGate, openGate } from "./gate.ts";
import type { GateMonitor } from "./gate-monitor.ts";
import type { GateServer } from "./gate-server.ts";
import { findVolatility, recordBootWithoutGate, recordGate } from "./gate-survival.ts";
import { placeGate, removeGate } from "./gated-copy.ts";

/** This many writes of the gated copy within the window mean that another program keeps undoing them. */
const MAX_WRITES = 10;
const WRITE_WINDOW_MS = 60_000;

const NOT_NEEDED: Readiness = {
  ready: true,
  isSteady: true,
  detail: "No gate is needed, because the cluster has no policy",
};

const PAUSED: Readiness = { ready: true, isSteady: true, detail: "No gate is needed, because enforcement is paused" };

interface ChainedGateOptions {
  readonly config: FelixConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly monitor: GateMonitor;
  readonly server: GateServer;
  /** Whether the kernel still has the rules of a previous agent. */
  readonly hadRules: boolean;
}

/** The agent's knowledge at the start of a pass. */
interface GateInputs {
  /** Undefined until the agent is in sync or has fallen back to its saved state. */
  readonly hasPolicy: boolean | undefined;
  readonly rulesApplied: boolean;
  readonly isPaused: boolean;
}

/**
 * @problem GateInactive The cluster has a policy, but new pods on the node do not pass the CNI gate, so they are
 * unprotected between a reboot and the agent's start. With `AlwaysFailClosed`, the agent is not ready. It stays ready
 * if the gate works but does not survive a reboot, or if a pod failed behind Multus before it reached the gate. Remedy:
 * Follow the message, or set `cniGate.enabled=false`. See docs/reference/cni.md.
 */
function gateInactive(reason: string, remedy: string): NodeProblem {
  return {
    kind: "GateInactive",
    subject: GATE_PLUGIN,
    message: `After a reboot, pods start before policy is enforced: ${reason}`,
    remedy,
  };
}

/** Places, opens and removes the gate beside another CNI. Passes are idempotent, and must not overlap. */
export class ChainedGate {
  readonly #options: ChainedGateOptions;
  #hasStarted = false;
  #isInstalled = false;
  /** The state after the gate has failed. Another attempt would disturb pods again, so it needs a restart. */
  #withdrawn: Readiness | undefined;
  /** Monotonic times of the last {@link MAX_WRITES} writes of the gated copy. */
  #writtenAtMs: number[] = [];

  constructor(options: ChainedGateOptions) {
    this.#options = options;
  }

  /** Runs one pass. Reports a failure in the result, and never throws. */
  async reconcile({ hasPolicy, isPaused, rulesApplied }: GateInputs): Promise<Readiness> {
    const { AlwaysFailClosed, CNIGateFile } = this.#options.config;
    try {
      if (!this.#hasStarted) await this.#start();
      if (isPaused) return await this.#remove(true, PAUSED);
      if (AlwaysFailClosed || hasPolicy === true) return await this.#place(rulesApplied);
      if (hasPolicy === false) return await this.#remove(rulesApplied, NOT_NEEDED);
      // Until the agent knows better, the previous agent's decision stands.
      return (await this.#isPlaced()) ? await this.#place(rulesApplied) : WAITING_FOR_RULES;
    } catch (error) {
      if (!rulesApplied && !isPaused) return WAITING_FOR_RULES;
      // An earlier copy may still be in place, and must not hold pods.
      await this.#options.server.remove().catch(() => {});
      await openGate(CNIGateFile).catch(() => {});
      if (isPaused || (hasPolicy === false && !AlwaysFailClosed))
        return { ready: true, detail: `Failed to remove the gate: ${messageOf(error)}` };
      return this.#inactive(messageOf(error));
    }
  }

  async #start(): Promise<void> {
    const { config, hadRules, monitor } = this.#options;
    if (!hadRules) {
      await closeGate(config.CNIGateFile);
      if (await this.#isPlaced()) await monitor.expectTeardowns();
      else await recordBootWithoutGate(config);
    }
    this.#hasStarted = true;
  }

  async #isPlaced(): Promise<boolean> {
    const files = await readConfigs(this.#options.config.CNIConfDir);
    return files.some(({ text }) => leadsToGate(text));
  }

  async #remove(mayOpen: boolean, state: Readiness): Promise<Readiness> {
    const { config, logger, server } = this.#options;
    await server.remove();
    await recordGate(config, false);
    // Policies that come and go cause writes too, which are no sign of another program.
    this.#writtenAtMs = [];
    for (const item of await removeGate(config)) logger.info("Removed CNI configuration", { item });
    if (!mayOpen) return WAITING_FOR_RULES;
    // Pods may be waiting in the gate, and another installer may have kept it in memory.
    await openGate(config.CNIGateFile);
    return state;
  }

  async #place(rulesApplied: boolean): Promise<Readiness> {
    const { config, monitor, server } = this.#options;
    const { CNIConfDir, CNIGateFile } = config;
    if (this.#withdrawn !== undefined) return this.#withdraw(this.#withdrawn);
    if (await monitor.loadsSeveralConfigs()) {
      const reason = "the runtime loads several CNI configurations, so pods would join the network twice";
      return this.#withdraw(this.#inactive(reason, "Set containerd's max_conf_num to 1 and restart the agent"));
    }
    const placement = await placeGate(
      config,
      () => this.#recordWrite(),
      async () => {
        await this.#install();
        await server.listen();
        if (rulesApplied) await openGate(CNIGateFile);
      },
    );
    if (placement.state === "empty") {
      const remedy = "Install a CNI, or set cni.confDir and cni.binDir as in your distribution's values file";
      return this.#inactive(`No CNI configuration in ${CNIConfDir}`, remedy);
    }
    if (placement.state === "unusable") return this.#inactive(placement.reason);
    if (this.#isRewriteLoop()) {
      const reason = `another program keeps changing the gate's configuration in ${CNIConfDir}`;
      return this.#withdraw(this.#inactive(reason, "Stop that program and restart the agent"));
    }
    if (placement.state === "aside") {
      if (!rulesApplied) return WAITING_FOR_RULES;
      // Another installer may pick up the gate at any time.
      await server.listen();
      await openGate(CNIGateFile);
      return this.#inactive(placement.reason, placement.remedy);
    }

    const { isDirect, original, path } = placement;
    const use = await monitor.observe(path);
    if (use === "refused" || (use === "unreachable" && isDirect)) {
      const { detail } = readinessAfterUse(config, `Gate removed from ${original} until the agent restarts`, use);
      return this.#withdraw(this.#inactive(detail));
    }
    if (!rulesApplied) return WAITING_FOR_RULES;
    const gated = `Gate added to ${original} and open`;
    if (use === "unreachable") return this.#unreachedBehindMultus(gated);
    const state = readinessAfterUse(config, gated, use);
    if (!state.ready) return this.#inactive(state.detail);
    await recordGate(config, true);
    const volatility = await findVolatility(config);
    const remedy = `Drain the node before a reboot, and uncordon it once its agent is ready. See ${docsLink("reference/cni.md#after-a-reboot")}`;
    return { ...state, isSteady: use === "used", ...(volatility && { notice: gateInactive(volatility, remedy) }) };
  }

  /** Installs or upgrades the executable. Throws if that fails, because another version may never open for this agent. */
  async #install(): Promise<void> {
    const { CNIBinDir, CNIPluginSourceDir } = this.#options.config;
    const exists = (await modifiedAtMs(join(CNIBinDir, GATE_PLUGIN))) !== undefined;
    if (exists && this.#isInstalled) return;
    await installGate(CNIPluginSourceDir, CNIBinDir);
    this.#isInstalled = true;
  }

  /**
   * Returns the state after a pod failed behind Multus without a call of the gate. Multus also fails in this way while
   * its daemon or the API server is down, as after a reboot, so the gate stays and the agent is ready.
   */
  #unreachedBehindMultus(gated: string): Readiness {
    const observed = "a new pod failed before Multus called the gate";
    const remedy = `If pods still fail to start, check Multus, and that cni.binDir (${this.#options.config.CNIBinDir}) is its plugin directory`;
    const message = `The CNI gate may be unable to run: ${observed}`;
    return {
      ready: true,
      detail: `${gated}; ${observed}. ${remedy}`,
      notice: { kind: "GateInactive", subject: GATE_PLUGIN, message, remedy },
    };
  }

  /** Returns the state of a node whose new pods do not pass the gate. Only `AlwaysFailClosed` makes it unready. */
  #inactive(reason: string, action = `See ${docsLink("how-to/troubleshooting.md#cni-problems")}`): Readiness {
    const remedy = `${action}, or set cniGate.enabled=false`;
    const detail = `Gate is inactive: ${reason}. ${remedy}`;
    return { ready: !this.#options.config.AlwaysFailClosed, detail, notice: gateInactive(reason, remedy) };
  }

  async #withdraw(state: Readiness): Promise<Readiness> {
    this.#withdrawn = state;
    await this.#options.server.remove();
    await removeGate(this.#options.config);
    return state;
  }

  #recordWrite(): void {
    this.#writtenAtMs = [...this.#writtenAtMs, this.#options.clock.monotonicMs()].slice(-MAX_WRITES);
  }

  #isRewriteLoop(): boolean {
    const sinceMs = this.#options.clock.monotonicMs() - WRITE_WINDOW_MS;
    return this.#writtenAtMs.filter((atMs) => atMs >= sinceMs).length >= MAX_WRITES;
  }
}
