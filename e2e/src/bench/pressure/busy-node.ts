/**
 * The node of the `pressure` benchmark. This process's network namespace stands for the rest of the world.
 *
 *     100 pods ── cni0 ── node-0 (agent, busy neighbor) ── API server, Typha, manager, PEER and OUTSIDE
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { podAddress } from "@bulrush/datastore/bench";
import { waitFor } from "@bulrush/testkit";
import pMap from "p-map";
import { startBusyNeighbor } from "../../harness/lab/busy-neighbor.ts";
import { Program } from "../../harness/program.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { FIRST_PORTS, SERVER_PORTS, track } from "../conntrack/track.ts";
import { useChartSettings } from "../processes/chart-settings.ts";
import { podWrite } from "../processes/packets.ts";
import type { Stack } from "../processes/stack.ts";
import type { BenchTestbed } from "../processes/testbed.ts";
import { APPS, CALICO, namespaceObjects, NODE_ADDRESSES, nodeAddress, nodeWithPodCidr } from "../processes/workload.ts";
import { CNI_RESULTS, type LocalPod, POD_CIDR, PodRuntime } from "./pod-runtime.ts";
import { ThrottledAgent } from "./throttled-agent.ts";
import { contact, ECHO_PORT, lookUp, serveEcho } from "./traffic.ts";

/** A pod of another node that no policy selects. It runs CoreDNS and an echo server. */
export const PEER: string = podAddress(2 * NODE_ADDRESSES - 2);
/** A name that no rule mentions. */
export const CLUSTER_NAME = "db.default.svc.cluster.local";
const OUTSIDE = "198.51.100.1";
/** An address that the certificate of the API server has. */
const API_SERVER = "10.96.0.1";
const ALLOWED_NAME = "api.example.com";
/** A namespace without ingress policies. */
const OPEN_NAMESPACE = "open";
const PODS = 100;
const CONNECTIONS = 100_000;
/** The pods that own the connections. They and the DNS client are never deleted. */
const CONNECTED_PODS = 10;
const REPLACEABLE_PODS = PODS - CONNECTED_PODS - 1;

const DOMAIN_POLICY = {
  apiVersion: CALICO,
  kind: "NetworkPolicy",
  metadata: { namespace: OPEN_NAMESPACE, name: "by-name" },
  spec: {
    selector: "app == 'dns-client'",
    types: ["Egress"],
    egress: [
      { action: "Allow", destination: { nets: [`${PEER}/32`] } },
      { action: "Allow", destination: { domains: [ALLOWED_NAME] } },
    ],
  },
};

const COREFILE = `.:53 {
  bind ${PEER}
  hosts /dev/null {
    10.96.0.20 ${CLUSTER_NAME}
    ${OUTSIDE} ${ALLOWED_NAME}
    ttl 30
  }
}`;

function shell(script: string): string {
  return execFileSync("sh", ["-ec", script], { encoding: "utf8" });
}

export class BusyNode implements AsyncDisposable {
  readonly agent: ThrottledAgent;
  readonly #testbed: BenchTestbed;
  readonly #stack: Stack;
  readonly #runtime: PodRuntime;
  readonly #resources = new AsyncDisposableStack();
  /** The pods that may be deleted, oldest first. */
  readonly #replaceable: LocalPod[] = [];
  #dnsClient: LocalPod | undefined;
  #podsStarted = 0;

  constructor(testbed: BenchTestbed) {
    this.#testbed = testbed;
    this.#stack = testbed.stacks[0];
    this.#runtime = new PodRuntime(testbed.kube.admin, this.#stack.host);
    this.agent = this.#resources.use(new ThrottledAgent(this.#stack));
  }

