/** Checks with real Typha and agents that no object, and no state of an earlier run, keeps an agent from Typha. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { fetchClients } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, SYNC_PORT, WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { launchTypha } from "../../harness/launcher.ts";
import { typhaTlsEnv } from "../../harness/tls.ts";
import { calico, HOSTS, vxlanResources } from "./vxlan-fixture.ts";

const [A, B] = HOSTS;
const MANIFESTS = join(WORK_DIR, "manifests");
const WORLD = vxlanResources({ vxlanMode: "Always", subnetBits: { 4: 32, 6: 128 } }).filter(
  ({ kind }) => kind !== "NetworkPolicy",
);
const METRICS_PORT = 9091;
const OPTIONS = { timeout: 300_000 };
const TUNNEL = /dev vxlan/;
const UPLINK = /dev eth0/;
/** An address next to Typha's, which the block over Typha should still get. */
const NEIGHBOR = "198.18.255.5";

/** Returns a VXLAN pool and a block of host-b with the same CIDR. */
function claim(cidr: string): Resource[] {
  const name = cidr.replaceAll(/[.:/]+/g, "-");
  const block = { cidr, affinity: `host:${B.name}`, allocations: Array(8).fill(null), unallocated: [], attributes: [] };
  return [
    calico("IPPool", name, { cidr, vxlanMode: "Always", blockSize: cidr.includes(":") ? 125 : 29 }),
    calico("IPAMBlock", name, block),
  ];
}
const OVER_TYPHA = claim("198.18.255.0/29");

