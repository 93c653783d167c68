/**
 * Follows the migration guide beside real Calico, with dual-stack VXLAN and without BIRD. A node moves to Bulrush and
 * back from iptables-nft and from nftables. On iptables-legacy, preflight must fail until its remedy has been run.
 * During every change, no allowed connection loses a SYN, nothing denied arrives, and a new pod starts.
 * A node that was handed back to Calico reboots and runs pods.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { expectPodsAfterReboot, hasGate } from "../../harness/real-cluster/gate.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { assertOutcomes, enterPod, expectTraffic, listPaths, probePaths } from "../../harness/real-cluster/traffic.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { deployWorkloads, pod, type Policy, SERVER_PORT, setPolicy } from "../../harness/real-cluster/workloads.ts";
import type { Scenario } from "../scenario.ts";
import { CNI_KUBECONFIG, type FelixDataplane, installCalico, setFelixDataplane, skipWithoutCalico } from "./calico.ts";

/** The node that runs the server pod, and so enforces its policy. */
const NODE = "node-1";

/** Shell commands that succeed only if Felix has its rules in that dataplane. Only Felix adds `cali:` comments. */
const FELIX_RULES: Readonly<Record<FelixDataplane, string>> = {
  nftables: "nft list table ip calico | grep -c 'cali:'",
  "iptables-nft": "iptables-nft -S FORWARD | grep -c cali-FORWARD",
  "iptables-legacy": "iptables-legacy -S FORWARD | grep -c cali-FORWARD",
};

const FLOOD_PORT = 9;
/** Sends a datagram to each address in the arguments every millisecond, and prints their number when its input ends. */
const FLOOD = `
  let sent = 0;
  for (const address of process.argv.slice(1)) {
    const socket = dgram.createSocket(net.isIPv6(address) ? "udp6" : "udp4").on("error", () => {});
    setInterval(() => socket.send("x", ${FLOOD_PORT}, address, () => sent++), 1);
  }
  console.log("started");
  process.stdin.resume().on("end", () => process.stdout.write(String(sent), () => process.exit()));`;

interface Counts {
  connections: number;
  deniedPackets: number;
}

async function enforce(cluster: Cluster, policy: Policy): Promise<void> {
  // In iptables mode, Felix needs an ipset type for named ports that minimal kernels lack.
  await setPolicy(cluster, policy, SERVER_PORT);
  await expectTraffic(cluster, policy);
}

/**
 * Runs `action` while every path to and from the server is probed ten times a second, each also with one long-lived
 * connection. No allowed connection may lose a SYN or break, and no denied one may succeed. A flood of denied
 * datagrams, which the server's kernel counts, exposes a leak of a few milliseconds.
 */
async function underTraffic(cluster: Cluster, counts: Counts, action: () => Promise<void>): Promise<void> {
  await expectTraffic(cluster, "allow");
  const server = await enterPod(cluster, "server");
  const rules = `table inet flood { chain input { type filter hook input priority 0; udp dport ${FLOOD_PORT} counter drop; }; }`;
  await execa`${server} nft ${`flush ruleset; ${rules}`}`;
  const addresses = (await cluster.kubectl("get", "pod/server", "--output=jsonpath={.status.podIPs[*].ip}")).split(" ");
  const flood = execa`${await enterPod(cluster, "stranger-1")} ${process.execPath} -e ${FLOOD} ${addresses}`;
  await once(flood.stdout, "data");
  const results = await probePaths(await listPaths(cluster), action).finally(() => flood.stdin.end());
  const sent = Number((await flood).stdout.split("\n").at(-1));
  assert(sent > 0, "The flood sent no packet");
  assert.match((await execa`${server} nft list ruleset`).stdout, /packets 0 /);
  counts.deniedPackets += sent;
  counts.connections += assertOutcomes(results, (outcome, path) => outcome === path.expected.allow);
}

/** Starts a pod on the node through the scheduler and Calico's CNI plugin, and checks that the server admits it. */
async function expectNewPod(cluster: Cluster, node: string): Promise<void> {
  const name = `friend-${Date.now()}`;
  const server = await cluster.kubectl("get", "pod/server", "--output=jsonpath={.status.podIP}");
  const readinessProbe = {
    exec: { command: ["sh", "-c", `nc -w 1 ${server} ${SERVER_PORT} </dev/null`] },
    periodSeconds: 1,
    timeoutSeconds: 5,
  };
  await cluster.apply(pod(name, node, { readinessProbe }));
  await cluster.wait("condition=Ready", `pod/${name}`);
  await cluster.kubectl("delete", `pod/${name}`);
}

async function expectFelixRules(cluster: Cluster, expected: FelixDataplane | undefined): Promise<void> {
  const { sandbox } = cluster.node(NODE);
  const check = async (): Promise<void> => {
    for (const [dataplane, command] of Object.entries(FELIX_RULES))
      assert.equal(await sandbox.shell(command).then(Boolean, () => false), dataplane === expected, dataplane);
  };
  await waitFor(`Felix's rules to be in ${expected ?? "no dataplane"}`, check, CLUSTER_WAIT);
}

