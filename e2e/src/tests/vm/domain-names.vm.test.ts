/**
 * Domain name rules when IPVS relays the lookups and the connections, with real CoreDNS and glibc, musl and Go clients.
 *
 *     outside ──┐
 *     remote ───┴── node (agent, IPVS, node-local cache) ── CoreDNS, server and client pods
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Resource } from "@bulrush/model";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { Program } from "../../harness/program.ts";
import { NODE_LOCAL_DNS, nodeLocalCorefile, nodeLocalScript } from "../../harness/real-cluster/node-local-dns.ts";
import { corednsBinary, firstPacketPrograms } from "../../harness/real-cluster/tools.ts";
import {
  type Attempts,
  CLIENTS,
  type Client,
  connectScript,
  dropScript,
  outcomesOf,
} from "../../scenarios/domain-names-cluster/clients.ts";
import { numbered } from "../../scenarios/domain-names-cluster/fixture.ts";
import { type Service, serviceOf, startIpvsProxy } from "./ipvs-proxy.ts";
import { NAMESPACE, type Peer, podResource, VmLab } from "./vm-lab.ts";

const host = (name: string, n: number): Peer => ({ name, addresses: { 4: `192.0.2.${n}`, 6: `2001:db8::${n}` } });
const pod = (name: string, n: number): Peer => ({ name, addresses: { 4: `10.65.1.${n}`, 6: `fd65:1::${n}` } });
const NODE = host("node", 1);
/** Stands for a pod on another node. */
const REMOTE = host("remote", 2);
const OUTSIDE = host("outside", 3);
const COREDNS = pod("coredns", 2);
const SERVER = pod("server", 3);
const UNSELECTED = pod("unselected", 4);

const TARGET_PORT = 8443;
/** A port that the rule allows and no Service has. A host process listens on it. */
const HOST_PORT = 4443;
const NAMES_PER_CLIENT = 12;

function service(backend: Peer, number: number, port: number, targetPort: number): Service {
  return { ...serviceOf(backend, number, []), ports: [{ port, targetPort, nodePort: 30_000 + number }] };
}
const LOCAL_DNS = service(COREDNS, 10, 53, 53);
const REMOTE_DNS = service(REMOTE, 11, 53, 53);
const LOCAL_WEB = service(SERVER, 1, 443, TARGET_PORT);
const REMOTE_WEB = service(REMOTE, 2, 443, TARGET_PORT);
/** Has no selector, and has its load balancer address as `externalIPs`. */
const TENANT = service(SERVER, 3, 443, TARGET_PORT);

const RESOLVERS = {
  "CoreDNS on the same node": LOCAL_DNS.clusterIp.addresses[4],
  "CoreDNS on another node": REMOTE_DNS.clusterIp.addresses[4],
  "the node-local cache": NODE_LOCAL_DNS,
};
/** Each client has its own pod for each resolver, so that it finds no address open. */
const clientPod = (resolver: number, client: number): Peer =>
  pod(`client-${resolver}-${client}`, 10 + 10 * resolver + client);
const CLIENT_PODS = Object.keys(RESOLVERS).flatMap((_, resolver) => CLIENTS.map((__, i) => clientPod(resolver, i)));

const RECORDS = {
  "local.allowed.test": LOCAL_WEB.clusterIp.addresses[4],
  "remote.allowed.test": REMOTE_WEB.clusterIp.addresses[4],
  "ipv6.allowed.test": LOCAL_WEB.clusterIp.addresses[6],
  "balanced.allowed.test": REMOTE_WEB.loadBalancerIp.addresses[4],
  "manual.allowed.test": TENANT.clusterIp.addresses[4],
  "hijacked.allowed.test": TENANT.loadBalancerIp.addresses[4],
};
const numberedRecords = (domain: "allowed" | "unlisted") =>
  Array.from({ length: NAMES_PER_CLIENT }, (_, n) => numbered(domain, n));
const lookups = (...names: string[]): Attempts => Object.fromEntries(names.map((name) => [name, { host: name }]));

const OPEN = lookups(
  ...numberedRecords("allowed").map(({ name }) => name),
  ...["many", "local", "remote", "ipv6", "balanced"].map((name) => `${name}.allowed.test`),
);
const CLOSED: Attempts = {
  ...lookups(...numberedRecords("unlisted").map(({ name }) => name), "manual.allowed.test", "hijacked.allowed.test"),
  "the backend of a Service": { host: SERVER.addresses[4], port: TARGET_PORT },
  "a host process on a cluster IP": { host: "local.allowed.test", port: HOST_PORT },
};

