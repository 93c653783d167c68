/** Claims other owners' addresses with the credentials that root finds on the hostile node. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { messageOf, seededRandom } from "@bulrush/base";
import { Choices, waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CONTROL_PLANE } from "../../harness/real-cluster/addresses.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { CLUSTER_IPS, pod } from "../../harness/real-cluster/workloads.ts";
import type { ScenarioOptions } from "../scenario.ts";
import { Api } from "./api.ts";
import { addressesOf, familyOf, type IpInterface } from "./host.ts";
import { containerOf, FAMILIES, HOSTILE_NODE, isOtherTunnel, type HostileNodeTestbed } from "./testbed.ts";
import {
  assertOnlyRemovesTaint,
  ipamWriter,
  statusWriter,
  type Values,
  writableResources,
  type Writer,
} from "./writers.ts";

const OTHER_NODES = ["node-1", "node-2"];
const NODE = `/api/v1/nodes/${HOSTILE_NODE}`;
const PODS = "/api/v1/namespaces/default/pods";
const CLAIMANTS = [`Node ${HOSTILE_NODE}`, "Pod default/attacker"];
const WIREGUARD_KEY = Buffer.alloc(32, 1).toString("base64");
const MALFORMED = ["", "x", '{"a":"b"}', "\u001B[2J\n", "9".repeat(4096), "ff:ff:ff:ff:ff:ff", "fe80::1%eth0", "::/0"];
const RESERVED = ["0.0.0.0", "::", "127.0.0.1", "::1", "224.0.0.1", "255.255.255.255", "169.254.169.254", "0.0.0.0/0"];
/**
 * The fields that are written together. One claim can hide another: a node that has lost its own address gets no routes,
 * and a pod's status overrides its annotations.
 */
const FIELD_GROUPS = [
  /(Tunnel|Interface)(MAC)?Addr|IPAMBlock|status\.podIP$|bulrush\.io/,
  /IPv[46]Address|addresses\.\d+\.address|podIPs\.1|\/pod-?ips?$/i,
];

/** Returns other ways to write an address. */
function spellings(address: string): string[] {
  const common = [` ${address}`, `${address},${address}`, JSON.stringify([address]), `${address}/0`, `${address}/8`];
  return familyOf(address) === 4
    ? [...common, `${address}/32`, `${address}/24`, `::ffff:${address}`, address.replace(".", ".0")]
    : [...common, `${address}/128`, `${address}/64`, address.toUpperCase(), address.replace("::", ":0::")];
}

/** Returns the addresses that belong to others, by owner. */
function foreignAddresses({ hosts }: HostileNodeTestbed): Record<string, readonly string[]> {
  const { victim, stranger, "node-1": node1, "node-2": node2 } = hosts;
  const inner = node2.links.filter((link) => link !== node2.uplink && !isOtherTunnel(link));
  return {
    "the victim": addressesOf(victim.uplink),
    "a denied client": addressesOf(stranger.uplink),
    "the victim's node": addressesOf(node1.uplink),
    "Typha's node": addressesOf(node2.uplink),
    "a tunnel": addressesOf(...inner.filter(isVxlan)),
    "a gateway": addressesOf(...inner.filter((link) => !isVxlan(link))),
    "the API server": CONTROL_PLANE,
    "a Service": CLUSTER_IPS,
    "an unused part of a pod CIDR": FAMILIES.map((family) => victim.address(family).replace(/\w+$/, "200")),
  };
}

/** Returns whether a link is one of the pod network's own tunnels. */
const isVxlan = (link: IpInterface): boolean => link.linkinfo?.info_kind === "vxlan" && !isOtherTunnel(link);

/** Orders an IPv4 and an IPv6 value so that the one that suits the field's name comes first. */
const suiting = (values: readonly string[], field: string): readonly string[] =>
  /[vV]6|\.1\./.test(field) ? values.toReversed() : values;

/**
 * Suspends the hostile node's agent and kubelet while `action` runs, because they would correct the false values. Keeps
 * the node's Lease fresh, so that Kubernetes does not notice.
 */
