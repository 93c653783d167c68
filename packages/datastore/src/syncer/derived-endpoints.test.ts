import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { must, setOrDelete } from "@bulrush/base";
import { formatProblem, toItem } from "@bulrush/convert";
import { CALICO_V3, type HostEndpoint, type Resource } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import { errorEvent, harness, nameOf } from "../testing/syncer-harness.ts";

const KIND = "KubeControllersConfiguration";
const OPT_IN = "bulrush.io/auto-host-endpoints";
const MADE_BY_CALICO = { "projectcalico.org/created-by": "calico-kube-controllers" };

function calico(kind: string, name: string, spec: object, metadata: object = {}): Resource {
  return { apiVersion: CALICO_V3, kind, metadata: { name, ...metadata }, spec };
}

const choice = (value?: string): object => (value ? { annotations: { [OPT_IN]: value } } : {});
const information = (value?: string): Resource =>
  calico("ClusterInformation", "default", { datastoreReady: true }, choice(value));
const configuration = (fields: object = {}, value?: string, name = "default"): Resource =>
  calico(KIND, name, { controllers: { node: { hostEndpoint: { autoCreate: "Enabled", ...fields } } } }, choice(value));

function node(name: string, internal: readonly string[], metadata: object = {}, status: object = {}): Resource {
  const addresses = internal.map((address) => ({ type: "InternalIP", address }));
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { role: "worker" }, ...metadata },
    status: { addresses: [...addresses, { type: "ExternalIP", address: "203.0.113.1" }], ...status },
  };
}

const N1 = node("n1", ["192.0.2.1"]);
const HONORED = [information("Enabled"), configuration()];

async function start(t: TestContext, resources: readonly Resource[], listError?: "UNAUTHORIZED" | "NOT_FOUND") {
  const h = harness({ type: "felix" });
  let revision = 1;
  const itemOf = (resource: Resource): Item => ({ ...must(toItem(resource), "an item"), revision: String(++revision) });
  for (const [kind, items] of Map.groupBy(resources.map(itemOf), (item) => item.kind))
    h.driver.lists.set(kind, [{ pages: [items], revision: String(revision) }]);
  if (listError) h.driver.lists.set(KIND, [{ error: `DATASTORE_${listError}` }]);
  h.syncer.start();
  t.after(() => h.syncer.stop());
  await h.advance(1000);
  assert.equal(h.take().at(-1), "status in-sync");
  /** Applies an event, and returns the updates of host endpoints that it causes. */
  const send = async (type: "modified" | "deleted", resource: Resource): Promise<string[]> => {
    const item = itemOf(resource);
    const seen = h.batches.length;
    h.driver.stream(item.kind).emit({ type, item, revision: item.revision });
    await h.advance(1000);
    const updates = h.batches.slice(seen).flat();
    return updates.flatMap((update) => (update.key.type === "HostEndpoint" ? `${update.type} ${nameOf(update)}` : []));
  };
  const endpoints = (): Map<string, HostEndpoint> => {
    const found = new Map<string, HostEndpoint>();
    for (const { key, value } of h.batches.flat())
      if (key.type === "HostEndpoint") setOrDelete(found, key.endpoint, value as HostEndpoint | undefined);
    return found;
  };
  /** Returns each endpoint as "NAME INTERFACE ADDRESSES". */
  const summary = (): string[] =>
    [...endpoints()]
      .map(([id, it]) => [id, it.name || "-", ...it.expected_ipv4_addrs, ...it.expected_ipv6_addrs].join(" "))
      .sort();
  return { h, send, endpoints, summary, problems: () => h.syncer.problems().map(formatProblem).join("\n") };
}

test("a Node gets an endpoint with its labels, internal addresses and the default-allow profile", async (t) => {
  const labels = { role: "worker", "projectcalico.org/namespace": "shop" };
  const { h, endpoints } = await start(t, [...HONORED, node("n1", ["192.0.2.1", "2001:db8::1"], { labels })]);
  assert.deepEqual(Object.fromEntries(endpoints()), {
    "n1-auto-hep": {
      name: "*",
      expected_ipv4_addrs: ["192.0.2.1"],
      expected_ipv6_addrs: ["2001:db8::1"],
      labels: new Map(Object.entries({ role: "worker", ...MADE_BY_CALICO })),
      profile_ids: ["projectcalico-default-allow"],
    },
  });
  assert.ok(!h.batches.flat().some(({ key }) => key.type === "GlobalConfig"), "the settings are not in the stream");
});

