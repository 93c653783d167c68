import assert from "node:assert/strict";
import { test } from "node:test";
import { Interfaces } from "../../kernel/interfaces.ts";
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
