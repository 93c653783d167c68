import assert from "node:assert/strict";
import { runCli } from "@bulrush/ctl/testing";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { LabNetwork } from "../../harness/lab/network.ts";
import { helm3Binary } from "../../harness/real-cluster/tools.ts";
import { LimitsFixture } from "./fixture.ts";
import { checkGrowth } from "./growth.ts";
import { TunedFleet } from "./tuned-fleet.ts";
import { checkTuning, TUNED_NODES } from "./tuning.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";

/** A lower bound that applies in some steps of the short form, and not in others. */
const LOWER_LIMIT = 100;
const UPPER_LIMIT = 10_000;

/** A change to the cluster: a Typha replica joins or leaves, or the node count changes. */
interface Step {
  readonly action: "join" | "leave" | "nodes";
  readonly nodes: number;
}

// Each client stands for one node, so no step has fewer nodes than clients.
const FULL_STEPS: readonly Step[] = [
  { action: "join", nodes: 300 },
  { action: "nodes", nodes: 1000 },
  { action: "join", nodes: 1000 },
  { action: "leave", nodes: 1000 },
  { action: "nodes", nodes: 300 },
];
const QUICK_STEPS: readonly Step[] = [
  { action: "join", nodes: 60 },
  { action: "nodes", nodes: 180 },
  { action: "leave", nodes: 180 },
];

async function run(options: ScenarioOptions): Promise<ScenarioFigures> {
  const { quick, progress } = options;
  // Create the virtual test network to give Typha a non-loopback address, which EndpointSlices require.
  new LabNetwork();
  const clients = quick ? 60 : 300;
  const steps = quick ? QUICK_STEPS : FULL_STEPS;
  const settings = {
    TYPHA_MAXCONNECTIONSLOWERLIMIT: String(LOWER_LIMIT),
    TYPHA_MAXCONNECTIONSUPPERLIMIT: String(UPPER_LIMIT),
  };
  const fixture = await LimitsFixture.start();
  let [maxSpread, movedTwice, moved] = [0, 0, 0];
  const tuned = new TunedFleet(fixture.kube, quick);
  let growth: ScenarioFigures;
  let tuning: ScenarioFigures;
  try {
    // The install sees no Nodes. The upgrades see some, and must still not resize the pods while they change a limit.
    // The processes start, and their connections get old enough to be shed, while the steps run on a simulated clock.
    await tuned.start();
    tuned.addClients(TUNED_NODES, true);
    await fixture.setNodes(steps[0]?.nodes ?? 0);
    await fixture.startTypha(settings);
    fixture.addClients(clients);
    await fixture.advanceMinutes(2);
    await fixture.waitForDiscovery();
    await checkLimit(fixture);
    for (const { action, nodes } of steps) {
      const [before, movesBefore] = [fixture.connects(), fixture.moves];
      if (action === "join") await fixture.startTypha(settings);
      else if (action === "leave") await fixture.stopTypha();
      else await fixture.setNodes(nodes);
      await fixture.waitForDiscovery();
      await checkLimit(fixture);
      await fixture.advanceMinutes(5);
      const spread = await spreadOf(fixture, clients);
      const counts = fixture.connects().map((count, i) => count - (before[i] ?? 0));
      const twice = counts.filter((count) => count > 1).length;
      const total = counts.reduce((sum, count) => sum + count, 0);
      const label = `${action}: ${fixture.typhas} Typhas, ${fixture.nodes} nodes`;
      progress(`${label}: ${total} moves, ${twice} clients moved twice, spread ${Math.round(spread * 1000) / 10} %`);
      assert.ok(
        spread <= Math.max(0.1, fixture.typhas / clients),
        `${label}: connections are unbalanced (spread ${spread})`,
      );
      assert.ok(twice < Math.max(1, 0.01 * clients), `${label}: ${twice} clients were moved twice`);
      if (action === "nodes") assert.equal(total, 0, `${label}: clients moved although only the node count changed`);
      else assert.ok(total > 0, `${label}: no clients moved`);
      // A client that is asked to move must stay connected to its old replica until the new replica accepts it.
      if (action === "join")
        assert.equal(
          fixture.moves - movesBefore,
          total,
          `${label}: some clients were disconnected instead of handed over`,
        );
      [maxSpread, movedTwice, moved] = [Math.max(maxSpread, spread), Math.max(movedTwice, twice), moved + total];
    }
    assert.equal(fixture.synthesizedDeletes, 0, "Clients deleted keys that still exist");
    await fixture.stopFleet();
    growth = await checkGrowth(fixture, options);
    await fixture.stopFleet();
    await fixture.setNodes(TUNED_NODES);
    tuning = await checkTuning(tuned, options);
  } finally {
    await tuned.stop();
    await fixture.stop();
  }
  return {
    clients,
    steps: steps.length,
    moved,
    movedTwice,
    widestSpread: Math.round(maxSpread * 1000) / 1000,
    ...growth,
    ...tuning,
  };
}

/** Checks that every replica's connection limit equals the output of `bulrushctl limits` for the same inputs. */
async function checkLimit(fixture: LimitsFixture): Promise<void> {
  const flags = ["--nodes", fixture.nodes, "--typhas", fixture.typhas, "--lower", LOWER_LIMIT, "--upper", UPPER_LIMIT];
  const { code, out, err } = await runCli(["limits", ...flags.map(String), "-o", "json"]);
  assert.equal(code, 0, err);
  const { limit, reason } = JSON.parse(out) as { readonly limit: number; readonly reason: string };
  for (const { name, balance } of await fixture.statuses())
    assert.deepEqual({ limit: balance?.limit, reason: balance?.reason }, { limit, reason }, name);
}

/** Returns the difference between the highest and lowest connection counts of the replicas, divided by the mean. */
async function spreadOf(fixture: LimitsFixture, clients: number): Promise<number> {
  const counts = (await fixture.statuses()).map(({ connections }) => connections.streaming);
  const total = counts.reduce((sum, count) => sum + count, 0);
  assert.equal(total, clients, `streams: ${counts.join(" ")}`);
  return (Math.max(...counts) - Math.min(...counts)) / (clients / counts.length);
}

export const limits: Scenario = {
  name: "limits",
  summary:
    "Connection limits track replica and node counts, change live through bulrushctl and Helm, and move few clients",
  needsKube: true,
  prepare: async () => [await helmBinary(), await helm3Binary()],
  run,
};