test("templates select nodes, addresses and interfaces, and override labels", async (t) => {
  const interfaces = [{ name: "eth1", addresses: ["10.1.0.1"] }, { name: "eth2" }, { name: "wlan0" }, { name: "*" }];
  const annotations = { "projectcalico.org/Interfaces": JSON.stringify(interfaces) };
  const templates = [
    { generateName: "disk", interfaceCIDRs: ["10.1.0.0/16"], labels: { role: "disk" } },
    { generateName: "nic", interfacePattern: "^eth|\\*", nodeSelector: "role == 'worker'" },
    { generateName: "other", interfaceCIDRs: ["0.0.0.0/0"], nodeSelector: "role == 'other'" },
    { generateName: "invalid", interfaceCIDRs: ["0.0.0.0/0"], nodeSelector: "role ==" },
  ];
  const { endpoints, summary, problems } = await start(t, [
    information("Enabled"),
    configuration({ createDefaultHostEndpoint: "Disabled", templates }),
    node("n1", ["192.0.2.1", "10.1.0.1"], { annotations }),
    node("n2", ["192.0.2.2"]),
  ]);
  assert.deepEqual(summary(), [
    "n1-disk-auto-hep - 10.1.0.1",
    "n1-nic-eth1-auto-hep eth1 10.1.0.1",
    "n1-nic-eth2-auto-hep eth2",
  ]);
  assert.equal(endpoints().get("n1-disk-auto-hep")?.labels.get("role"), "disk");
  assert.match(problems(), /interfacePattern matches nothing on n2,/);
  assert.match(problems(), /"disk": interfaceCIDRs matches nothing on n2,/);
  assert.doesNotMatch(problems(), /"other"/);
  assert.match(problems(), /templates\[3\]\.nodeSelector/);
});

test("a name that would be too long is replaced by a hash", async (t) => {
  const { endpoints } = await start(t, [...HONORED, node("n".repeat(244), []), node("n".repeat(245), [])]);
  const [hashed = "", kept] = [...endpoints().keys()].sort((a, b) => a.length - b.length);
  assert.match(hashed, /^[a-z0-9]{30,43}-auto-hep$/);
  assert.equal(kept, `${"n".repeat(244)}-auto-hep`);
});

test("an automatic host endpoint has no address that its Node does not own", async (t) => {
  const annotations = { "projectcalico.org/Interfaces": '[{"name":"eth0","addresses":["192.0.2.1","198.51.100.7"]}]' };
  const { send, summary } = await start(t, [...HONORED, N1, node("n10", ["192.0.2.10", "192.0.2.1"], { annotations })]);
  assert.deepEqual(summary(), ["n1-auto-hep * 192.0.2.1", "n10-auto-hep * 192.0.2.10"]);
  await send("deleted", N1);
  assert.deepEqual(summary(), ["n10-auto-hep * 192.0.2.10 192.0.2.1"]);
});

test("a kubelet cannot annotate its way to a restricted label", async (t) => {
  const annotated = { "node-restriction.kubernetes.io/a": "1", "x.node-restriction.kubernetes.io/a": "1", rack: "r1" };
  const annotations = { "projectcalico.org/labels": JSON.stringify(annotated) };
  const labels = { "node-restriction.kubernetes.io/b": "1" };
  const { endpoints } = await start(t, [...HONORED, node("n1", ["192.0.2.1"], { annotations, labels })]);
  const expected = { ...labels, ...MADE_BY_CALICO, rack: "r1" };
  assert.deepEqual(endpoints().get("n1-auto-hep")?.labels, new Map(Object.entries(expected)));
});

