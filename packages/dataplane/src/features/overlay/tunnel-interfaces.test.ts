import assert from "node:assert/strict";
import { it } from "node:test";
import { clusterRoute, encapsulation, IN_SYNC } from "../../testing/messages.ts";
import { ELM, ELM_BLOCK, LOCAL_VTEP, oakHost, toElm, VXLAN_ENABLED } from "../../testing/vxlan-fixture.ts";

const VXLAN = [VXLAN_ENABLED, LOCAL_VTEP, ELM, ELM_BLOCK];
const IPIP = [encapsulation({ ipip_enabled: true }), clusterRoute("10.65.1.0/26", { ...toElm, ip_pool_type: "IPIP" })];

for (const { title, device, messages, exists } of [
  { title: "creates", device: "vxlan.calico", messages: VXLAN, exists: false },
  { title: "replaces", device: "vxlan.calico", messages: VXLAN, exists: true },
  { title: "creates", device: "tunl0", messages: IPIP, exists: false },
  { title: "brings up", device: "tunl0", messages: IPIP, exists: true },
])
  it(`an update that ${title} ${device} is acknowledged with its routes, before any notification`, async (t) => {
    const host = oakHost();
    if (exists) host.routes.setLink(3, device, false);
    t.mock.method(host.routes, "emit", () => {});
    const routesAtAck: string[] = [];
    // The host calls this at the moment of each acknowledgment.
    host.applied.push = () => routesAtAck.push(host.routes.listing().join("\n"));
    const dataplane = host.start({ FelixHostname: "oak" });
    const sent = host.send(dataplane, ...messages, IN_SYNC);
    dataplane.mark(1);
    await sent;
    await host.advance(1000);
    await dataplane.stop();
    assert.match(routesAtAck[0] ?? "no acknowledgment", new RegExp(`10.65.1.0/26 .*dev ${device}`));
  });

it("a new device keeps its routes through an outdated notification, and loses them once it really goes down", async (t) => {
  const host = oakHost();
  const muted = t.mock.method(host.routes, "emit", () => {});
  const dataplane = host.start({ FelixHostname: "oak" });
  t.after(() => dataplane.stop());
  await host.send(dataplane, ...VXLAN, IN_SYNC);
  await host.advance(1000);
  muted.mock.restore();
  const link = host.routes.link("vxlan.calico") ?? assert.fail("no device");
  const down = { ...link, running: false };

  host.routes.emit({ kind: "link", link: down });
  await host.advance(1000);
  const deletion = "delete-route 10.65.1.0/26";
  assert.ok(!host.routes.writes.includes(deletion));

  host.routes.emit({ kind: "link", link }, { kind: "link", link: down });
  await host.advance(1000);
  assert.ok(host.routes.writes.includes(deletion));
});
