import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { convertResources, DEFAULT_BUDGET, toItem } from "@bulrush/convert";
import { type DatastoreKind, plainValue, type Resource, type Update, type WorkloadEndpoint } from "@bulrush/model";
import fc from "fast-check";
import { type Item, LazyItemEvent } from "../api/driver.ts";
import { errorEvent, harness } from "../testing/syncer-harness.ts";
import { MAX_DEFERRED_BYTES, MAX_THROTTLED_BYTES, MAX_THROTTLE_MS } from "./fair-queue.ts";

/** The stored size of a policy that costs a whole burst. Its memory is never touched. */
const HUGE = Buffer.allocUnsafe(2_000_000);

function policy(namespace: string, name: string, version: number, ports = 1): Resource {
  const ingress = [{ ports: Array.from({ length: ports }, (_, i) => ({ port: 1 + version + 2 * i })) }];
  const metadata = { name, namespace };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {}, ingress } };
}

function pod(name: string, version: number, ip: string): Resource {
  const metadata = { name, namespace: "guest", labels: { version: `v${version}` } };
  return { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: "n", containers: [] }, status: { podIP: ip } };
}

function account(name: string, version: number): Resource {
  const metadata = { name, namespace: "guest", labels: { version: `v${version}` } };
  return { apiVersion: "v1", kind: "ServiceAccount", metadata };
}

function networkSet(name: string, length: number): Resource {
  const nets = Array.from({ length }, (_, i) => `10.9.${i >> 7}.${2 * (i & 127)}/32`);
  const metadata = { name, namespace: "guest" };
  return { apiVersion: "projectcalico.org/v3", kind: "NetworkSet", metadata, spec: { nets } };
}

/** Starts a felix syncer on a scripted datastore whose lists follow its writes. */
async function start() {
  const h = harness({ type: "felix" });
  const stored = new Map<string, { readonly resource: Resource; readonly item: Item }>();
  let [revision, validations] = [1, 0];
  const save = (resource: Resource, isDeletion: boolean): Item => {
    const item = { ...must(toItem(resource), "an item"), revision: String(++revision) };
    const id = `${item.kind}/${item.namespace}/${item.name}`;
    if (isDeletion) stored.delete(id);
    else stored.set(id, { resource, item });
    const list = {
      revision: item.revision,
      get pages() {
        return [[...stored.values()].map((entry) => entry.item).filter(({ kind }) => kind === item.kind)];
      },
    };
    h.driver.lists.set(item.kind, [list]);
    return item;
  };
  const put = (resource: Resource, storedBytes = 1000): void => {
    const item = save(resource, false);
    const read = (): Item => (validations++, item);
    const encoded = { key: item, bytes: Buffer.alloc(storedBytes), read };
    h.driver.stream(item.kind).emit(new LazyItemEvent("modified", item.revision, encoded));
  };
  const remove = (resource: Resource): void => {
    const item = save(resource, true);
    h.driver.stream(item.kind).emit({ type: "deleted", item, revision: item.revision });
  };
  h.syncer.start();
  await h.advance(0);
  h.take();
  return {
    clock: h.clock,
    driver: h.driver,
    syncer: h.syncer,
    take: () => h.take(),
    advance: (ms: number) => h.advance(ms),
    put,
    remove,
    validations: () => validations,
    streamed: () => stateOf(h.batches.flat()),
    /** The state without a queue. */
    expected: () => stateOf(convertResources([...stored.values()].map(({ resource }) => resource)).updates),
    /** Puts `guest` into debt for about 2 s. */
    async exhaust(): Promise<void> {
      for (const bytes of [HUGE.subarray(125_000), HUGE]) {
        const item = save(policy("guest", "burst", revision), false);
        const encoded = { key: item, bytes, read: () => item };
        h.driver.stream(item.kind).emit(new LazyItemEvent("modified", item.revision, encoded));
      }
      await h.advance(0);
      h.take();
    },
  };
}