test("a kubelet's status report sends no endpoint, and a new label does", async (t) => {
  const { send } = await start(t, [...HONORED, N1]);
  const conditions = [{ type: "Ready", status: "True", lastHeartbeatTime: "2026-02-02T00:00:00Z" }];
  assert.deepEqual(await send("modified", node("n1", ["192.0.2.1"], {}, { conditions })), []);
  assert.deepEqual(await send("modified", configuration()), []);
  assert.deepEqual(await send("modified", node("n1", ["192.0.2.1"], { labels: {} })), ["updated n1-auto-hep"]);
  assert.deepEqual(await send("modified", configuration({ autoCreate: "Disabled" })), ["deleted n1-auto-hep"]);
});

test("stored endpoints take over from automatic ones, and back, without a gap", async (t) => {
  const { send, summary } = await start(t, [...HONORED, N1]);
  const stored = (name: string, interfaceName: string, labels = {}): Resource =>
    calico("HostEndpoint", name, { node: "n1", interfaceName }, { labels });
  const sameName = stored("n1-auto-hep", "*", MADE_BY_CALICO);
  assert.deepEqual(await send("modified", sameName), ["updated n1-auto-hep"]);
  assert.deepEqual(summary(), ["n1-auto-hep *"]);
  assert.deepEqual(await send("deleted", sameName), ["updated n1-auto-hep"]);
  assert.deepEqual(summary(), ["n1-auto-hep * 192.0.2.1"]);
  for (const rival of [stored("x", "eth0", MADE_BY_CALICO), stored("x", "*")]) {
    assert.deepEqual(await send("modified", rival), ["new x", "deleted n1-auto-hep"]);
    assert.deepEqual(await send("deleted", rival), ["new n1-auto-hep", "deleted x"]);
  }
  assert.deepEqual(await send("modified", stored("x", "eth0")), ["new x"]);
});

for (const [recorded, chosen, outcome] of [
  [undefined, undefined, "reported"],
  ["Disabled", undefined, "reported"],
  ["Disabled", "Enabled", "honored"],
  ["Enabled", undefined, "honored"],
  ["Enabled", "Disabled", "ignored"],
] as const)
  test(`autoCreate is ${outcome} if the record is ${recorded} and the administrator's choice is ${chosen}`, async (t) => {
    const { endpoints, problems } = await start(t, [information(recorded), configuration({}, chosen), N1]);
    assert.equal(endpoints().size, outcome === "honored" ? 1 : 0);
    assert.match(
      problems(),
      outcome === "reported" ? /autoCreate: Ignored .* bulrush.io\/auto-host-endpoints=Enabled$/ : /^$/,
    );
  });

test("an opt-in adds the endpoints and ends the report", async (t) => {
  const { send, problems } = await start(t, [information(), configuration(), N1]);
  assert.deepEqual(await send("modified", configuration({}, "Enabled", "other")), []);
  assert.deepEqual(await send("modified", configuration({}, "Enabled")), ["new n1-auto-hep"]);
  assert.equal(problems(), "");
});

test("the syncer is in sync without the configuration's CRD", async (t) => {
  const { problems } = await start(t, [information("Enabled"), N1], "NOT_FOUND");
  assert.equal(problems(), "");
});

test("the syncer is in sync without the right to list the configuration, and says so", async (t) => {
  const { h, problems } = await start(t, [information("Enabled"), N1], "UNAUTHORIZED");
  assert.match(problems(), /Grant list and watch on kubecontrollersconfigurations/);
  h.driver.lists.delete(KIND);
  await h.advance(5000);
  assert.equal(problems(), "");
});

test("the endpoints stay when the right to list the configuration is withdrawn", async (t) => {
  const { h, summary, problems } = await start(t, [...HONORED, N1]);
  h.driver.lists.set(KIND, [{ error: "DATASTORE_UNAUTHORIZED" }]);
  h.driver.stream(KIND).emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(20_000);
  assert.equal(h.take().at(-1), "status in-sync");
  assert.deepEqual(summary(), ["n1-auto-hep * 192.0.2.1"]);
  assert.match(problems(), /Cannot be read/);
});

for (const typo of ["enabled", "true", "disabled"])
  test(`the value ${typo} counts as unset, and is reported`, async (t) => {
    const { send, summary, problems } = await start(t, [...HONORED, N1]);
    assert.deepEqual(await send("modified", configuration({}, typo)), []);
    assert.match(problems(), /auto-host-endpoints\]: Ignoring the value/);
    assert.deepEqual(await send("modified", configuration({ createDefaultHostEndpoint: typo })), []);
    assert.match(problems(), /createDefaultHostEndpoint: Ignoring the value/);
    assert.deepEqual(summary(), ["n1-auto-hep * 192.0.2.1"]);
    await send("modified", configuration({ autoCreate: typo }));
    assert.deepEqual(summary(), []);
    assert.match(problems(), /autoCreate: .*"Enabled", "Disabled"/);
  });

