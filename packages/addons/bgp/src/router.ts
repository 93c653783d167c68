import { hasCode, messageOf } from "@bulrush/base";
import type { Bird } from "./bird/bird.ts";
import { type BirdSession, type BirdState, isEstablished, isSameProcess } from "./bird/replies.ts";
import type { BirdConfig } from "./config/render.ts";
import type { Context } from "./context.ts";

/** Why a session is configured. `type` is Calico's peer type, and `source` names the resource. */
type Origin = BirdConfig["sessions"][number];

export interface RouterState extends BirdState {
  /** The origin of a session is unknown while BIRD runs the configuration of an earlier process. */
  readonly sessions: readonly (BirdSession & Partial<Origin>)[];
}

/** Keeps BIRD on the desired configuration, and holds its last observed state. Methods never reject. */
export class Router {
  desired: BirdConfig | undefined;
  /** Undefined while BIRD does not answer. */
  state: RouterState | undefined;
  readonly reconfigurations = { applied: 0, rejected: 0 };
  readonly #bird: Bird;
  readonly #logger: Context["logger"];
  #origins = new Map<string, Origin>();
  /** The last text that was accepted or rejected. It is sent again only to a new BIRD. */
  #settled: string | undefined;
  #configureError: string | undefined;
  #socketError: string | undefined;

  constructor(bird: Bird, logger: Context["logger"]) {
    this.#bird = bird;
    this.#logger = logger;
  }

  problems(): string[] {
    const own = [this.#socketError, this.#configureError].filter((problem) => problem !== undefined);
    return [...own, ...(this.desired?.problems ?? [])];
  }

  async configure(): Promise<void> {
    const { text, sessions = [] } = this.desired ?? {};
    if (text === undefined) return;
    try {
      if (text !== this.#settled) {
        await this.#bird.configure(text);
        this.#settled = text;
        this.#configureError = undefined;
        this.reconfigurations.applied++;
        this.#logger.info("Configured BIRD", { sessions: sessions.length });
      }
      if (this.#configureError === undefined) this.#origins = new Map(sessions.map((each) => [each.name, each]));
    } catch (error) {
      const isRejected = hasCode(error, "BIRD_REJECTED");
      this.#settled = isRejected ? text : undefined;
      if (isRejected) this.reconfigurations.rejected++;
      const summary = isRejected
        ? "BIRD rejected the configuration and keeps the previous one"
        : "Cannot configure BIRD";
      this.#configureError = `${summary}: ${messageOf(error)}`;
    }
  }

  async observe(): Promise<void> {
    try {
      const state = await this.#bird.state();
      if (!isSameProcess(state, this.state)) {
        this.#logger.info("Connected to BIRD", { ...state.daemon, isRecovering: state.isRecovering });
        // BIRD may have read the file just before it was replaced.
        this.#settled = undefined;
      }
      this.#logTransitions(state);
      // BIRD disables a session and never retries if it cannot listen, as when an earlier BGP daemon still has the port.
      for (const session of state.sessions)
        if (session.state === "Down" && session.error.includes("No listening socket"))
          await this.#bird.enable(session.name);
      const sessions = state.sessions.map((session) => {
        const origin = this.#origins.get(session.name);
        return { ...session, ...(origin && { type: origin.type, source: origin.source }) };
      });
      this.state = { ...state, sessions };
      this.#socketError = undefined;
    } catch (error) {
      this.state = undefined;
      this.#socketError = `BIRD does not answer: ${messageOf(error)}`;
    }
  }

  #logTransitions({ sessions }: BirdState): void {
    const wasUp = new Set(this.state?.sessions.filter(isEstablished).map(({ name }) => name));
    for (const session of sessions) {
      const { name, address: peer, error: reason } = session;
      if (isEstablished(session) === wasUp.has(name)) continue;
      if (wasUp.has(name)) this.#logger.warn("BGP session is down", { peer, reason });
      else this.#logger.info("BGP session is established", { peer });
    }
  }
}
