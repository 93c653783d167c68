/**
 * Test steps for rolling updates, drain, reboot and uninstall. Each needs a two-node cluster running Bulrush and the
 * test pods.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { REPOSITORY } from "../paths.ts";
import type { Cluster } from "./cluster.ts";
import { DNS_PODS } from "./coredns.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "./deadline.ts";
import { followGuide } from "./guide.ts";
import { BULRUSH_PODS, isBuiltIn, type Network, waitForRollout } from "./install.ts";
import { assertOutcomes, expectTraffic, listPaths, probePaths } from "./traffic.ts";
import { createPods, isolate, type Policy, pod, setPolicy } from "./workloads.ts";

/**
 * Sets the server pod's NetworkPolicy and waits until it is enforced on every probed network path. Returns the number
 * of paths.
 */
export async function enforce(cluster: Cluster, policy: Policy): Promise<number> {
  await setPolicy(cluster, policy);
  return await expectTraffic(cluster, policy);
}

/**
 * Runs `action` while every network path is probed. No denied connection may succeed, no allowed one may fail, the
 * connections opened beforehand must still work afterwards, and the certificates must stay the same. Returns the number
 * of connections tried.
 */
export async function withoutDisruption(cluster: Cluster, action: () => Promise<unknown>): Promise<number> {
  const certificates = (): Promise<string> =>
    cluster.kubectl(
      "get",
      "--namespace=kube-system",
      "secret/typha-certs",
      "secret/node-certs",
      "--output=jsonpath={..data}",
    );
  const before = await certificates();
  await enforce(cluster, "allow");
  const results = await probePaths(await listPaths(cluster), action);
  assert(before !== "" && before === (await certificates()), "The certificates changed");
  return assertOutcomes(results, (outcome, path) => outcome === path.expected.allow);
}

/**
 * Changes Helm values, given as for `--set`, without disruption. They must replace every Typha and agent pod. Returns
 * the number of connections tried.
 */
export function reconfigureUnderTraffic(cluster: Cluster, values: string): Promise<number> {
  const listPods = async (): Promise<string[]> =>
    (await cluster.kubectl("get", "pods", ...BULRUSH_PODS, "--output=name")).split("\n");
  return withoutDisruption(cluster, async () => {
    progress(`Setting ${values}`);
    const oldPods = await listPods();
    const chart = join(REPOSITORY, "deploy/helm/bulrush");
    const flags = ["--namespace=kube-system", "--wait", "--reset-then-reuse-values", `--set=${values}`];
    await cluster.controlPlane.run(["helm", "upgrade", "bulrush", chart, ...flags]);
    await waitForRollout(cluster);
    await waitFor(
      "the old pods to terminate",
      async () => {
        for (const name of await listPods()) assert(!oldPods.includes(name), `${name} is still running`);
      },
      CLUSTER_WAIT,
    );
    await followGuide(cluster, "verify");
  });
}

/** Drains the node that runs Typha. The agents must find the new Typha and learn about new pods and policy from it. */
export async function drainTyphaNode(cluster: Cluster): Promise<void> {
  const typha = ["--namespace=kube-system", "--selector=k8s-app=calico-typha"];
  const node = await cluster.kubectl("get", "pods", ...typha, "--output=jsonpath={.items[0].spec.nodeName}");
  progress(`Draining ${node}`);
  // Delete the test pods first, because they have no controller and draining them would need --force. The drain then
  // verifies that Bulrush's own pods can be evicted without --force.
  await cluster.kubectl("delete", "pods", `--field-selector=spec.nodeName=${node}`);
  await cluster.kubectl(
    "drain",
    node,
    "--ignore-daemonsets",
    "--delete-emptydir-data",
    `--timeout=${DEADLINE_SECONDS}s`,
  );
  await waitForRollout(cluster);
  await cluster.kubectl("uncordon", node);
  await createPods(cluster);
  await enforce(cluster, "deny");
  await enforce(cluster, "allow");
}

/**
 * Cuts node-1's power `count` times. Denied connections to the server are tried throughout, and an isolated pod on the
 * node tries to connect out from the moment it starts. None may succeed. Returns the number of inbound attempts.
 */
