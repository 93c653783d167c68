import assert from "node:assert/strict";
import { test } from "node:test";
import { UNCONFIRMED_ADDRESSES_ANNOTATION, type WorkloadEndpoint } from "@bulrush/model";
import { hostEndpoint, labelMap, networkSet, policy, tier, workload } from "../testing/fixtures.ts";
import { freshState, HOST, type KV, runSequence, update } from "../testing/harness.ts";
import { CalcGraph } from "./calc-graph.ts";

const ADDRESS = "10.0.0.1";
const CONFIG = { routeSource: "WorkloadIPs", vxlanEnabled: true } as const;
const annotations = labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "true" });

function pod(name: string, fields: Partial<WorkloadEndpoint> = {}, host: string = HOST): KV {
  return workload(
    name,
    { name: `cali${name}`, ipv4_nets: [`${ADDRESS}/32`], labels: labelMap({ name }), ...fields },
    host,
  );
}

function node(spec: object): KV {
  return {
    key: { type: "Resource", kind: "Node", namespace: "", name: "oak" },
    value: { apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name: "oak" }, spec },
  };
}

const BASE = [
  tier("default"),
  policy("p", { inbound_rules: [{ src_selector: "name == 'ghost'" }] }),
  pod("observer", { ipv4_nets: ["10.9.9.9/32"] }),
];

/**
 * Checks that each step's `actual` and `expected` datastore contents produce the same dataplane state, regardless of
 * update order.
 */
function assertEquivalent(...steps: readonly (readonly [actual: KV[], expected: KV[]])[]): void {
  const states = new Map<readonly KV[], KV[]>(steps.map(([actual, expected]) => [[...BASE, ...actual], expected]));
  runSequence(
    [...states.keys()],
    (state, actual) => assert.deepEqual(actual, freshState([...BASE, ...(states.get(state) ?? [])], CONFIG)),
    CONFIG,
  );
}

const GHOST = pod("ghost", { annotations }, "elm");
const CONFIRMED = pod("ghost", {}, "elm");
const LOCAL_GHOST = pod("ghost", { annotations });

for (const [title, holder] of Object.entries({
  "a local pod": pod("db"),
  "a remote pod": pod("db", {}, "oak"),
  "a host endpoint": hostEndpoint("eth0", { expected_ipv4_addrs: [ADDRESS] }, "oak"),
  "a node": node({ addresses: [{ address: ADDRESS, type: "InternalIP" }] }),
  "a tunnel": node({ ipv4VXLANTunnelAddr: ADDRESS }),
}))
  test(`ignores an annotated address while ${title} has it`, () => {
    assertEquivalent([[holder, GHOST], [holder]], [[GHOST], [CONFIRMED]], [[holder, LOCAL_GHOST], [holder]]);
  });

test("gives an address in two annotations to neither pod until a status confirms it", () => {
  const rival = pod("rival", { annotations });
  assertEquivalent([[GHOST], [CONFIRMED]], [[GHOST, rival], []], [[CONFIRMED, rival], [CONFIRMED]]);
});

test("compares IPv6 addresses by value", () => {
  const holder = pod("db", { ipv4_nets: [], ipv6_nets: ["fd00::1/128"] });
  assertEquivalent([[holder, pod("ghost", { annotations, ipv6_nets: ["FD00:0::1/128"] })], [holder]]);
});

test("does not let a network set displace an annotated address", () => {
  const set = networkSet("guest/set", [`${ADDRESS}/32`], {});
  assertEquivalent([[set, GHOST], [CONFIRMED]]);
});

test("ignores only the floating IP that another pod has", () => {
  const floating = (...addresses: string[]): KV =>
    pod("nat", { ipv4_nets: ["10.0.0.2/32"], ipv4_nat: addresses.map((ext_ip) => ({ ext_ip, int_ip: "10.0.0.2" })) });
  const both = floating(ADDRESS, "192.0.2.1");
  assertEquivalent(
    [[both], [both]],
    [
      [both, CONFIRMED],
      [floating("192.0.2.1"), CONFIRMED],
    ],
  );
});

test("reports each address and interface conflict once", () => {
  const reports: string[] = [];
  const graph = new CalcGraph({
    hostname: HOST,
    sink: () => {},
    onConflict: (conflict) => reports.push(`${conflict.workload} ${conflict.claim}`),
  });
  const twin = pod("twin", { name: "calidb", ipv4_nets: [] });
  for (const { key, value } of [pod("db", { annotations }), pod("db"), GHOST, GHOST, twin, twin]) {
    graph.onUpdates([update(key, value)]);
    graph.flush();
  }
  assert.deepEqual(reports, ["ghost 10.0.0.1/32", "twin calidb"]);
});

test("reports a duplicate status address once, but not an address that moves to another pod", () => {
  const reports: string[] = [];
  const graph = new CalcGraph({
    hostname: HOST,
    sink: () => {},
    onConflict: ({ workload: name, reason, isRoutine }) => reports.push(`${name} ${reason.split(" ")[0]} ${isRoutine}`),
  });
  const deleted = { key: pod("old").key, value: undefined };
  for (const batch of [[pod("old")], [pod("db"), deleted], [CONFIRMED], [CONFIRMED, pod("db")], [pod("twin")]]) {
    graph.onUpdates(batch.map(({ key, value }) => update(key, value)));
    graph.flush();
  }
  assert.deepEqual(reports, ["ghost db false", "twin db true"]);
});
