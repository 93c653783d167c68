import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Key, UNCONFIRMED_ADDRESSES_ANNOTATION, type Update } from "@bulrush/model";
import { type NameLookup, peerName } from "@bulrush/proto/flows";
import { AddressHistory } from "./address-history.ts";

const IP = "10.0.1.5";
const ms = (seconds: number): number => 1_000_000_000 + seconds * 1000;

function update(key: Key, value: unknown): Update {
  return { key, path: formatKey(key), value: value as Update["value"], revision: "", type: "unknown" };
}

function resource(
  kind: "Node" | "KubernetesService" | "Profile",
  namespace: string,
  name: string,
  body: object,
): Update {
  return update({ type: "Resource", kind, namespace, name }, { kind, metadata: { namespace, name }, ...body });
}

function pod(
  name: string,
  created: number,
  address?: string,
  { unconfirmed = address ? "" : "true", app = name, node = "elm" } = {},
): Update {
  const key = {
    type: "WorkloadEndpoint",
    hostname: node,
    orchestrator: "k8s",
    workload: `shop/${name}-1`,
    endpoint: "eth0",
  } as const;
  const value = {
    ipv4_nets: address ? [`${address}/32`] : [],
    ipv6_nets: [],
    generate_name: `${name}-`,
    labels: new Map(Object.entries({ app, "projectcalico.org/namespace": "shop" })),
    annotations: new Map(unconfirmed ? [[UNCONFIRMED_ADDRESSES_ANNOTATION, unconfirmed]] : []),
  };
  return { ...update(key, value), createdAtMs: ms(created) };
}

const deleted = ({ key }: Update): Update => update(key, undefined);

/** Starts a history at second 0. `at` moves the clock and applies updates. */
function setUp(...initial: Update[]) {
  let now = 0;
  const history = new AddressHistory({ nowMs: () => ms(now) });
  const spec = { bgp: { ipv4Address: "192.168.0.1/24" }, ipv4VXLANTunnelAddr: "10.0.1.0" };
  const status = { podCIDRs: ["10.0.1.0/24"], podNetworkAddresses: ["10.0.1.1"] };
  history.onUpdates([resource("Node", "", "elm", { spec, status }), ...initial]);
  history.onStatusUpdated("in-sync");
  const at = (second: number, ...updates: Update[]): void => {
    now = second;
    history.onUpdates(updates);
  };
  const lookUp = (second: number, lookup: Partial<NameLookup> = {}, node = "elm") =>
    history.lookUp({ address: IP, fromMs: ms(second), toMs: ms(second), ...lookup }, node);
  const name = (...args: Parameters<typeof lookUp>): string => {
    const peer = lookUp(...args)?.peer;
    if (peer === undefined) return "pending";
    return peer.name === peer.address ? peer.kind : peerName(peer);
  };
  return { at, lookUp, name };
}

test("a reused address never gets the old pod's name, however late its deletion and the new address arrive", () => {
  for (let deletion = 0; deletion < 40; deletion++)
    for (let report = 11; report < 40; report++) {
      // The new pod is created at second 10, and sends at second 11.
      const old = { ...pod("old", -100, IP), isTerminating: true };
      const { at, name } = setUp(old);
      for (let second = 0; second < 45; second++) {
        at(second);
        if (second === 10) at(second, pod("new", 10));
        if (second === deletion) at(second, deleted(old));
        if (second === report) at(second, pod("new", 10, IP));
        assert.notEqual(name(11), "shop/old", `deletion at ${deletion}, report at ${report}, lookup at ${second}`);
      }
      // A flow within a second after the deletion may still be the old pod's.
      assert.deepEqual([name(0), name(11), name(41)], ["shop/old", deletion < 10 ? "shop/new" : "unknown", "shop/new"]);
    }
});

test("a pod that finishes before its status has an address names its flows for 15 minutes", () => {
  const { at, name } = setUp();
  at(1, pod("job", 1));
  at(6);
  assert.equal(name(2), "pending");
  at(7, { ...deleted(pod("job", 1)), finalAddresses: [IP] });
  at(60);
  assert.deepEqual([name(0), name(2), name(8)], ["unknown", "shop/job", "unknown"]);
  at(1000);
  assert.equal(name(2), "unknown");
});

test("after a restart, a pod names earlier flows only from its creation on", () => {
  const { name } = setUp(pod("web", -30, IP));
  assert.deepEqual([name(-40), name(-20), name(-20, { fromMs: ms(-40) })], ["unknown", "shop/web", "unknown"]);
});

test("annotations and the last status of another node's pod name nothing, but an early address does", () => {
  const thief = pod("thief", -9, "10.0.1.6", { unconfirmed: "true", node: "oak" });
  const { at, name } = setUp(pod("web", -9, IP, { unconfirmed: "early" }), thief);
  at(30, { ...deleted(thief), finalAddresses: [IP, "203.0.113.1"] });
  const names = [IP, "10.0.1.6", "203.0.113.1"].map((address) => name(1, { address }));
  assert.deepEqual(names, ["shop/web", "unknown", "external"]);
});

test("a peer has the labels of the flow's time", () => {
  const labelsToApply = { "pcns.team": "a", "pcns.projectcalico.org/name": "shop" };
  const { at, lookUp } = setUp(pod("web", -9, IP), resource("Profile", "", "kns.shop", { spec: { labelsToApply } }));
  at(10, pod("web", -9, IP, { app: "debug" }));
  at(30);
  assert.deepEqual([lookUp(5)?.peer?.labels, lookUp(15)?.peer?.labels], [{ app: "web" }, { app: "debug" }]);
  assert.deepEqual(lookUp(5)?.peer?.namespaceLabels, { team: "a" });
});

test("only a pod's own node can look it up by name, even if it never had an address", () => {
  const { at, name } = setUp(pod("job", 0));
  at(5, deleted(pod("job", 0)));
  assert.deepEqual(
    ["elm", "oak"].map((node) => name(1, { pod: "shop/job-1" }, node)),
    ["shop/job", "unknown"],
  );
});

test("nodes and Services are named by all their addresses, and an external IP takes no other Service's", () => {
  const ports = [{ port: 80, nodePort: 30_080 }];
  const status = { loadBalancer: { ingress: [{ ip: "203.0.113.9" }] } };
  const { lookUp, name } = setUp(
    resource("KubernetesService", "shop", "web", { spec: { clusterIP: "10.96.0.5", ports }, status }),
    resource("KubernetesService", "evil", "copy", { spec: { externalIPs: ["10.96.0.5"], ports: [{ port: 80 }] } }),
  );
  for (const address of ["192.168.0.1", "10.0.1.0", "10.0.1.1"]) assert.equal(name(-5, { address }), "node:elm");
  for (const [address, port] of Object.entries({ "10.96.0.5": 80, "203.0.113.9": 80, "192.168.0.1": 30_080 })) {
    assert.deepEqual(lookUp(-5, { address, service: { protocol: "tcp", port } }), { service: "shop/web" });
    assert.deepEqual(lookUp(-5, { address, service: { protocol: "udp", port } }), {});
  }
});

test("a lookup that was delayed on its way does not give the old pod's flow to the new one", () => {
  const old = pod("old", -100, IP);
  const { at, lookUp } = setUp(old);
  at(10, deleted(old), pod("new", 10, IP));
  at(20);
  assert.deepEqual(
    [10.5, 12].map((second) => lookUp(second)?.peer?.name),
    [IP, "new"],
  );
});
