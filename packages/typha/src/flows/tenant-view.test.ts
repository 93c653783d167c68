import assert from "node:assert/strict";
import { test } from "node:test";
import { type FlowQuery, matchesQuery, peerName } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import type { FlowAccess } from "./flow-access.ts";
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
const GAP = { kind: "no-answer", node: "secret", fromMs: 1, toMs: 2, message: "secret" } as const;
const ACCESS: FlowAccess = {
  canRead: async (_, namespace) => namespace === "shop",
  query: async (query) => ({
    ...testRecord(FLOWS.filter((flow) => matchesQuery(flow, query))),
    gaps: [GAP, { ...GAP, namespace: "secret" }],
  }),
};
const read = (query: FlowQuery) => queryAs({ username: "alice" }, query, ACCESS, async () => {});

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
    const [egress, ingress] = visibleFlows(flows, new Set(["shop"]));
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
    const [seen] = visibleFlows([flow], new Set(["shop"]));
    const expected = isShown ? [name, "a.example"] : [undefined, undefined];
    assert.deepEqual([seen?.service?.name, seen?.domain], expected, `${name} at ${destination}`);
  }
});

test("a user who may read all flows gets them unchanged, and a ServiceAccount gets those of its namespace", async () => {
  const admin = { ...ACCESS, canRead: async () => true };
  assert.deepEqual((await queryAs({ username: "admin" }, {}, admin, async () => {})).flows, FLOWS);
  const account = { username: "system:serviceaccount:shop:default" };
  assert.deepEqual(await queryAs(account, {}, ACCESS, async () => {}), await read({}));
});

test("a filter does not reveal whether a hidden name exists", async () => {
  for (const workload of ["secret-1", "bank/secret-1", "secret.bank.svc"])
    assert.deepEqual(await read({ workload, limit: 0 }), await read({ workload: "absent", limit: 0 }));
});

test("a small limit does not reveal by truncation how many hidden flows match", async () => {
  const limited: FlowAccess = {
    ...ACCESS,
    async query(query) {
      const matching = FLOWS.filter((flow) => matchesQuery(flow, query));
      const gaps = matching.length > (query.limit ?? Infinity) ? [{ ...GAP, kind: "truncated" } as const] : [];
      return { ...testRecord(matching.slice(0, query.limit)), gaps };
    },
  };
  const guess = (workload: string) => queryAs({ username: "alice" }, { workload, limit: 1 }, limited, async () => {});
  assert.deepEqual(await guess("bank/secret-1"), await guess("bank/absent"));
});

test("a query without namespaces is refused if there are too many to authorize", async () => {
  const flows = Array.from({ length: 300 }, (_, id) => testFlow(testPeer(`ns-${id}/web`), WEB));
  const access = { ...ACCESS, query: async () => testRecord(flows) };
  for (const query of [{}, { namespaces: [] }])
    await assert.rejects(
      queryAs({ username: "alice" }, query, access, async () => {}),
      /name a namespace/,
    );
});

test("a forbidden namespace is an error that names it", async () => {
  await assert.rejects(read({ namespaces: ["shop", "bank"] }), { statusCode: 403, message: /alice .*"bank"/ });
});

test("a ServiceAccount without permissions, whose token any pod can get, causes no query of the nodes", async () => {
  const access = { ...ACCESS, query: () => assert.fail("The nodes were queried") };
  const user = { username: "system:serviceaccount:guest:default" };
  for (const query of [{}, { namespaces: [] }])
    await assert.rejects(
      queryAs(user, query, access, async () => {}),
      { statusCode: 403 },
    );
});
