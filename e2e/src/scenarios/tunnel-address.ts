import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { loadManifests } from "@bulrush/datastore/manifests";
import { parseAddress } from "@bulrush/ip";
import { isObject, type Resource } from "@bulrush/model";
import { openRouteConnection } from "@bulrush/netlink";
import { waitFor } from "@bulrush/testkit";
import type { HostPlan } from "../harness/lab/plan.ts";
import { Lab } from "../harness/lab/lab.ts";
import { calico } from "../harness/resources.ts";
import type { Scenario } from "./scenario.ts";

const HOSTS = ["host-a", "host-b", "host-c"] as const;
const WAIT_MS = 240_000;
const DEVICE = "vxlan.calico";

function plan(name: string, i: number): HostPlan {
  const address = `192.0.2.${i + 1}`;
  return { name, addresses: [must(parseAddress(address), address)] };
}

const pool = (name: string, cidr: string, extraSpec: object = {}): Resource =>
  calico("IPPool", name, { cidr, blockSize: 29, vxlanMode: "Always", natOutgoing: false, ...extraSpec });

/** A set of IP pools and the tunnel addresses that the hosts must have under it. */
interface Step {
  readonly name: string;
  readonly pools: readonly Resource[];
  /** Expected prefix of each host's tunnel address, or "" if the host must have no address. */
  readonly addresses: readonly [a: string, b: string, c: string];
}

const POOL_PREFIX = "10.7.";
const STEPS: readonly Step[] = [
  { name: "no pool", pools: [], addresses: ["", "", ""] },
  { name: "a pool", pools: [pool("p", "10.7.0.0/24")], addresses: [POOL_PREFIX, POOL_PREFIX, POOL_PREFIX] },
  {
    name: "a pool for some nodes",
    pools: [pool("p", "10.7.0.0/24", { nodeSelector: "zone == 'near'" })],
    addresses: [POOL_PREFIX, POOL_PREFIX, ""],
  },
  {
    name: "the pool is disabled and replaced",
    pools: [pool("p", "10.7.0.0/24", { disabled: true }), pool("q", "10.8.0.0/24")],
    addresses: ["10.8.", "10.8.", "10.8."],
  },
  {
    name: "a pool without encapsulation",
    pools: [pool("q", "10.8.0.0/24", { vxlanMode: "Never" })],
    addresses: ["", "", ""],
  },
];

class TunnelFixture {
  readonly lab: Lab = new Lab({
    typhas: 0,
    hosts: [plan(HOSTS[0], 0), plan(HOSTS[1], 1), plan(HOSTS[2], 2)],
    agentEnv: {
      FELIX_TUNNELADDRESSES: "Enabled",
    },
  });

  constructor() {
    for (const [i, name] of HOSTS.entries()) {
      const spec = { bgp: { ipv4Address: `192.0.2.${i + 1}/24` } };
      this.lab.write([calico("Node", name, spec, { zone: i < 2 ? "near" : "far" })], `${name}.json`);
    }
  }

  /** Returns the tunnel address of each Node resource, in `HOSTS` order, and the number of IPAM handles. */
  async readDatastore(): Promise<{ readonly addresses: readonly string[]; readonly handles: number }> {
    const { resources } = await loadManifests(this.lab.manifestDir);
    const addresses = HOSTS.map((host) => {
      const node = resources.find(({ resource: { kind, metadata } }) => kind === "Node" && metadata.name === host);
      const address = isObject(node?.resource.spec) ? node.resource.spec["ipv4VXLANTunnelAddr"] : undefined;
      return typeof address === "string" ? address : "";
    });
    return { addresses, handles: resources.filter(({ resource }) => resource.kind === "IPAMHandle").length };
  }

  /** Returns the address of each host's VXLAN device, in `HOSTS` order, or "" if the device or address is missing. */
  deviceAddresses(): readonly string[] {
    return HOSTS.map((host) => {
      const { namespace } = must(this.lab.network.host(host), host);
      const routes = namespace.run(() => openRouteConnection());
      try {
        const device = routes.link(DEVICE)?.index;
        if (device === undefined) return "";
        return routes.addresses({ device, family: 4 })[0]?.address.replace("/32", "") ?? "";
      } finally {
        routes.close();
      }
    });
  }

  /** Waits until the Node resources, IPAM handles and VXLAN devices match the step. Returns the tunnel addresses. */
  async waitForStep(step: Step): Promise<readonly string[]> {
    const check = async (): Promise<readonly string[]> => {
      const { addresses, handles } = await this.readDatastore();
      const devices = this.deviceAddresses();
      const allocated = addresses.filter((address) => address !== "");
      const matches =
        step.addresses.every((prefix, i) => (prefix === "" ? addresses[i] === "" : addresses[i]?.startsWith(prefix))) &&
        new Set(allocated).size === allocated.length &&
        handles === allocated.length &&
        devices.join() === addresses.join();
      assert.ok(
        matches,
        `Unexpected tunnel addresses: nodes ${addresses.join()}, devices ${devices.join()}, ${handles} handles`,
      );
      return addresses;
    };
    const onRetry = (): void => HOSTS.forEach((host) => this.lab.agent(host).assertRunning());
    return waitFor(step.name, check, { timeoutMs: WAIT_MS, onRetry });
  }
}

export const tunnelAddress: Scenario = {
  name: "tunnel-address",
  summary: "Agents allocate and release tunnel addresses as IP pools change, and keep them across restarts",
  async run({ quick, progress }) {
    const fixture = new TunnelFixture();
    const rounds = quick ? 1 : 3;
    try {
      for (const host of HOSTS) fixture.lab.startAgent(host);
      for (let round = 1; round <= rounds; round++) {
        for (const step of STEPS) {
          fixture.lab.write(step.pools, "pools.json");
          const addresses = await fixture.waitForStep(step);
          progress(`round ${round}: ${step.name}: ${addresses.map((address) => address || "none").join(", ")}`);
          if (step !== STEPS[1]) continue;
          // Restarting an agent must not change any host's tunnel address.
          await fixture.lab.restartAgent(HOSTS[0]);
          const after = await fixture.waitForStep(step);
          if (after.join() !== addresses.join())
            throw new Error(`A restart changed ${addresses.join()} to ${after.join()}`);
        }
      }
      rmSync(join(fixture.lab.manifestDir, "pools.json"));
      await fixture.waitForStep(must(STEPS[0], "a step"));
    } catch (error) {
      const logs = HOSTS.map((host) => `--- agent ${host}\n${fixture.lab.agent(host).logTail()}`);
      throw new Error(`${logs.join("\n")}\n${(error as Error).message}`);
    } finally {
      await fixture.lab.stop();
    }
    return { hosts: HOSTS.length, steps: STEPS.length * rounds + 1 };
  },
};
