import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { SyncStatus, Update } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { createSyncer, type Syncer } from "../../../syncer/syncer.ts";
import { type DriverFixture, driverFixture, service, SERVICES, tier, TIERS } from "../testing/driver-fixture.ts";
import { type FakeApiServer, status } from "../testing/fake-api-server.ts";
import type { StoredObject } from "../testing/fake-objects.ts";

const V1 = "/apis/crd.projectcalico.org/v1";

interface SyncerFixture extends DriverFixture {
  readonly syncer: Syncer;
  readonly statuses: SyncStatus[];
  /** Paths and types of updates, oldest first. */
  readonly updates: string[];
  /** The state that results from the updates so far, as a map from path to value. */
  readonly state: Map<string, Update["value"]>;
}

/** Starts a Felix syncer against a fake API server after `prepare` has set up the server. */
async function startSyncer(t: TestContext, prepare: (fixture: DriverFixture) => void): Promise<SyncerFixture> {
  const fixture = await driverFixture(t, { burst: 1000 });
  prepare(fixture);
  const statuses: SyncStatus[] = [];
  const updates: string[] = [];
  const state = new Map<string, Update["value"]>();
  const syncer = createSyncer("felix", {
    driver: fixture.driver,
    clock: fixture.clock,
    callbacks: {
      onStatusUpdated: (status) => {
        statuses.push(status);
      },
      onUpdates: (batch) => {
        for (const { path, type, value } of batch) {
          updates.push(`${type} ${path}`);
          if (value === undefined) state.delete(path);
          else state.set(path, value);
        }
      },
    },
  });
  syncer.start();
  t.after(() => syncer.stop());
  return { ...fixture, syncer, statuses, updates, state };
}

/** Returns the number of list requests for a collection, excluding the driver's health probes (`limit=1`). */
function countLists(server: FakeApiServer, root: string): number {
  const lists = server.requests.filter(({ path, query }) => path === root && !query.has("watch"));
  return lists.filter(({ query }) => query.get("limit") !== "1").length;
}

/** Returns the starting resourceVersion of each watch on a collection, oldest first. */
function watchRevisions(server: FakeApiServer, root: string): (string | null)[] {
  return server.requests
    .filter(({ path, query }) => path === root && query.has("watch"))
    .map(({ query }) => query.get("resourceVersion"));
}

/**
 * Returns the creations and deletions, sorted. Omits updates, because a relist after a lost connection emits one for
 * every existing key.
 */
function keyChanges(updates: readonly string[]): string[] {
  return updates.filter((update) => !update.startsWith("updated ")).sort();
}

function policy(name: string, spec: unknown): StoredObject {
  return {
    apiVersion: "crd.projectcalico.org/v1",
    kind: "GlobalNetworkPolicy",
    metadata: { name },
    spec,
  } as StoredObject;
}

test("reports missing CRDs, a forbidden kind and a malformed object while syncing everything else", async (t) => {
  const { server, syncer, statuses, state } = await startSyncer(t, ({ server: api }) => {
    for (const plural of ["ippools", "hostendpoints", "networksets", "bgppeers", "globalnetworksets"])
      api.served.delete(`${V1}/${plural}`);
    api.forbidden.add(SERVICES);
    api.put(tier("prod"));
    api.put(policy("good", { selector: "all()", tier: "prod", ingress: [{ action: "Allow" }] }));
    api.put(policy("bad", { selector: "a ==", tier: "prod", ingress: [{ action: "Allow" }] }));
  });
  const kinds = () => new Map(syncer.report().map((entry) => [entry.kind, entry] as const));
  await waitFor("all but one kind is in sync", () => {
    const unsynced = [...kinds().values()].filter(({ status }) => status !== "in-sync");
    return unsynced.length === 1;
  });
  assert.equal(statuses.includes("in-sync"), false);
  const report = kinds();
  assert.match(
    report.get("KubernetesService")?.reason ?? "",
    /^Cannot list: List services failed: services is forbidden/,
  );
  assert.equal(report.get("KubernetesService")?.sinceMs, 1_000_000);
  assert.equal(report.get("IPPool")?.reason, "The API server does not serve ippools (crd.projectcalico.org/v1)");
  assert.equal(report.get("KubernetesAdminNetworkPolicy")?.reason, undefined);
  assert.equal(report.get("Tier")?.reason, undefined);
  assert.deepEqual(
    syncer.problems().map(({ kind, name, path = [] }) => `${kind ?? ""} ${name ?? ""} ${path.join(".")}`),
    ["GlobalNetworkPolicy bad spec.selector"],
  );
  server.put(tier("more"));
  await waitFor("a change arrives", () => state.has("/calico/v1/policy/tier/more/metadata"));
  assert.ok(state.has("/calico/v1/policy/GlobalNetworkPolicy//good"));
  // The invalid policy fails closed instead of being dropped.
  assert.ok(state.has("/calico/v1/policy/GlobalNetworkPolicy//bad"));
});

test("syncs a CRD within seconds of its installation and clears the degraded reason", async (t) => {
  const { server, clock, syncer, statuses, state } = await startSyncer(t, ({ server: api }) => {
    api.served.delete(TIERS);
  });
  const reason = (): string | undefined => syncer.report().find(({ kind }) => kind === "Tier")?.reason;
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  await waitFor(
    "the missing CRD report",
    () => reason() === "The API server does not serve tiers (crd.projectcalico.org/v1)",
  );
  server.served.set(TIERS, {
    apiVersion: "crd.projectcalico.org/v1",
    kind: "Tier",
    plural: "tiers",
    namespaced: false,
  });
  server.put(tier("late"));
  await clock.advance(5000);
  await waitFor("the new tier", () => state.has("/calico/v1/policy/tier/late/metadata"));
  await waitFor("the kind to recover", () => reason() === undefined);
  assert.equal(statuses.at(-1), "in-sync");
});

