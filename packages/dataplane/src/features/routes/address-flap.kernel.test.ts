import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { clusterRoute, encapsulation, IN_SYNC } from "../../testing/messages.ts";

const HOST = "192.168.7.1";
const OTHER = "192.168.7.2";
const BLOCK = "10.66.1.0/26";
/** Periodic resyncs are disabled, so only kernel events can trigger a repair. */
const SETTINGS = {
  FelixHostname: "oak",
  ProgramClusterRoutes: "Enabled",
  RouteRefreshInterval: "0",
  InterfaceRefreshInterval: "0",
};

kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const hasRoute = (): boolean => lab.run("ip route").includes(`${BLOCK} via ${OTHER} dev eth0 proto 80`);

  before(() => {
    lab = new KernelLab();
    dataplane = startKernelDataplane(SETTINGS);
  });
  after(async () => {
    await dataplane.stop();
    lab.close();
  });

  it("restores routes to other nodes after the node address is removed and re-added", async () => {
    await dataplane.send(
      encapsulation({ no_encap_needed: true }),
      clusterRoute(`${HOST}/32`, { types: ["LOCAL_HOST"], ip_pool_type: "NONE", dst_node_ip: HOST }),
      clusterRoute(BLOCK, { ip_pool_type: "NO_ENCAP", dst_node_name: "elm", dst_node_ip: OTHER }),
      IN_SYNC,
    );
    await waitFor("the route exists", hasRoute);
    const batch = `addr del ${HOST}/24 dev eth0\nroute show\naddr add ${HOST}/24 dev eth0\n`;
    assert.ok(!lab.run("ip -batch -", batch).includes(BLOCK), "the kernel dropped the route with the address");
    await waitFor("the route is back", hasRoute);
  });
});
