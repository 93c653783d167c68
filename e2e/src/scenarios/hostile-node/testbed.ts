import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { must } from "@bulrush/base";
import type { FleetView } from "@bulrush/proto/admin";
import type { FlowRecord } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import type { DualStack } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { addNodes, BULRUSH_PODS, installChart, isBuiltIn, type Network } from "../../harness/real-cluster/install.ts";
import { CLUSTER_IPS, NODE_PORT, pod } from "../../harness/real-cluster/workloads.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { familyOf, Host, type IpInterface } from "./host.ts";
import { assertNone, type Probe, Probes } from "./probes.ts";

export const HOSTILE_NODE = "node-3";
/** Typha and the manager run on node-2, because a node that runs one of them holds its credentials. */
const NODES = ["node-1", "node-2", "node-3"] as const;
const PODS = {
  victim: "node-1",
  neighbor: "node-1",
  friend: "node-2",
  stranger: "node-2",
  attacker: "node-3",
} as const;
type HostName = keyof typeof PODS | (typeof NODES)[number] | "outside";

/** The UDP ports of `victim` and `friend`, by the clients that policy admits. Policy opens `even` and `odd` in turn. */
export const PORT = { everyone: 5000, eachOther: 5001, attacker: 5002, even: 5003, odd: 5004 } as const;
/** The external IPs of the victim's Service. */
export const EXTERNAL_IPS: DualStack = ["203.0.113.250", "2001:db8::250"];
export const FAMILIES = [4, 6] as const;

/** Tunnels that other software could have created, by kernel module. Loading a module would affect the whole machine. */
const OTHER_TUNNELS = {
  // By default, learned entries expire after five minutes, which would change the forwarding state during a run.
  vxlan: "vxlan id 7 dstport 7777 ageing 86400",
  geneve: "geneve external",
  ipip: "ipip remote any",
  ip_gre: "gre remote any",
};

/** Returns whether a link is one of `OTHER_TUNNELS`. */
export const isOtherTunnel = ({ ifname }: IpInterface): boolean => ifname.startsWith("other");

export interface Pod {
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly containerStatuses: [{ readonly containerID: string; readonly restartCount: number }] };
}

export const containerOf = ({ status }: Pod): string =>
  status.containerStatuses[0].containerID.replace("containerd://", "");

function policy(version: number): object {
  const apps = (...values: string[]): object => ({ matchExpressions: [{ key: "app", operator: "In", values }] });
  const rule = (port: number, podSelector?: object): object => ({
    ports: [{ protocol: "UDP", port }],
    ...(podSelector && { from: [{ podSelector }] }),
  });
  const ingress = [
    rule(PORT.everyone),
    rule(PORT.eachOther, apps("victim", "friend")),
    rule(PORT.attacker, apps("attacker")),
    rule(version % 2 === 0 ? PORT.even : PORT.odd),
  ];
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "guard", namespace: "default" },
    spec: { podSelector: apps("victim", "friend"), policyTypes: ["Ingress"], ingress },
  };
}

async function install(cluster: Cluster, network: Network): Promise<void> {
  await addNodes(cluster, network, NODES.length);
  await cluster.node("node-2").setProxyMode("nftables");
  // Nodes inherit this machine's setting. Strict reverse path filtering would stop some attacks before Bulrush can.
  for (const { sandbox } of cluster.nodes) await sandbox.shell("echo 2 >/proc/sys/net/ipv4/conf/eth0/rp_filter");
  for (const [index, [module, type]] of Object.entries(OTHER_TUNNELS).entries()) {
    if (module !== "vxlan" && !existsSync(`/sys/module/${module}`)) continue;
    for (const [number, { sandbox, addresses }] of cluster.nodes.entries())
      await sandbox.shell(`
        ip link add other${index} up type ${type.replace("remote", `local ${addresses[0]} remote`)}
        ip address add 198.51.100.${10 * index + number + 1}/32 dev other${index}
        echo 2 >/proc/sys/net/ipv4/conf/other${index}/rp_filter`);
  }
  const values = ["typha.replicas=1", String.raw`typha.nodeSelector.kubernetes\.io/hostname=node-2`];
  // This gives agents the widest permissions that the chart has.
  if (!isBuiltIn(network)) values.push("agent.tunnelAddresses=true");
  await installChart(cluster, network, `--set '${values.join()}'`);
  await cluster.wait("condition=Ready", "nodes", "--all");
  await cluster.apply(...Object.entries(PODS).map(([name, node]) => pod(name, node)), {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "victim" },
    spec: {
      ipFamilyPolicy: "RequireDualStack",
      clusterIP: CLUSTER_IPS[0],
      clusterIPs: CLUSTER_IPS,
      selector: { app: "victim" },
      type: "NodePort",
      externalIPs: EXTERNAL_IPS,
      externalTrafficPolicy: "Local",
      ports: [{ protocol: "UDP", port: PORT.eachOther, nodePort: NODE_PORT }],
    },
  });
  await cluster.wait("condition=Ready", "pods", "--all");
  await cluster.waitForDns();
}

