import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UNCONFIRMED_ADDRESSES_ANNOTATION, type WorkloadEndpoint } from "@bulrush/model";
import type { AddressNotice } from "@bulrush/proto";
import { labelMap, peerGroup, scope, workload } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV, type State } from "../testing/harness.ts";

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

/** Flushes, and returns each address of the messages with the name of its list. */
function flush(harness: GraphHarness): string[] {
  harness.flush();
  const named = (lists: Record<string, readonly string[]>): string[] =>
    Object.entries(lists).flatMap(([name, addresses]) => addresses.map((address) => `${name} ${address}`));
  return harness.messages.flatMap((sent) => {
    if (sent.msg === "AddressesReleased") return named({ released: sent.addresses, reassigned: sent.reassigned });
    return sent.msg === "AddressNotices" ? named({ owned: sent.owned, vacant: sent.vacant }) : [];
  });
}

const [RELEASED, REASSIGNED, OWNED, VACANT] = [`released ${X}`, `reassigned ${X}`, `owned ${X}`, `vacant ${X}`];
const LOCAL = [pod("a", X, {}, HOST)];

describe("address changes without a scope", () => {
  const A = pod("a", X);
  const noAddress = { ipv4_nets: [], annotations: labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "true" }) };
  const EMPTY = pod("a", X, noAddress);
  const CASES: readonly (readonly [title: string, before: State, batch: readonly State[], expected: string[]])[] = [
    ["a deleted pod", [pod("a", X, { ipv6_nets: ["fd65:0::1/128"] })], [[]], [VACANT, `vacant ${X6}`]],
    ["a deleted local pod", LOCAL, [[]], [RELEASED]],
    ["a replaced local pod", LOCAL, [[pod("a", X, { uid_hash: 2 }, HOST)]], [RELEASED, REASSIGNED]],
    ["a local pod's address that moves to another host", LOCAL, [[A]], [RELEASED, REASSIGNED]],
    ["an endpoint that loses its address", [A], [[pod("a", X, { ipv4_nets: [] })]], [VACANT]],
    ["a changed address", [A], [[pod("a", Y)]], [`owned ${Y}`, VACANT]],
    ["a new UID", [A], [[pod("a", X, { uid_hash: 2 })]], [OWNED]],
    ["a new UID without an address", [A], [[pod("a", X, { ...noAddress, uid_hash: 2 })]], [VACANT]],
    ["an address that moves to another pod", [A], [[pod("b", X)]], [OWNED]],
    ["an address that another pod already has", [A, pod("b", X)], [[pod("b", X)]], [OWNED]],
    ["an address that returns after another pod had it", [A], [[pod("b", X)], [A]], [OWNED]],
    ["an empty status", [A], [[EMPTY]], []],
    ["a label change", [A], [[pod("a", X, { labels: labelMap({ app: "x" }) })]], []],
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
      next.graph.inheritAddressOwners(old.graph.addressOwners());
      assert.deepEqual(flush(next), expected);
    });
  }

  for (const [title, state, expected] of [
    ["the address returns", [A], []],
    ["the pod is deleted", [], [VACANT]],
    ["another pod gets the address", [EMPTY, pod("b", X)], [OWNED]],
  ] as const)
    it(`settles an empty status when ${title}`, () => {
      const harness = start([A]);
      harness.setState([EMPTY]);
      flush(harness);
      harness.setState(state);
      assert.deepEqual(flush(harness), expected);
    });

  it("reports the addresses that a remote pod gains, whose earlier owner this graph may never have seen", () => {
    const harness = start([]);
    flush(harness);
    harness.setState([A]);
    assert.deepEqual(flush(harness), [OWNED]);
    harness.setState([pod("a", X, { ipv6_nets: [`${X6}/128`] })]);
    assert.deepEqual(flush(harness), [`owned ${X6}`]);
  });

  it("reports the next owner of a released address once", () => {
    const harness = start([A]);
    harness.setState([]);
    flush(harness);
    harness.setState([pod("b", X)]);
    assert.deepEqual(flush(harness), [OWNED]);
    harness.setState([pod("b", X, { labels: labelMap({ app: "x" }) })]);
    assert.deepEqual(flush(harness), []);
  });
});

describe("address changes on a scoped stream", () => {
  const ASSIGNED = { address: X, isOwned: true };
  const by = (releasedBy: string): AddressNotice => ({ address: X, isOwned: false, releasedBy });
  const CASES: readonly (readonly [string, before: State, after: State, AddressNotice[], expected: string[]])[] = [
    ["remote endpoints that leave the stream", [pod("a", X), pod("b", X), pod("c", Y)], [], [], []],
    ["a deleted peer group", [peerGroup("g", [`${X}/32`])], [], [], []],
    ["a local pod that shared its address", [pod("b", X), ...LOCAL], [], [], [RELEASED]],
    ["a remote deletion", [], [], [by("far")], [VACANT]],
    ["a remote assignment", [], [], [ASSIGNED], [OWNED]],
    ["a deletion and then an assignment", [], [], [by("far"), ASSIGNED], [OWNED]],
    ["an assignment and then a deletion", [], [], [ASSIGNED, by("far")], [VACANT]],
    ["a remote deletion whose address a local pod has", LOCAL, LOCAL, [by("far")], [OWNED]],
    ["the echo of a local release", [], [], [by(HOST)], []],
    ["an address that moves from this host to another", LOCAL, [], [ASSIGNED], [RELEASED, OWNED]],
    ["a malformed address", [], [], [{ ...by("far"), address: "*" }], []],
  ];
  for (const [title, before, after, notices, expected] of CASES)
    it(`reports ${expected.length === 0 ? "nothing for " : ""}${title}, also in a graph that replaces it`, () => {
      const harness = start(before);
      flush(harness);
      harness.setState([...after, scope()]);
      const next = start([...after, scope()]);
      for (const { graph } of [harness, next]) graph.onAddressNotices(notices);
      next.graph.inheritAddressOwners(harness.graph.addressOwners());
      assert.deepEqual([flush(harness), flush(next), flush(harness)], [expected, expected, []]);
    });

  it("ignores notices while the cluster has no policy", () => {
    const harness = start([{ ...scope(), value: { namespaces: [], clusterHasNoPolicy: true } }]);
    harness.graph.onAddressNotices([by("far")]);
    assert.deepEqual(flush(harness), []);
  });

  it("reports a local pod as the next owner of an address that this host released", () => {
    const harness = start([scope(), ...LOCAL]);
    harness.setState([scope()]);
    flush(harness);
    harness.setState([scope(), pod("b", X, {}, HOST)]);
    assert.deepEqual(flush(harness), [REASSIGNED]);
  });
});