export async function rebootUnderTraffic(cluster: Cluster, count: number): Promise<number> {
  const node = cluster.node("node-1");
  const dialKubelet = `while :; do nc -w 1 ${node.addresses[0]} 10250 </dev/null >/dev/null 2>&1 && echo open || echo closed; sleep 0.2; done`;
  const dialerLog = (lastLine: string, restarts: number): Promise<string> =>
    waitFor(
      `the dialer to log "${lastLine}"`,
      async () => {
        assert.equal(
          await cluster.kubectl("get", "pod/dialer", "--output=jsonpath={..restartCount}"),
          String(restarts),
        );
        const log = await cluster.kubectl("logs", "dialer");
        assert(log.endsWith(lastLine), log);
        return log;
      },
      CLUSTER_WAIT,
    );
  await cluster.apply(pod("dialer", node.name, { command: ["sh", "-c", dialKubelet] }));
  await dialerLog("open", 0);
  await cluster.apply(isolate("dialer"));
  await dialerLog("closed", 0);
  await enforce(cluster, "allow");

  let attempts = 0;
  for (let reboot = 1; reboot <= count; reboot++) {
    progress(`Rebooting ${node.name} (${reboot} of ${count})`);
    const denied = (await listPaths(cluster)).filter(
      (path) => path.expected.allow === "dropped" && path.source.node !== node.name,
    );
    const results = await probePaths(denied, async () => {
      await cluster.reboot(node);
      assert(!(await dialerLog("closed", reboot)).includes("open"), "An isolated pod connected out after the reboot");
      await expectTraffic(cluster, "allow");
      await waitForRollout(cluster);
    });
    // Accept any connect failure, because a node that is down also causes "refused" and "unreachable" errors.
    attempts += assertOutcomes(results, (outcome) => outcome !== "open" && outcome !== "broken");
  }
  await cluster.kubectl("delete", "pod/dialer", "networkpolicy/dialer");
  return attempts;
}

/**
 * Lists a node's kernel objects and files. The kubelet creates the empty hostPath directories, so they do not count.
 * Nor does the gate's executable, which some runtimes need to delete older pods.
 */
const NODE_INVENTORY = `
  nft list tables; iptables-save; ip6tables-save; ip -brief link
  for family in -4 -6; do ip -N $family route show table all; ip -N $family rule; done
  shopt -s nullglob
  find /etc/cni /opt/cni /{run,var/lib,var/log}/{calico,bulrush}* ! -type d ! -path /opt/cni/bin/bulrush-gate`;

/**
 * Uninstalls Bulrush while a deny policy is in effect. Checks that nothing is left behind and, with `checkPods`, that
 * new pods have full connectivity.
 */
export async function uninstall(
  cluster: Cluster,
  network: Network,
  { checkPods = true }: { readonly checkPods?: boolean } = {},
): Promise<void> {
  await enforce(cluster, "deny");
  await followGuide(cluster, "uninstall");
  // The agent's routes have protocol 80, and BIRD's have protocol 12.
  const ours = isBuiltIn(network) ? /cali|bulrush|proto (80|12)|\/cni\// : /cali|bulrush|proto 80/;
  for (const node of cluster.nodes) {
    const left = (await node.sandbox.shell(NODE_INVENTORY)).split("\n").filter((line) => ours.test(line));
    assert(left.length === 0, `The uninstall left on ${node.name}:\n${left.join("\n")}`);
  }
  const nodeState = await cluster.kubectl("get", "nodes", "--output=jsonpath={..annotations}{..conditions}");
  // The operator sets the reflector's annotation.
  assert.doesNotMatch(nodeState, /calico(?!\.org\/RouteReflector)|bulrush/i);
  await waitFor(
    "the release's objects to be deleted",
    async () => {
      const kinds = "all,secrets,configmaps,serviceaccounts,pdb,roles,rolebindings,clusterroles,clusterrolebindings";
      const names = await cluster.kubectl("get", "--namespace=kube-system", kinds, "--output=name");
      assert.deepEqual(
        names.split("\n").filter((name) => /calico|bulrush|typha|node-certs/.test(name)),
        [],
      );
    },
    CLUSTER_WAIT,
  );

  if (!checkPods) return;
  progress("Checking new pods after the uninstall");
  if (isBuiltIn(network)) await cluster.installCni("ptp");
  else await expectTraffic(cluster, "none");
  await cluster.kubectl("delete", "pods", "--all");
  // After a change of network, the old CoreDNS pods have addresses that the new network considers free.
  await cluster.kubectl("delete", "pods", ...DNS_PODS);
  await createPods(cluster);
  await expectTraffic(cluster, "none");
  await waitFor(
    "a new pod to resolve a Service",
    () => cluster.kubectl("exec", "friend-1", "--", "nslookup", "server.default.svc.cluster.local"),
    CLUSTER_WAIT,
  );
}
