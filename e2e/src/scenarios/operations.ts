import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { ClusterFixture } from "../harness/cluster/cluster-fixture.ts";
import { fillFleet } from "../harness/cluster/full-fleet.ts";
import { OperatorView } from "../harness/cluster/operator-view.ts";
import { rotateCertificates } from "../harness/cluster/rotate-certificates.ts";
import { verifyTraffic } from "../harness/cluster/verify-traffic.ts";
import type { Traffic } from "../harness/lab/traffic.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { checkTraffic, guardedResources, startGuardedTraffic, withNft } from "../harness/lab/guarded-fixture.ts";
import { assertRulesetKept, type RulesetSnapshot, snapshotRuleset } from "../harness/lab/ruleset-snapshot.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NODES = ["host-a", "host-b", "host-c"] as const;
/** Disables rebalancing below the connection limit, so that only the operation under test can end a stream. */
const TYPHA_ENV = { TYPHA_CONNECTIONREBALANCEBELOWLIMIT: "false" };
const DIRECTORY = "/run/operations";
/** Bounds of the connection limit that the scenario configures. */
const LOWER_LIMIT = 4;
const UPPER_LIMIT = 10;
/** Raises the computed limit to the upper limit, the only one at which Typha rejects clients. */
const CONNECTIONS_PER_NODE = 4;
const OBSERVE_MS = { quick: 1000, full: 30_000 } as const;

/**
 * Performs documented operator tasks while traffic flows: waiting for a policy, rotating certificates to a new CA,
 * changing the connection limit with a rolling restart of Typha, and replacing the agents.
 */
class Operator {
  readonly #fixture: ClusterFixture;
  readonly #view: OperatorView;
  readonly #options: ScenarioOptions;
  readonly #traffic: Traffic;
  readonly figures: Record<string, number> = {};

  constructor(fixture: ClusterFixture, options: ScenarioOptions, traffic: Traffic) {
    this.#fixture = fixture;
    this.#view = new OperatorView(fixture);
    this.#options = options;
    this.#traffic = traffic;
  }