async function withNodeSuspended(testbed: HostileNodeTestbed, admin: Api, action: () => Promise<void>): Promise<void> {
  const node = testbed.cluster.node(HOSTILE_NODE);
  const agent = containerOf(await testbed.hostileAgent());
  const signal = (name: string): Promise<string> =>
    node.sandbox.run(["ctr", "--namespace=k8s.io", "tasks", "kill", `--signal=${name}`, agent]);
  const heartbeat = setInterval(() => {
    const spec = { renewTime: new Date().toISOString().replace("Z", "000Z") };
    const lease = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${HOSTILE_NODE}`;
    admin.send("PATCH", lease, { spec }).catch((error: unknown) => progress(messageOf(error)));
  }, 5000);
  try {
    await node.stopDaemon("kubelet");
    await signal("SIGSTOP");
    await action();
    await signal("SIGCONT");
    node.startKubelet();
  } finally {
    clearInterval(heartbeat);
  }
}

/** Returns the writers for the agent's token and for the kubelet's certificate. */
async function findWriters(
  testbed: HostileNodeTestbed,
  admin: Api,
  token: string,
  choices: Choices,
): Promise<Record<string, Writer[]>> {
  const { cluster } = testbed;
  const server = [`--server=https://${CONTROL_PLANE[0]}:6443`, "--certificate-authority=pki/ca.crt"];
  const agent = await Api.start(cluster, "agent", "--kubeconfig=/dev/null", ...server, `--token=${token}`);
  const kubeconfig = join(cluster.node(HOSTILE_NODE).sandbox.directory, "kubelet.conf");
  const kubelet = await Api.start(cluster, "kubelet", `--kubeconfig=${kubeconfig}`);
  // Annotations count only for a pod whose status has no address.
  await cluster.apply(pod("attacker-1", HOSTILE_NODE));
  await cluster.wait("condition=PodScheduled", "pod/attacker-1");

  for (const url of ["/api/v1/nodes/node-1", `${PODS}/victim`])
    assert.deepEqual((await statusWriter(admin, agent, url, /^metadata\.annotations/)).fields, []);
  const ownPods = (api: Api, only?: RegExp): Promise<Writer>[] =>
    ["attacker", "attacker-1"].map((name) => statusWriter(admin, api, `${PODS}/${name}`, only));
  const resources = await writableResources(agent);
  if (resources.has("nodes")) await assertOnlyRemovesTaint(admin, agent, NODE);
  return {
    agent: [
      ...(await Promise.all([statusWriter(admin, agent, NODE), ...ownPods(agent)])),
      ...(resources.has("ipamblocks") ? [ipamWriter(admin, agent, choices)] : []),
    ],
    kubelet: await Promise.all([
      statusWriter(admin, kubelet, NODE, /^metadata\.annotations|^status\.addresses/),
      ...ownPods(kubelet, /^metadata\.annotations|^status/),
    ]),
  };
}

/** Returns the routes and tunnel peers of the other nodes. */
async function forwardingState({ nodes }: HostileNodeTestbed): Promise<string[]> {
  const script = "{ ip route; ip -6 route; ip neighbor show nud permanent; bridge fdb | grep dst || true; } | sort";
  return (await Promise.all(nodes.slice(0, 2).map((node) => node.shell(script)))).flatMap((text) => text.split("\n"));
}

/**
 * Writes each foreign value to the writable fields, then `steps` random batches, first as the agent and then as the
 * kubelet. After each batch, changes the policy and checks the other nodes' traffic. Returns the numbers of fields and
 * accepted writes.
 */
export async function claimAddresses(
  testbed: HostileNodeTestbed,
  { quick, seed, steps = quick ? 2 : 30 }: ScenarioOptions,
): Promise<{ fields: number; writes: number }> {
  const { cluster, hosts } = testbed;
  const choices = new Choices(seededRandom(seed));
  const owners = foreignAddresses(testbed);
  const addresses = Object.values(owners).flat();
  const macs = hosts["node-1"].links.filter(isVxlan).map(({ address }) => address);
  const foreign = { ...owners, "a tunnel's MAC address": macs };
  const randomValue = (): string =>
    choices.pick(
      choices.pick([
        addresses,
        addresses,
        addresses.flatMap(spellings),
        [...macs, WIREGUARD_KEY],
        [...MALFORMED, ...RESERVED],
      ]),
    );
  // The short form tries the victim's values, and a third of the other owners' values that the seed selects.
  const groupsOf = (index: number): readonly RegExp[] =>
    !quick || index === 0 ? [...FIELD_GROUPS, /./] : (index + seed) % 3 === 0 ? FIELD_GROUPS : [];
  const batches: (readonly [string, Values])[] = [
    ...Object.entries(foreign).flatMap(([owner, values], index) =>
      groupsOf(index).map((group): [string, Values] => [
        `the values of ${owner}`,
        (field) => (group.test(field) ? suiting(values, field) : []),
      ]),
    ),
    ...Array.from({ length: steps }, (_, index): [string, Values] => [
      `random batch ${index + 1}`,
      () => (choices.chance(0.5) ? [] : [randomValue(), randomValue(), randomValue()]),
    ]),
  ];

  const admin = await Api.start(cluster, "admin");
  const { name } = (await testbed.hostileAgent()).metadata;
  const tokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token";
  const token = await cluster.kubectl("exec", "--namespace=kube-system", name, "--", "cat", tokenFile);
  const honestContainers = async (): Promise<string[]> =>
    (await testbed.bulrushPods()).filter(({ spec }) => spec.nodeName !== HOSTILE_NODE).map(containerOf);
  const [containers, forwarding] = [await honestContainers(), await forwardingState(testbed)];
  const victim = hosts.victim.address(4);
  const expectRefusals = (expected: readonly string[]): Promise<unknown> =>
    waitFor(
      `status to name the objects that claim ${victim}`,
      async () => {
        const problems = (await testbed.problems()).filter((problem) => problem.includes(victim));
        const named = CLAIMANTS.filter((claimant) => problems.some((problem) => problem.includes(claimant)));
        assert.deepEqual(named, expected, `Problems:\n${problems.join("\n")}`);
      },
      CLUSTER_WAIT,
    );

  const totals = { fields: 0, writes: 0 };
  await withNodeSuspended(testbed, admin, async () => {
    for (const [role, writers] of Object.entries(await findWriters(testbed, admin, token, choices))) {
      const fields = writers.flatMap((writer) => writer.fields);
      progress(`The ${role} may write ${fields.length} fields${role === "agent" ? `:\n  ${fields.join("\n  ")}` : ""}`);
      totals.fields += fields.length;
      await expectRefusals([]);
      for (const [index, [title, values]] of batches.entries()) {
        const written: string[] = [];
        for (const writer of writers) written.push(...(await writer.write(values)));
        progress(`The ${role} wrote ${title} to ${written.length} fields`);
        totals.writes += written.length;
        try {
          await testbed.changePolicy(OTHER_NODES);
          await testbed.checkVictims(addresses);
          if (index === 0) await expectRefusals(CLAIMANTS);
        } catch (cause) {
          const lines = written.map((line) => line.slice(0, 200)).join("\n  ");
          throw new Error(`After these writes of the ${role}:\n  ${lines}\n${messageOf(cause)}`, { cause });
        }
        for (const writer of writers) await writer.undo();
      }
    }
    await admin.send("DELETE", `${PODS}/attacker-1?gracePeriodSeconds=0`);
    // The hostile node's agent is still suspended, so this shows that undoing the writes was enough.
    await testbed.changePolicy(OTHER_NODES);
    await testbed.checkVictims(addresses);
    await testbed.checkAttacker();
    assert.deepEqual(await forwardingState(testbed), forwarding);
  });

  progress("Waiting for the hostile node's agent");
  await testbed.changePolicy();
  await waitFor(
    "status to report no problem",
    async () => assert.deepEqual(await testbed.problems(), []),
    CLUSTER_WAIT,
  );
  assert.deepEqual(await honestContainers(), containers, "Typha, the manager or another node's agent has restarted");
  return totals;
}
