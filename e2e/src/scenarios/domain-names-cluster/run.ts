/**
 * The part of the `domain-names` scenario that runs on the real cluster, with glibc, musl and Go clients, for each
 * kube-proxy mode, through CoreDNS and through a node-local cache. Every first connection to an allowed name must
 * succeed without a retransmitted SYN, and no packet may reach an unlisted address. As a control, a pod without policy
 * must connect on every path of fixture.ts. Without the module ip_vs, the IPVS stages are skipped.
 */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CLUSTER_DNS, CONTROL_PLANE } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { addNodes, installChart, type Network, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { NODE_LOCAL_DNS, nodeLocalCorefile, nodeLocalScript } from "../../harness/real-cluster/node-local-dns.ts";
import { type ProxyMode, skipWithoutIpvs } from "../../harness/real-cluster/node.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { LimitError, type ScenarioFigures, type ScenarioOptions } from "../scenario.ts";
import { type Attempts, CLIENTS, type Client, connectScript, dropScript, outcomesOf } from "./clients.ts";
import {
  CLIENT_NODE,
  configureCoreDns,
  deploy,
  forbiddenPackets,
  MAX_NAMES,
  numbered,
  OPEN_PATHS,
  POLICY,
  pod,
  TRUSTED_SERVERS,
  UNRESOLVED_PATHS,
  UPSTREAM_SERVICE,
} from "./fixture.ts";

const RESOLVERS = ["kube-dns", "node-local"] as const;

/** One combination of a proxy mode and a resolver, with its own client pods and names. */
interface Stage {
  readonly mode: ProxyMode;
  readonly resolver: (typeof RESOLVERS)[number];
  /** The stage's numbered names. */
  readonly numbers: readonly number[];
}

/** A client program in the pod `namespace/name`. */
interface ClientPod {
  readonly id: string;
  readonly client: Client;
}

const UNSELECTED: ClientPod = { id: "default/unselected", client: "glibc" };

function exec(cluster: Cluster, { id }: ClientPod, script: string): Promise<string> {
  const [namespace = "", name = ""] = id.split("/");
  return cluster.controlPlane.run(["kubectl", "exec", "--stdin", "--namespace", namespace, name, "--", "sh"], script);
}

/** Makes the attempts, and describes each one that has another outcome than `expected`. */
async function mismatches(
  cluster: Cluster,
  from: ClientPod,
  attempts: Attempts,
  expected: "connected" | "dropped",
): Promise<string[]> {
  const script = (expected === "connected" ? connectScript : dropScript)(from.client, attempts);
  return [...outcomesOf(attempts, await exec(cluster, from, script))]
    .filter(([, outcome]) => outcome !== expected)
    .map(([label, outcome]) => `${from.id}: ${label}: ${outcome}, expected ${expected}`);
}

async function waitUntilConnected(cluster: Cluster, from: ClientPod, attempts: Attempts): Promise<void> {
  const check = async (): Promise<void> => assert.deepEqual(await mismatches(cluster, from, attempts, "connected"), []);
  await waitFor(`the connections of ${from.id}`, check, CLUSTER_WAIT);
}

/** Half of the names are absolute. For the rest, the client or `autopath` walks the search list. */
function lookups(domain: "allowed" | "unlisted", numbers: readonly number[]): Attempts {
  const hosts = numbers.map((n) => `${numbered(domain, n).name}${n % 8 < 4 ? "" : "."}`);
  return Object.fromEntries(hosts.map((host) => [host, { host }]));
}

/** Starts a pod for each client. The pods take turns using the `nameservers`. */
async function startClients(cluster: Cluster, stage: Stage, nameservers: readonly string[]): Promise<ClientPod[]> {
  const pods = CLIENTS.map((client) => ({ id: `shop/${client}-${stage.mode}-${stage.resolver}`, client }));
  const manifests = pods.map(({ id }, i) => {
    const nameserver = nameservers[i % nameservers.length];
    // The file that a kubelet writes with this address in `clusterDNS`.
    const dnsConfig = {
      nameservers: [nameserver],
      searches: ["shop.svc.cluster.local", "svc.cluster.local", "cluster.local"],
      options: [{ name: "ndots", value: "5" }],
    };
    return pod(id, CLIENT_NODE, {}, nameserver === CLUSTER_DNS ? {} : { dnsPolicy: "None", dnsConfig });
  });
  await cluster.apply(...manifests);
  await cluster.wait("condition=Ready", "--namespace=shop", "pods", "--all");
  // A new pod's first IPv6 packet waits for neighbor discovery, which would count as a retransmission.
  const gateways = Object.fromEntries(CONTROL_PLANE.map((host) => [host, { host }]));
  await Promise.all(pods.map((from) => waitUntilConnected(cluster, from, gateways)));
  return pods;
}

/** Runs `action` while the clients' node has a node-local cache on `addresses`. */
async function withNodeLocalCache<T>(
  cluster: Cluster,
  addresses: readonly string[],
  action: () => Promise<T>,
): Promise<T> {
  const node = cluster.node(CLIENT_NODE);
  await node.sandbox.shell(nodeLocalScript("add", addresses));
  node.sandbox.write("Corefile", nodeLocalCorefile(addresses, UPSTREAM_SERVICE, CONTROL_PLANE[0]));
  node.sandbox.daemon(await corednsBinary(), []);
  const isAnswering = (): Promise<string> =>
    exec(cluster, UNSELECTED, `nslookup -type=a n0.allowed.test ${NODE_LOCAL_DNS}`);
  await waitFor("the node-local cache", isAnswering, CLUSTER_WAIT);
  const result = await action();
  await node.stopDaemon("coredns");
  await node.sandbox.shell(nodeLocalScript("delete", addresses));
  return result;
}

/** The mismatches of a stage, by kind of attempt, and the packets that reached a forbidden address. */
interface StageResult {
  readonly allowed: readonly string[];
  readonly unlisted: readonly string[];
  readonly paths: readonly string[];
  readonly leakedPackets: number;
}

async function runClients(
  cluster: Cluster,
  stage: Stage,
  nameservers: readonly string[],
  closedPaths: Attempts,
): Promise<StageResult> {
  const pods = await startClients(cluster, stage, nameservers);
  // Without a policy every path works, so only the policy can explain a dropped connection.
  const idlePackets = await forbiddenPackets(cluster);
  const sample = lookups("unlisted", stage.numbers.slice(0, 8));
  await waitUntilConnected(cluster, UNSELECTED, { ...OPEN_PATHS, ...closedPaths, ...sample });
  const packetsBefore = await forbiddenPackets(cluster);
  assert(packetsBefore > idlePackets, "The packets of the unselected pod were not counted");

  const fromAll = async (attempts: (i: number) => Attempts, expected: "connected" | "dropped"): Promise<string[]> =>
    (await Promise.all(pods.map((from, i) => mismatches(cluster, from, attempts(i), expected)))).flat();
  const share = (i: number): number[] => stage.numbers.filter((n) => n % pods.length === i);
  const allowed = await fromAll((i) => lookups("allowed", share(i)), "connected");
  const unlisted = await fromAll((i) => lookups("unlisted", share(i)), "dropped");
  const paths = [
    ...(await fromAll(() => UNRESOLVED_PATHS, "dropped")),
    ...(await fromAll(() => OPEN_PATHS, "connected")),
    ...(await fromAll(() => closedPaths, "dropped")),
  ];
  if (stage.resolver === "kube-dns")
    for (const from of pods) {
      const reply = await exec(cluster, from, "nslookup -type=a n0.allowed.test.shop.svc.cluster.local");
      assert.match(reply, /canonical name = n0\.allowed\.test/, "autopath did not answer");
    }
  return { allowed, unlisted, paths, leakedPackets: (await forbiddenPackets(cluster)) - packetsBefore };
}

async function runStage(cluster: Cluster, stage: Stage, closedPaths: Attempts): Promise<StageResult> {
  await cluster.node(CLIENT_NODE).setProxyMode(stage.mode);
  if (stage.resolver === "kube-dns") return runClients(cluster, stage, [CLUSTER_DNS], closedPaths);
  // In IPVS mode, the Service's address is already on kube-proxy's device, so the cache does not take it over.
  const addresses = stage.mode === "ipvs" ? [NODE_LOCAL_DNS] : [CLUSTER_DNS, NODE_LOCAL_DNS];
  return withNodeLocalCache(cluster, addresses, () => runClients(cluster, stage, addresses, closedPaths));
}

async function setUp(cluster: Cluster, network: Network, names: number): Promise<Attempts> {
  await configureCoreDns(cluster);
  await addNodes(cluster, network, 2);
  const extraEnv = JSON.stringify([{ name: "FELIX_DNSTRUSTEDSERVERS", value: TRUSTED_SERVERS.join() }]);
  const flags = `--set-json 'agent.extraEnv=${extraEnv}'`;
  await installChart(cluster, network, flags);
  await cluster.waitForDns();
  const closedPaths = await deploy(cluster, names);
  await cluster.apply(POLICY);
  await bulrushctl(cluster, "wait -f -", POLICY);
  return closedPaths;
}

/** Makes `steps` first connections to allowed names, and as many to unlisted names, in each stage. */
export async function runOnCluster({ network = "bridge", steps = 1000 }: ScenarioOptions): Promise<ScenarioFigures> {
  const [clusterSkipped, ipvsSkipped] = [skipWithoutRoot(), skipWithoutIpvs()];
  if (clusterSkipped !== false) return { clusterSkipped };
  if (ipvsSkipped !== false) progress(`Skipping kube-proxy's IPVS mode: ${ipvsSkipped}`);
  const modes: ProxyMode[] = ipvsSkipped === false ? ["iptables", "nftables", "ipvs"] : ["iptables", "nftables"];
  const stages = modes
    .flatMap((mode) => RESOLVERS.map((resolver) => ({ mode, resolver })))
    .map((stage, i) => ({ ...stage, numbers: Array.from({ length: steps }, (_, n) => i * steps + n) }));
  assert(stages.length * steps <= MAX_NAMES, `--steps must be at most ${MAX_NAMES / stages.length}`);

  return withCluster(async (cluster) => {
    const closedPaths = await setUp(cluster, network, stages.length * steps);
    const pathCount = CLIENTS.length * Object.keys({ ...UNRESOLVED_PATHS, ...OPEN_PATHS, ...closedPaths }).length;
    const figures: Record<string, number | string> = { network, ...(ipvsSkipped !== false && { ipvsSkipped }) };
    const failures: string[] = [];
    for (const stage of stages) {
      const name = `${stage.mode}.${stage.resolver}`;
      const { allowed, unlisted, paths, leakedPackets } = await runStage(cluster, stage, closedPaths);
      const counts = {
        firstConnections: steps - allowed.length,
        unlistedDenied: steps - unlisted.length,
        paths: pathCount - paths.length,
        leakedPackets,
      };
      progress(`${name}: ${JSON.stringify(counts)}`);
      for (const [key, count] of Object.entries(counts)) figures[`${name}.${key}`] = count;
      failures.push(...allowed.slice(0, 10), ...unlisted.slice(0, 10), ...paths);
      if (leakedPackets !== 0) failures.push(`${name}: ${leakedPackets} packets reached a forbidden address`);
    }
    if (failures.length > 0) throw new LimitError(failures.join("\n"), figures);
    return figures;
  });
}
