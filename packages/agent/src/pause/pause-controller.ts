import { rmSync } from "node:fs";
import { type CancelTimer, closing, messageOf, sleep } from "@bulrush/base";
import { bootGuardFile, type FromDataplane, liftStartupBlocks } from "@bulrush/dataplane";
import { openNftConnection } from "@bulrush/nftables";
import type { Runtime } from "@bulrush/runtime";
import type { AgentHandle } from "../api/agent-handle.ts";
import type { EffectiveSettings } from "../config/effective-settings.ts";
import type { AgentListener } from "../listener.ts";
import { closeWorkloads } from "../state/cold-start.ts";
import { isDatastoreSource, savePauseSwitch } from "./pause-switch.ts";

/** How long a request waits for the kernel. An agent that has just started first waits 10 s for Typha. */
const APPLY_TIMEOUT_MS = 30_000;
const POLL_MS = 50;
/** A resumed node trusts the setting again once it has been in sync at two checks in a row. */
const SYNC_CHECK_MS = 5000;

interface PauseControllerOptions extends Pick<Runtime, "clock" | "logger"> {
  readonly settings: Pick<EffectiveSettings, "current" | "pausedBy" | "pauseOverride">;
  /** Whether the kernel had the rules of a previous agent at the start. */
  readonly hadRules: boolean;
  readonly agent: () => Pick<AgentHandle, "dataplane" | "overridePause" | "syncProblem">;
  /** Called after the switch has moved. */
  readonly onChange: () => void;
}

/** Operates the node's own switch (pause-switch.ts), and lifts the blocks that precede the first ruleset. */
export class PauseController implements AgentListener {
  readonly #options: PauseControllerOptions;
  #hasApplied = false;
  #wasPaused: boolean;
  #cancelCheck: CancelTimer | undefined;

  constructor(options: PauseControllerOptions) {
    this.#options = options;
    this.#wasPaused = options.settings.current.values.EnforcementPaused;
    if (options.settings.pauseOverride === false) this.#expireOnceInSync(false);
  }

  /** True while the kernel has no policy rules, so that only the startup blocks can drop packets. */
  get #isCold(): boolean {
    return !this.#options.hadRules && !this.#hasApplied;
  }

  onDataplane(message: FromDataplane): void {
    if (message.msg === "DataplaneInSync") this.#hasApplied = true;
  }

  /** Pauses or resumes the node, and waits until the kernel shows it. Returns the reason if it does not. */
  async set(isPaused: boolean): Promise<string | undefined> {
    const { agent, logger, settings } = this.#options;
    const { pausedBy } = settings;
    const maybeRemoved = isDatastoreSource(pausedBy) && agent().syncProblem() !== undefined;
    let override: boolean | undefined;
    if (isPaused) override = true;
    else if (maybeRemoved) override = false;
    logger.warn(isPaused ? "Pausing enforcement on request" : "Resuming enforcement on request");
    const saveProblem = await this.#move(override);
    if (settings.current.values.EnforcementPaused !== isPaused)
      return `The node stays paused, because EnforcementPaused is set in ${pausedBy}`;
    return (await this.#awaitKernel(isPaused)) ?? saveProblem;
  }

  stop(): void {
    this.#cancelCheck?.();
  }

  /** Moves the switch. Returns the problem if the next agent will not find it so. */
  async #move(override: boolean | undefined): Promise<string | undefined> {
    const { agent, onChange, settings } = this.#options;
    let problem: string | undefined;
    try {
      savePauseSwitch(settings.current.values.StateDir, override);
    } catch (error) {
      problem = `The change is in effect, but a restart of the agent will undo it: ${messageOf(error)}`;
    }
    this.#cancelCheck?.();
    if (override === false) this.#expireOnceInSync(false);
    await agent().overridePause(override);
    this.onSettings();
    onChange();
    return problem;
  }

  /** Keeps the startup blocks in step with the pause. The first ruleset takes over from them. */
  onSettings(): void {
    const { logger, settings } = this.#options;
    const { values } = settings.current;
    if (values.EnforcementPaused === this.#wasPaused) return;
    this.#wasPaused = values.EnforcementPaused;
    if (!this.#isCold) return;
    if (values.EnforcementPaused) openHost(values.StateDir, logger);
    else closeWorkloads(values, logger);
  }

  async #awaitKernel(isPaused: boolean): Promise<string | undefined> {
    const { agent, clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + APPLY_TIMEOUT_MS;
    for (;;) {
      const report = agent().dataplane?.report();
      const isReported = report?.notices?.some(({ kind }) => kind === "EnforcementPaused") === true;
      if (this.#hasApplied ? isReported === isPaused : isPaused && this.#isCold) return undefined;
      if (clock.monotonicMs() >= deadlineMs) {
        const cause = report?.reason ?? agent().syncProblem();
        return `The switch is set, but the agent has not programmed the kernel: ${cause}`;
      }
      await sleep(clock, POLL_MS);
    }
  }

  #expireOnceInSync(wasInSync: boolean): void {
    const { agent, clock } = this.#options;
    this.#cancelCheck = clock.after(SYNC_CHECK_MS, () => {
      const isInSync = agent().syncProblem() === undefined;
      if (wasInSync && isInSync) void this.#move(undefined);
      else this.#expireOnceInSync(isInSync);
    });
  }
}

/** Lifts the startup block and the boot guard, also for the next boot. Never throws. */
export function openHost(stateDirectory: string, logger: Runtime["logger"]): void {
  try {
    using nft = closing(openNftConnection());
    liftStartupBlocks(nft);
    if (stateDirectory !== "") rmSync(bootGuardFile(stateDirectory), { force: true });
  } catch (error) {
    logger.error("Failed to lift the startup blocks", { error });
  }
}
