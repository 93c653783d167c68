import assert from "node:assert/strict";
import { test } from "node:test";
import { type FlowQuery, type FlowRecord, matchesQuery, peerName } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { queryAs, visibleFlows } from "./tenant-view.ts";

const WEB = testPeer("shop/web");
const NAMES = {
  service: { name: "bank/secret", address: "10.96.0.1" },
  domain: "secret.bank.svc",
  domainReason: "secret",
};
const FLOWS = [
  testFlow(WEB, testPeer("bank/secret-1"), NAMES),
  testFlow(WEB, testPeer("bank/secret-2")),
  testFlow(WEB, { kind: "external", name: "203.0.113.1", address: "203.0.113.1" }, NAMES),
  testFlow(WEB, { ...testPeer("kube-system/coredns"), labels: { "k8s-app": "kube-dns" } }),
  testFlow(WEB, testPeer("bank/secret-1"), { direction: "ingress" }),
  testFlow({ kind: "node", name: "secret", address: "10.1.0.1" }, WEB),
];
const GAP = { kind: "lost-events", node: "secret", fromMs: 1, toMs: 2, message: "secret" } as const;
const TENANT = { canReadFlows: async (_: object, namespace?: string) => namespace === "shop" };
const ALICE = { username: "alice" };

/** A record that returns more than it is asked for. */
async function readAll(query: FlowQuery): Promise<FlowRecord> {
  const matching = FLOWS.filter((flow) => matchesQuery(flow, query));
  const truncated = matching.length > (query.limit ?? Infinity) ? [{ ...GAP, kind: "truncated" } as const] : [];
  return {
    ...testRecord(matching.slice(0, query.limit)),
    gaps: [GAP, { ...GAP, namespace: "secret" }, ...truncated],
    coverage: ["shop", "secret"].map((namespace) => ({ namespace, fromMs: 0, runningMs: 1, observedMs: 1 })),
  };
}
const read = (query: FlowQuery) => queryAs(ALICE, { namespaces: ["shop"], ...query }, TENANT, readAll, 0);

test("a tenant sees the flows of its own pods, and no name in another namespace", async () => {
  const record = await read({});
  assert.deepEqual(
    record.flows.map(({ destination, count }) => `${peerName(destination)} ${count}`),
    ["bank/* 2", "203.0.113.1 1", "kube-system/coredns 1"],
  );
  assert.equal(record.gaps.length, 1);
  assert.doesNotMatch(JSON.stringify(record), /secret/);
});

test("of the pods in other namespaces, a tenant sees only the cluster's DNS server", () => {
  for (const [id, labels, isShown] of [
    ["kube-system/coredns", { "k8s-app": "kube-dns" }, true],
    ["bank/coredns", { "k8s-app": "kube-dns" }, false],
    ["kube-system2/coredns", { "k8s-app": "kube-dns" }, false],
    ["kube-system/autoscaler", { "k8s-app": "kube-dns-autoscaler" }, false],
    ["kube-system/coredns", { app: "kube-dns" }, false],
    ["shop/db", {}, true],
    ["shop2/db", {}, false],
    ["sho/db", {}, false],
  ] as const) {
    const peer = { ...testPeer(id), labels };
    const expected = isShown ? peer : { kind: "hidden", name: "", namespace: peer.namespace, address: "" };
    const flows = [testFlow(WEB, peer), testFlow(peer, WEB, { direction: "ingress" })];
    const [egress, ingress] = visibleFlows(flows, new Set(["shop"]), 0);
    assert.deepEqual([egress?.destination, ingress?.source], [expected, expected], id);
  }
});

test("a flow names a Service or domain only if the tenant may know the Service and the destination", () => {
  for (const [name, destination, isShown] of [
    [undefined, "203.0.113.1", true],
    ["shop/db", "shop/db", true],
    ["default/kubernetes", "192.0.2.1", true],
    ["kube-system/kube-dns", "192.0.2.1", true],
    ["default/kubernetes2", "192.0.2.1", false],
    ["shop2/db", "shop/db", false],
    ["bank/shop", "shop/db", false],
    ["shop/db", "bank/db", false],
    [undefined, "bank/db", false],
  ] as const) {
    const flow = testFlow(WEB, testPeer(destination), {
      domain: "a.example",
      ...(name && { service: { name, address: "10.96.0.1" } }),
    });
    const [seen] = visibleFlows([flow], new Set(["shop"]), 0);
    const expected = isShown ? [name, "a.example"] : [undefined, undefined];
    assert.deepEqual([seen?.service?.name, seen?.domain], expected, `${name} at ${destination}`);
  }
});

test("a user who may read all flows gets them unchanged, and a ServiceAccount gets those of its namespace", async () => {
  assert.deepEqual(
    (await queryAs({ username: "admin" }, {}, { canReadFlows: async () => true }, readAll, 0)).flows,
    FLOWS,
  );
  assert.deepEqual(
    await queryAs({ username: "system:serviceaccount:shop:default" }, {}, TENANT, readAll, 0),
    await read({}),
  );
});

test("a filter does not reveal whether a hidden name exists, not even by truncation", async () => {
  for (const workload of ["secret-1", "bank/secret-1", "secret.bank.svc"])
    for (const limit of [0, 1, 100])
      assert.deepEqual(await read({ workload, limit }), await read({ workload: "absent", limit }));
  assert.equal((await read({ workload: "kube-system/coredns" })).flows.length, 1);
});

test("a tenant's query reads only the namespaces that were authorized", async () => {
  await queryAs(
    { username: "system:serviceaccount:shop:default" },
    { workload: "none" },
    TENANT,
    (query, readable) => {
      assert.deepEqual([query.namespaces, readable], [["shop"], new Set(["shop"])]);
      return readAll(query);
    },
    0,
  );
});

test("a query that is not authorized is refused before the record is read", async () => {
  const guest = { username: "system:serviceaccount:guest:default" };
  for (const [user, query, message] of [
    [ALICE, {}, /name a namespace/],
    [ALICE, { namespaces: [] }, /name a namespace/],
    [ALICE, { namespaces: ["shop", "bank"] }, /alice .*"bank"/],
    [ALICE, { namespaces: [""] }, /namespace ""/],
    [guest, {}, /"guest"/],
    [guest, { namespaces: [] }, /"guest"/],
  ] as const)
    await assert.rejects(
      queryAs(user, query, TENANT, () => assert.fail("The record was read"), 0),
      { statusCode: 403, message },
    );
});

test("a denial reveals neither a hidden peer's labels nor today's verdict for them", () => {
  const own = { kind: "policy", message: "NetworkPolicy shop/web was updated" } as const;
  const changes = [own, { kind: "labels", side: "destination", message: "secret" } as const];
  const denial = { state: "fixed", startMs: 0, lastMs: 0, policyVerdict: "allow", changes } as const;
  const flows = ["bank/db", "shop/db"].map((id) => testFlow(WEB, testPeer(id), { denial }));
  const [hidden, visible] = visibleFlows(flows, new Set(["shop"]), 60_000);
  assert.deepEqual(hidden?.denial, { ...denial, state: "ongoing", policyVerdict: "unknown", changes: [own] });
  assert.deepEqual(visible?.denial, denial);
});
