import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { WorkloadEndpoint } from "@bulrush/model";
import type { AddressChange } from "@bulrush/proto";
import { labelMap, peerGroup, scope, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV, type State } from "../testing/harness.ts";
import { AddressReleases } from "./address-releases.ts";

const [X, Y, X6] = ["10.65.0.1", "10.65.0.2", "fd65::1"];

function pod(name: string, address: string, fields: Partial<WorkloadEndpoint> = {}, host = "far"): KV {
  return workload(name, { name: `cali${name}`, ipv4_nets: [`${address}/32`], uid_hash: 2 ** 32 - 1, ...fields }, host);
}

function start(state: State): GraphHarness {
  const harness = new GraphHarness();
  harness.setState(state);
  harness.inSync();
  return harness;
}

/** Flushes, and returns the released and the reassigned addresses. */
function flush(harness: GraphHarness): (readonly string[])[] {
  harness.flush();
  return harness.messages.flatMap((sent) =>
    sent.msg === "AddressesReleased" ? [sent.addresses, sent.reassigned] : [],
  );
}

describe("released addresses", () => {
  const A = pod("a", X);
  const CASES: readonly (readonly [title: string, before: State, batch: readonly State[], expected: string[][]])[] = [
    ["a deleted pod", [pod("a", X, { ipv6_nets: ["fd65:0::1/128"] })], [[]], [[X, X6], []]],
    ["a deleted local pod", [pod("a", X, {}, HOST)], [[]], [[X], []]],
    ["a pod that loses its address", [A], [[pod("a", X, { ipv4_nets: [] })]], [[X], []]],
    ["a changed address", [A], [[pod("a", Y)]], [[X], []]],
    ["a new UID", [A], [[pod("a", X, { uid_hash: 2 })]], [[X], [X]]],
    ["an address that moves to another pod", [A], [[pod("b", X)]], [[X], [X]]],
    ["an address that another pod already has", [A, pod("b", X)], [[pod("b", X)]], [[X], [X]]],
    ["an address that returns after another pod had it", [A], [[pod("b", X)], [A]], [[X], [X]]],
    ["a label change", [A], [[pod("a", X, { labels: labelMap({ app: "x" }) })]], []],
    ["an added address", [A], [[pod("a", X, { ipv6_nets: [`${X6}/128`] })]], []],
    ["a pod that is sent again after its deletion", [A], [[], [A]], []],
    ["a pod whose UID becomes known", [workload("a", { ipv4_nets: [`${X}/32`] }, "far")], [[A]], []],
  ];
  for (const [title, before, batch, expected] of CASES) {
    it(`reports ${expected.length === 0 ? "nothing for " : ""}${title}`, () => {
      const harness = start(before);
      assert.deepEqual(flush(harness), []);
      for (const state of batch) harness.setState(state);
      assert.deepEqual(flush(harness), expected);
      assert.deepEqual(flush(harness), []);
    });

    it(`reports the same for ${title} if the graph is replaced before its flush`, () => {
      const old = start(before);
      flush(old);
      for (const state of batch) old.setState(state);
      const next = start(batch.at(-1) ?? []);
      next.graph.inheritAddressHolders(old.graph.addressHolders());
      assert.deepEqual(flush(next), expected);
    });
  }

  it("reports the next owner of a released address once", () => {
    const harness = start([A]);
    harness.setState([]);
    flush(harness);
    harness.setState([pod("b", X)]);
    assert.deepEqual(flush(harness), [[], [X]]);
    harness.setState([pod("b", X, { labels: labelMap({ app: "x" }) })]);
    assert.deepEqual(flush(harness), []);
  });
});

describe("released addresses on a scoped stream", () => {
  const LOCAL = [pod("a", X, {}, HOST)];
  const ASSIGNED = { address: X, isOwned: true };
  const by = (releasedBy: string, isOwned = false): AddressChange => ({ address: X, isOwned, releasedBy });
  const CASES: readonly (readonly [string, before: State, after: State, AddressChange[], expected: string[][]])[] = [
    ["remote endpoints that leave the stream", [pod("a", X), pod("b", X), pod("c", Y)], [], [], []],
    ["a deleted peer group", [peerGroup("g", [`${X}/32`])], [], [], []],
    ["a local pod that shared its address", [pod("b", X), ...LOCAL], [], [], [[X], []]],
    ["a remote release", [], [], [by("far")], [[X], []]],
    ["a remote handover", [], [], [by("far", true)], [[X], [X]]],
    ["a release and then an assignment", [], [], [by("far"), ASSIGNED], [[X], [X]]],
    ["an assignment and then a release", [], [], [ASSIGNED, by("far")], [[X], []]],
    ["a remote release of a local pod's address", LOCAL, LOCAL, [by("far"), by("")], [[X], [X]]],
    ["the echo of a local release", [], [], [by(HOST)], []],
    ["the echo of a local handover", LOCAL, LOCAL, [by(HOST, true)], []],
    ["a handover from this host to another", LOCAL, [], [by(HOST, true)], [[X], [X]]],
    ["a release by an unknown node", [], [], [by("")], [[X], []]],
    ["an unknown node's release of a local pod's address", LOCAL, LOCAL, [by("", true)], []],
    ["a remote assignment", [], [], [ASSIGNED], [[], [X]]],
    ["a local assignment", [], LOCAL, [ASSIGNED], []],
    ["a malformed address", [], [], [{ ...by("far"), address: "x" }], []],
  ];
  for (const [title, before, after, changes, expected] of CASES)
    it(`reports ${expected.length === 0 ? "nothing for " : ""}${title}, also in a graph that replaces it`, () => {
      const harness = start(before);
      flush(harness);
      harness.setState([...after, scope()]);
      const next = start([...after, scope()]);
      for (const { graph } of [harness, next]) graph.onAddressChanges(changes);
      next.graph.inheritAddressHolders(harness.graph.addressHolders());
      assert.deepEqual([flush(harness), flush(next), flush(harness)], [expected, expected, []]);
    });

  it("reports once that Typha's history is incomplete", () => {
    const releases = new AddressReleases(HOST, () => undefined);
    releases.onReported({ address: "*", isOwned: true });
    assert.deepEqual([releases.flush(true)?.isIncomplete, releases.flush(true)], [true, undefined]);
  });

  it("reports a local pod as the next owner of an address that another host released", () => {
    const harness = start([scope()]);
    harness.graph.onAddressChanges([by("far")]);
    flush(harness);
    harness.setState([scope(), ...LOCAL]);
    assert.deepEqual(flush(harness), [[], [X]]);
  });
});