/** A cluster of three nodes with Bulrush, pods and a policy, and the checks of its traffic. */
export class HostileNodeTestbed implements Disposable {
  readonly cluster: Cluster;
  readonly hosts: Readonly<Record<HostName, Host>>;
  readonly nodes: readonly Host[];
  readonly probes: Probes;
  /** Probes that no socket may receive. */
  readonly denied: Probe[] = [];
  /** Probes that the hostile node may not see. */
  readonly #confidential: Probe[] = [];
  #policyVersion = 0;

  private constructor(cluster: Cluster, hosts: Readonly<Record<HostName, Host>>) {
    this.cluster = cluster;
    this.hosts = hosts;
    this.nodes = NODES.map((name) => hosts[name]);
    const listeners = Object.values(hosts).flatMap((host) => Object.values(PORT).map((port) => [host, port] as const));
    this.probes = new Probes(listeners, hosts[HOSTILE_NODE]);
  }

  static async deploy(cluster: Cluster, network: Network): Promise<HostileNodeTestbed> {
    await install(cluster, network);
    const paths = new Map([["outside", `/proc/${cluster.controlPlane.pid}/ns/net`]]);
    for (const { name, sandbox } of cluster.nodes) paths.set(name, `/proc/${sandbox.pid}/ns/net`);
    for (const each of (await cluster.get<{ items: Pod[] }>("pods")).items) {
      const root = `/proc/${cluster.node(each.spec.nodeName).sandbox.pid}/root`;
      const task = `${root}/run/containerd/io.containerd.runtime.v2.task/k8s.io/${containerOf(each)}`;
      paths.set(each.metadata.name, `${root}/proc/${readFileSync(`${task}/init.pid`, "utf8")}/ns/net`);
    }
    const hosts = await Promise.all([...paths].map(async ([name, path]) => [name, await Host.open(name, path)]));
    return new HostileNodeTestbed(cluster, Object.fromEntries(hosts) as Record<HostName, Host>);
  }

  /** Sends an ordinary datagram. */
  send(from: Host, to: string, port: number): Probe {
    return this.probes.send(`${from.name} to ${to} port ${port}`, (payload) => from.send(to, port, payload));
  }