test("a misspelled opt-in does not opt in", async (t) => {
  const { summary, problems } = await start(t, [information("Disabled"), configuration({}, "enabled"), N1]);
  assert.deepEqual(summary(), []);
  assert.match(problems(), /Ignoring the value.*\n.*Ignored until you opt in/);
});

test("a template that matches only an interface whose address the Node does not own is reported", async (t) => {
  const annotations = { "projectcalico.org/Interfaces": '[{"name":"eth1","addresses":["10.1.0.1"]}]' };
  const templates = [{ generateName: "disk", interfaceCIDRs: ["10.1.0.0/16"] }];
  const { send, problems } = await start(t, [
    information("Enabled"),
    configuration({ templates }),
    node("n1", ["192.0.2.1"], { annotations }),
  ]);
  assert.match(problems(), /interfaceCIDRs matches nothing on n1,.*Create a HostEndpoint/);
  await send("modified", node("n1", ["192.0.2.1", "10.1.0.1"], { annotations }));
  assert.equal(problems(), "");
});

const nodeOfYear = (year: number, address: string, status: object = {}): Resource =>
  node(`y${year}`, [address], { creationTimestamp: `${year}-01-01T00:00:00Z` }, status);

test("a shared address goes to the endpoint of the oldest live Node", async (t) => {
  const old = nodeOfYear(2020, "192.0.2.1");
  const { send, summary } = await start(t, [...HONORED, nodeOfYear(2021, "192.0.2.1"), old]);
  const withOld = ["y2020-auto-hep * 192.0.2.1", "y2021-auto-hep *"];
  assert.deepEqual(summary(), withOld);
  await send("modified", nodeOfYear(2020, "192.0.2.1", { conditions: [{ type: "Ready", status: "Unknown" }] }));
  assert.deepEqual(summary(), ["y2020-auto-hep *", "y2021-auto-hep * 192.0.2.1"]);
  await send("modified", old);
  assert.deepEqual(summary(), withOld);
  await send("modified", nodeOfYear(2020, "192.0.2.2"));
  assert.deepEqual(summary(), ["y2020-auto-hep * 192.0.2.2", "y2021-auto-hep * 192.0.2.1"]);
  await send("modified", old);
  await send("deleted", old);
  assert.deepEqual(summary(), ["y2021-auto-hep * 192.0.2.1"]);
});

test("an older Node cannot remove an endpoint that is found by its address", async (t) => {
  const templates = [{ generateName: "lan", interfaceCIDRs: ["192.0.2.0/24"] }];
  const { summary } = await start(t, [
    information("Enabled"),
    configuration({ createDefaultHostEndpoint: "Disabled", templates }),
    nodeOfYear(2020, "192.0.2.1"),
    nodeOfYear(2021, "192.0.2.1"),
  ]);
  assert.ok(summary().includes("y2021-lan-auto-hep - 192.0.2.1"));
});

test("a live Node that loses a secondary address to an older one is reported", async (t) => {
  const older = node("older", ["192.0.2.1", "10.1.0.2"], { creationTimestamp: "2020-01-01T00:00:00Z" });
  const newer = (status: object = {}): Resource =>
    node("newer", ["192.0.2.2", "10.1.0.2"], { creationTimestamp: "2021-01-01T00:00:00Z" }, status);
  const { send, problems } = await start(t, [...HONORED, newer()]);
  assert.equal(problems(), "");
  await send("modified", older);
  assert.match(problems(), /Rules match 10\.1\.0\.2 of newer by the labels of an older Node/);
  await send("modified", newer({ conditions: [{ type: "Ready", status: "Unknown" }] }));
  assert.equal(problems(), "", "a replaced machine, and the shared external address, are normal");
  await send("modified", newer());
  await send("modified", configuration({}, "Disabled"));
  assert.equal(problems(), "");
});