function stateOf(updates: readonly Update[]): Map<string, unknown> {
  const state = new Map<string, unknown>();
  for (const { path, value } of updates) {
    if (value === undefined) state.delete(path);
    else if (/guest|shop/.test(path) && !/kns\.|\/resources\//.test(path)) state.set(path, plainValue(value));
  }
  return state;
}

test("a syncer validates only the latest version of an object that it holds, and reports its key", async () => {
  const s = await start();
  s.put(policy("guest", "a", 0));
  await s.exhaust();
  const before = s.validations();
  for (let version = 1; version <= 20; version++) s.put(policy("guest", "a", version));
  await s.advance(0);
  assert.equal(s.validations(), before);
  assert.deepEqual(
    [...s.syncer.throttledPaths()].map((path) => path.split("/").at(-1)),
    ["a"],
  );
  await s.advance(10_000);
  assert.equal(s.validations(), before + 1);
  assert.deepEqual(s.streamed(), s.expected());
  assert.equal(s.syncer.throttledPaths().size, 0);
});

test("a Tier's deletion does not overtake the throttled deletions of policies", async () => {
  const s = await start();
  const apiVersion = "projectcalico.org/v3";
  const tier = { apiVersion, kind: "Tier", metadata: { name: "audit" }, spec: { defaultAction: "Pass" } };
  const member = {
    apiVersion,
    kind: "NetworkPolicy",
    metadata: { name: "a", namespace: "guest" },
    spec: { tier: "audit" },
  };
  for (const resource of [tier, member]) s.put(resource);
  await s.exhaust();
  s.remove(member);
  await s.advance(0);
  assert.equal(s.syncer.throttledPaths("deletions").size, 1);
  s.remove(tier);
  await s.advance(0);
  // The path of a Tier ends in "metadata".
  assert.deepEqual(s.take(), ["deleted a", "deleted metadata"]);
});

test("a syncer keeps throttling objects that fit in the queue only compressed, and reads their original bytes", async () => {
  const s = await start();
  await s.exhaust();
  const stored = Buffer.alloc(MAX_THROTTLED_BYTES / 4, '"192.0.2.0/24",');
  const reads: boolean[] = [];
  for (let i = 0; i < 5; i++) {
    const item = { ...must(toItem(policy("guest", `p${i}`, 0)), "an item"), revision: String(100 + i) };
    const read = (bytes: Buffer): Item => (reads.push(bytes.equals(stored)), item);
    s.driver.stream(item.kind).emit(new LazyItemEvent("modified", item.revision, { key: item, bytes: stored, read }));
  }
  await s.advance(0);
  assert.equal(reads.length, 0);
  await s.advance(MAX_THROTTLE_MS);
  assert.deepEqual(reads, [true, true, true, true, true]);
  await s.advance(3000);
  s.put(account("next", 0));
  await s.advance(0);
  assert.equal(s.syncer.backlogs().length, 1, "an object is charged for its original size");
});

test("a syncer holds a ServiceAccount and a pod's labels, but not a Namespace or a pod's addresses", async () => {
  const s = await start();
  s.put(pod("web", 1, "10.0.0.1"));
  await s.exhaust();
  s.put(account("sa", 1));
  s.put(pod("web", 2, "10.0.0.1"));
  await s.advance(0);
  assert.deepEqual(s.take(), []);
  s.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: "guest" } });
  s.remove(pod("web", 2, "10.0.0.1"));
  s.put(pod("db", 1, "10.0.0.1"));
  await s.advance(0);
  assert.ok(s.take().some((line) => line.includes("kns.guest")));
  await s.advance(10_000);
  assert.deepEqual(s.streamed(), s.expected(), "the throttled labels must not bring back the deleted pod");
  assert.deepEqual(s.syncer.addressConflicts(), []);
});

test("a backlog delays no quarantine of its namespace and no client's revision by 10 s", async () => {
  const s = await start();
  s.put(pod("web", 1, "10.0.0.1"));
  await s.exhaust();
  for (let i = 0; i < 30; i++) {
    s.put({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name: `wide-${i}`, namespace: "guest", labels: { "kubernetes.io/service-name": "wide" } },
      addressType: "IPv4",
      ports: Array.from({ length: 100 }, (_, j) => ({ name: `p${j}`, port: 1 + j })),
      endpoints: [{ addresses: Array.from({ length: 100 }, (_, j) => `10.9.${i}.${j}`) }],
    } as Resource);
    s.put(policy("guest", `filler-${i}`, 0));
    s.put(account(`filler-${i}`, 0));
  }
  s.put(policy("guest", "quarantine", 0));
  s.put(account("quarantine", 0));
  s.put(pod("web", 2, "10.0.0.1"));
  await s.advance(0);
  const behind = () => s.syncer.kinds.filter(({ progress }) => !progress.hasReached(progress.read));
  assert.equal(behind().length, 4);
  await s.advance(9000);
  assert.equal(behind().length, 1, "only the slices wait for a client");
  s.syncer.hurry();
  await s.advance(500);
  assert.equal(behind().length, 0);
  assert.deepEqual(s.streamed(), s.expected());
});

