import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { convertResources } from "@bulrush/convert";
import { formatAddress } from "@bulrush/ip";
import { applyDefaults } from "@bulrush/model";
import { openRouteConnection } from "@bulrush/netlink";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { fetchMetricLines } from "../../harness/endpoints.ts";
import type { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { CTL } from "../../harness/paths.ts";
import { runningPod } from "../../harness/resources.ts";
import { HOSTS, startVxlanFixture, vxlanResources } from "./vxlan-fixture.ts";

const OPTIONS = { vxlanMode: "Always", subnetBits: { 4: 24, 6: 64 } } as const;

function run(command: string, input = ""): string {
  const [program = "", ...args] = command.split(" ");
  return execFileSync(program, args, { encoding: "utf8", input });
}

/** Runs a command in a host's network namespace and returns its output. */
function onHost(lab: Lab, name: string, command: string): string {
  const host = lab.network.host(name);
  assert.ok(host !== undefined);
  return run(`nsenter --net=${host.namespace.path} ${command}`);
}

/** Removes the pod routes from the underlay network, so that only encapsulated pod traffic can cross hosts. */
function removeUnderlayPodRoutes(lab: Lab): void {
  const fabric = openRouteConnection();
  for (const { plan } of lab.network.pods)
    for (const address of plan.addresses) {
      const destination = `${formatAddress(address)}/${address.family === 4 ? 32 : 128}`;
      fabric.apply([{ kind: "delete-route", route: { destination } }]);
    }
  fabric.close();
}

/** nftables rules that count the VXLAN packets and the unencapsulated pod packets that the underlay forwards. */
const COUNTERS = `
table ip probe { chain c { type filter hook forward priority 0;
  udp dport 4789 counter; ip saddr 10.65.0.0/16 ip daddr 10.65.0.0/16 counter; }; }
table ip6 probe { chain c { type filter hook forward priority 0;
  udp dport 4789 counter; ip6 saddr fd65::/16 ip6 daddr fd65::/16 counter; }; }`;

function counts(family: "ip" | "ip6"): { tunnel: number; plain: number } {
  const text = run(`nft list table ${family} probe`);
  const [tunnel = 0, plain = 0] = [...text.matchAll(/packets (\d+)/g)].map(([, number]) => Number(number));
  return { tunnel, plain };
}

/**
 * Probes all pod pairs on every address and port. Returns the results that contradict the policy, which allows only
 * traffic from client pods.
 */
async function findPolicyViolations(lab: Lab): Promise<string[]> {
  const { network, prober } = lab;
  const probes = network.pods.flatMap((from) =>
    network.pods
      .filter((to) => to !== from)
      .flatMap((to) =>
        to.plan.addresses.flatMap((address) => to.plan.ports.map((port) => ({ from, to, address, ...port }))),
      ),
  );
  const expected = probes.map(({ from }) => from.plan.name.includes("/client-"));
  const results = await prober.run(
    probes.map(({ address, from, port, protocol }, i) => ({
      from: from.namespace,
      to: address,
      protocol,
      port,
      expect: expected[i] === true,
    })),
  );
  return probes.flatMap(({ address, from, port, protocol }, i) =>
    results[i] === expected[i]
      ? []
      : [
          `${from.plan.name} to ${formatAddress(address)} ${protocol} ${port}: ${results[i] === true ? "allowed" : "denied"}`,
        ],
  );
}

labTests(import.meta.filename, () => {
  describe("VXLAN between two hosts", () => {
    let lab: Lab;

    before(async () => {
      lab = await startVxlanFixture("/run/bulrush", OPTIONS);
      removeUnderlayPodRoutes(lab);
      run("nft -f -", COUNTERS);
      for (const [i, { name }] of HOSTS.entries()) {
        const other = HOSTS[1 - i];
        assert.ok(other !== undefined);
        await waitFor(
          `${name} has its routes`,
          () => {
            const [ipv4, ipv6] = [onHost(lab, name, "ip route"), onHost(lab, name, "ip -6 route")];
            return ipv4.includes(`${other.block} via`) && ipv6.includes(`${other.block6} via`);
          },
          { timeoutMs: 30_000 },
        );
      }
    });
    after(() => lab.stop());

    it("enforces policy and encapsulates all cross-host pod traffic for IPv4, IPv6, TCP and UDP", async () => {
      assert.deepEqual(await findPolicyViolations(lab), []);
      for (const family of ["ip", "ip6"] as const) {
        const { plain, tunnel } = counts(family);
        assert.ok(tunnel > 0, `No ${family} packets were encapsulated`);
        assert.equal(plain, 0, `Some ${family} packets bypassed the tunnel`);
      }
    });

    it("programs VXLAN devices, routes and blackhole routes for the IPAM blocks", () => {
      const [{ name, ip, block, block6 }, other] = HOSTS;
      const routes = onHost(lab, name, "ip route");
      assert.match(routes, new RegExp(`^${other.block} via ${other.tunnel} dev vxlan.calico proto 80 onlink`, "m"));
      assert.match(routes, new RegExp(`^blackhole ${block} proto 80`, "m"));
      const routes6 = onHost(lab, name, "ip -6 route");
      assert.match(routes6, new RegExp(`^${other.block6} via ${other.tunnel6} dev vxlan-v6.calico proto 80`, "m"));
      assert.match(routes6, new RegExp(`^blackhole ${block6} dev lo proto 80`, "m"));
      assert.match(onHost(lab, name, "ip -d link show vxlan.calico"), new RegExp(`vxlan id 4096 local ${ip} dev eth0`));
      assert.match(onHost(lab, name, "ip addr show vxlan.calico"), /mtu 1450/);
      assert.match(onHost(lab, name, "ip addr show vxlan-v6.calico"), /mtu 1430/);
    });

    it("accepts VXLAN packets from the other host and applies policy to host-to-pod traffic", async () => {
      const [from, to] = HOSTS;
      const host = lab.network.host(from.name);
      const server = lab.network.pod(`world/client-${to.name}`);
      assert.ok(host !== undefined && server !== undefined);
      const results = await lab.prober.run(
        server.plan.addresses.map((address) => ({
          from: host.namespace,
          to: address,
          protocol: "TCP",
          port: 80,
          expect: false,
        })),
      );
      // Policy denies the probes because a host is not a client pod. The rule counter shows that VXLAN packets arrived.
      assert.deepEqual(results, [false, false]);
      assert.match(
        onHost(lab, to.name, "nft list chain ip calico filter-cali-INPUT"),
        /packets [1-9]\d* .*Allow IPv4 VXLAN/s,
      );
    });

    it("ignores and reports a Node that claims the addresses of other hosts and their pods", async () => {
      const [victim, other] = HOSTS;
      const kernelState = (): string[] =>
        ["ip route", "ip -6 route", "bridge fdb show dev vxlan.calico"].map((show) => onHost(lab, other.name, show));
      const before = kernelState();
      const podAddress = victim.tunnel.replace(/0$/, "2");
      const annotations = {
        "projectcalico.org/IPv4Address": `${victim.ip}/24`,
        "projectcalico.org/IPv4VXLANTunnelAddr": podAddress,
        "projectcalico.org/IPv6VXLANTunnelAddr": victim.ip6,
      };
      const addresses = ["192.0.2.9", "2001:db8::9"].map((address) => ({ type: "InternalIP", address }));
      const intruder = { apiVersion: "v1", kind: "Node", metadata: { name: "a", annotations }, status: { addresses } };
      const thief = runningPod({
        namespace: "world",
        name: "thief",
        labels: { role: "client" },
        node: "a",
        ips: [podAddress],
      });
      const manifest = "/run/bulrush/manifests/intruder.json";
      const conflicts = async (): Promise<string[]> => fetchMetricLines(9093, "bulrush_typha_address_conflicts{");
      writeManifest(manifest, [intruder, thief]);
      const expected = [
        'bulrush_typha_address_conflicts{kind="Node",namespace="",name="a"} 3',
        'bulrush_typha_address_conflicts{kind="Pod",namespace="world",name="thief"} 1',
      ];
      await waitFor("Typha reports the claims", async () => assert.deepEqual(await conflicts(), expected));
      const { updates } = convertResources([...vxlanResources(OPTIONS), intruder, thief].map(applyDefaults));
      await lab.waitForSync(updates);
      assert.deepEqual(kernelState(), before);
      assert.deepEqual(await findPolicyViolations(lab), []);
      const message = `Node a: Tunnel address ${podAddress} is allocated to node ${victim.name}; it is ignored`;
      assert.ok(readFileSync("/run/bulrush/typha.log", "utf8").includes(message));
      const status = ["--conditions=bulrush-source", CTL, "status", "--admin", ADMIN_URL];
      assert.match((await execa(process.execPath, status, { reject: false })).stdout, /Pod world\/thief: Address/);
      rmSync(manifest);
      await waitFor("the conflicts end", async () => assert.deepEqual(await conflicts(), []));
    });

    it("keeps pods connected and the VXLAN device unchanged when both agents are killed and restarted", async () => {
      await Promise.all(HOSTS.map(({ name }) => lab.agent(name).stop("SIGKILL")));
      assert.deepEqual(await findPolicyViolations(lab), []);
      const before = HOSTS.map(({ name }) => onHost(lab, name, "ip -d link show vxlan.calico"));
      for (const { name } of HOSTS) lab.startAgent(name);
      await lab.refresh();
      assert.deepEqual(await findPolicyViolations(lab), []);
      assert.deepEqual(
        HOSTS.map(({ name }) => onHost(lab, name, "ip -d link show vxlan.calico")),
        before,
      );
    });

    it("restores a VXLAN device or FDB entry that another process deleted", async () => {
      const [{ name }, other] = HOSTS;
      const entries = (): string => onHost(lab, name, "bridge fdb show dev vxlan.calico");
      onHost(lab, name, "ip link del vxlan.calico");
      await waitFor(
        "the VXLAN device and its route are restored",
        () => onHost(lab, name, "ip route").includes(`${other.block} via ${other.tunnel} dev vxlan.calico`),
        { timeoutMs: 30_000 },
      );
      await waitFor("the FDB entries are restored", () => entries().includes(`dst ${other.ip}`), { timeoutMs: 30_000 });
      assert.deepEqual(await findPolicyViolations(lab), []);
      const [mac = ""] = entries().split(" ");
      onHost(lab, name, `bridge fdb del ${mac} dev vxlan.calico dst ${other.ip} self`);
      await waitFor("the FDB entry is restored", () => entries().includes(`dst ${other.ip}`), { timeoutMs: 30_000 });
      assert.deepEqual(await findPolicyViolations(lab), []);
    });
  });
});
