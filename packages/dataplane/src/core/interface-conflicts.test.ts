import assert from "node:assert/strict";
import { test } from "node:test";
import { UNCONFIRMED_ADDRESSES_ANNOTATION } from "@bulrush/model";
import { FakeHost } from "../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../testing/messages.ts";
import { WorkloadEndpoints } from "./workload-endpoints.ts";

const annotations = new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]);
const VICTIM = workload("victim");

test("gives an interface to the pod with a status address, in either order", () => {
  const messages = [VICTIM, workload("ghost", { name: "calivictim", annotations })];
  for (const order of [messages, messages.toReversed()]) {
    const endpoints = new WorkloadEndpoints();
    for (const message of order) endpoints.onUpdate(message);
    assert.deepEqual(endpoints.ownerOf("calivictim")?.id, VICTIM.id);
  }
});

test("closes an interface while running pods of two namespaces have its name", async (context) => {
  const host = new FakeHost();
  const dataplane = host.start();
  context.after(() => dataplane.stop());
  const isOpen = (): boolean =>
    host.table()?.maps.get("filter-cali-from-wl-dispatch")?.elements.has("calivictim") === true;
  host.routes.setLink(5, "calivictim");
  await host.send(dataplane, VICTIM, IN_SYNC);
  assert.ok(isOpen());
  await host.send(dataplane, { ...VICTIM, id: { ...VICTIM.id, workload: "attacker/twin" } });
  await host.advance(500);
  assert.ok(!isOpen());
  await host.send(dataplane, workloadRemove("victim"));
  await host.advance(500);
  assert.ok(isOpen());
});
