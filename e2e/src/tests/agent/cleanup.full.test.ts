import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import { formatAddress } from "@bulrush/ip";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { labTests } from "../../harness/lab/lab-test.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import { planLab } from "../../harness/lab/plan.ts";
import { Prober } from "../../harness/lab/prober.ts";
import { launchAgent } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { vxlanResources } from "../networking/vxlan-fixture.ts";

const TIMEOUT = { timeout: 240_000 };
const FILES = "/run/node";
const MANIFESTS = "/run/manifests";
const ENV = {
  DATASTORE_TYPE: "file",
  BULRUSH_DATASTORE_DIR: MANIFESTS,
  FELIX_FELIXHOSTNAME: "host-a",
  FELIX_STATEDIR: FILES,
  FELIX_ADMINSOCKETPATH: join(FILES, "agent.sock"),
  FELIX_MTUFILE: join(FILES, "mtu"),
  FELIX_ENDPOINTSTATUSPATHPREFIX: FILES,
  FELIX_CNIGATEENABLED: "true",
  FELIX_CNIGATEFILE: join(FILES, "gate"),
  FELIX_CNICONFDIR: FILES,
  FELIX_CNIBINDIR: FILES,
  FELIX_CNIPLUGINSOURCEDIR: "/run",
};

const FOREIGN_OBJECTS = `
  nft 'add table ip kube-proxy; add chain ip kube-proxy services; add table bridge calicoish'
  ip link add flannel.1 type vxlan id 1 dstport 8472
  ip link add bwp1234 type ifb
  ip route add blackhole 10.99.0.0/24 proto bird
  ip route add 10.98.0.0/24 dev eth0 table 1
  ip rule add priority 512 from 10.98.0.1 table 1
  tc qdisc add dev eth0 root tbf rate 1gbit burst 1mb limit 1mb`;

/**
 * Shell script that lists kernel network state. It omits link-local addresses and their routes, because the kernel adds
 * them asynchronously.
 */
const LIST_KERNEL = `
  nft list ruleset; ip -br link | cut -d' ' -f1; ip -4 rule; ip -6 rule; tc qdisc; ip neighbor show nud permanent | sort
  { ip -o address; ip route show table all; } | grep -Ev '(inet6|local|anycast|^) ?fe80:|^multicast|^anycast'`;

const BANDWIDTH = { "qos.projectcalico.org/ingressBandwidth": "10M", "qos.projectcalico.org/egressBandwidth": "10M" };
const RESOURCES = vxlanResources({ vxlanMode: "Always", subnetBits: { 4: 32, 6: 128 } }).map((resource) =>
  resource.kind === "Pod" ? { ...resource, metadata: { ...resource.metadata, annotations: BANDWIDTH } } : resource,
);

const calico = (kind: string, name: string, spec: object): Resource => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name },
  spec,
});

