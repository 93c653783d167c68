import assert from "node:assert/strict";
import { test } from "node:test";
import { Interfaces } from "../../kernel/interfaces.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload } from "../../testing/messages.ts";
import { classifyLinks, HostLinks, summarizeRoutes } from "./host-links.ts";

const CIDR = "192.168.122.0/24";
const CASES: [title: string, named: string[][], discovered: string[], isForPods: boolean][] = [
  ["before the first pod", [], [], true],
  ["if Calico IPAM ignores the CIDR", [["10.50.0.5"], ["192.168.122.9"]], [], false],
  ["if Calico's pods have an address from the CIDR", [["192.168.122.9", "fd00::9"], []], [], true],
  ["if another plugin uses the CIDR next to Calico", [["10.50.0.5"]], ["192.168.122.9"], true],
  ["if another plugin's pod is outside the CIDR", [], ["10.50.0.5"], true],
];

for (const [title, namedAddresses, endpointAddresses, isForPods] of CASES)
  test(`a bridge with an address in the pod CIDR ${isForPods ? "fails closed" : "is left alone"} ${title}`, () => {
    const bridge = { index: 2, name: "br0", kind: "bridge", up: true, running: true, flags: 0, mtu: 1500 };
    const interfaces = new Interfaces();
    interfaces.put(bridge.name, { ...bridge, addresses: new Set(["192.168.122.1"]) });
    const { bridges, cidrs } = classifyLinks({
      links: new HostLinks([bridge], ["cali"]),
      routes: summarizeRoutes([]),
      interfaces,
      podCidrs: [CIDR],
      routesOnBridge: () => [],
      otherCidrs: [],
      nodeAddresses: [],
      endpointAddresses,
      namedAddresses,
      used: new Set(),
      cniBridges: new Set(),
    });
    assert.deepEqual(bridges, isForPods ? ["br0"] : []);
    assert.equal(cidrs.includes(CIDR), isForPods);
  });

test("reports a bridge of virtual machines for as long as the pod CIDR blocks it", async (context) => {
  const host = new FakeHost();
  let dataplane = host.start();
  context.after(() => dataplane.stop());
  const node = { hostname: testConfig().FelixHostname, ipv4_addr: "", ipv6_addr: "", asnumber: "", pod_cidrs: [CIDR] };
  await host.send(dataplane, { msg: "HostMetadataUpdate", ...node }, IN_SYNC);
  const blocked = async (): Promise<string[]> => {
    await host.advance(6000);
    return host.status?.notices?.map(({ subject }) => subject) ?? [];
  };
  const state = { up: true, running: true, flags: 0, mtu: 1500 };
  host.routes.putLink({ ...state, index: 2, name: "virbr0", kind: "bridge" });
  host.routes.addAddress(2, "192.168.122.1/24");
  assert.deepEqual(await blocked(), []);
  // The rules of the previous run name the bridge, but are no evidence of a pod.
  await dataplane.stop();
  dataplane = host.start();
  await host.send(dataplane, { msg: "HostMetadataUpdate", ...node }, IN_SYNC);
  host.routes.putLink({ ...state, index: 3, name: "vnet0", kind: "tun", master: 2 });
  assert.deepEqual(await blocked(), ["virbr0"]);
  host.routes.setLink(4, "calia");
  await host.send(dataplane, workload("a", { ipv4_nets: ["10.50.0.5/32"] }));
  assert.deepEqual(await blocked(), []);
});
