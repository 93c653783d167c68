import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UNCONFIRMED_ADDRESSES_ANNOTATION } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../../testing/messages.ts";
import { REUSE_DELAY_MS } from "./bindings.ts";

const POD = workload("a", { ipv4_nets: ["10.65.0.2/32"] });

function addVeth(host: FakeHost, index: number): void {
  const link = {
    index,
    name: `veth${index}`,
    kind: "veth",
    parentNamespaceId: 0,
    up: true,
    running: true,
    flags: 0,
    mtu: 1500,
  };
  const route = { destination: "10.65.0.2/32", device: index };
  host.routes.putRoute(route);
  host.routes.emit({ kind: "link", link }, { kind: "route", route });
}

function hasPolicy(host: FakeHost, veth: string): boolean {
  return host.table()?.maps.get("filter-cali-from-wl-dispatch")?.elements.has(veth) === true;
}

describe("a pod address that appears on a new veth", () => {
  it("gets the endpoint's policy at once if the endpoint was declared ahead of its interface", async (context) => {
    const host = new FakeHost();
    const dataplane = host.start({ DatastoreType: "file" });
    context.after(() => dataplane.stop());
    await host.send(dataplane, POD, IN_SYNC);
    addVeth(host, 5);
    await host.advance(200);
    assert.ok(hasPolicy(host, "veth5"));
  });

  it("stays blocked after a reboot until the Kubernetes API has been reachable for the whole delay", async (context) => {
    const host = new FakeHost();
    const dataplane = host.start({ DatastoreType: "kubernetes" });
    context.after(() => dataplane.stop());
    await host.send(dataplane, POD, IN_SYNC);
    dataplane.setInputs?.({ isStale: true });
    addVeth(host, 5);
    await host.advance(2 * REUSE_DELAY_MS);
    dataplane.setInputs?.({ isStale: false });
    await host.advance(REUSE_DELAY_MS - 1000);
    assert.ok(!hasPolicy(host, "veth5"));
    await host.advance(2000);
    assert.ok(hasPolicy(host, "veth5"));
  });
});

it("reports a pod that keeps its address long after its veth was deleted", async (context) => {
  const host = new FakeHost();
  const dataplane = host.start();
  context.after(() => dataplane.stop());
  host.routes.setLink(5, "calia");
  await host.send(dataplane, POD, IN_SYNC);
  host.routes.removeLink(5);
  await host.advance(10_000);
  assert.equal(host.status?.protection.problems.length, 0);
  await host.advance(60_000);
  assert.equal(host.status.protection.problems[0]?.subject, "default/a");
});

it("neither binds nor reports a pod until its status confirms its annotated address", async (context) => {
  const host = new FakeHost();
  const dataplane = host.start({ DatastoreType: "kubernetes" });
  context.after(() => dataplane.stop());
  const annotations = new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]);
  await host.send(dataplane, workload("a", { ...POD.endpoint, annotations }), IN_SYNC);
  addVeth(host, 5);
  await host.advance(2 * REUSE_DELAY_MS);
  assert.ok(!hasPolicy(host, "veth5"));
  assert.deepEqual(host.status?.protection.problems, []);
  await host.send(dataplane, POD);
  assert.ok(hasPolicy(host, "veth5"));
});

it("reports a running pod as blocked only long after it has left the datastore", async (context) => {
  const host = new FakeHost();
  const dataplane = host.start({ DatastoreType: "kubernetes" });
  context.after(() => dataplane.stop());
  const sandbox = { workload: "default/a", uid: "a", interface: "veth5", mac: "", addresses: ["10.65.0.2"] };
  const update = (endpoint: "datastore" | "none"): ToDataplane => ({
    msg: "SandboxesUpdate",
    sandboxes: [{ ...sandbox, isMirrorPodDue: false, endpoint, isPublished: true }],
  });
  const blocked = () => host.status?.notices?.map(({ kind, subject }) => `${kind} ${subject}`);
  await host.send(dataplane, IN_SYNC);
  addVeth(host, 5);
  await host.send(dataplane, POD, update("datastore"));
  await host.advance(200);
  assert.ok(hasPolicy(host, "veth5"));
  await host.send(dataplane, workloadRemove("a"), update("none"));
  await host.advance(30_000);
  assert.deepEqual(blocked(), []);
  await host.advance(31_000);
  assert.deepEqual(blocked(), ["BlockedPod default/a"]);
});
