import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "@bulrush/base";
import { bgpReport } from "@bulrush/proto";
import { canonicalCidr } from "@bulrush/ip";
import type { JsonObject } from "@bulrush/model";
import type { HealthAggregator, HealthReporter } from "@bulrush/service";
import type { ServerAddress } from "@bulrush/sync-client";
import { render } from "./config/render.ts";
import type { Context } from "./context.ts";
import { fieldsOf, readFields, writeFields } from "./json.ts";
import { Readiness } from "./readiness.ts";
import type { Router } from "./router.ts";
import type { Secrets } from "./secrets.ts";
import type { Stream } from "./stream.ts";

/** BIRD's reply grows with the number of sessions, so a large mesh is polled less often. */
const POLL = { minMs: 1000, perSessionMs: 10 };
/** BIRD and the agent can start after this process, so their absence is expected at first. */
const START_MS = 30_000;

interface ControllerOptions extends Context {
  readonly stream: Stream;
  readonly router: Router;
  readonly secrets: Secrets;
  readonly health: HealthAggregator;
  readonly problems: () => readonly string[];
  /** The agent's StateDir, or "". */
  readonly stateDirectory: string;
  /** Tells the next pod which sessions were established. */
  readonly sessionsFile: string;
}

function attachedSubnets(): Set<string> {
  const addresses = Object.values(networkInterfaces()).flat();
  return new Set(addresses.flatMap((address) => canonicalCidr(address?.cidr ?? "") ?? []));
}

/** Renders the configuration when an input has changed, and reports BIRD's state to Typha, the probes and the log. */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #health: HealthReporter;
  readonly #readiness: Readiness;
  readonly #startsUntilMs: number;
  #savedSessions: ReadonlySet<string> | undefined;
  #saveError: string | undefined;
  /** The last list that could be read from the agent's file. */
  #agentServers: JsonObject[] | undefined;
  #typhas: readonly string[] = [];
  #protected: readonly string[] = [];
  #subnets = attachedSubnets();
  #isStale = true;
  #pollAtMs = -Infinity;
  #quietUntilMs: number;
  #logged = new Set<string>();

  constructor(options: ControllerOptions) {
    this.#options = options;
    this.#readiness = new Readiness([readFields(options.sessionsFile)["established"] ?? []].flat().map(String));
    this.#startsUntilMs = options.clock.monotonicMs() + START_MS;
    this.#quietUntilMs = this.#startsUntilMs;
    this.#health = options.health.register("BGP", { timeoutMs: 120_000 });
  }

  problems(): string[] {
    const { clock, stateDirectory } = this.#options;
    const problems = this.#saveError === undefined ? [] : [this.#saveError];
    if (this.#agentServers === undefined && clock.monotonicMs() >= this.#startsUntilMs)
      problems.push(
        `Cannot read the agent's servers.json in "${stateDirectory}", so a peer can divert traffic to the API server. ` +
          "Check that the agent runs with this StateDir.",
      );
    return problems;
  }

  invalidate(): void {
    this.#isStale = true;
  }

  onServers(servers: readonly ServerAddress[]): void {
    this.#typhas = servers.map(({ host }) => host);
    this.#updateProtected();
  }

  /** Does the work that is due. Never rejects; calls must not overlap. */
  async step(): Promise<void> {
    const { clock, router } = this.#options;
    if (this.#isStale) {
      await this.#render();
      await router.configure();
    }
    if (clock.monotonicMs() < this.#pollAtMs) return;
    await router.observe();
    await router.configure();
    this.#updateProtected();
    this.#report();
    await this.#saveSessions();
    const subnets = attachedSubnets();
    if (!isDeepStrictEqual(subnets, this.#subnets)) this.invalidate();
    this.#subnets = subnets;
    const sessions = router.state?.sessions.length ?? 0;
    this.#pollAtMs = clock.monotonicMs() + Math.max(POLL.minMs, sessions * POLL.perSessionMs);
  }

  async #render(): Promise<void> {
    const { node, router, secrets, stream } = this.#options;
    const updates = stream.current();
    if (updates === undefined) return;
    this.#isStale = false;
    try {
      const desired = await secrets.track((password) =>
        render({ node, updates, password, protectedAddresses: this.#protected, subnets: [...this.#subnets] }),
      );
      if (desired === undefined) this.invalidate();
      else router.desired = desired;
    } catch (error) {
      router.desired = {
        text: undefined,
        sessions: [],
        problems: [`Cannot prepare a configuration: ${messageOf(error)}`],
      };
      this.invalidate();
    }
  }

  /** Only the agent knows the API servers behind the `kubernetes` Service, which it finds in conntrack. */
  #updateProtected(): void {
    const { stateDirectory } = this.#options;
    const saved = stateDirectory === "" ? [] : readFields(join(stateDirectory, "servers.json"))["servers"];
    if (Array.isArray(saved)) this.#agentServers = saved.map(fieldsOf);
    const servers = this.#agentServers ?? [];
    const addresses = new Set([...this.#typhas, ...servers.map(({ address }) => String(address))]);
    // These are reached through the routes of pod and Service ranges.
    for (const { address, kind } of servers)
      if (kind === "pod" || kind === "service") addresses.delete(String(address));
    const sorted = [...addresses].filter((address) => isIP(address) !== 0).sort();
    if (isDeepStrictEqual(sorted, this.#protected)) return;
    this.#protected = sorted;
    this.invalidate();
  }

  async #saveSessions(): Promise<void> {
    const { established } = this.#readiness;
    if (isDeepStrictEqual(established, this.#savedSessions)) return;
    try {
      await writeFields(this.#options.sessionsFile, { established: [...established] });
      this.#savedSessions = established;
      this.#saveError = undefined;
    } catch (error) {
      this.#saveError = `Cannot save the list of established sessions: ${messageOf(error)}`;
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
    this.#health.report({ live: true, ready: awaited === undefined, detail });
  }
}