/** Sets the policy of the iptables-nft FORWARD chains, as Docker does, and of the INPUT chains, as ufw does. */
async function setHostFirewall(cluster: Cluster, policy: "ACCEPT" | "DROP"): Promise<void> {
  const change = policy === "DROP" ? "-A" : "-D";
  await cluster.node(NODE).sandbox.shell(`
    for program in iptables-nft ip6tables-nft; do
      $program ${change} INPUT -i lo -j ACCEPT
      $program ${change} INPUT -p ipv6-icmp -j ACCEPT
      $program ${change} INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
      $program ${change} INPUT -i eth0 -p tcp -m multiport --dports 5473,5474,5477,10250 -j ACCEPT
      $program -P INPUT ${policy}
      $program -P FORWARD ${policy}
    done`);
}

async function migrateAndRollBack(cluster: Cluster, counts: Counts, dataplane: FelixDataplane): Promise<void> {
  await expectFelixRules(cluster, dataplane);
  await underTraffic(cluster, counts, async () => {
    await followGuide(cluster, "check-node", { node: NODE });
    // The CNI plugin then works only if the calico-node without Felix issues a new token.
    await cluster.node(NODE).sandbox.shell(`: >${CNI_KUBECONFIG}`);
    await followGuide(cluster, "migrate-node", { node: NODE });
    await followGuide(cluster, "verify-migration");
    await expectFelixRules(cluster, undefined);
    await expectNewPod(cluster, NODE);
  });
  await enforce(cluster, "deny");
  assert(!(await hasGate(cluster.node(NODE))), "The node has a CNI gate, which Calico would never open");
  await enforce(cluster, "allow");
  await underTraffic(cluster, counts, async () => {
    await followGuide(cluster, "roll-back-node", { node: NODE });
    await expectFelixRules(cluster, dataplane);
    await expectNewPod(cluster, NODE);
  });
  assert.doesNotMatch(await cluster.node(NODE).sandbox.shell("nft list ruleset"), /standby|bulrush/);
}

/** Checks that preflight and the agent both report Felix's iptables-legacy rules, and that the agent's remedy works. */
async function migrateFromLegacy(cluster: Cluster, counts: Counts, node: string): Promise<void> {
  const { sandbox } = cluster.node(node);
  await assert.rejects(followGuide(cluster, "check-node", { node }), /iptables-legacy/);
  await underTraffic(cluster, counts, async () => {
    await followGuide(cluster, "migrate-node", { node });
    const get = `fetch("http://localhost:9099/readiness").then(async (r) => console.log(r.status, await r.text()))`;
    for (const program of ["iptables-legacy", "ip6tables-legacy"]) {
      const remedy = await waitFor(
        `the agent to be unready because of ${program}`,
        async () => {
          const readiness = await sandbox.run([process.execPath, "-e", get]);
          return new RegExp(`^503 .*\`(${program}-save [^\`]*)\``, "s").exec(readiness)?.[1] ?? assert.fail(readiness);
        },
        CLUSTER_WAIT,
      );
      await sandbox.shell(remedy);
    }
    await followGuide(cluster, "verify-migration");
    await expectNewPod(cluster, node);
  });
}

export const migration: Scenario = {
  name: "migration",
  summary:
    "The migration guide beside real Calico: a node moves to Bulrush and back under traffic, from each dataplane",
  outsideLab: true,
  skip: () => skipWithoutCalico() || skipWithoutRoot(),
  run: ({ quick }) =>
    withCluster(async (cluster) => {
      const counts: Counts = { connections: 0, deniedPackets: 0 };
      await cluster.addNodes(2);
      await installCalico(cluster);
      await deployWorkloads(cluster);
      await enforce(cluster, "allow");
      await followGuide(cluster, "preflight");
      await followGuide(cluster, "install-beside-calico");
      await followGuide(cluster, "split-calico-node");

      await setFelixDataplane(cluster, "iptables-nft");
      await expectFelixRules(cluster, "iptables-nft");
      progress("Adding a host firewall with DROP policies");
      await setHostFirewall(cluster, "DROP");
      await migrateAndRollBack(cluster, counts, "iptables-nft");
      await setHostFirewall(cluster, "ACCEPT");
      await expectPodsAfterReboot(cluster, cluster.node(NODE));
      if (quick) return { ...counts };

      progress("Removed the host firewall");
      await migrateAndRollBack(cluster, counts, "iptables-nft");
      await setFelixDataplane(cluster, "nftables");
      await migrateAndRollBack(cluster, counts, "nftables");

      await setFelixDataplane(cluster, "iptables-legacy");
      await expectFelixRules(cluster, "iptables-legacy");
      for (const { name } of cluster.nodes) await migrateFromLegacy(cluster, counts, name);
      await underTraffic(cluster, counts, async () => {
        await followGuide(cluster, "finish-migration");
        await followGuide(cluster, "remove-calico-typha");
        await followGuide(cluster, "verify-migration");
        for (const { name } of cluster.nodes) await expectNewPod(cluster, name);
      });
      return { ...counts };
    }),
};
