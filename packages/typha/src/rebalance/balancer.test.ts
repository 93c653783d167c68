import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG, ManualClock } from "@bulrush/testkit";
import fc from "fast-check";
import { seededRandom } from "@bulrush/base";
import { forecastMoves } from "@bulrush/fleet";
import { silentLogger } from "@bulrush/runtime";
import { SimulatedFleet } from "../testing/simulated-fleet.ts";
import { Balancer } from "./balancer.ts";
import type { BalancerSettings } from "./balancer-options.ts";

const SETTINGS: BalancerSettings = {
  lower: 400,
  upper: 10_000,
  syncerTypes: 4,
  rebalanceBelowLimit: true,
  dropIntervalMs: 1000,
  pollIntervalMs: 30_000,
};

const TYPES = ["felix", "bgp", "tunnel-ip-allocation", "node-status"];

interface Case {
  readonly servers: number;
  readonly nodes: number;
  readonly connections: number;
  readonly types?: readonly string[];
  readonly settings?: Partial<BalancerSettings>;
  readonly seed?: number;
}

function makeFleet({ seed = 1, settings, ...rest }: Case): SimulatedFleet {
  const all = { ...SETTINGS, ...settings };
  return new SimulatedFleet({ ...rest, clock: new ManualClock(1e12), random: seededRandom(seed), settings: all });
}

/**
 * Asserts the rebalancing guarantees:
 * - The replicas' connection counts differ by at most 10% of the mean.
 * - Fewer than 1% of the clients, or only one client, moved twice.
 * - No client was told to move while all other replicas were full, or before its target had reserved a slot.
 */
function assertBalanced(
  fleet: SimulatedFleet,
  { connections, types = [] }: Pick<Case, "connections" | "types">,
  label: string,
): void {
  for (const type of types) {
    const ofType = fleet.countsOf(type);
    const spread = (ofType.at(-1) ?? 0) - (ofType[0] ?? 0);
    const all = ofType.reduce((sum, count) => sum + count, 0);
    const allowed = Math.max(1, (0.1 * all) / ofType.length);
    assert.ok(spread <= allowed, `${label}: ${type}: ${ofType.join(" ")}`);
  }
  const { counts } = fleet;
  const mean = connections / counts.length;
  const [least = 0] = counts;
  const most = counts.at(-1) ?? 0;
  assert.ok(most - least <= Math.max(1, 0.1 * mean), `${label}: ${counts.join(" ")}`);
  assert.ok(fleet.movedTwice < Math.max(2, 0.01 * connections), `${label}: ${fleet.movedTwice} moved twice`);
  assert.equal(fleet.shedsWithoutCapacity, 0, `${label}: streams shed without capacity elsewhere`);
  assert.equal(fleet.shedsWithoutReservation, 0, `${label}: streams shed without a reservation`);
}

const fleets: readonly Case[] = [
  { servers: 1, nodes: 50, connections: 200 },
  { servers: 2, nodes: 75, connections: 300 },
  { servers: 3, nodes: 100, connections: 300 },
  { servers: 2, nodes: 10, connections: 12 },
  { servers: 2, nodes: 100, connections: 400, types: TYPES },
  { servers: 3, nodes: 20, connections: 80, types: TYPES },
];
/** A simulation takes time in proportion to the square of its connections. */
const largeFleets: readonly Case[] = [
  { servers: 3, nodes: 1000, connections: 1000 },
  { servers: 1, nodes: 500, connections: 2000 },
  { servers: 7, nodes: 500, connections: 1500 },
  { servers: 1, nodes: 250, connections: 1000, types: TYPES },
];
for (const testCase of IS_LONG ? [...fleets, ...largeFleets] : fleets) {
  const { servers, connections, types = [] } = testCase;
  const kinds = types.length === 0 ? "" : ` of ${types.length} types`;
  test(`Balancer evens out ${connections} streams${kinds} within 5 minutes of scaling ${servers} replicas up or down`, async () => {
    for (const seed of IS_LONG ? [1, 2] : [1]) {
      const fleet = makeFleet({ ...testCase, seed });
      await fleet.run(3);
      fleet.resetCounters();
      fleet.addServer();
      await fleet.run(5);
      assertBalanced(fleet, testCase, `seed ${seed}, joined`);
      fleet.resetCounters();
      await fleet.drainOne();
      await fleet.run(5);
      assertBalanced(fleet, testCase, `seed ${seed}, drained`);
      fleet.addServer();
      await fleet.run(6);
      fleet.resetCounters();
      fleet.crashOne();
      await fleet.run(5);
      assertBalanced(fleet, testCase, `seed ${seed}, crashed`);
      fleet.stop();
    }
  });
}

