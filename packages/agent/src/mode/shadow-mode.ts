import pLimit from "p-limit";
import { type CancelTimer, must } from "@bulrush/base";
import { createShadowDataplane, dataplaneConfig, hasAgentRules, shadowConnections } from "@bulrush/dataplane";
import type { NodeProblem } from "@bulrush/proto";
import type { ShadowResult } from "../admin/admin-socket.ts";
import type { AgentHandle } from "../api/agent-handle.ts";
import type { Mode, ModeContext } from "./mode.ts";

/** Pause between the evaluations that update the metric and the log. */
const INTERVAL_MS = 60_000;
/** Maximum number of denied connections in one log entry. */
const MAX_LOGGED = 10;

/**
 * The mode in which the agent runs beside another policy agent. It has no controllers, no saved state and no dataplane
 * worker, so no component can write to the host or the datastore.
 */
export const shadowMode: Mode = (context) => {
  let attached: AgentHandle | undefined;
  const state = () => must(attached?.dataplane, "the dataplane of a running agent").state;
  let notices = findFrozenRules(context);
  return {
    notices: () => notices,
    startDataplane: (config, events) =>
      Promise.resolve(createShadowDataplane({ config, clock: context.clock, state }, events)),
    attach(agent) {
      attached = agent;
      context.logger.info("Running in shadow mode; this agent programs no rules");
      for (const { message, remedy } of notices) context.logger.warn(message, { remedy });
      const reporter = new ShadowReporter(agent, context, () => {
        if (notices.length === 0) return;
        notices = findFrozenRules(context);
        agent.reportNode();
      });
      context.shutdown.onStop("shadow reports", () => reporter.stop());
      return { inspect: () => undefined, shadow: () => reporter.report() };
    },
  };
};

/**
 * @problem FrozenRules An agent in shadow mode has found the rules of an enforcing agent. They still apply, but follow no
 * change of policy, and block new pods. Remedy: Turn shadow mode off. To stop enforcing, then run `bulrushctl pause`.
 */
function findFrozenRules({ logger, settings }: ModeContext): NodeProblem[] {
  try {
    if (!hasAgentRules()) return [];
  } catch (error) {
    logger.warn("Failed to check for existing nftables rules", { error });
    return [];
  }
  return [
    {
      kind: "FrozenRules",
      subject: settings.current.values.FelixHostname,
      message: "The rules of an earlier agent still apply, but an agent in shadow mode does not update them",
      remedy: "Turn shadow mode off. To stop enforcing, then run bulrushctl pause",
    },
  ];
}

/** Evaluates the host's connections on request and periodically, one evaluation at a time. */
class ShadowReporter {
  readonly #agent: AgentHandle;
  readonly #context: ModeContext;
  readonly #onInterval: () => void;
  readonly #queue = pLimit(1);
  /** Number of denied connections in the latest evaluation. NaN if that evaluation had no result. */
  #denied = Number.NaN;
  #cancel: CancelTimer = () => {};

  constructor(agent: AgentHandle, context: ModeContext, onInterval: () => void) {
    this.#onInterval = onInterval;
    this.#agent = agent;
    this.#context = context;
    context.metrics.gaugeFrom(
      {
        name: "bulrush_agent_shadow_denied_connections",
        help: "Number of tracked connections that the agent would deny, in shadow mode; NaN while unknown",
      },
      () => this.#denied,
    );
    this.#schedule();
  }

  /** Evaluates the current connections. Rejects if the kernel cannot be read. */
  report(): Promise<ShadowResult> {
    return this.#queue(async () => {
      const result = await this.#evaluate().catch((error: unknown) => {
        this.#denied = Number.NaN;
        throw error;
      });
      this.#denied = "problem" in result ? Number.NaN : result.denied.length + result.omitted;
      return result;
    });
  }

  stop(): void {
    this.#cancel();
  }

  async #evaluate(): Promise<ShadowResult> {
    const { dataplane } = this.#agent;
    const problem = this.#agent.syncProblem();
    if (problem !== undefined || dataplane?.report().phase !== "shadow")
      return { problem: `The agent is not in sync: ${problem ?? "calculating policy"}` };
    return shadowConnections(dataplane.state, dataplaneConfig(this.#context.settings.current.values));
  }

  #schedule(): void {
    const { clock, shutdown } = this.#context;
    if (shutdown.signal.aborted) return;
    this.#cancel = clock.after(INTERVAL_MS, () => void this.#log().finally(() => this.#schedule()));
  }

  async #log(): Promise<void> {
    const { logger } = this.#context;
    this.#onInterval();
    try {
      const result = await this.report();
      if ("problem" in result || result.denied.length === 0) return;
      const { denied, omitted } = result;
      const fields = { count: denied.length + omitted, connections: denied.slice(0, MAX_LOGGED) };
      logger.warn("Shadow mode found connections that would be denied", fields);
    } catch (error) {
      logger.warn("Failed to evaluate tracked connections", { error });
    }
  }
}