  /** The pod that a domain rule selects. */
  get dnsClient(): LocalPod {
    return must(this.#dnsClient, "a started node");
  }

  async start(): Promise<void> {
    const testbed = this.#testbed;
    testbed.progress("starting Typha, the manager and CoreDNS");
    await this.#startNetwork();
    await this.#startControlPlane();
    testbed.progress(`starting ${PODS} pods and the agent`);
    this.#dnsClient = await this.#runtime.start(OPEN_NAMESPACE, "dns-client");
    await pMap(Array.from({ length: PODS - 1 }), () => this.startPod(), { concurrency: 10 });
    await this.agent.settle();
    await this.#verifyDomainRule();
    testbed.progress(`opening ${CONNECTIONS} connections`);
    await this.#openConnections(this.#replaceable.splice(0, CONNECTED_PODS));
    this.#resources.use(startBusyNeighbor(this.#stack.host, 1000));
  }

  /** Starts a pod of the workload's next app, which has ingress policies. */
  async startPod(): Promise<LocalPod> {
    const serial = this.#podsStarted++;
    const { namespaces } = this.#testbed.workload.size;
    const app = Math.floor(serial / namespaces) % APPS;
    const pod = await this.#runtime.start(`team-${serial % namespaces}`, `app-${app}`);
    this.#replaceable.push(pod);
    return pod;
  }

  /** Deletes the pods that can be replaced, evenly over a period. Pods that start meanwhile remain. */
  async deletePods(seconds: number): Promise<void> {
    const pods = this.#replaceable.splice(0);
    await pMap(pods, async (pod, i) => {
      await sleep((i * seconds * 1000) / pods.length);
      await this.#runtime.delete(pod);
    });
  }

  /** Restores the conditions in which every measurement begins. */
  async reset(): Promise<void> {
    this.agent.quota.set(Infinity);
    const surplus = this.#replaceable.splice(REPLACEABLE_PODS);
    await pMap(surplus, (pod) => this.#runtime.delete(pod));
    await this.agent.settle();
    const tracked = Number(this.#onNode("sysctl -n net.netfilter.nf_conntrack_count"));
    assert.ok(tracked >= CONNECTIONS, `The node tracks only ${tracked} connections`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#replaceable.map(({ reported }) => reported));
    await this.#resources.disposeAsync();
  }

  #onNode(script: string): string {
    return this.#stack.host.run(() => shell(script));
  }

  async #startNetwork(): Promise<void> {
    const { name, typhaHost } = this.#stack;
    shell(`
      ip address add ${PEER}/32 dev lo
      ip address add ${OUTSIDE}/32 dev lo
      ip address add ${API_SERVER}/32 dev lo
      ip route add ${POD_CIDR} via ${nodeAddress(0)} dev ${name} onlink`);
    // A bridge without an address of its own changes it as ports come and go.
    this.#onNode(`
      ip link add cni0 address 02:00:00:00:00:01 up type bridge
      ip route add default via ${typhaHost}`);
    for (const address of [PEER, OUTSIDE]) await serveEcho(address, ECHO_PORT);
    const corefile = "/run/Corefile";
    writeFileSync(corefile, COREFILE);
    const coredns = new Program(await corednsBinary(), { args: ["-conf", corefile], logFile: "/run/coredns.log" });
    this.#resources.defer(async () => void (await coredns.stop("SIGKILL")));
    await waitFor("CoreDNS listens", () => coredns.logTail().includes("CoreDNS-"), coredns.whileRunning);
  }

  async #startControlPlane(): Promise<void> {
    const testbed = this.#testbed;
    const { kube, workload } = testbed;
    await testbed.write([
      ...workload.withoutIpam(),
      ...Array.from({ length: workload.size.nodes }, (_, node) =>
        nodeWithPodCidr(node, node === 0 ? POD_CIDR : undefined),
      ),
      ...namespaceObjects(OPEN_NAMESPACE),
      podWrite({ namespace: OPEN_NAMESPACE, name: "peer", address: PEER }, 1),
    ]);
    await kube.admin.create(DOMAIN_POLICY);
    await useChartSettings(testbed);
    this.#stack.configure("agent", {
      // A kubeconfig would make the agent load a large library that it does not need in a pod.
      KUBECONFIG: "",
      KUBERNETES_SERVICE_HOST: API_SERVER,
      KUBERNETES_SERVICE_PORT: String(kube.port),
      FELIX_CNIRESULTDIR: CNI_RESULTS,
      FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT",
      FELIX_DNSTRUSTEDSERVERS: PEER,
    });
    await this.#stack.start("typha");
    await this.#stack.start("manager");
  }

  async #verifyDomainRule(): Promise<void> {
    const { network } = this.dnsClient;
    const before = await contact(network, OUTSIDE, AbortSignal.timeout(500));
    assert.equal(before.replyMs, undefined, `${OUTSIDE} is open before a lookup`);
    await lookUp(network, { server: PEER, name: ALLOWED_NAME, count: 1, perSecond: 1 });
    const after = await contact(network, OUTSIDE, AbortSignal.timeout(10_000));
    assert.notEqual(after.replyMs, undefined, `A lookup of ${ALLOWED_NAME} did not open ${OUTSIDE}`);
  }

  /** Creates answered UDP flows that outlast the run. */
  async #openConnections(clients: readonly LocalPod[]): Promise<void> {
    for (let i = 0; i < SERVER_PORTS; i++) await serveEcho(OUTSIDE, FIRST_PORTS.server + i);
    const timeout = "net.netfilter.nf_conntrack_udp_timeout";
    const usualSeconds = this.#onNode(`sysctl -n ${timeout}`);
    this.#onNode(`sysctl ${timeout}=86400`);
    for (const { network } of clients) {
      track(network, OUTSIDE, CONNECTIONS / clients.length);
      // The servers answer meanwhile, before their receive buffers overflow.
      await sleep(500);
    }
    await this.agent.settle();
    this.#onNode(`sysctl ${timeout}=${usualSeconds}`);
  }
}
