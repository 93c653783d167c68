/** Changes the limits of running Typha processes through bulrushctl and Helm. */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { type LimitsData, parseLimits } from "@bulrush/fleet";
import type { LimitForecast } from "@bulrush/proto/admin";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { HELM_VERSIONS } from "../../tests/deploy/chart.ts";
import type { ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { CONFIG_MAP, type TunedFleet } from "./tuned-fleet.ts";

/** The number of Nodes, each with one client. All clients start on the first replica. */
export const TUNED_NODES = 60;
const WRITE_INTERVAL_MS = 100;

interface Plan {
  readonly limit: number;
  readonly moves: number;
}

export async function checkTuning(fleet: TunedFleet, { quick, progress }: ScenarioOptions): Promise<ScenarioFigures> {
  const before = await fleet.until("the fleet is healthy and counted", (reports, { healthy, problems }) => {
    assert.ok(healthy, problems[0]?.message ?? "");
    assert.equal(reports[0]?.streams, TUNED_NODES, `Clients left the first replica: ${fleet.lastErrors()}`);
    for (const { status } of reports) {
      assert.partialDeepStrictEqual(status.balance, { typhas: fleet.replicas, nodes: TUNED_NODES });
      assert.equal(status.balance?.settings.syncerTypes, 1);
    }
  });
  // The lower bound has kept the limit from moving the clients, and the even spread is off.
  assert.match((await fleet.ctl("limits")).out, /raised to the lower bound[^]*no replica is over the limit/);
  await refuses(fleet, ["--lower=50", "--upper=40"], /lower limit of 50 is above the upper limit of 40/);
  await refuses(fleet, ["--lower=1", "--upper=15"], /of 60 connections would be rejected.*--force/);
  // All replicas together would hold the fleet.
  const tooLow = TUNED_NODES / (fleet.replicas - 1) - 1;
  await refuses(fleet, ["--lower=1", `--upper=${tooLow}`], /rejected with one of \d replicas down/);
  await assert.rejects(fleet.upgrade(helmBinary, { lower: 1, upper: tooLow }), { stderr: /with one replica down/ });
  // One of two replicas can only be made to shed by a bound that cannot hold the fleet.
  const force = quick ? ["--force"] : [];

  const writing = new AbortController();
  const writes = writeUntil(fleet, writing.signal);
  let moves: readonly [number, number];
  try {
    // 1 + floor(1.2 * 60 / 2) is 37. With two replicas, the upper limit applies.
    const first = quick ? 40 : 37;
    const flags = ["--lower=1", "--upper=40", "--drop-interval=50ms", ...force];
    const byCli = await expectMoves(fleet, flags, { limit: first, moves: TUNED_NODES - first }, () =>
      fleet.json(0, "limits", "set", ...flags),
    );
    progress(`limits set: limit ${first}, ${byCli} moves, as forecast`);
    const byHelm = await expectMoves(fleet, ["--upper=32", ...force], { limit: 32, moves: first - 32 }, () =>
      fleet.upgrade(helmBinary, { lower: 2, upper: 32, force: quick }),
    );
    progress(`helm upgrade: limit 32, ${byHelm} moves, as forecast`);
    moves = [byCli, byHelm];
  } finally {
    writing.abort();
    await writes;
  }
  await fleet.expectSettings({ lower: 2, upper: 32, dropIntervalSeconds: 0.05 });
  assert.equal(fleet.count("connects"), TUNED_NODES + moves[0] + moves[1], "Other clients have reconnected");
  // A client that cannot connect within 5 s, as on a busy machine, moves with a gap instead.
  const handedOver = fleet.count("moves");
  progress(`${handedOver} clients moved without a gap. Client errors: ${fleet.lastErrors() || "none"}`);
  assert.equal(fleet.count("synthesizedDeletes"), 0);

  if (!quick) {
    await checkRejected(fleet);
    progress("rejected clients count as demand, and connect once the bound is raised");
    for (const [name, helm] of [...HELM_VERSIONS].reverse()) {
      await checkUpgrades(fleet, helm);
      progress(`${name}: upgrades keep a tuning unless they change the same value`);
    }
  }
  await fleet.until("no Typha has restarted", (reports) =>
    assert.deepEqual(
      reports.map(({ status }) => status.startedAt),
      before.typhas.map(({ report }) => report?.status.startedAt),
    ),
  );
  if (!quick) await checkInvalidConfigMap(fleet);
  return { movedByCli: moves[0], movedByHelm: moves[1], handedOver, writes: await writes };
}

async function refuses(fleet: TunedFleet, flags: readonly string[], message: RegExp): Promise<void> {
  const before = await fleet.kube.admin.get(CONFIG_MAP);
  const { code, err } = await fleet.ctl("limits", "set", ...flags);
  assert.equal(code, 1);
  assert.match(err, message);
  assert.deepEqual(await fleet.kube.admin.get(CONFIG_MAP), before);
}

/** Rewrites a network set, which every client receives, until `signal` aborts. Returns the number of writes. */
async function writeUntil({ kube }: TunedFleet, signal: AbortSignal): Promise<number> {
  let count = 0;
  for (; !signal.aborted; count++) {
    const spec = { nets: [`10.1.${count % 256}.0/24`] };
    await kube.admin.apply({
      apiVersion: "projectcalico.org/v3",
      kind: "GlobalNetworkSet",
      metadata: { name: "load" },
      spec,
    });
    await delay(WRITE_INTERVAL_MS);
  }
  return count;
}

/** Checks the forecast for `flags`, makes the change, and returns the number of clients that it moved. */
async function expectMoves(
  fleet: TunedFleet,
  flags: readonly string[],
  expected: Plan,
  change: () => Promise<unknown>,
): Promise<number> {
  const [stored, movesBefore] = [await fleet.kube.admin.get(CONFIG_MAP), fleet.count("connects")];
  assert.partialDeepStrictEqual(await fleet.json<Plan>(0, "limits", "set", ...flags, "--dry-run"), expected);
  assert.deepEqual(await fleet.kube.admin.get(CONFIG_MAP), stored);
  await change();
  await fleet.until(`the first replica has shed to the limit of ${expected.limit}`, (reports) => {
    for (const { limit } of reports) assert.equal(limit, expected.limit);
    assert.equal(reports[0]?.streams, expected.limit);
    assert.equal(
      reports.reduce((sum, { streams }) => sum + streams, 0),
      TUNED_NODES,
    );
  });
  assert.equal((await fleet.json<LimitForecast>(0, "limits")).limit, expected.limit);
  assert.equal(
    fleet.count("connects") - movesBefore,
    expected.moves,
    `Moves differ from the forecast. Client errors: ${fleet.lastErrors()}`,
  );
  return expected.moves;
}

async function checkRejected(fleet: TunedFleet): Promise<void> {
  // Three replicas hold 96 clients.
  fleet.addClients(101 - TUNED_NODES, false);
  await fleet.until("five clients are rejected", (reports, { healthy, rejectedClients, problems }) => {
    assert.deepEqual([reports.map(({ streams }) => streams), rejectedClients, healthy], [[32, 32, 32], 5, false]);
    assert.ok(problems.some(({ kind }) => kind === "ClientsRejected"));
  });
  assert.equal((await fleet.json<LimitForecast>(1, "limits")).connections, 101);
  await refuses(fleet, ["--upper=31"], /39 of 101 connections would be rejected/);
  await fleet.json(0, "limits", "set", "--upper=31", "--force");
  assert.partialDeepStrictEqual(await fleet.json(0, "limits", "set", "--upper=200", "--connections-per-node=2"), {
    limit: 2 * 37,
    replicas: 3,
  });
  await fleet.until("all clients are connected", (_, { healthy, agents }) =>
    assert.deepEqual([healthy, agents.connected], [true, 101]),
  );
}

async function checkUpgrades(fleet: TunedFleet, helm: () => Promise<string>): Promise<void> {
  // Read the ConfigMap too: the replicas would still report a tuning for seconds after an upgrade had removed it.
  const expectUpper = async (upper: number): Promise<void> => {
    const { data } = await fleet.kube.admin.get(CONFIG_MAP);
    assert.partialDeepStrictEqual(parseLimits(data as LimitsData), { upper });
    await fleet.expectSettings({ upper });
  };
  // The run with the previous Helm version leaves `lower` at 100. An upgrade that changes no limit would resize the pods.
  await fleet.upgrade(helm, { lower: 99, upper: 1000 });
  await fleet.json(0, "limits", "set", "--reset", "--upper=500");
  assert.match(await fleet.upgrade(helm, { lower: 101, dropIntervalSeconds: 0.5 }), /upper stays at 500/);
  await fleet.expectSettings({ lower: 101, connectionsPerNode: 0, dropIntervalSeconds: 0.5 });
  await expectUpper(500);
  await assert.rejects(fleet.upgrade(helm, { lower: 600 }), { stderr: /lower \(600\) is above .*limits set/ });
  await assert.rejects(fleet.upgrade(helm, { lower: 1, upper: 19 }), { stderr: /cannot hold 60 nodes/ });
  assert.match(await fleet.upgrade(helm, { upper: 2000 }), /upper is now 2000. This replaces 500/);
  await expectUpper(2000);
  await fleet.helm(helm, "rollback", "bulrush");
  await expectUpper(500);
  await fleet.upgrade(helm, { upper: 2000 });
  await fleet.upgrade(helm, { upper: 1000 });
  await expectUpper(1000);
  await fleet.upgrade(helm, { lower: 1, upper: 19, force: true });
  await expectUpper(19);
  await fleet.upgrade(helm, { lower: 100, upper: 1000, force: false, dropIntervalSeconds: 1 });
  await expectUpper(1000);
}

async function checkInvalidConfigMap(fleet: TunedFleet): Promise<void> {
  const expectUppers = (uppers: readonly number[], problem: RegExp): Promise<unknown> =>
    fleet.until(`every Typha is ready and reports ${problem}`, (reports, { problems }) => {
      assert.deepEqual(
        reports.map(({ status }) => status.ready && status.connections.limit),
        uppers,
      );
      const reported = problems.filter(({ kind, message }) => kind === "LimitsNotApplied" && problem.test(message));
      assert.equal(reported.length, fleet.replicas);
    });
  await fleet.kube.admin.patch(CONFIG_MAP, { data: { upper: "many" } });
  await expectUppers([1000, 1000, 1000], /upper is "many"/);
  await fleet.typhas.stop(2, "SIGKILL");
  fleet.typhas.start(2);
  await fleet.typhas.readiness(2, true);
  await expectUppers([1000, 1000, 10_000], /upper is "many"/);
  await fleet.json(0, "limits", "set", "--upper=900");
  await fleet.kube.admin.delete(CONFIG_MAP);
  await expectUppers([900, 900, 900], /not found/);
}