  /**
   * Checks that `bulrushctl wait` times out for a policy that does not exist, and succeeds only once it is enforced.
   */
  async waitForPolicy(): Promise<void> {
    const fixture = this.#fixture;
    const file = join(DIRECTORY, "policy.json");
    writeManifest(file, [DENY_SERVER]);
    const early = await this.#view.ctl(["wait", "-f", file, "--timeout", "1"]);
    if (early.code !== 1 || !early.err.includes("deny-server"))
      throw new Error(
        `Expected bulrushctl wait to fail and name the missing policy; exit code ${early.code}\n${early.out}${early.err}`,
      );
    await fixture.write([...guardedResources(), DENY_SERVER]);
    const waited = await this.#view.ctl(["wait", "-f", file, "--nodes", NODES.join(",")]);
    if (waited.code !== 0)
      throw new Error(`bulrushctl wait failed with exit code ${waited.code}\n${waited.out}${waited.err}`);
    checkTraffic(this.#traffic.report(), "Until the policy was applied", Number.POSITIVE_INFINITY);
    // Let the listeners accept connections that were opened before the policy applied, then reset the counters.
    await this.#waitForAttempts();
    this.#traffic.reset();
    await this.#waitForAttempts();
    const open = this.#traffic.report().find(({ name, delivered }) => name.endsWith("connects") && delivered > 0);
    if (open !== undefined) throw new Error(`bulrushctl wait succeeded, but flow '${open.name}' is not blocked`);
    await fixture.sync(guardedResources());
    await fixture.until("allowed traffic recovers", () => {
      const closed = this.#traffic.report().find(({ name, delivered }) => name.startsWith("friend") && delivered === 0);
      return closed && `${closed.name} is still blocked`;
    });
    this.#traffic.reset();
    this.#options.progress("bulrushctl wait returned after the policy was enforced");
  }

  async rotateCertificates(): Promise<void> {
    this.figures["streamsKept"] = await rotateCertificates(this.#fixture, this.#view, DIRECTORY);
    await this.#check("During certificate rotation");
    this.#options.progress("rotated certificates to a new CA without dropping a stream");
  }

  /** Forecasts a connection limit, applies it with a rolling restart, and checks that excess clients are rejected. */
  async tuneLimit(): Promise<void> {
    const fixture = this.#fixture;
    const limit = await this.#forecast();
    await this.#expectNoRulesetChange("Draining Typha", async () => {
      // Write a policy that selects no pods, to check that an update in flight survives the restart.
      await fixture.write([...guardedResources(), UNUSED_POLICY]);
      await fixture.rollTyphas({
        ...TYPHA_ENV,
        TYPHA_MAXCONNECTIONSLOWERLIMIT: String(LOWER_LIMIT),
        TYPHA_MAXCONNECTIONSUPPERLIMIT: String(UPPER_LIMIT),
        TYPHA_CONNECTIONSPERNODE: String(CONNECTIONS_PER_NODE),
      });
    });
    this.#options.progress("drained each Typha without losing updates or changing a ruleset");
    await fixture.until("every Typha reports the forecast limit", async () => {
      const mismatch = (await this.#view.statuses()).find(({ balance }) => balance?.limit !== limit);
      return mismatch && `${JSON.stringify(mismatch.balance)}, expected limit ${limit}`;
    });
    const observeMs = this.#options.quick ? OBSERVE_MS.quick : OBSERVE_MS.full;
    this.figures["refused"] = await fillFleet(fixture, this.#view, { limit, excessClients: 4, durationMs: observeMs });
    this.figures["limit"] = limit;
    this.#options.progress(`the connection limit is ${limit}, as forecast, and is enforced`);
  }

  async replaceAgents(): Promise<void> {
    await this.#expectNoRulesetChange(
      "Replacing the agents",
      () => this.#fixture.rollAgents({ FELIX_LOGSEVERITYSCREEN: "DEBUG" }),
      { agentStarts: 1 },
    );
    this.#options.progress("replaced the agents without a ruleset change or a gap in enforcement");
  }

  /**
   * Returns the Typha connection limit that `bulrushctl limits` predicts for LOWER_LIMIT and UPPER_LIMIT. Checks that
   * the web console's API predicts the same limit.
   */
  async #forecast(): Promise<number> {
    const flags = ["--lower", LOWER_LIMIT, "--upper", UPPER_LIMIT, "--syncer-types", CONNECTIONS_PER_NODE].map(String);
    let limit = 0;
    // Retry, because the command fails until Typha has read the replica and node counts from the API server.
    await this.#fixture.until("every Typha has discovered the replica and node counts", async () => {
      const { code, err, out } = await this.#view.ctl(["limits", ...flags, "-o", "json"]);
      if (code === 0) ({ limit } = JSON.parse(out) as { readonly limit: number });
      return code === 0 ? undefined : err;
    });
    const { typhas } = this.#fixture;
    const query = `nodes=${NODES.length}&typhas=${typhas.length}&lower=${LOWER_LIMIT}&upper=${UPPER_LIMIT}&syncerTypes=${CONNECTIONS_PER_NODE}`;
    const response = await this.#fixture.queryTypha(must(typhas[0], "a Typha"), `/api/v1/forecast?${query}`);
    const consoleLimit = (response as { readonly limit: number }).limit;
    if (consoleLimit !== limit)
      throw new Error(`The console forecasts a limit of ${consoleLimit}, but bulrushctl forecasts ${limit}`);
    return limit;
  }

  /** Runs an operation and checks that it loses no updates, leaks no traffic and changes no nftables ruleset. */
  async #expectNoRulesetChange(phase: string, work: () => Promise<void>, { agentStarts = 0 } = {}): Promise<void> {
    const fixture = this.#fixture;
    await fixture.waitForSync();
    const snapshot = (host: string): RulesetSnapshot => withNft(fixture, host, snapshotRuleset);
    const snapshots = new Map(NODES.map((host) => [host, snapshot(host)]));
    await work();
    await fixture.waitForSync();
    for (const [host, before] of snapshots)
      assertRulesetKept(before, snapshot(host), agentStarts, `${phase} (${host})`);
    await this.#check(phase);
  }

  /** Waits until each flow that opens new connections has made 20 more attempts. */
  async #waitForAttempts(): Promise<void> {
    const before = new Map(this.#traffic.report().map(({ name, sent }) => [name, sent]));
    await this.#fixture.until("every flow makes more connection attempts", () => {
      const flows = this.#traffic.report().filter(({ name }) => name.endsWith("connects"));
      const pending = flows.find(({ name, sent }) => sent < (before.get(name) ?? 0) + 20);
      return pending && `${pending.name} has made too few attempts`;
    });
  }

  async #check(phase: string): Promise<void> {
    const gapMs = await verifyTraffic(this.#fixture, this.#traffic, phase);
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

/** A policy that denies all ingress to the server pod. */
const DENY_SERVER: Resource = policy("deny-server", "server");
/** A policy that selects no pods. */
const UNUSED_POLICY: Resource = policy("idle", "no-such-role");

export const operations: Scenario = {
  name: "operations",
  summary:
    "Operator tasks under traffic: wait for a policy, rotate certificates, tune the connection limit, drain Typhas, replace agents",
  needsKube: true,
  async run(options): Promise<ScenarioFigures> {
    mkdirSync(DIRECTORY, { recursive: true });
    const fixture = await ClusterFixture.create(NODES);
    let traffic: Traffic | undefined;
    try {
      await fixture.start(2, TYPHA_ENV);
      await fixture.sync(guardedResources());
      traffic = await startGuardedTraffic(fixture);
      const operator = new Operator(fixture, options, traffic);
      await operator.waitForPolicy();
      await operator.rotateCertificates();
      await operator.tuneLimit();
      await operator.replaceAgents();
      return { ...operator.figures, leaked: 0 };
    } finally {
      await traffic?.stop();
      await fixture.stop();
    }
  },
};
