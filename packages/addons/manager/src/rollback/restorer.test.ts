import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { convertResources, resourceIdOf } from "@bulrush/convert";
import { datastoreConfigFromEnvironment, withDatastoreWriter } from "@bulrush/datastore";
import { applyDefaults, type Resource } from "@bulrush/model";
import { recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { ClusterStore } from "../cluster-state.ts";
import { createRestorer } from "./restorer.ts";

const [PAST, LATER_PAST, FUTURE] = ["2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z", "2100-01-01T00:00:00Z"];

function policy(name: string, order: number, deadline?: string, previous?: string): Resource {
  const annotations = {
    note: "kept",
    ...(deadline && { "bulrush.io/confirm-by": deadline }),
    ...(previous && { "bulrush.io/previous-spec": previous }),
  };
  const metadata = { name, annotations };
  return { apiVersion: "projectcalico.org/v3", kind: "GlobalNetworkPolicy", metadata, spec: { order } };
}

/** Runs a restorer on a directory datastore. */
function setUp(t: TestContext) {
  const directory = tempDirectory();
  const datastore = datastoreConfigFromEnvironment({ DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: directory });
  const [state, clock, stopping] = [new ClusterStore(), systemClock({ keepAlive: true }), new AbortController()];
  const auth = { fetch: () => assert.fail("A directory has no Events") };
  const context = { auth, state, datastore, clock, isInCluster: false, random: () => 0, logger: recordingLogger() };
  const running = createRestorer(context)(stopping.signal);
  t.after(() => {
    stopping.abort();
    return running;
  });
  const read = async (name: string): Promise<Resource | undefined> =>
    withDatastoreWriter(datastore, { clock, timeoutMs: 60_000 }, async (writer, signal) => {
      return (await writer.get(resourceIdOf(policy(name, 0)), signal))?.resource;
    });
  let sweeps = 0;
  return {
    /** Returns a stored policy's order and the keys of its annotations. */
    stored: async (name: string) => {
      const resource = await read(name);
      return resource && [(resource.spec as { order: number }).order, Object.keys(resource.metadata.annotations ?? {})];
    },
    /** Stores the policies, and waits until the restorer has passed them. It takes them in the order of their names. */
    sweep: async (...policies: Resource[]): Promise<void> => {
      const last = policy(`z${sweeps++}`, 0, PAST);
      const all = [...policies, last];
      for (const each of all) writeFileSync(join(directory, `${each.metadata.name}.json`), JSON.stringify(each));
      state.onUpdates(convertResources(all.map(applyDefaults)).updates);
      await waitFor("the last policy is deleted", async () => (await read(last.metadata.name)) === undefined);
    },
  };
}

test("restores an expired edit, deletes an expired creation, and touches no other policy", async (t) => {
  const { stored, sweep } = setUp(t);
  const untouched = [
    policy("confirmed", 2, undefined, '{"order":1}'),
    policy("pending", 2, FUTURE, '{"order":1}'),
    policy("pending-creation", 2, FUTURE),
    policy("malformed-deadline", 2, "5m"),
    policy("malformed-spec", 2, PAST, "{"),
    policy("invalid-spec", 2, PAST, '{"selector":"a = 1"}'),
    policy("other-tier", 2, PAST, '{"tier":"security"}'),
  ];
  await sweep(policy("edit", 2, PAST, '{"order":1}'), policy("creation", 2, PAST), ...untouched);
  assert.deepEqual([await stored("edit"), await stored("creation")], [[1, ["note"]], undefined]);
  for (const { metadata } of untouched)
    assert.deepEqual(await stored(metadata.name), [2, Object.keys(metadata.annotations ?? {})], metadata.name);
});

test("restores a change once per deadline, however often a controller stores it again", async (t) => {
  const { stored, sweep } = setUp(t);
  const orders = [];
  for (const deadline of [PAST, PAST, LATER_PAST]) {
    await sweep(policy("edit", 2, deadline, '{"order":1}'), policy("creation", 2, deadline));
    orders.push([(await stored("edit"))?.[0], (await stored("creation"))?.[0]]);
  }
  assert.deepEqual(orders, [
    [1, undefined],
    [2, 2],
    [1, undefined],
  ]);
});
