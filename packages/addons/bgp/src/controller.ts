import { isDeepStrictEqual } from "node:util";
import { messageOf, tryParseJson } from "@bulrush/base";
import { readOrEmpty, replaceFile } from "@bulrush/base/files";
import { bgpReport } from "@bulrush/proto";
import { fieldsOf, type JsonObject } from "@bulrush/model";
import type { HealthAggregator, HealthReporter } from "@bulrush/runtime";
import type { HostNetwork } from "./config/cluster.ts";
import { renderBirdConfig } from "./config/render.ts";
import type { Context } from "./context.ts";
import { readHostNetwork } from "./host-network.ts";
import { Readiness } from "./readiness.ts";
import type { Router } from "./router.ts";
import type { Secrets } from "./secrets.ts";
import type { Stream } from "./stream.ts";

/** BIRD's reply grows with the number of sessions, so a large mesh is polled less often. */
const POLL = { minMs: 1000, perSessionMs: 10 };
/** BIRD can start after this process, so its absence is expected at first. */
const START_MS = 30_000;

interface ControllerOptions extends Context {
  readonly stream: Stream;
  readonly router: Router;
  readonly secrets: Secrets;
  readonly health: HealthAggregator;
  readonly problems: () => readonly string[];
  /** Tells the next pod which sessions were established, and the working versions of resources and passwords. */
  readonly stateFile: string;
}

/** Renders the configuration when an input has changed, and reports BIRD's state to Typha, the probes and the log. */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #health: HealthReporter;
  readonly #readiness: Readiness;
  #working: JsonObject;
  /** The contents of the state file. */
  #saved: JsonObject;
  #saveError: string | undefined;
  /** The last successful reading. */
  #network: HostNetwork | undefined;
  #networkError: string | undefined;
  #isStale = true;
  #pollAtMs = -Infinity;
  #quietUntilMs: number;
  #logged = new Set<string>();

  constructor(options: ControllerOptions) {
    this.#options = options;
    this.#saved = fieldsOf(tryParseJson(readOrEmpty(options.stateFile)));
    this.#working = fieldsOf(this.#saved["working"]);
    this.#readiness = new Readiness([this.#saved["established"] ?? []].flat().map(String));
    this.#quietUntilMs = options.clock.monotonicMs() + START_MS;
    this.#health = options.health.register("BGP", 120_000);
    this.#readNetwork();
  }

  problems(): string[] {
    return [this.#saveError, this.#networkError].filter((problem) => problem !== undefined);
  }

  invalidate(): void {
    this.#isStale = true;
  }

  /** Does the work that is due. Never rejects; calls must not overlap. */
  async step(): Promise<void> {
    const { clock, router } = this.#options;
    if (this.#isStale) {
      this.#render();
      await router.configure();
    }
    if (clock.monotonicMs() < this.#pollAtMs) return;
    await router.observe();
    await router.configure();
    this.#report();
    await this.#save();
    this.#readNetwork();
    const sessions = router.state?.sessions.length ?? 0;
    this.#pollAtMs = clock.monotonicMs() + Math.max(POLL.minMs, sessions * POLL.perSessionMs);
  }

  #readNetwork(): void {
    try {
      const network = readHostNetwork();
      if (!isDeepStrictEqual(network, this.#network)) this.invalidate();
      this.#network = network;
      this.#networkError = undefined;
    } catch (error) {
      this.#networkError = `Cannot read the host's addresses and routes: ${messageOf(error)}`;
    }
  }

  #render(): void {
    const { node, router, secrets, stream } = this.#options;
    const updates = stream.current();
    if (updates === undefined || this.#network === undefined) return;
    try {
      const input = { node, updates, network: this.#network, working: this.#working };
      const desired = secrets.track((password) => renderBirdConfig({ ...input, password }));
      // A new working version can end a conflict with another resource.
      const working = desired?.working ?? this.#working;
      this.#isStale = desired === undefined || !isDeepStrictEqual(working, this.#working);
      this.#working = working;
      router.desired = desired ?? router.desired;
    } catch (error) {
      router.desired = {
        text: undefined,
        sessions: [],
        problems: [`Cannot prepare a configuration: ${messageOf(error)}`],
      };
    }
  }

  async #save(): Promise<void> {
    const state = { established: [...this.#readiness.established], working: this.#working };
    if (isDeepStrictEqual(state, this.#saved)) return;
    try {
      // The state includes passwords.
      await replaceFile(this.#options.stateFile, JSON.stringify(state), { mode: 0o600 });
      this.#saved = state;
      this.#saveError = undefined;
    } catch (error) {
      this.#saveError = `Cannot save the state for the next restart: ${messageOf(error)}`;
    }
  }

  #report(): void {
    const { clock, logger, router, stream } = this.#options;
    const problems = this.#options.problems();
    if (router.state !== undefined) this.#quietUntilMs = -Infinity;
    if (clock.monotonicMs() >= this.#quietUntilMs) {
      for (const problem of problems) if (!this.#logged.has(problem)) logger.warn("BGP has a problem", { problem });
      this.#logged = new Set(problems);
    }
    const sessions = (router.state?.sessions ?? []).map((session) => ({ source: "unknown", ...session }));
    stream.client.report({ bgp: bgpReport({ sessions, problems }) });

    // BIRD starts with the previous pod's configuration, whose sessions say nothing about the new one.
    let awaited: string | undefined;
    if (router.desired === undefined) awaited = `Typha: ${stream.client.state().lastError?.message ?? "not in sync"}`;
    else if (router.reconfigurations.applied === 0)
      awaited = `a valid configuration: ${problems.slice(0, 3).join("; ")}`;
    else awaited = this.#readiness.waitingFor(router.state, clock.monotonicMs());
    const detail = awaited === undefined ? "BIRD is configured and running" : `waiting for ${awaited}`;
    this.#health.report({ ready: awaited === undefined, detail });
  }
}
