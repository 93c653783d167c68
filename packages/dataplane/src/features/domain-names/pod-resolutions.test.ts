import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { seededRandom } from "@bulrush/base";
import type { DomainTarget } from "@bulrush/proto";
import { SEED } from "@bulrush/testkit";
import { MAX_ENTRIES, PodResolutions } from "./pod-resolutions.ts";
import { DomainScope } from "./scope.ts";

const POD = "10.0.0.1";
const FIVE_MINUTES_MS = 300_000;
const LISTS = [
  { id: "exact", patterns: ["a.test"] },
  { id: "wild", patterns: ["*.test"] },
  { id: "infix", patterns: ["www.*.org"] },
];

/** A pod whose elements are written to `kernel`, with their lifetimes. */
function start(allowedNetworks: string[] = []) {
  const scope = new DomainScope(allowedNetworks);
  scope.update({ lists: LISTS, targets: new Map() });
  const kernel = new Map<string, number>();
  const write = (element: string, lifetimeMs: number): undefined =>
    void (lifetimeMs === 0 ? kernel.delete(element) : kernel.set(element, lifetimeMs));
  const store = new PodResolutions({ key: "k", name: "a/b", addresses: [POD], lists: new Set(["wild"]) }, scope, {
    write,
  });
  return { scope, kernel, store };
}

test(`the elements follow the names, rules and cluster addresses in any order of changes (seed ${SEED})`, () => {
  const random = seededRandom(SEED);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
  const matches: Record<string, string[]> = {
    "a.test": ["exact", "wild"],
    "b.test": ["wild"],
    "www.x.org": ["infix"],
    "x.org": [],
  };
  const addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
  const kinds: (DomainTarget | undefined)[] = [
    undefined,
    { kind: "pod" },
    { kind: "service", backends: ["10.0.0.8", "10.0.0.9"] },
  ];
  for (let run = 0; run < 100; run++) {
    const { kernel, scope, store } = start();
    let learned: { names: string[]; address: string }[] = [];
    for (let step = 0; step < 30; step++) {
      const [action, address] = [random(), pick(addresses)];
      if (action < 0.4) {
        const names = [pick(Object.keys(matches)), pick(Object.keys(matches))];
        const refusal = random() < 0.2 ? "untrusted-resolver" : undefined;
        store.learn({ names, address, expiresAtMs: 60_000, refusal }, 0);
        if (refusal === undefined) learned.push({ names, address });
      } else if (action < 0.65) {
        store.pod = { ...store.pod, lists: new Set(LISTS.filter(() => random() < 0.5).map(({ id }) => id)) };
        store.rematch(0);
      } else if (action < 0.9) {
        const targets = new Map([[address, pick(kinds)]]);
        scope.update({ targets });
        store.rematch(0, targets);
      } else {
        store.onReleased(address);
        if (scope.targets.get(address)?.kind === "pod") learned = learned.filter((entry) => entry.address !== address);
      }
      const expected = learned.flatMap((entry) => {
        const target = scope.targets.get(entry.address);
        const ends = target === undefined ? [entry.address] : target.kind === "service" ? target.backends : [];
        const lists = entry.names.flatMap((name) => matches[name] ?? []).filter((id) => store.pod.lists.has(id));
        return lists.flatMap((id) => ends.map((end) => `${id} ${POD} ${entry.address} ${end}`));
      });
      assert.deepEqual(new Set(kernel.keys()), new Set(expected));
    }
  }
});

test("a name opens no internal address unless the setting covers it", () => {
  const metadata = [
    "169.254.169.254",
    "100.100.100.200",
    "168.63.129.16",
    "fd00:ec2::254",
    "fd20:ce::254",
    "fd00:c1::a9fe:a9fe",
  ];
  const local = [
    "127.255.0.1",
    "0.0.0.0",
    "::1",
    "::ffff:127.0.0.1",
    "fe80::1",
    "febf::1",
    "224.0.0.1",
    "255.255.255.255",
    "ff02::1",
  ];
  const internal = [...metadata, ...local, "10.244.3.4", "192.0.2.9"];
  const targets = new Map<string, DomainTarget>([
    ["10.244.0.0/16", { kind: "pod" }],
    ["192.0.2.9", { kind: "node" }],
  ]);
  for (const isAllowed of [false, true]) {
    const { scope } = start(isAllowed ? ["0.0.0.0/0", "::/0"] : []);
    scope.update({ targets });
    for (const address of internal)
      assert.deepEqual(scope.destinationsOf(address), isAllowed ? [address] : "internal-address");
    for (const address of ["10.1.0.1", "10.245.0.0", "192.0.2.90", "169.255.0.1", "168.63.129.17", "fec0::1"])
      assert.deepEqual(scope.destinationsOf(address), [address]);
  }
});

