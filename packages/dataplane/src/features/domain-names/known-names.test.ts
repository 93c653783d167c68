import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createDesiredTables } from "../../kernel/nftables/tables.ts";
import { rule } from "../policy/render/layer.ts";
import { defineRecheckSets, LISTS } from "../policy/render/recheck/sets.ts";
import { address, inSet } from "../policy/render/statements.ts";
import { KnownNames } from "./known-names.ts";
import { MAX_ENTRIES, PodResolutions } from "./pod-resolutions.ts";
import { DomainScope } from "./scope.ts";

const [POD, SERVER, OTHER] = ["10.0.0.1", "192.0.2.1", "192.0.2.2"];
const [LIST_A, LIST_B] = ["00000000000000aa", "00000000000000bb"];
const known = (resolved: string) => `0x00000000 . 0x00000000 . ${POD} . ${resolved}`;
const allowedByA = (resolved: string) => `0x00000000 . 0x000000aa . ${POD} . ${resolved}`;

/** Returns the store of a pod that may reach a.test and b.test, and has resolved a.test to `SERVER`. */
function resolvedPod() {
  const scope = new DomainScope([]);
  const lists = [
    { id: LIST_A, patterns: ["a.test"] },
    { id: LIST_B, patterns: ["b.test"] },
  ];
  scope.update({ lists, targets: new Map() });
  const pod = { key: "k", name: "a/b", addresses: [POD], lists: new Set([LIST_A, LIST_B]) };
  const store = new PodResolutions(pod, scope, { write: () => undefined });
  learn(store, "a.test", SERVER);
  return store;
}

function learn(store: PodResolutions, name: string, resolved: string) {
  store.learn({ names: [name], address: resolved, expiresAtMs: 1000, refusal: undefined }, 0);
}

function removeListA(store: PodResolutions) {
  store.pod = { ...store.pod, lists: new Set([LIST_B]) };
  store.onListRemoved();
  store.rematch(0);
}

describe("PodResolutions.knownNames()", () => {
  it("lists only the addresses that a rule has allowed, also after their TTL", () => {
    const store = resolvedPod();
    learn(store, "denied.test", OTHER);
    store.expire(2000, 1000, () => false);
    assert.deepEqual(store.knownNames(), new Set([known(SERVER), allowedByA(SERVER)]));
  });

  it("returns the same object until an entry changes", () => {
    const store = resolvedPod();
    const before = store.knownNames();
    assert.equal(store.knownNames(), before);
    learn(store, "a.test", OTHER);
    assert.deepEqual(store.knownNames().difference(before), new Set([known(OTHER), allowedByA(OTHER)]));
  });

  it("still knows an address whose rule is gone", () => {
    const store = resolvedPod();
    removeListA(store);
    assert.deepEqual(store.knownNames(), new Set([known(SERVER)]));
  });

  it("does not call an address known if the previous run left only its list", () => {
    const store = resolvedPod();
    store.forget();
    store.learn({ names: [], lists: [LIST_A], address: OTHER, expiresAtMs: 1000, refusal: undefined }, 0);
    assert.deepEqual(store.knownNames(), new Set([allowedByA(OTHER)]));
  });

  it("marks a pod that loses a rule after its names were evicted", () => {
    const store = resolvedPod();
    for (let i = 0; i < MAX_ENTRIES; i++) learn(store, "b.test", `198.18.${i >> 8}.${i & 255}`);
    assert.equal(store.knownNames().has(known(POD)), false);
    removeListA(store);
    assert.equal(store.knownNames().has(known(POD)), true);
  });
});

describe("KnownNames", () => {
  function start() {
    const tables = createDesiredTables(false);
    const table = tables.get(4) ?? assert.fail();
    defineRecheckSets(table, 4);
    // A set is programmed only while a rule refers to it.
    const base = { type: "filter", hook: "forward", priority: 0, policy: "accept" } as const;
    table.registerBaseChain({ name: "c", base, rules: [rule(inSet(address("src", 4), LISTS.names))] });
    table.renderPending();
    return { names: new KnownNames(tables), elements: () => new Set(table.definedSet(LISTS.names).state().elements) };
  }

  it("follows the rules of a pod, and its removal", () => {
    const { elements, names } = start();
    const store = resolvedPod();
    names.update([store]);
    assert.deepEqual(elements(), new Set([known(SERVER), allowedByA(SERVER)]));
    removeListA(store);
    names.update([store]);
    assert.deepEqual(elements(), new Set([known(SERVER)]));
    names.update([]);
    assert.deepEqual(elements(), new Set());
  });

  it("keeps the elements that the next owner of a pod's address also has", () => {
    const { elements, names } = start();
    names.update([resolvedPod()]);
    names.update([resolvedPod()]);
    assert.deepEqual(elements(), new Set([known(SERVER), allowedByA(SERVER)]));
  });

  it("contradicts a lookup only if the address is known for other lists", () => {
    const { names } = start();
    names.update([resolvedPod()]);
    const contradicts = (list: string, resolved: string) => names.contradicts(`${list} ${POD} ${resolved} ${resolved}`);
    assert.equal(contradicts(LIST_A, SERVER), false);
    assert.equal(contradicts(LIST_B, OTHER), false);
    assert.equal(contradicts(LIST_B, SERVER), true);
  });
});
