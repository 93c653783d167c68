import assert from "node:assert/strict";
import type { Update } from "@bulrush/model";
import type { RepeatedFlow } from "@bulrush/proto/flows";
import { flow, lines, ms, pod, type RecordRig, resource } from "./record-rig.ts";
import { DB, range, type RecordTest, WEB } from "./record-test.ts";

const SERVICE = { address: "10.96.0.5", port: 80 };

const repeat = (ticket: string, second: number): RepeatedFlow => [ticket, 2, ms(second), ms(second)];

async function getTicket(rig: RecordRig, answered = 1): Promise<string> {
  const { tickets } = await rig.at(10).upload("a", [flow(WEB.own, DB.far, 5, { service: SERVICE, answered })]);
  return tickets[0] ?? assert.fail("no ticket");
}

/** Registers the tests of repeated flows. */
export function ticketSuite(it: RecordTest): void {
  it("a ticket counts once, and only unchanged, for its node, and at the replica that issued it", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const other = await start(0, WEB.update, DB.update);
    const ticket = await getTicket(rig);
    rig.at(15, pod("shop/other-1", "10.0.2.9", { node: "b" }).update).at(30);
    const stored = await rig.upload("a", [], { repeats: [repeat(ticket, 20)] });
    assert.deepEqual((await other.at(30).commit(stored)).receipts[0]?.staleRepeats, [], "a retry is acknowledged");

    const forged = [ticket.replace("false", "true"), "", "[1]"].map((text) => repeat(text, 20));
    const repeats = [repeat(ticket, 20), ...forged, repeat(ticket, 1)];
    const refused = await rig.upload("a", [flow(WEB.own, DB.far, 20, { port: 81 })], { repeats });
    assert.deepEqual(refused.staleRepeats, [1, 2, 3, 4]);
    assert.deepEqual((await rig.upload("b", [], { repeats: [repeat(ticket, 20)] })).staleRepeats, [0]);
    assert.deepEqual((await other.upload("a", [], { repeats: [repeat(ticket, 20)] })).staleRepeats, [0]);
    assert.deepEqual(lines(await rig.query()), ["shop/web > shop/db:80 3/3"]);
  });

  const changes: Record<string, Update> = {
    "its own pod is deleted": WEB.deleted,
    "the far pod is relabeled": pod("shop/db-0", "10.0.2.2", { node: "b", labels: { role: "primary" } }).update,
    "a pod starts beside the far pod": pod("shop/next-1", undefined, { node: "b", created: 15 }).update,
    "a Service gets the address": resource("KubernetesService", "shop/db", { spec: { clusterIP: SERVICE.address } }),
  };
  for (const [event, update] of Object.entries(changes))
    it(`a ticket is stale once ${event}`, async (start) => {
      const rig = await start(0, WEB.update, DB.update);
      const repeats = [repeat(await getTicket(rig), 20)];
      assert.deepEqual((await rig.at(15, update).at(30).upload("a", [], { repeats })).staleRepeats, [0]);
    });

  it("a ticket is stale once its flow is evicted, and a deleted pod gets none", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const repeats = [repeat(await getTicket(rig, 0), 20)];
    const scan = range(2501).map((port) => flow(WEB.own, DB.far, 8, { port, answered: 0 }));
    await rig.upload("a", scan);
    assert.deepEqual((await rig.at(30).upload("a", [], { repeats })).staleRepeats, [0]);
    const late = await rig
      .at(40, WEB.deleted)
      .at(60)
      .upload("a", [flow(WEB.own, DB.far, 50)]);
    assert.deepEqual(late.tickets, [null]);
  });
}
