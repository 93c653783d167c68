import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { ClusterWorld } from "../harness/cluster/cluster-fixture.ts";
import { fillFleet } from "../harness/cluster/full-fleet.ts";
import { OperatorView } from "../harness/cluster/operator-view.ts";
import { rotateCertificates } from "../harness/cluster/rotate-certificates.ts";
import { verifyTraffic } from "../harness/cluster/verify-traffic.ts";
import type { Traffic } from "../harness/lab/traffic.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { checkTraffic, guardedWorld, nftGeneration, startGuardedTraffic } from "../harness/lab/guarded-fixture.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NODES = ["host-a", "host-b", "host-c"] as const;
/** Connection leveling is off, so that only the operation under test can end a stream. */
const TYPHA_ENV = { TYPHA_CONNECTIONLEVELLING: "false" };
const DIRECTORY = "/run/operations";
/** What the operator tunes the fleet to. */
const LOWER = 4;
const UPPER = 10;
const HOLDS_MS = { quick: 1000, whole: 30_000 } as const;

/**
 * What an operator does to a cluster at work, by the documentation, while traffic flows:
 *
 * ```
 *   wait for a policy ─> certificates of both sides under a new CA ─> the limit: what-if, setting, roll of the Typhas
 *     (each of them drained) ─> does it hold? ─> agents replaced
 * ```
 */
class Operator {
  readonly #world: ClusterWorld;
  readonly #view: OperatorView;
  readonly #options: ScenarioOptions;
  readonly #traffic: Traffic;
  readonly figures: Record<string, number> = {};

  constructor(world: ClusterWorld, options: ScenarioOptions, traffic: Traffic) {
    this.#world = world;
    this.#view = new OperatorView(world);
    this.#options = options;
    this.#traffic = traffic;
  }