labTests(import.meta.filename, () => {
  describe("the control path", () => {
    let lab: Lab;
    const namespaceOf = (host: string) => must(lab.network.host(host), host).namespace;
    const on = (host: string, command: string, input = ""): string =>
      execFileSync("nsenter", [`--net=${namespaceOf(host).path}`, ...command.split(" ")], { encoding: "utf8", input });
    const routeTo = (address: string, host = A.name): string => on(host, `ip route get ${address}`);
    const until = (what: string, check: () => void | Promise<void>): Promise<unknown> =>
      waitFor(what, check, { timeoutMs: 180_000, diagnostics: () => lab.logs() });
    const untilConnected = (value: 0 | 1): Promise<unknown> =>
      until(`bulrush_source_connected is ${value}`, async () => {
        const { text } = await getInside(namespaceOf(A.name), METRICS_PORT, "/metrics");
        assert.ok(text.includes(`\nbulrush_source_connected ${value}\n`));
      });
    const write = (resources: readonly Resource[]): void => writeManifest(join(MANIFESTS, "world.json"), resources);
    const apply = async (resources: readonly Resource[]): Promise<void> => {
      write(resources);
      await lab.refresh();
    };
    const restart = async (whileStopped: () => void, env: Record<string, string> = {}): Promise<void> => {
      await lab.agent(A.name).stop();
      whileStopped();
      lab.startAgent(A.name, env);
      await untilConnected(1);
    };
    const refusals = async (): Promise<string[]> => {
      const client = (await fetchClients(ADMIN_PORT)).findLast(({ hostname }) => hostname === A.name);
      return (client?.nodeReport?.notices?.listed ?? []).flatMap(({ kind, message }) =>
        kind === "AddressRefused" ? message : [],
      );
    };
    const divertTypha = (): void => void on(A.name, `ip route replace ${FABRIC_ADDRESS} dev vxlan.calico proto 80`);

    before(async () => {
      write(WORLD);
      const agentEnv = { FELIX_PROMETHEUSMETRICSENABLED: "true", FELIX_PROMETHEUSMETRICSPORT: String(METRICS_PORT) };
      lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS, agentEnv });
      await lab.refresh();
    }, OPTIONS);
    after(() => lab.stop());

    it("survives a Node whose tunnel address is Typha's", OPTIONS, async () => {
      const hostile = JSON.stringify(WORLD).replace(
        `VXLANTunnelAddr":"${B.tunnel}"`,
        `VXLANTunnelAddr":"${FABRIC_ADDRESS}"`,
      );
      assert.ok(hostile.includes(FABRIC_ADDRESS));
      await apply([...(JSON.parse(hostile) as Resource[]), ...OVER_TYPHA]);
      for (const { name } of HOSTS) assert.match(routeTo(FABRIC_ADDRESS, name), UPLINK);
      await apply(WORLD);
      assert.match(routeTo("10.65.2.2"), TUNNEL);
    });

    it("leaves Typha, gateways and nodes out of blocks, and reports it until they are deleted", OPTIONS, async () => {
      await apply([...WORLD, ...OVER_TYPHA, ...claim("192.0.2.0/29"), ...claim("2001:db8::/125")]);
      for (const [host, peer] of [
        [A, B],
        [B, A],
      ] as const)
        for (const address of [FABRIC_ADDRESS, peer.ip, peer.ip6]) assert.match(routeTo(address, host.name), UPLINK);
      for (const address of [NEIGHBOR, "192.0.2.3", "2001:db8::3"]) assert.match(routeTo(address), TUNNEL);
      assert.deepEqual(
        (await lab.probeAll()).filter(({ connects }) => !connects),
        [],
      );
      assert.ok(
        (await refusals()).includes(
          "The pod route 198.18.255.0/29 of node host-b is not applied to 198.18.255.1 (Typha)",
        ),
      );
      assert.ok(
        lab
          .agent(A.name)
          .log()
          .some((record) => JSON.stringify(record).includes("AddressRefused")),
      );

      await apply([...WORLD, ...claim("169.254.1.0/29")]);
      assert.match(routeTo("169.254.1.1"), UPLINK);
      await apply(WORLD);
      assert.match(routeTo(NEIGHBOR), UPLINK);
      assert.deepEqual(await refusals(), []);
    });

    it("protects the server behind a Service, also in a start from saved state with a bad route", OPTIONS, async () => {
      const service = { FELIX_TYPHAADDR: `10.96.0.5:${SYNC_PORT}` };
      const rule = `ip daddr 10.96.0.5 dnat to ${FABRIC_ADDRESS}`;
      on(A.name, "nft -f -", `table ip proxy { chain c { type nat hook output priority -100; ${rule}; }; }`);
      await restart(() => rmSync(join(WORK_DIR, `state-${A.name}`, "servers.json")), service);
      await apply([...WORLD, ...OVER_TYPHA, ...claim("10.96.0.0/29")]);
      for (const address of [FABRIC_ADDRESS, "10.96.0.5"]) assert.match(routeTo(address), UPLINK);

      await restart(divertTypha, service);
      await apply(WORLD);
      assert.match(routeTo(NEIGHBOR), UPLINK);
    });

    it("recovers from a bad route without any saved state", OPTIONS, async () => {
      await apply([...WORLD, ...OVER_TYPHA]);
      await restart(() => {
        rmSync(join(WORK_DIR, `state-${A.name}`), { recursive: true });
        on(A.name, "ip route add 198.18.255.0/30 dev vxlan.calico proto 80");
      });
      await apply([...WORLD, ...OVER_TYPHA]);
      assert.match(routeTo(FABRIC_ADDRESS), UPLINK);
      await apply(WORLD);
      assert.doesNotMatch(on(A.name, "ip route"), /198\.18\.255/);
    });

    it("counts a connection whose packets vanish as lost", OPTIONS, async () => {
      on(
        A.name,
        "nft -f -",
        `table ip cut { chain c { type filter hook input priority 0; tcp sport ${SYNC_PORT} drop; }; }`,
      );
      await untilConnected(0);
      on(A.name, "nft delete table ip cut");
      await untilConnected(1);
    });

    it("reaches a Typha that is a pod through the tunnel", OPTIONS, async (t) => {
      const address = "10.65.2.2";
      const { network, store, tls } = lab;
      // Without the fabric's route, only the tunnel leads to the pod.
      execFileSync("ip", ["route", "del", address]);
      const typha = launchTypha({
        namespace: must(network.pod(`world/server-${B.name}`), "the server pod").namespace,
        logFile: join(WORK_DIR, "typha-pod.log"),
        env: { ...store.typhaEnv, ...typhaTlsEnv(tls.server), TYPHA_SHUTDOWNTIMEOUTSECS: "1" },
      });
      t.after(() => typha.stop());
      await restart(() => {}, { FELIX_TYPHAADDR: `${address}:${SYNC_PORT}` });
      write([...WORLD, ...claim("10.66.0.0/29")]);
      await until("the agent has applied an update", () => assert.match(routeTo("10.66.0.1"), TUNNEL));
      assert.match(routeTo(address), TUNNEL);
    });
  });
});