test("replaces a black-holed watch without spurious deletes", async (t) => {
  const { server, clock, statuses, updates, state } = await startSyncer(t, ({ server: api }) => {
    api.put(service("a"));
    api.put(service("b"));
  });
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  await waitFor("the watch to open", () => server.watchCount(SERVICES) === 1);
  const before = updates.length;
  server.blackHole(SERVICES);
  server.remove(service("a"));
  for (let i = 0; i < 10; i++) await clock.advance(10_000);
  await waitFor("the deletion", async () => {
    await clock.advance(500);
    return keyChanges(updates.slice(before)).length > 0;
  });
  const path = "/calico/resources/v3/projectcalico.org/kubernetesservices/n/a";
  assert.deepEqual(keyChanges(updates.slice(before)), [`deleted ${path}`]);
  assert.ok(state.has(path.replace(/a$/, "b")));
});

test("lists again after an API server restart", async (t) => {
  const { server, clock, statuses, updates } = await startSyncer(t, ({ server: api }) => {
    for (let i = 0; i < 20; i++) api.put(service(`s-${i}`));
  });
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  await waitFor("the watch to open", () => server.watchCount(SERVICES) === 1);
  const before = updates.length;
  const { port } = server;
  await server.stop();
  for (let i = 0; i < 30; i++) await clock.advance(1000);
  server.remove(service("s-3"));
  server.put(service("s-new"));
  await server.start(port);
  for (let i = 0; i < 30; i++) await clock.advance(1000);
  await waitFor("the updates", async () => {
    await clock.advance(500);
    return keyChanges(updates.slice(before)).length >= 2;
  });
  const prefix = "/calico/resources/v3/projectcalico.org/kubernetesservices/n/";
  assert.deepEqual(keyChanges(updates.slice(before)), [`deleted ${prefix}s-3`, `new ${prefix}s-new`]);
  assert.ok(countLists(server, SERVICES) > 1);
});

test("relists after compaction without spurious deletes", async (t) => {
  const { server, clock, statuses, updates } = await startSyncer(t, ({ server: api }) => {
    for (let i = 0; i < 20; i++) api.put(service(`s-${i}`));
  });
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  await waitFor("the watch to open", () => server.watchCount(SERVICES) === 1);
  const before = updates.length;
  server.blackHole(SERVICES);
  server.remove(service("s-3"));
  server.put(service("s-new"));
  server.objects.compact();
  for (let i = 0; i < 100; i++) await clock.advance(1000);
  await waitFor("the updates", async () => {
    await clock.advance(500);
    return keyChanges(updates.slice(before)).length >= 2;
  });
  const prefix = "/calico/resources/v3/projectcalico.org/kubernetesservices/n/";
  assert.deepEqual(keyChanges(updates.slice(before)), [`deleted ${prefix}s-3`, `new ${prefix}s-new`]);
});

test("resumes a watch from its last bookmark", async (t) => {
  const { server, clock, statuses } = await startSyncer(t, ({ server: api }) => {
    api.put(service("a"));
  });
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  await waitFor("the watch to open", () => server.watchCount(SERVICES) === 1);
  for (let i = 0; i < 5; i++) server.put(tier(`t-${i}`));
  server.bookmark(SERVICES);
  server.endWatches(SERVICES);
  await waitFor("the watch to end", () => server.watchCount(SERVICES) === 0);
  for (let i = 0; i < 5; i++) await clock.advance(500);
  await waitFor("the watch to reopen", () => server.watchCount(SERVICES) === 1);
  assert.equal(watchRevisions(server, SERVICES).at(-1), String(server.objects.revision));
  assert.equal(countLists(server, SERVICES), 1);
});

test("relists after five watch errors at one revision, with backoff between attempts", async (t) => {
  const { server, clock, statuses } = await startSyncer(t, ({ server: api }) => {
    api.put(service("a"));
    api.faults.push((request, response) => {
      if (request.path !== SERVICES || !request.query.has("watch")) return undefined;
      status(response, 500, "InternalError", "no");
      return true;
    });
  });
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  const watches = (): number => watchRevisions(server, SERVICES).length;
  // Wait for each watch attempt before advancing the clock further.
  for (let attempt = 1; attempt <= 5; attempt++) {
    for (let i = 0; i < 30 && watches() < attempt; i++) await clock.advance(500);
    await waitFor("the watch attempt", () => watches() >= attempt);
    assert.equal(countLists(server, SERVICES), 1);
  }
  for (let i = 0; i < 30 && countLists(server, SERVICES) < 2; i++) await clock.advance(500);
  await waitFor("the relist", () => countLists(server, SERVICES) === 2);
  assert.equal(new Set(watchRevisions(server, SERVICES).slice(0, 5)).size, 1);
});

test("treats an unserved native kind as empty and does not poll it", async (t) => {
  const { server, clock, syncer, statuses } = await startSyncer(t, () => undefined);
  await waitFor("in sync", () => statuses.at(-1) === "in-sync");
  assert.deepEqual(statuses, ["wait-for-ready", "resync", "in-sync"]);
  const path = "/apis/policy.networking.k8s.io/v1alpha1/adminnetworkpolicies";
  assert.equal(syncer.report().find(({ kind }) => kind === "KubernetesAdminNetworkPolicy")?.keys, 0);
  assert.equal(countLists(server, path), 1);
  await clock.advance(20_000);
  assert.equal(countLists(server, path), 1);
});