function serviceResources(name: string, { backend, clusterIp, loadBalancerIp, ports }: Service): Resource[] {
  const metadata = { namespace: "world", name, labels: { "kubernetes.io/service-name": name } };
  const ip = loadBalancerIp.addresses[4];
  const spec = {
    clusterIP: clusterIp.addresses[4],
    clusterIPs: Object.values(clusterIp.addresses),
    ports: ports.map(({ port, targetPort }) => ({ port, targetPort })),
  };
  const fields =
    name === "tenant"
      ? { spec: { ...spec, externalIPs: [ip] } }
      : {
          spec: { ...spec, type: "LoadBalancer", selector: { role: backend.name } },
          status: { loadBalancer: { ingress: [{ ip }] } },
        };
  const slice = {
    addressType: "IPv4",
    ports: ports.map(({ targetPort }) => ({ port: targetPort })),
    endpoints: [{ addresses: [backend.addresses[4]] }],
  };
  return [
    { apiVersion: "v1", kind: "Service", metadata, ...fields },
    { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", metadata, ...slice },
  ];
}

const portOf = (protocol: string, number: number): object => ({ [protocol]: { destinationPort: { number } } });
const EVERYWHERE = [{ networks: ["0.0.0.0/0", "::/0"] }];
const POLICY: Resource = {
  apiVersion: "policy.networking.k8s.io/v1alpha2",
  kind: "ClusterNetworkPolicy",
  metadata: { name: "clients" },
  spec: {
    tier: "Admin",
    priority: 10,
    subject: { pods: { namespaceSelector: {}, podSelector: { matchLabels: { role: "client" } } } },
    egress: [
      { action: "Accept", to: EVERYWHERE, protocols: [portOf("udp", 53), portOf("tcp", 53)] },
      {
        action: "Accept",
        to: [{ domainNames: ["*.allowed.test"] }],
        protocols: [portOf("tcp", 443), portOf("tcp", HOST_PORT)],
      },
      { action: "Deny", to: EVERYWHERE },
    ],
  },
};

function defineTests(): void {
  let lab: VmLab;
  let programs: string;
  const daemons: Program[] = [];

  function write(name: string, contents: string): string {
    writeFileSync(join(WORK_DIR, name), contents);
    return join(WORK_DIR, name);
  }

  /** Returns the attempts of a pod that have another outcome than `expected`. */
  function mismatches(from: Peer, client: Client, resolver: string, attempts: Attempts, expected: string): string[][] {
    const script = `PATH=${programs}:$PATH
      mount --bind ${write("resolv.conf", `nameserver ${resolver}\n`)} /etc/resolv.conf
      ${(expected === "connected" ? connectScript : dropScript)(client, attempts)}`;
    const outcomes = outcomesOf(attempts, lab.shell(from, "unshare --mount sh", script));
    return [...outcomes].filter(([, outcome]) => outcome !== expected);
  }

  before(async () => {
    programs = await firstPacketPrograms();
    const coredns = await corednsBinary();
    lab = new VmLab([NODE, REMOTE, OUTSIDE], {
      FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT",
      FELIX_DNSTRUSTEDSERVERS: "k8s-service:world/local-dns,k8s-service:world/remote-dns",
    });
    const pods = [
      ...[COREDNS, SERVER, UNSELECTED].map((peer) => podResource(peer, NODE.name, peer.name)),
      ...CLIENT_PODS.map((peer) => podResource(peer, NODE.name, "client")),
    ];
    lab.addPods(pods);
    for (const network of ["198.18.0.0/15", "2001:db8:18::/47"]) {
      const via = OUTSIDE.addresses[network.includes(":") ? 6 : 4];
      execFileSync("ip", ["route", "add", network, "via", via, "dev", "h3", "onlink"]);
      lab.shell(OUTSIDE, `ip route add local ${network} dev lo`);
    }
    const services = {
      local: LOCAL_WEB,
      remote: REMOTE_WEB,
      tenant: TENANT,
      "local-dns": LOCAL_DNS,
      "remote-dns": REMOTE_DNS,
    };
    startIpvsProxy(lab, NODE, Object.values(services));
    lab.shell(NODE, nodeLocalScript("add", [NODE_LOCAL_DNS]));

    const records = [
      ...[...numberedRecords("allowed"), ...numberedRecords("unlisted")].map(({ name, address }) => [name, address]),
      ...Array.from({ length: 100 }, (_, i) => ["many.allowed.test", `198.18.254.${i + 1}`]),
      ...Object.entries(RECORDS),
    ];
    const hosts = write("hosts", records.map(([name, address]) => `${address} ${name}\n`).join(""));
    const start = (peer: Peer, program: string, ...args: string[]): void => {
      const logFile = join(WORK_DIR, `${peer.name}.log`);
      daemons.push(new Program(program, { args, namespace: lab.namespaceOf(peer), logFile }));
    };
    const corefile = write("Corefile", `test:53 {\n hosts ${hosts}\n}\n`);
    for (const peer of [COREDNS, REMOTE]) start(peer, coredns, "-conf", corefile);
    const upstream = REMOTE.addresses[4];
    start(NODE, coredns, "-conf", write("Corefile.node", nodeLocalCorefile([NODE_LOCAL_DNS], upstream, upstream)));
    for (const peer of [NODE, REMOTE, OUTSIDE, SERVER])
      start(peer, join(programs, "go"), "serve", ...[443, TARGET_PORT, HOST_PORT].map(String));

    lab.write([
      NAMESPACE,
      ...pods,
      podResource(REMOTE, REMOTE.name, REMOTE.name),
      ...Object.entries(services).flatMap(([name, value]) => serviceResources(name, value)),
      POLICY,
    ]);
    await lab.startAgents(NODE);
  });
  after(async () => {
    await Promise.all(daemons.map((daemon) => daemon.stop("SIGKILL")));
    await lab.stop();
  });

  for (const [index, [title, resolver]] of Object.entries(RESOLVERS).entries())
    test(`with ${title}, only allowed names connect, at the first SYN`, async () => {
      await lab.waitForAgent(NODE, "a pod without policy has every path", () => {
        assert.deepEqual(mismatches(UNSELECTED, "glibc", resolver, { ...OPEN, ...CLOSED }, "connected"), []);
        return true;
      });
      for (const [i, client] of CLIENTS.entries()) {
        assert.deepEqual(mismatches(clientPod(index, i), client, resolver, OPEN, "connected"), [], client);
        assert.deepEqual(mismatches(clientPod(index, i), client, resolver, CLOSED, "dropped"), [], client);
      }
    });
}

labTests(import.meta.filename, defineTests, { keepRoot: true, mountProc: true });