test("Balancer stops shedding if the limit is below the mean (100 nodes per replica)", async () => {
  // The limit for each of 3 syncer types is the nodes shared by the replicas left after a failure, plus 20% headroom and
  // one spare connection. 20 replicas average 412 connections with a limit of 381, and 6 average 470 with one of 435.
  const size = IS_LONG
    ? { servers: 20, nodes: 2000, connections: 8240 }
    : { servers: 6, nodes: 600, connections: 2820 };
  const settings = { syncerTypes: 3, lower: 1 };
  const fleet = makeFleet({ ...size, settings });
  await fleet.run(IS_LONG ? 10 : 2);
  fleet.resetCounters();
  await fleet.run(IS_LONG ? 10 : 1);
  assert.equal(fleet.sheds, 0);
  fleet.stop();
});

test("Balancer sheds only down to the limit if rebalanceBelowLimit is off", async () => {
  const settings = { rebalanceBelowLimit: false, lower: 60, syncerTypes: 1 };
  // With three replicas, each has a limit of 1 + floor(1.2 * 200 / 2) = 121 connections.
  const fleet = makeFleet({ servers: 1, nodes: 200, connections: 200, settings });
  await fleet.run(2);
  fleet.addServer();
  fleet.addServer();
  await fleet.run(5);
  assert.deepEqual([fleet.counts.at(-1), fleet.sheds], [121, 79]);
  assert.equal(fleet.shedsWithoutCapacity, 0);
  fleet.stop();
});

test("Balancer converges after random scaling events and moves under 1% of streams twice", async () => {
  let streams = 0;
  let movedTwice = 0;
  const settings = fc.record({
    lower: fc.constantFrom(1, 400),
    syncerTypes: fc.constantFrom(3, 4, undefined),
    dropIntervalMs: fc.constantFrom(300, 1000),
  });
  const fleets = fc.record({
    servers: fc.integer({ min: 2, max: 5 }),
    nodes: fc.integer({ min: 10, max: 120 }),
    perNode: fc.integer({ min: 1, max: 3 }),
    settings,
    seed: fc.nat(),
    types: fc.constantFrom(["felix"], TYPES),
    changes: fc.array(fc.constantFrom("join", "drain", "crash"), { minLength: 1, maxLength: 2 }),
  });
  await fc.assert(
    fc.asyncProperty(fleets, async ({ changes, perNode, ...rest }) => {
      // The limit allows a node one stream per type. With more, every replica is full, and rightly sheds nothing.
      const typeCount = rest.settings.syncerTypes ?? rest.types.length;
      const testCase = { ...rest, connections: rest.nodes * Math.min(perNode, typeCount) };
      const fleet = makeFleet(testCase);
      await fleet.run(6);
      for (const change of changes) {
        fleet.resetCounters();
        if (change === "join") fleet.addServer();
        else if (change === "drain") await fleet.drainOne();
        else fleet.crashOne();
        await fleet.run(5);
        assertBalanced(fleet, testCase, change);
        streams += testCase.connections;
        movedTwice += fleet.movedTwice;
        if (fleet.counts.length === 1) break;
      }
      fleet.stop();
    }),
    // Use a few runs with a fixed seed by default, because each run simulates many minutes of several replicas.
    IS_LONG ? { numRuns: 300 } : { numRuns: 4, seed: 5629 },
  );
  assert.ok(movedTwice < 0.01 * streams, `${movedTwice} of ${streams} moved twice`);
});

for (const [upper, rebalanceBelowLimit] of [
  [400, false],
  [130, false],
  [100, false],
  [80, false],
  [130, true],
] as const)
  test(`a new upper limit of ${upper} moves the forecast number of clients${rebalanceBelowLimit ? " below it" : ""}`, async () => {
    const fleet = makeFleet({ servers: 1, nodes: 300, connections: 300, settings: { rebalanceBelowLimit: false } });
    fleet.addServer();
    fleet.addServer();
    await fleet.run(2);
    assert.deepEqual(fleet.counts, [0, 0, 300]);
    const forecast = forecastMoves(fleet.counts, upper, rebalanceBelowLimit);
    fleet.configure({ lower: upper, upper, rebalanceBelowLimit });
    await fleet.run(5);
    fleet.stop();
    // Below the limit, the replicas stop anywhere within 5% of the mean.
    assert.ok(Math.abs(fleet.sheds - forecast) <= (rebalanceBelowLimit ? 5 : 0), `${fleet.sheds}, not ${forecast}`);
  });

test("Balancer counts itself and the replicas of a static list that respond", async () => {
  const clock = new ManualClock(1e12);
  const running = new Set(["own", "b", "c"]);
  const balancer = new Balancer({
    settings: SETTINGS,
    clock,
    random: () => 0.5,
    logger: silentLogger,
    metrics: { setLimit() {}, shed() {}, setStuck() {}, setReconnected() {} },
    instance: "own",
    listTyphas: async () => ["own", "b", "c", "d"].map((id) => ({ id, addresses: [id] })),
    isListStatic: true,
    countNodes: () => 10,
    fetchLoad: async (instance) =>
      running.has(instance)
        ? { instance, streams: 0, types: {}, nodeTypes: {}, limit: 400, acceptsClients: true }
        : assert.fail("refused"),
    streams: () => [],
    acceptsClients: () => true,
  });
  balancer.start();
  await clock.advance(40_000);
  assert.equal(balancer.view().typhas, 3);
  running.delete("b");
  await clock.advance(11_000);
  assert.equal(balancer.view().typhas, 2);
  balancer.stop();
});