test("large NetworkSets keep to their namespace's rate, but do not delay a small one by 10 s", async () => {
  const s = await start();
  await s.exhaust();
  for (let i = 0; i < 30; i++) s.put(networkSet(`feed-${i}`, 3000), 50_000);
  await s.advance(7500);
  assert.equal(s.syncer.backlogs().length, 1);
  s.put(networkSet("blocked", 1));
  await s.advance(9000);
  assert.deepEqual(s.streamed(), s.expected());
});

test("a namespace cannot store up more bulk data than a waiting client's deadline allows", async () => {
  const storedBytes = Math.floor(MAX_DEFERRED_BYTES / 50);
  const s = await start();
  await s.exhaust();
  for (let i = 0; i < 150; i++) s.put(networkSet(`feed-${i}`, 1), storedBytes);
  await s.advance(0);
  assert.equal(s.syncer.backlogs()[0]?.events, 150);
  await s.advance(MAX_THROTTLE_MS);
  const throttled = s.syncer.backlogs()[0]?.events ?? 0;
  assert.ok(throttled <= 50, `${throttled} sets are still throttled`);
  assert.ok(throttled > 0, "the rest must keep to the namespace's rate");
});

test("a syncer delivers the events that it holds before it reports a resync, and drops them when it stops", async () => {
  const s = await start();
  await s.exhaust();
  for (let i = 0; i < 20; i++) s.put(policy("guest", `p${i}`, 0));
  s.driver.lists.set("KubernetesNetworkPolicy", [{ error: "DATASTORE_FAILED" }]);
  s.driver.stream("KubernetesNetworkPolicy").emit(errorEvent("DATASTORE_EXPIRED"));
  s.put(account("sa", 1));
  await s.advance(500);
  assert.equal(s.take().at(-1), "status resync");
  assert.equal([...s.streamed().keys()].filter((path) => /\/p\d+$/.test(path)).length, 20);
  await s.syncer.stop();
  assert.deepEqual([s.syncer.backlogs(), s.clock.pending], [[], 0]);
});

test("a syncer does not delay the installation of a large chart or a rollout of 500 pods in 20 s", async () => {
  const s = await start();
  const slice = (version: number): Resource =>
    ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name: "web", namespace: "guest", labels: { "kubernetes.io/service-name": "web" } },
      addressType: "IPv4",
      endpoints: Array.from({ length: 100 }, (_, i) => ({ addresses: [`10.9.${version % 256}.${i}`] })),
    }) as Resource;
  for (let i = 0; i < 200; i++) {
    s.put(policy("guest", `p${i}`, 0, 10), 4000);
    s.put(account(`sa${i}`, 0), 2000);
  }
  for (let i = 0; i < 500; i++) {
    // The status conditions of the old and the new pod change about six times, and their slice twice.
    for (let version = 0; version < 7; version++) s.put(pod(`web-${i}`, 0, `10.0.${i >> 8}.${i & 255}`), 8000);
    for (const version of [i, i + 1]) s.put(slice(version), 30_000);
    if (i % 5 !== 0) continue;
    await s.advance(0);
    assert.deepEqual(s.syncer.backlogs(), []);
    await s.advance(200);
  }
});

test("a syncer converges, and never delays addresses or other namespaces, under random writes and faults", async () => {
  const kinds: readonly DatastoreKind[] = ["KubernetesNetworkPolicy", "WorkloadEndpoint", "Profile"];
  const step = fc.record({
    action: fc.constantFrom("put", "put", "put", "put", "put", "delete", "end", "disconnect", "expire", "pause"),
    kind: fc.nat(2),
    id: fc.nat(2),
    address: fc.nat(1),
  });
  const addressesOf = (state: Map<string, unknown>) =>
    new Map(
      [...state].flatMap(([path, value]) =>
        path.includes("/workload/") ? [[path, (value as WorkloadEndpoint).ipv4_nets]] : [],
      ),
    );
  const shopOf = (state: Map<string, unknown>) => [...state].filter(([path]) => path.includes("shop"));
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 20 }), async (steps) => {
      const s = await start();
      await s.exhaust();
      for (const [version, { action, kind, id, address }] of steps.entries()) {
        const name = `o${id}`;
        const objects = [
          policy("guest", name, version),
          pod(name, version, `10.0.${address}.${id}`),
          account(name, version),
        ];
        const [object, stream] = [must(objects[kind], "an object"), s.driver.stream(must(kinds[kind], "a kind"))];
        if (action === "put") s.put(object);
        else if (action === "delete") s.remove(object);
        else if (action === "expire") stream.emit(errorEvent("DATASTORE_EXPIRED"));
        else if (action !== "pause") {
          stream.isDisconnected = action === "disconnect";
          stream.end();
        }
        if (action !== "put" && action !== "delete") await s.advance(500);
        s.put(policy("shop", "web", version));
        await s.advance(0);
        const [streamed, expected] = [s.streamed(), s.expected()];
        assert.deepEqual(shopOf(streamed), shopOf(expected));
        assert.deepEqual(addressesOf(streamed), addressesOf(expected));
        const throttled = s.syncer.throttledPaths();
        for (const [path, value] of streamed)
          if (!throttled.has(path)) assert.deepEqual(value, expected.get(path), path);
      }
      await s.advance(10_000);
      assert.deepEqual(s.streamed(), s.expected());
      await s.syncer.stop();
    }),
    { numRuns: 15 },
  );
});

