import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { must } from "@bulrush/base";
import type { ChainState, TableState } from "@bulrush/nftables";
import { chain, layered, rule } from "../../features/policy/render/layer.ts";
import { inSet, jump, address, match, meta, port } from "../../features/policy/render/statements.ts";
import { constantSet } from "./constant-set.ts";
import { DesiredTable } from "./desired-table.ts";

const base = (...targets: readonly string[]): ChainState => ({
  name: "filter-INPUT",
  base: { type: "filter", hook: "input", priority: 0, policy: "accept" },
  rules: targets.map((target) => rule(jump(layered("filter", target)))),
});

/** Returns a chain that jumps to each of `targets`. */
const chainTo = (name: string, ...targets: readonly string[]): ChainState =>
  chain(
    "filter",
    name,
    targets.map((target) => rule(jump(layered("filter", target)))),
  );

const names = (table: TableState | undefined): string[] =>
  table === undefined ? [] : [...table.chains.keys(), ...table.sets.keys(), ...table.maps.keys()].sort();

describe("DesiredTable", () => {
  let table: DesiredTable;
  let renders: string[];

  const register = (name: string, ...targets: readonly string[]): void =>
    table.registerChain(layered("filter", name), () => {
      renders.push(name);
      return chainTo(name, ...targets);
    });
  const unregister = (name: string): void => table.unregisterChain(layered("filter", name));

  beforeEach(() => {
    table = new DesiredTable("ip", "calico");
    renders = [];
  });

  it("neither renders nor includes a chain that is unreachable from a base chain", () => {
    register("a", "b");
    register("b");
    table.renderPending();
    assert.deepEqual(renders, []);
    assert.deepEqual(names(table.state()), []);
    assert.equal(table.difference(), undefined);
  });

  it("adds referenced chains transitively and removes them with the last reference", () => {
    register("a", "b");
    register("b", "c");
    register("c");
    table.registerBaseChain(base("a"));
    table.renderPending();
    const all = ["filter-INPUT", "filter-a", "filter-b", "filter-c"];
    assert.deepEqual(names(table.state()), all);
    assert.deepEqual(names(table.difference()?.desired), all);
    assert.deepEqual(names(table.difference()?.current), []);
    table.markApplied();
    table.registerBaseChain(base());
    table.renderPending();
    assert.deepEqual(names(table.state()), ["filter-INPUT"]);
    assert.deepEqual(names(table.difference()?.desired), ["filter-INPUT"]);
    assert.deepEqual(names(table.difference()?.current), all);
  });

  it("adds chains and sets that are referenced through a verdict map", () => {
    table.set("s1", ["ipv4_addr"], false).add("10.0.0.1");
    table.registerChain("filter-a", () => chain("filter", "a", [rule(inSet(address("src", 4), "s1"))]));
    const map = (...chains: readonly string[]) => ({
      name: "m",
      key: "ifname" as const,
      elements: new Map(chains.map((name) => [`if-${name}`, { kind: "goto" as const, chain: `filter-${name}` }])),
    });
    table.registerMap(map("a"));
    table.registerBaseChain({
      ...base(),
      rules: [rule({ kind: "vmap", key: { kind: "meta", key: "iifname" }, map: "m" })],
    });
    table.renderPending();
    assert.deepEqual(names(table.state()), ["filter-INPUT", "filter-a", "m", "s1"]);
    table.markApplied();
    table.registerMap(map());
    table.renderPending();
    assert.deepEqual(names(table.state()), ["filter-INPUT", "m"]);
    assert.deepEqual(names(table.difference()?.current), ["filter-a", "m", "s1"]);
  });

  it("keeps a chain that another chain still references", () => {
    register("a", "c");
    register("b", "c");
    register("c");
    table.registerBaseChain(base("a", "b"));
    table.renderPending();
    table.markApplied();
    register("a");
    table.renderPending();
    assert.deepEqual(names(table.difference()?.desired), ["filter-a"]);
    assert.deepEqual(names(table.state()), ["filter-INPUT", "filter-a", "filter-b", "filter-c"]);
  });

  it("renders a chain once when it is registered several times before renderPending()", () => {
    register("a");
    table.registerBaseChain(base("a"));
    register("a");
    register("a");
    table.renderPending();
    table.renderPending();
    assert.deepEqual(renders, ["a"]);
  });

  describe("when a chain moves to a new parent", () => {
    const move = (): void => {
      register("new-group", "a", "b");
      unregister("old-group");
      table.registerBaseChain(base("new-group"));
      table.renderPending();
    };
    const rulesOfA = () => table.state().chains.get("filter-a")?.rules;
    const applyOldGroup = (): void => {
      register("b");
      register("old-group", "a");
      table.registerBaseChain(base("old-group"));
      table.renderPending();
      table.markApplied();
      renders = [];
    };

    it("renders only the new chains", () => {
      register("a", "c");
      register("c");
      applyOldGroup();
      move();
      assert.deepEqual(renders, ["new-group", "b"]);
      assert.deepEqual(names(table.state()), ["filter-INPUT", "filter-a", "filter-b", "filter-c", "filter-new-group"]);
      assert.deepEqual(table.counts(), { chains: 5, rules: 4, sets: 0 });
    });

    it("uses rules that changed after its old parent did", () => {
      register("a");
      applyOldGroup();
      table.registerBaseChain(base("new-group"));
      register("a", "b");
      move();
      assert.deepEqual(rulesOfA(), chainTo("a", "b").rules);
    });

    it("uses rules that changed while no map element led to it", () => {
      register("a");
      register("b");
      const toA = { kind: "jump", chain: "filter-a" } as const;
      table.registerMap({ name: "m", key: "ifname", elements: new Map([["cali1", toA]]) });
      table.registerBaseChain({ ...base(), rules: [rule({ kind: "vmap", key: meta("iifname"), map: "m" })] });
      table.renderPending();
      table.setMapElement("m", "cali1", undefined);
      register("a", "b");
      table.setMapElement("m", "cali2", toA);
      table.renderPending();
      assert.deepEqual(rulesOfA(), chainTo("a", "b").rules);
    });

    it("keeps the elements of its constant sets", () => {
      const ports = constantSet("ports", "inet_service", false, ["80", "443"]);
      table.registerChain("filter-a", () => chain("filter", "a", [rule(match(port("dst"), "==", ports))]));
      applyOldGroup();
      move();
      assert.deepEqual(table.state().sets.get(ports.name)?.elements, new Set(["80", "443"]));
    });

    it("does not fill its constant sets again", (t) => {
      const ports = constantSet("ports", "inet_service", false, ["80", "443"]);
      table.registerChain("filter-a", () => chain("filter", "a", [rule(match(port("dst"), "==", ports))]));
      applyOldGroup();
      const replace = t.mock.method(must(table.liveSet(ports.name), "the set"), "replace");
      move();
      assert.equal(replace.mock.callCount(), 0);
    });

    it("writes its constant sets again if it stayed unreachable", () => {
      const ports = constantSet("ports", "inet_service", false, ["80", "443"]);
      table.registerChain("filter-a", () => chain("filter", "a", [rule(match(port("dst"), "==", ports))]));
      applyOldGroup();
      const original = table.liveSet(ports.name);
      table.registerBaseChain(base());
      table.renderPending();
      assert.deepEqual([...(table.difference()?.current.sets.keys() ?? [])], [ports.name]);
      table.markApplied();
      move();
      assert.notEqual(table.liveSet(ports.name), original);
      assert.deepEqual(table.difference()?.desired.sets.get(ports.name)?.elements, new Set(["80", "443"]));
    });

    it("keeps no rules of a chain that stayed unreachable", () => {
      register("a");
      applyOldGroup();
      table.registerBaseChain(base());
      table.renderPending();
      move();
      assert.deepEqual(renders, ["new-group", "a", "b"]);
    });

    it("still reports its failure", () => {
      const render = () => assert.fail("Invalid rule");
      table.registerChain("filter-a", render, { object: "policy a", fallback: [] });
      applyOldGroup();
      move();
      assert.equal(table.hasFailed("filter-a"), true);
    });
  });

  it("includes only dirty objects in the difference, and none after markApplied()", () => {
    register("a");
    register("b");
    table.registerBaseChain(base("a", "b"));
    table.renderPending();
    table.markApplied();
    assert.equal(table.difference(), undefined);
    register("b");
    table.renderPending();
    assert.deepEqual(names(table.difference()?.desired), ["filter-b"]);
    assert.deepEqual(names(table.difference()?.current), ["filter-b"]);
  });

  it("throws when a live chain references an unregistered chain", () => {
    table.registerBaseChain(base("a"));
    assert.throws(() => table.renderPending(), /chain filter-a/);
    unregister("a");
  });

  describe("with a set in use", () => {
    const elements = (state: TableState | undefined): string[] => [...(state?.sets.get("s1")?.elements ?? [])].sort();

    beforeEach(() => {
      const set = table.set("s1", ["ipv4_addr"], false);
      for (const element of ["10.0.0.1", "10.0.0.2"]) set.add(element);
      table.registerBaseChain({ ...base(), rules: [rule(inSet(address("src", 4), "s1"))] });
      table.renderPending();
      table.markApplied();
    });

    it("includes only changed members in the difference", () => {
      const set = table.set("s1", ["ipv4_addr"], false);
      set.add("10.0.0.3");
      set.delete("10.0.0.1");
      table.markSetDirty("s1");
      assert.deepEqual(elements(table.difference()?.desired), ["10.0.0.3"]);
      assert.deepEqual(elements(table.difference()?.current), ["10.0.0.1"]);
      assert.deepEqual(elements(table.state()), ["10.0.0.2", "10.0.0.3"]);
      table.markApplied();
      table.markSetDirty("s1");
      assert.deepEqual(elements(table.difference()?.desired), []);
      assert.deepEqual(elements(table.difference()?.current), []);
    });

    it("omits member changes that cancel out between two applies", () => {
      const set = table.set("s1", ["ipv4_addr"], false);
      set.add("10.0.0.3");
      set.delete("10.0.0.3");
      set.delete("10.0.0.1");
      set.add("10.0.0.1");
      table.markSetDirty("s1");
      assert.deepEqual(elements(table.difference()?.desired), []);
      assert.deepEqual(elements(table.difference()?.current), []);
    });

    it("treats a set that is removed and recreated between two applies as a member change", () => {
      table.removeSet("s1");
      table.set("s1", ["ipv4_addr"], false).add("10.0.0.2");
      table.markSetDirty("s1");
      assert.deepEqual(elements(table.difference()?.desired), []);
      assert.deepEqual(elements(table.difference()?.current), ["10.0.0.1"]);
    });

    it("deletes the set with its last reference and rewrites it in full when it is referenced again", () => {
      table.registerBaseChain(base());
      table.renderPending();
      assert.equal(table.difference()?.desired.sets.size, 0);
      assert.equal(table.difference()?.current.sets.size, 1);
      table.markApplied();
      table.set("s1", ["ipv4_addr"], false).add("10.0.0.3");
      table.markSetDirty("s1");
      assert.equal(table.difference()?.desired.sets.size, 0);
      table.registerBaseChain({ ...base(), rules: [rule(inSet(address("src", 4), "s1"))] });
      table.renderPending();
      assert.deepEqual(elements(table.difference()?.desired), ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
      assert.equal(table.difference()?.current.sets.size, 0);
    });
  });
});