test("Balancer uses the upper limit until replicas and nodes can be counted", async () => {
  const clock = new ManualClock(1e12);
  let isBroken = true;
  let nodes: number | undefined = undefined;
  const limits: number[] = [];
  const balancer = new Balancer({
    settings: { ...SETTINGS, syncerTypes: 3, lower: 11, upper: 101 },
    clock,
    random: () => 0.5,
    logger: silentLogger,
    metrics: { setLimit: (limit) => void limits.push(limit), shed() {}, setStuck() {}, setReconnected() {} },
    instance: "own",
    listTyphas: () => {
      if (isBroken) return Promise.reject(new Error("403: not allowed"));
      return Promise.resolve(["a", "b", "c", "d", "e"].map((id) => ({ id, addresses: [`${id}:1`] })));
    },
    countNodes: () => nodes,
    fetchLoad: () => Promise.reject(new Error("refused")),
    streams: () => [],
    acceptsClients: () => true,
  });
  balancer.start();
  await clock.advance(0);
  assert.deepEqual([balancer.view().limit, balancer.view().reason], [101, "error"]);
  assert.equal(balancer.view().problem, "403: not allowed");
  isBroken = false;
  await clock.advance(40_000);
  assert.deepEqual([balancer.view().typhas, balancer.view().reason], [5, "error"], "the nodes are not known yet");
  nodes = 100;
  await clock.advance(40_000);
  assert.deepEqual([balancer.view().limit, balancer.view().reason], [93, "fraction+20%"]);
  isBroken = true;
  await clock.advance(40_000);
  assert.deepEqual([balancer.view().limit, balancer.view().reason], [101, "error"]);
  balancer.stop();
  assert.equal(clock.pending, 0);
  assert.deepEqual([...new Set(limits)], [101, 93]);
});

test("Balancer times out listing replicas after 5 s", async () => {
  const clock = new ManualClock(1e12);
  const balancer = new Balancer({
    settings: SETTINGS,
    clock,
    random: () => 0,
    logger: silentLogger,
    metrics: { setLimit() {}, shed() {}, setStuck() {}, setReconnected() {} },
    instance: "own",
    listTyphas: () => new Promise(() => {}),
    countNodes: () => 10,
    fetchLoad: () => Promise.reject(new Error("refused")),
    streams: () => [],
    acceptsClients: () => true,
  });
  balancer.start();
  await clock.advance(4999);
  assert.equal(balancer.view().problem, "not counted yet");
  await clock.advance(1);
  assert.equal(balancer.view().problem, "timed out after 5 s");
  balancer.stop();
});

test("a new replica has its limit soon after it is in sync, and then polls at the configured interval", async (t) => {
  const clock = new ManualClock(1e12);
  const cluster = { nodes: undefined as number | undefined, lists: 0 };
  const balancer = new Balancer({
    settings: SETTINGS,
    clock,
    random: () => 0,
    logger: silentLogger,
    metrics: { setLimit() {}, shed() {}, setStuck() {}, setReconnected() {} },
    instance: "own",
    async listTyphas() {
      cluster.lists++;
      return ["a:1", "b:1"].map((id) => ({ id, addresses: [id] }));
    },
    countNodes: () => cluster.nodes,
    fetchLoad: () => Promise.reject(new Error("refused")),
    streams: () => [],
    acceptsClients: () => true,
  });
  balancer.start();
  t.after(() => balancer.stop());
  await clock.advance(1000);
  cluster.nodes = 10;
  await clock.advance(2000);
  assert.equal(balancer.view().limit, SETTINGS.lower);
  await clock.advance(60_000);
  cluster.lists = 0;
  await clock.advance(300_000);
  assert.equal(cluster.lists, 10);
});

test("clients without a node raise the limit and end evenly spread, and a failed poll does not lower it", async () => {
  const fleet = makeFleet({ servers: 1, nodes: 2, connections: 62, settings: { lower: 1, syncerTypes: 1 } });
  fleet.addServer();
  await fleet.run(5);
  assertBalanced(fleet, { connections: 62 }, "two nodes");
  const [first, second] = fleet.endpoints().map(({ id }) => id);
  const limit = async (): Promise<number> => (await fleet.handleLoadRequest(first ?? "", undefined)).limit;
  assert.equal(await limit(), 75);
  const respond = fleet.handleLoadRequest.bind(fleet);
  fleet.handleLoadRequest = (address, reserve) =>
    address === second ? Promise.reject(new Error("timeout")) : respond(address, reserve);
  await fleet.run(2);
  assert.equal(await limit(), 75);
  fleet.stop();
});
