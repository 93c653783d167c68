/** One host gets the same policy from a directory, from etcd and from Typha. What it is must not depend on that. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { parseAddress } from "@bulrush/ip";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { waitForVerdicts } from "../../harness/lab/cells.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { FABRIC_ADDRESS, LabNetwork } from "../../harness/lab/network.ts";
import { Prober } from "../../harness/lab/prober.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { launchAgent, launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { calico } from "../../harness/resources.ts";

const DIRECTORY = "/run/policy";
const FILE = join(DIRECTORY, "policy.json");
const PORTS = [22, 80, 179, 2379, 2380, 3306, 5473, 5474, 6443, 6666, 6667];
/** Neither is a standard port, so only the settings can make them failsafe. */
const [TYPHA_PORT, ETCD_PORT] = [15_473, 12_379];
const PACKAGE = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: DIRECTORY };
const TYPHA = { FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${TYPHA_PORT}` };
const ETCD = { ETCD_ENDPOINTS: `http://${FABRIC_ADDRESS}:${ETCD_PORT}` };
const SOURCES = {
  directory: { env: PACKAGE, row: /^Directory: +\/run\/policy$/m },
  etcd: { env: ETCD, row: /^Source: +watching the etcdv3 datastore$/m },
  typha: { env: { ...PACKAGE, ...TYPHA }, row: /^Source: +connected to /m },
  "typha-only": { env: TYPHA, row: /^Source: +connected to /m },
};

/** Admits one port, and denies all egress. */
const policy = (port: number) => [
  ...Object.keys(SOURCES).map((node) => calico("HostEndpoint", node, { node, interfaceName: "eth0" })),
  calico("GlobalNetworkPolicy", "hosts", {
    types: ["Ingress", "Egress"],
    ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }],
  }),
];

labTests(import.meta.filename, () => {
  void describe("a host outside Kubernetes", { skip: skipWithoutKube() }, () => {
    const network = new LabNetwork();
    const prober = new Prober({ connectTimeoutMs: 2000, dropTimeoutMs: 300 });
    const addHost = (name: string, number: number) => {
      const address = must(parseAddress(`192.0.2.${number}`), name);
      const { namespace } = network.addHost({ name, addresses: [address] });
      for (const port of PORTS) prober.serve(namespace, "TCP", port);
      return { address, namespace };
    };
    const outside = addHost("outside", 100);
    let etcd: EtcdServer;
    let proxy: FaultProxy;
    let typha: Program;

    async function store(port: number): Promise<void> {
      writeManifest(FILE, policy(port));
      const { code, err } = await runCli(["apply", "-f", FILE], "", { ETCD_ENDPOINTS: etcd.endpoint });
      assert.equal(code, 0, err);
    }

    before(async () => {
      mkdirSync(DIRECTORY);
      etcd = await EtcdServer.start();
      assert.equal((await runCli(["initialize"], "", { ETCD_ENDPOINTS: etcd.endpoint })).code, 0);
      proxy = await FaultProxy.start(etcd.port, { listenHost: FABRIC_ADDRESS, listenPort: ETCD_PORT });
      const env = { ...PACKAGE, TYPHA_SERVERHOST: FABRIC_ADDRESS, TYPHA_SERVERPORT: String(TYPHA_PORT) };
      typha = launchTypha({ env, logFile: "/run/typha.log" });
    });
    after(async () => {
      await typha.stop("SIGKILL");
      proxy.close();
      await etcd.stop();
      prober.close();
      network.close();
    });

    for (const [index, [name, { env, row }]] of Object.entries(SOURCES).entries())
      test(`on ${name} has only SSH and its policy's port open, and stays reachable by its source`, async (t) => {
        const { address, namespace } = addHost(name, index + 1);
        const socket = `/run/${name}.sock`;
        const paths = { FELIX_STATEDIR: `/run/state-${name}`, FELIX_ADMINSOCKETPATH: socket, FELIX_MTUFILE: "none" };
        const settings = { ...env, ...paths, FELIX_FELIXHOSTNAME: name };
        const start = () => launchAgent({ namespace, env: settings, logFile: `/run/${name}.log` });
        const expectOpen = (open: number) =>
          waitForVerdicts(
            `only ${open} and SSH are open`,
            prober,
            PORTS.flatMap((port) => {
              const probe = { protocol: "TCP", port } as const;
              const inbound = { from: outside.namespace, to: address, connects: port === open || port === 22 };
              const isManager = port === 5474 && name.startsWith("typha");
              const outbound = { from: namespace, to: outside.address, connects: isManager };
              return [
                { ...probe, ...inbound, description: `inbound ${port}` },
                { ...probe, ...outbound, description: `outbound ${port}` },
              ];
            }),
          );
        const expectStatus = (pattern: RegExp) =>
          waitFor(async () => assert.match((await runCli(["status", "--socket", socket])).out, pattern));

        network.disableForwarding(name);
        await store(80);
        let agent = start();
        t.after(() => agent.stop("SIGKILL"));
        await expectOpen(80);
        await expectStatus(new RegExp(`^Bulrush is healthy \\(standalone host ${name}\\)`));
        await expectStatus(row);

        // The new process has to connect through the rules that the old one left.
        await agent.stop();
        await store(3306);
        agent = start();
        await expectOpen(3306);
        namespace.run(() => writeFileSync("/proc/sys/net/ipv4/ip_forward", "1"));
        await expectStatus(/UnprotectedForwarding/);
      });
  });
});