labTests(import.meta.filename, () => {
  const network = new LabNetwork();
  const prober = new Prober();
  const plan = planLab(RESOURCES, convertResources(RESOURCES).updates);
  const { namespace } = network.addHost(
    must(
      plan.hosts.find(({ name }) => name === "host-a"),
      "host-a",
    ),
  );
  const programs: Program[] = [];

  const shell = (script: string): string =>
    namespace.run(() => execFileSync("sh", ["-ec", script], { encoding: "utf8" }));
  const nodeState = (): string =>
    `${shell(LIST_KERNEL)}${readdirSync(FILES, { recursive: true, encoding: "utf8" }).sort().join("\n")}`;
  const start = (args: readonly string[], env: Record<string, string>): Program => {
    const logFile = `/run/${programs.length}.log`;
    const program = launchAgent({ args, namespace, env: { ...ENV, ...env }, logFile });
    programs.push(program);
    return program;
  };
  const cleanup = async (expectedCode: number, env: Record<string, string> = {}): Promise<string> => {
    const program = start(["cleanup"], env);
    assert.equal(await program.exited, expectedCode, program.logTail(100));
    return program.logTail(100);
  };
  /** Starts an agent and waits until a dump of the node's state contains every string in `texts`. */
  const startAgent = async (texts: readonly string[], env: Record<string, string> = {}): Promise<Program> => {
    const agent = start([], env);
    const check = (): void => {
      const state = nodeState();
      const missing = texts.filter((text) => !state.includes(text));
      assert.deepEqual(missing, []);
    };
    await waitFor("the agent has programmed the node", check, { intervalMs: 200, diagnostics: () => agent.logTail() });
    return agent;
  };
  /** Probes from the server pod to the client pod over IPv4 and IPv6. Policy denies this direction. */
  const serverReachesClient = (expect: boolean): Promise<readonly boolean[]> => {
    const from = must(network.pod("world/server-host-a"), "the server").namespace;
    const { addresses } = must(network.pod("world/client-host-a"), "the client").plan;
    return prober.run(addresses.map((to) => ({ from, to, protocol: "TCP", port: 80, expect })));
  };

  before(() => {
    for (const pod of plan.pods.filter(({ host }) => host === "host-a")) {
      prober.serve(network.addPod(pod).namespace, "TCP", 80);
      // Add routes to the pod as Calico's CNI plugin would. The agent later takes them over.
      for (const address of pod.addresses)
        shell(`ip route add ${formatAddress(address)} dev ${pod.interfaceName} metric 1024`);
    }
    shell(FOREIGN_OBJECTS);
    mkdirSync(FILES);
    // No runtime calls these plugins.
    for (const path of ["/run/bulrush-gate", join(FILES, "calico")]) writeFileSync(path, "");
    const conflist = { cniVersion: "1.0.0", name: "other", plugins: [{ type: "calico" }] };
    writeFileSync(join(FILES, "10-other.conflist"), JSON.stringify(conflist));
    writeManifest(join(MANIFESTS, "world.json"), RESOURCES);
  });
  after(async () => {
    await Promise.all(programs.map((program) => program.stop("SIGKILL")));
    prober.close();
    network.close();
  });

  test("refuses while the agent runs, then restores the node and keeps pods connected", TIMEOUT, async () => {
    // The gate's executable stays, because some runtimes need it to delete older pods.
    writeFileSync(join(FILES, "bulrush-gate"), "");
    const original = nodeState();
    const agent = await startAgent([
      "table ip calico",
      "table ip6 calico",
      "dev vxlan.calico",
      "dev vxlan-v6.calico",
      "dev bwcali",
      "blackhole 10.65",
      "blackhole fd65",
      "journal.",
      "\nmtu",
      "agent.sock",
      "endpoint-status/",
      "gate.conflist",
    ]);
    assert.match(await cleanup(3, { FELIX_ADMINSOCKETPATH: "none" }), /^Cannot clean up: bulrush-agent is running/);
    await agent.stop("SIGKILL");
    assert.deepEqual(await serverReachesClient(false), [false, false]);

    assert.match(await cleanup(0), /^Removed device vxlan\.calico$/m);
    assert.equal(nodeState(), original);
    assert.deepEqual(await serverReachesClient(true), [true, true]);
    assert.equal(await cleanup(0), "Node host-a is clean");
  });

  test("finds routes by a protocol that only the FelixConfiguration sets", TIMEOUT, async () => {
    const settings = calico("FelixConfiguration", "default", { deviceRouteProtocol: 123 });
    writeManifest(join(MANIFESTS, "world.json"), [...RESOURCES, settings]);
    await (await startAgent(["blackhole 10.65.1.0/29 proto 123", "journal."])).stop();
    await cleanup(0);
    assert.doesNotMatch(nodeState(), /blackhole (10\.65|fd65)/);
    assert.deepEqual(await serverReachesClient(true), [true, true]);
  });

  test("releases the tunnel address that the agent allocated", TIMEOUT, async () => {
    const env = { BULRUSH_DATASTORE_DIR: "/run/ipam", FELIX_TUNNELADDRESSES: "Enabled" };
    const stored = async (): Promise<string> => JSON.stringify((await loadManifests("/run/ipam")).resources);
    writeManifest("/run/ipam/node.json", [calico("Node", "host-a", { bgp: { ipv4Address: "192.0.2.1/24" } })]);
    writeManifest("/run/ipam/pool.json", [calico("IPPool", "pool", { cidr: "10.7.0.0/24", vxlanMode: "Always" })]);
    await (await startAgent(["inet 10.7.0."], env)).stop();
    assert.match(await stored(), /IPAMHandle/);
    assert.match(await cleanup(0, env), /^Removed vxlan tunnel address 10\.7\.0\.\d+ of Node host-a$/m);
    assert.doesNotMatch(await stored(), /IPAMHandle|ipv4VXLANTunnelAddr/);
  });

  test("warns and succeeds when the datastore is unreachable", TIMEOUT, async () => {
    for (const datastore of [
      { DATASTORE_TYPE: "kubernetes" },
      { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: "http://127.0.0.1:1" },
    ]) {
      shell("nft add table arp calico-arp");
      const output = await cleanup(0, { ...datastore, FELIX_TUNNELADDRESSES: "Enabled" });
      assert.match(output, /^Removed nftables table arp calico-arp\nWarning: skipped tunnel addresses/);
    }
  });

  test("continues after a failure and reports the item that it could not remove", TIMEOUT, async (t) => {
    mkdirSync(ENV.FELIX_MTUFILE);
    t.after(() => rmSync(ENV.FELIX_MTUFILE, { recursive: true }));
    mkdirSync(join(FILES, "endpoint-status"));
    assert.match(await cleanup(1), /Removed \/run\/node\/endpoint-status\n.*Not removed: \/run\/node\/mtu$/);
  });

  test("refuses while another policy agent responds on the health port", TIMEOUT, async (t) => {
    const script = `http.createServer((_, r) => r.end("| CalculationGraph |")).listen(9099, "127.0.0.1", console.log)`;
    const server = namespace.run(() => spawn(process.execPath, ["-e", script]));
    t.after(() => server.kill());
    await once(server.stdout, "data");
    shell("nft add table ip calico");
    assert.match(await cleanup(3), /Felix \(health port 9099\) is running/);
    assert.match(nodeState(), /table ip calico/);
  });

  test("keeps the addresses of tunl0 that are in no IP pool", TIMEOUT, async (t) => {
    await cleanup(0);
    await (await startAgent(["endpoint-status/", "\nbase\n"])).stop();
    // Cleanup finds the device by name, so the test needs no ipip module.
    shell("ip link add tunl0 type ifb; ip address add 10.65.0.99/32 dev tunl0; ip address add 192.0.2.80/32 dev tunl0");
    t.after(() => shell("ip link del tunl0"));
    for (const run of ["with saved state", "without saved state"]) {
      await cleanup(0);
      assert.deepEqual(shell("ip -4 address show tunl0").match(/inet \S+/g), ["inet 192.0.2.80/32"], run);
    }
  });

  test("removes only its own files from BULRUSH_BGP_DIR", TIMEOUT, async () => {
    const directory = "/run/custom-bgp";
    mkdirSync(directory);
    for (const name of ["bird.conf", "state.json", "state.json.new", "other"]) writeFileSync(join(directory, name), "");
    await cleanup(0, { FELIX_NETWORKINGMODE: "BGP", BULRUSH_BGP_DIR: directory });
    assert.deepEqual(readdirSync(directory), ["other"]);
  });

  test("a node changes between Felix and the agent without losing its rules", TIMEOUT, async (t) => {
    let status = 200;
    const felix = createServer((_, response) => response.writeHead(status).end("| FelixStartup |"));
    const listen = (): Promise<unknown> =>
      once(
        namespace.run(() => felix.listen(9199)),
        "listening",
      );
    t.after(() => felix.close());
    const env = { FELIX_HEALTHPORT: "9199", FELIX_HANDOVERONSTOP: "true" };
    const logs = (program: Program, text: string): Promise<unknown> =>
      waitFor(text, () => program.logTail(100).includes(text), program.whileRunning);
    await cleanup(0, env);
    assert.equal(await start(["hand-over"], env).exited, 0, "a node without an agent's rules needs no Felix");

    await listen();
    const agent = start([], env);
    await logs(agent, "Waiting for Calico's Felix to stop");
    assert.doesNotMatch(shell("nft list tables"), /calico\b/);
    felix.close();
    await waitFor("the agent's rules", () => nodeState().includes("endpoint-status/"), agent.whileRunning);

    await waitFor("the CNI gate", () => nodeState().includes("gate.conflist"), agent.whileRunning);
    const handOver = start(["hand-over"], env);
    await logs(handOver, "Waiting for bulrush-agent to stop");
    await agent.stop();
    status = 503;
    await listen();
    await Promise.all([logs(handOver, "Waiting for Felix to be ready"), once(felix, "request")]);
    assert.deepEqual(await serverReachesClient(false), [false, false]);
    assert.doesNotMatch(shell("nft list tables"), /ip6? calico$/m);
    assert.doesNotMatch(nodeState(), /gate\.conflist/);

    status = 200;
    assert.equal(await handOver.exited, 0);
    assert.doesNotMatch(nodeState(), /standby|workloads\.json/);
    assert.match(nodeState(), /vxlan\.calico/);
  });
});