test("an address lasts for the longest of its names, and then for as long as it is in use", () => {
  const { kernel, store } = start();
  const address = "192.0.2.1";
  const lifetimes = (): number[] => [...kernel.values()];
  store.learn({ names: ["a.test"], address, expiresAtMs: 300_000 }, 0);
  store.learn({ names: ["b.test"], address, expiresAtMs: 30_000 }, 0);
  store.expire(30_000, 30_000, () => false);
  assert.deepEqual(lifetimes(), [270_000 + FIVE_MINUTES_MS]);
  store.expire(300_000, 30_000, () => true);
  assert.deepEqual(lifetimes(), [30_000 + FIVE_MINUTES_MS]);
  store.expire(330_000, 30_000, () => false);
  assert.deepEqual(lifetimes(), [2000]);
  assert.deepEqual(
    store.list(330_000).map(({ closed }) => closed),
    ["expired", "expired"],
  );
  assert.deepEqual(
    [["b.test"], ["c.test"]].map((patterns) => store.isResolved(address, address, patterns)),
    [true, false],
  );
  store.expire(1_000_000, 30_000, () => false);
  assert.deepEqual([store.list(0), lifetimes(), store.nextExpiryMs], [[], [], Infinity]);
});

test("an expired name does not keep an address open after its other name is evicted", () => {
  const { kernel, store } = start();
  const address = "192.0.2.1";
  const element = `wild ${POD} ${address} ${address}`;
  const learnOthers = (first: number, count: number): void => {
    for (let n = first; n < first + count; n++)
      store.learn({ names: ["c.test"], address: `198.18.${n >> 8}.${n & 255}`, expiresAtMs: 60_000 }, 0);
  };
  // The first eviction uses up this second's search for expired entries.
  learnOthers(0, MAX_ENTRIES + 1);
  store.learn({ names: ["a.test"], address, expiresAtMs: 60_000 }, 0);
  store.learn({ names: ["b.test"], address, expiresAtMs: 1 }, 0);
  store.expire(1, 0, () => false);
  learnOthers(2000, MAX_ENTRIES - 2);
  assert.ok(kernel.has(element));
  learnOthers(4000, 1);
  assert.deepEqual([kernel.has(element), store.list(1, address).length], [false, 1]);
});

test("a full pod evicts expired addresses, then the least recently resolved, and never for a closed one", () => {
  const { kernel, store } = start();
  const addressOf = (n: number): string => `192.0.${n >> 8}.${n & 255}`;
  const learn = (n: number, name = "a.test"): void =>
    store.learn({ names: [name], address: addressOf(n), expiresAtMs: n === 7 ? 1 : 60_000 }, 0);
  for (let n = 0; n < MAX_ENTRIES; n++) learn(n);
  store.expire(1, 0, () => false);
  for (const n of [0, 2000, 2001]) learn(n);
  for (let n = 3000; n < 5000; n++) learn(n, "x.org");
  const isOpen = (n: number): boolean => kernel.has(`wild ${POD} ${addressOf(n)} ${addressOf(n)}`);
  assert.deepEqual([0, 1, 2, 7, 2001].map(isOpen), [true, false, true, false, true]);
  assert.deepEqual([kernel.size, store.list(0).length], [MAX_ENTRIES, 2 * MAX_ENTRIES]);
});

test("rules that multiply a pod's elements cost no more writes than its limit allows", () => {
  const lists = Array.from({ length: 200 }, (_, i) => ({ id: `list-${i}`, patterns: ["*.test"] }));
  const { kernel, scope, store } = start();
  for (let n = 0; n < MAX_ENTRIES; n++)
    store.learn({ names: ["a.test"], address: `192.0.${n >> 8}.${n & 255}`, expiresAtMs: 60_000 }, 0);
  const writes = mock.method(kernel, "set");
  scope.update({ lists, targets: new Map() });
  store.pod = { ...store.pod, lists: new Set(lists.map(({ id }) => id)) };
  store.rematch(0);
  assert.ok(writes.mock.callCount() <= 4200, `${writes.mock.callCount()} writes`);
  assert.deepEqual([kernel.size, store.list(0).at(-1)?.address], [4000, "192.0.3.231"]);
});

test("a pod cannot keep the connections of a removed rule by having their names evicted", () => {
  const { store } = start();
  const isResolved = (): unknown => store.isResolved("192.0.0.0", "192.0.0.0", ["b.test"]);
  store.onListRemoved();
  for (let n = 0; n <= MAX_ENTRIES; n++)
    store.learn({ names: ["a.test"], address: `192.0.${n >> 8}.${n & 255}`, expiresAtMs: 60_000 }, 0);
  assert.equal(isResolved(), undefined);
  store.onListRemoved();
  assert.equal(isResolved(), false);
});