test("a change to a NetworkSet's domain names is charged for the rules that may select it", async () => {
  const calico = (kind: string, spec: object): Resource => ({
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name: "a", namespace: "guest" },
    spec,
  });
  const s = await start();
  const egress = Array.from({ length: 2000 }, () => ({ action: "Allow", destination: { selector: "all()" } }));
  s.put(calico("NetworkPolicy", { egress }));
  const heldAfter = async (specOf: (i: number) => object): Promise<number> => {
    await s.advance(60_000);
    for (let i = 0; i < 10; i++) s.put(calico("NetworkSet", specOf(i)));
    await s.advance(0);
    return s.syncer.throttledPaths().size;
  };
  assert.equal(await heldAfter((i) => ({ nets: [`192.0.2.${i}`] })), 0);
  assert.equal(await heldAfter((i) => ({ allowedEgressDomains: [`${i}.example.com`] })), 1);
});

/** Returns a policy with `rules` rules. */
function manyRules(name: string, rules: number): Resource {
  const spec = { ingress: Array.from({ length: rules }, () => ({ action: "Allow" })) };
  return { apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", metadata: { name, namespace: "guest" }, spec };
}

test("a syncer does not delay the deletion of objects whose contents agents do not have", async () => {
  const cases: Record<string, readonly Resource[]> = {
    "large only as stored": ["a", "b", "c"].map((name) => policy("guest", name, 0)),
    "over the budget": ["a", "b"].map((name) => manyRules(name, DEFAULT_BUDGET.rules + 1)),
    "displaced by a smaller object": [manyRules("a", DEFAULT_BUDGET.rules - 1000), manyRules("b", 2000)],
  };
  for (const [name, objects] of Object.entries(cases)) {
    const s = await start();
    for (const object of objects) s.put(object, 1_500_000);
    await s.advance(60_000);
    for (const object of objects) s.remove(object);
    await s.advance(0);
    assert.deepEqual(s.syncer.backlogs(), [], name);
    assert.deepEqual(s.streamed(), s.expected(), name);
  }
});

test("a deletion is charged for the rules that it removes from agents, and for those that it lets in", async () => {
  const s = await start();
  const [small, large] = [manyRules("small", 1), manyRules("large", DEFAULT_BUDGET.rules)];
  for (const object of [small, large]) s.put(object);
  for (const object of [small, large]) {
    await s.advance(60_000);
    s.remove(object);
    await s.advance(0);
    s.put(account("next", 0));
    await s.advance(5000);
    assert.equal(s.syncer.backlogs().length, 1, object.metadata.name);
  }
});

test("a change is not charged for the change before it", async () => {
  const s = await start();
  s.put(manyRules("large", 5000));
  await s.advance(60_000);
  for (const name of ["a", "b"]) s.put(manyRules(name, 1));
  await s.advance(0);
  assert.deepEqual(s.syncer.backlogs(), []);
});

test("a policy that exceeded the budget does not take effect while its deletion or next version is throttled", async () => {
  for (const action of ["delete", "recreate", "shrink"]) {
    const s = await start();
    const [small, large] = [manyRules("small", 2), manyRules("large", 9999)];
    for (const object of [small, large]) s.put(object);
    await s.advance(60_000);
    await s.exhaust();
    s.remove(small);
    if (action === "shrink") s.put(manyRules("large", 1));
    else s.remove(large);
    if (action === "recreate") s.put(large);
    await s.advance(60_000);
    const types = s.take().flatMap((line) => (/\blarge\b/.test(line) ? line.split(" ", 1) : []));
    assert.deepEqual(types, [action === "delete" ? "deleted" : "updated"], action);
    assert.deepEqual(s.streamed(), s.expected(), action);
  }
});