  /** `bulrushctl wait` does not come back before the policy is written, and when it does nothing new gets through. */
  async waitForPolicy(): Promise<void> {
    const world = this.#world;
    const file = join(DIRECTORY, "policy.json");
    writeManifest(file, [NOBODY]);
    const early = await this.#view.ctl(["wait", "-f", file, "--timeout", "1"]);
    if (early.code !== 1 || !early.err.includes("nobody"))
      throw new Error(`wait for what nobody has written: ${early.code}\n${early.out}${early.err}`);
    await world.write([...guardedWorld(), NOBODY]);
    const waited = await this.#view.ctl(["wait", "-f", file, "--nodes", NODES.join(",")]);
    if (waited.code !== 0) throw new Error(`wait: ${waited.code}\n${waited.out}${waited.err}`);
    checkTraffic(this.#traffic.report(), "Until the policy was applied", Number.POSITIVE_INFINITY);
    // What was made before and not taken yet by the listeners is taken first.
    await this.#tried();
    this.#traffic.reset();
    await this.#tried();
    const open = this.#traffic.report().find(({ name, delivered }) => name.endsWith("connects") && delivered > 0);
    if (open !== undefined) throw new Error(`wait came back, and ${open.name} is still possible`);
    await world.sync(guardedWorld());
    await world.until("friends get through again", () => {
      const closed = this.#traffic.report().find(({ name, delivered }) => name.startsWith("friend") && delivered === 0);
      return closed && `${closed.name} does not`;
    });
    this.#traffic.reset();
    this.#options.progress("a policy was waited for");
  }

  async rotateCertificates(): Promise<void> {
    this.figures["streamsKept"] = await rotateCertificates(this.#world, this.#view, DIRECTORY);
    await this.#check("While certificates were exchanged");
    this.#options.progress("certificates under a new CA, every stream stayed");
  }

  /** What-if, the setting, the Typhas rolled one by one; then more clients than the fleet takes. */
  async tuneLimit(): Promise<void> {
    const world = this.#world;
    const limit = await this.#forecast();
    await this.#writesNothing("Drained Typhas", async () => {
      // A change under way that is nothing to a kernel, and could be lost.
      await world.write([...guardedWorld(), IDLE]);
      await world.rollTyphas({
        ...TYPHA_ENV,
        TYPHA_MAXCONNECTIONSLOWERLIMIT: String(LOWER),
        TYPHA_MAXCONNECTIONSUPPERLIMIT: String(UPPER),
      });
    });
    this.#options.progress("Typhas drained one after the other, nothing lost, no kernel written");
    await world.until("every Typha has the limit of the what-if", async () => {
      const wrong = (await this.#view.statuses()).find(({ balance }) => balance?.limit !== limit);
      return wrong && `${JSON.stringify(wrong.balance)}, not ${limit}`;
    });
    const holdsMs = this.#options.quick ? HOLDS_MS.quick : HOLDS_MS.whole;
    this.figures["refused"] = await fillFleet(world, this.#view, { limit, tooMany: 4, holdsMs });
    this.figures["limit"] = limit;
    this.#options.progress(`the limit is ${limit}, as the what-if says, and holds`);
  }

  async replaceAgents(): Promise<void> {
    await this.#writesNothing("New agents", () => this.#world.rollAgents({ FELIX_LOGSEVERITYSCREEN: "DEBUG" }));
    this.#options.progress("agents replaced, nothing written, no moment without policy");
  }

  /** The limit that `bulrushctl limits` says, for the Typhas that run with other settings, and the console with it. */
  async #forecast(): Promise<number> {
    const numbers = ["--lower", LOWER, "--upper", UPPER].map(String);
    let limit = 0;
    // A Typha whose API server is slow to answer cannot count for a while, and says so.
    await this.#world.until("every Typha has counted", async () => {
      const { code, err, out } = await this.#view.ctl(["limits", ...numbers, "-o", "json"]);
      if (code === 0) ({ limit } = JSON.parse(out) as { readonly limit: number });
      return code === 0 ? undefined : err;
    });
    const { typhas } = this.#world;
    const question = `nodes=${NODES.length}&typhas=${typhas.length}&lower=${LOWER}&upper=${UPPER}`;
    const answer = await this.#world.askTypha(must(typhas[0], "a Typha"), `/api/v1/forecast?${question}`);
    const console = (answer as { readonly limit: number }).limit;
    if (console !== limit) throw new Error(`The console forecasts ${console}, bulrushctl ${limit}`);
    return limit;
  }

  /** Nothing is lost on the way, nothing leaks, and no kernel is written. */
  async #writesNothing(what: string, work: () => Promise<void>): Promise<void> {
    const world = this.#world;
    await world.settle();
    const generations = (): string => NODES.map((host) => nftGeneration({ cluster: world }, host)).join();
    const before = generations();
    await work();
    await world.settle();
    const after = generations();
    if (after !== before) throw new Error(`${what} wrote to kernels: generations ${before}, then ${after}`);
    await this.#check(what);
  }

  /** Waits until every flow has sent a few more. */
  async #tried(): Promise<void> {
    const before = new Map(this.#traffic.report().map(({ name, sent }) => [name, sent]));
    await this.#world.until("every flow is tried", () => {
      const tried = this.#traffic.report().filter(({ name }) => name.endsWith("connects"));
      const late = tried.find(({ name, sent }) => sent < (before.get(name) ?? 0) + 20);
      return late && `${late.name} is not`;
    });
  }

  async #check(phase: string): Promise<void> {
    const gapMs = await verifyTraffic(this.#world, this.#traffic, phase);
    this.figures["longestGapMs"] = Math.max(this.figures["longestGapMs"] ?? 0, gapMs);
  }
}

function policy(name: string, role: string): Resource {
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name, namespace: "world" },
    spec: {
      tier: "default",
      order: 1,
      selector: `role == '${role}'`,
      types: ["Ingress"],
      ingress: [{ action: "Deny" }],
    },
  };
}

/** Nobody reaches the server. */
const NOBODY: Resource = policy("nobody", "server");
/** It selects nobody. */
const IDLE: Resource = policy("idle", "no-such-role");

export const operations: Scenario = {
  name: "operations",
  summary:
    "operator tasks under traffic: wait for a policy, rotate certificates, tune the connection limit, drain Typhas, replace agents",
  needsKube: true,
  async run(options): Promise<ScenarioFigures> {
    mkdirSync(DIRECTORY, { recursive: true });
    const world = await ClusterWorld.create(NODES);
    let traffic: Traffic | undefined;
    try {
      await world.start(2, TYPHA_ENV);
      await world.sync(guardedWorld());
      traffic = await startGuardedTraffic({ cluster: world });
      const operator = new Operator(world, options, traffic);
      await operator.waitForPolicy();
      await operator.rotateCertificates();
      await operator.tuneLimit();
      await operator.replaceAgents();
      return { ...operator.figures, leaked: 0 };
    } finally {
      await traffic?.stop();
      await world.stop();
    }
  },
};