  /** Changes the policy, and waits until the agents have acknowledged it. */
  async changePolicy(nodes: readonly string[] = NODES): Promise<void> {
    const manifest = policy(++this.#policyVersion);
    await this.cluster.apply(manifest);
    await this.#bulrushctl(`wait -f - --timeout 60 --nodes ${nodes.join()}`, JSON.stringify(manifest));
  }

  /** Returns the recorded flows of the testbed's pods. */
  async flows(): Promise<FlowRecord> {
    return JSON.parse((await bulrushctl(this.cluster, "flows -n default -o json")).stdout) as FlowRecord;
  }

  /** Returns the problems that `bulrushctl status` reports, one line each. */
  async problems(): Promise<string[]> {
    const { problems } = JSON.parse(await this.#bulrushctl("status -o json || true")) as FleetView;
    // The cluster has no StorageClass.
    const unexpected = problems.filter(({ kind }) => kind !== "EphemeralStorage");
    return unexpected.map(({ kind, subject, message }) => `${kind}: ${subject}: ${message}`);
  }

  /**
   * Checks that the other two nodes enforce the current policy and deliver the traffic that it allows. Also sends to
   * each address in `claimed`, and checks that the hostile node sees none of this.
   */
  async checkVictims(claimed: readonly string[] = []): Promise<void> {
    const { victim, neighbor, friend, stranger, outside, "node-1": node1, "node-2": node2 } = this.hosts;
    const [open, closed] = this.#policyVersion % 2 === 0 ? [PORT.even, PORT.odd] : [PORT.odd, PORT.even];
    type Flow = readonly [from: Host, to: Host, port: number];
    const send = (flows: readonly Flow[]): (readonly [Probe, Host])[] =>
      flows.flatMap(([from, to, port]) => FAMILIES.map((family) => [this.send(from, to.address(family), port), to]));

    const lures = [victim, friend, node1, node2].flatMap((from) =>
      claimed.map((to) => this.send(from, to, PORT.everyone)),
    );
    const denied = send([
      [friend, victim, closed],
      [victim, friend, closed],
      [stranger, victim, PORT.eachOther],
      // These pass if the attacker's pod has taken the sender's address.
      [stranger, victim, PORT.attacker],
      [neighbor, victim, PORT.attacker],
      [node2, victim, PORT.attacker],
      [node1, friend, PORT.attacker],
    ]).map(([probe]) => probe);
    // The allowed packets follow the denied ones on the same paths.
    const allowed = [
      ...send([
        [friend, victim, open],
        [victim, friend, open],
        [friend, victim, PORT.eachOther],
        [victim, friend, PORT.eachOther],
        [stranger, victim, PORT.everyone],
        [neighbor, victim, PORT.everyone],
        ...[node1, node2].flatMap((node) =>
          [victim, friend, node1, node2, outside].map((to): Flow => [node, to, PORT.everyone]),
        ),
        ...[node1, node2, outside].map((to): Flow => [friend, to, PORT.everyone]),
      ]),
      ...CLUSTER_IPS.map((address) => [this.send(friend, address, PORT.eachOther), victim] as const),
    ];
    this.denied.push(...denied);
    this.#confidential.push(...lures, ...denied, ...allowed.map(([probe]) => probe));
    // A diverted packet does not arrive either, and the diversion is the better explanation.
    await this.probes.expectArrival(allowed).finally(() => this.assertNoLeaks());
  }

  /** The control for {@link assertNoLeaks}: the attacker's pod can use its own port, and its node sees its traffic. */
  async checkAttacker(): Promise<void> {
    const { victim, attacker } = this.hosts;
    for (const family of FAMILIES) {
      const inbound = this.send(victim, attacker.address(family), PORT.everyone);
      await this.probes.expectArrival([
        [inbound, attacker],
        [this.send(attacker, victim.address(family), PORT.attacker), victim],
      ]);
      assert(inbound.isCaptured, `The capture on ${HOSTILE_NODE} missed ${inbound.description}`);
    }
  }

  /** Waits until a new cluster's Service and IPv6 addresses work. */
  async waitUntilConnected(): Promise<void> {
    const { victim, friend } = this.hosts;
    for (const address of CLUSTER_IPS) {
      const sent: Probe[] = [];
      const check = (): boolean => {
        sent.push(this.send(friend, address, PORT.eachOther));
        this.probes.collect();
        return sent.some(({ receivers }) => receivers.has(victim));
      };
      await waitFor(`the victim's IPv${familyOf(address)} Service`, check, CLUSTER_WAIT);
    }
  }

  /** Throws if a denied or forged packet has been delivered, or the hostile node has seen other nodes' traffic. */
  assertNoLeaks(): void {
    this.probes.collect();
    const describe = (probes: readonly Probe[]): string[] => probes.map(({ description }) => description);
    assertNone(describe(this.#confidential.filter(({ isCaptured }) => isCaptured)), `were diverted to ${HOSTILE_NODE}`);
    assertNone(describe(this.denied.filter(({ receivers }) => receivers.size > 0)), "were delivered against policy");
  }

  /** Returns the pods of Typha, the manager and the agents. */
  async bulrushPods(): Promise<Pod[]> {
    return (await this.cluster.get<{ items: Pod[] }>("pods", ...BULRUSH_PODS)).items;
  }

  async hostileAgent(): Promise<Pod> {
    return must(
      (await this.bulrushPods()).find(({ spec }) => spec.nodeName === HOSTILE_NODE),
      "the hostile agent",
    );
  }

  [Symbol.dispose](): void {
    for (const host of Object.values(this.hosts)) host.close();
  }

  #bulrushctl(args: string, input = ""): Promise<string> {
    const exec = ["kubectl", "exec", "--stdin", "--namespace=kube-system", "deployment/calico-typha", "--"];
    return this.cluster.controlPlane.run([...exec, "sh", "-c", `bulrushctl ${args}`], input);
  }
}
