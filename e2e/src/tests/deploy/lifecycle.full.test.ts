/**
 * Tests the chart against a real API server, scheduler and controller manager, covering cluster sizes and failures that
 * the two-node real-cluster scenario cannot. No kubelet runs, so the tests set pod status themselves.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { openTransport } from "@bulrush/kube";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { deploymentTarget, Scaler, silentLogger } from "@bulrush/typha/testing";
import type { V1Pod, V1Taint } from "@kubernetes/client-node";
import { execa } from "execa";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { Daemon } from "../../harness/kube/daemon.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { kubectlBinary, kubernetesDirectory } from "../../harness/real-cluster/tools.ts";
import { readStep } from "../../harness/shell-blocks.ts";
import { CHART, dataOf, DEPLOY, find, HELM_VERSIONS, parseObjects, render, VALUES_FILES, VARIANTS } from "./chart.ts";
import { runHook } from "./run-hook.ts";

const NO_NETWORK: readonly V1Taint[] = [
  { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" },
  { key: "node.kubernetes.io/not-ready", effect: "NoExecute" },
  { key: "node.kubernetes.io/network-unavailable", effect: "NoSchedule" },
];

/** Saves the seconds that the API server needs to compile the admission policies. secrets.full.test.ts installs them. */
const QUICK_INSTALL = ["bulrush", CHART, "--no-hooks", "--set=admissionPolicies.enabled=false"];

describe("chart lifecycle", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  const daemons: Daemon[] = [];

  const run = async (tool: () => Promise<string>, ...args: string[]): Promise<string> => {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await tool(), ["--namespace=kube-system", ...args], { env })).stdout;
  };
  const kubectl = (...args: string[]): Promise<string> => run(kubectlBinary, ...args);
  const deploy = (...args: string[]): Promise<string> =>
    run(helmBinary, "upgrade", "--install", ...QUICK_INSTALL, ...args);
  const replicas = async (): Promise<number> =>
    Number(await kubectl("get", "deployment/calico-typha", "-o=jsonpath={.spec.replicas}"));

  function addNode(name: string, spec: object = { taints: NO_NETWORK }, os = "linux"): Promise<KubeObject> {
    const labels = { "kubernetes.io/os": os, "kubernetes.io/hostname": name };
    const status = { capacity: { cpu: "4", memory: "8Gi", pods: "110" } };
    return kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name, labels }, spec, status });
  }

  async function pods(app: string): Promise<V1Pod[]> {
    const all = (await kube.admin.list("v1", "Pod")) as V1Pod[];
    return all.filter(({ metadata }) => metadata?.labels?.["k8s-app"] === app);
  }

  /** Waits until `count` pods are scheduled and `rejected` are unschedulable. Returns scheduled pod names by node. */
  async function scheduled(app: string, count: number, rejected = 0): Promise<ReadonlyMap<string, string>> {
    let placed: V1Pod[] = [];
    await waitFor(`${count} ${app} pods are scheduled and ${rejected} are not`, async () => {
      const all = await pods(app);
      placed = all.filter(({ spec }) => spec?.nodeName !== undefined);
      const unschedulable = all.filter(({ status }) =>
        status?.conditions?.some(({ reason }) => reason === "Unschedulable"),
      );
      return placed.length === count && unschedulable.length === rejected;
    });
    return new Map(placed.map(({ spec, metadata }) => [spec?.nodeName ?? "", metadata?.name ?? ""]));
  }

  async function markReady(name = ""): Promise<void> {
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { name, namespace: "kube-system" } };
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    await kube.admin.patch(pod, { status }, "status");
  }

  /** Lists the objects of `helm test`, except its pods. */
  async function testObjects(): Promise<string[]> {
    const names = await kubectl("get", "replicasets,networkpolicies,serviceaccounts,roles,rolebindings", "-o=name");
    return names.match(/.*bulrush-(test|probe).*/g) ?? [];
  }

  async function cleanUpNodes(...args: string[]): ReturnType<typeof runHook> {
    const objects = await render();
    const file = join(kube.directory, "daemonset.yaml");
    writeFileSync(file, dataOf(find(objects, "ConfigMap", "bulrush-cleanup"))["daemonset.yaml"] ?? "");
    await kube.admin.apply(find(objects, "Job", "bulrush-cleanup"));
    return runHook(kube, objects, "bulrush-cleanup", ["-f", file, ...args]);
  }

  const drain = (node: string, ...flags: string[]): Promise<string> =>
    kubectl(
      "drain",
      node,
      "--ignore-daemonsets",
      "--delete-emptydir-data",
      "--grace-period=0",
      "--timeout=120s",
      ...flags,
    );
  const budget = (field: string): Promise<string> =>
    kubectl("get", "pdb/calico-typha", `-o=jsonpath={.status.${field}}`);

  before(async () => {
    kube = await KubeServer.start();
    const controllers = "--controllers=deployment,replicaset,daemonset,disruption,garbagecollector";
    for (const [name, ...flags] of [["kube-scheduler"], ["kube-controller-manager", controllers]] as const) {
      const args = [`--kubeconfig=${kube.kubeconfig}`, "--leader-elect=false", "--secure-port=0", ...flags];
      const program = join(await kubernetesDirectory(), name);
      const logFile = join(kube.directory, `${name}.log`);
      daemons.push(await Daemon.start({ program, args, logFile, isReady: () => Promise.resolve(true) }));
    }
  });
  afterEach(async () => {
    await run(helmBinary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found");
    await kubectl("delete", "nodes,replicasets,jobs,pods", "--all", "--force", "--wait=false");
  });
  after(async () => {
    for (const daemon of daemons) await daemon.kill();
    await kube.stop();
  });

  test("the API server accepts every variant and the plain manifests", async () => {
    const distinct = new Map<string, KubeObject>();
    const files = VALUES_FILES.map((file) => [`--values=${join(CHART, "values", file)}`]);
    for (const args of [...Object.values(VARIANTS), ...files, ["--set=networking.mode=bgp,monitoring.enabled=true"]])
      for (const object of await render(args)) distinct.set(JSON.stringify(object), object);
    for (const object of distinct.values()) await kube.admin.dryRun(object);
    await kubectl("apply", "--dry-run=server", "--warnings-as-errors", "-f", join(DEPLOY, "manifests"));
  });

  for (const [version, binary] of HELM_VERSIONS) {
    test(`${version} removes a failed release and the cleanup RBAC even if no hook can start`, async () => {
      await assert.rejects(run(binary, "install", "bulrush", CHART, "--timeout=5s"), /pre-install/);
      await assert.rejects(run(binary, "uninstall", "bulrush", "--timeout=5s"), /uninstallation completed/);
      await assert.rejects(run(binary, "status", "bulrush"), /not found/);
      assert.doesNotMatch(await kubectl("get", "clusterrolebindings,rolebindings", "-o=name"), /bulrush/);
    });
  }

  for (const [from, to] of [
    ["vxlan", "bgp"],
    ["bgp", "vxlan"],
  ])
    test(`an upgrade keeps networking.mode=${from}`, async () => {
      const upgrade = (...args: string[]): Promise<string> =>
        run(helmBinary, "upgrade", "--install", ...QUICK_INSTALL, "--set=networking.enabled=true", ...args);
      await upgrade(`--set=networking.mode=${from}`);
      await assert.rejects(upgrade(`--set=networking.mode=${to}`), new RegExp(`keep networking.mode=${from}`));
      await upgrade(`--set=networking.mode=${from}`, "--dry-run=server");
    });

  test("Typha's replicas follow the usable nodes, and evictions leave the last one", async (t) => {
    await addNode("windows", {}, "windows");
    await addNode("cordoned", { unschedulable: true });
    await addNode("dedicated", { taints: [{ key: "gpu", effect: "NoSchedule" }] });
    await addNode("dead", { taints: [{ key: "node.kubernetes.io/unreachable", effect: "NoSchedule" }] });
    await addNode("not-ready");
    for (const node of ["n1", "n2"]) await addNode(node, { taints: [{ key: STARTUP_TAINT, effect: "NoSchedule" }] });
    await deploy();
    await scheduled("calico-typha", 1);

    const clock = systemClock();
    const kubeconfig = [kube.kubeconfigFor("typha", await kube.admin.createToken("kube-system", "bulrush-typha"))];
    const transport = await openTransport({ kubeconfig }, clock);
    t.after(() => transport.close());
    const target = deploymentTarget((request) => transport.fetch(request), "kube-system", "calico-typha", t.signal);
    const demand = { nodes: 7, syncerTypes: 1, upper: 10_000, isCurrent: true };
    const outdated = await target.read();
    void new Scaler({ clock, logger: silentLogger, target, demand: () => demand }).run(t.signal);
    await scheduled("calico-typha", 2);
    assert.equal(await target.write(outdated, 1), false);
    assert.equal(await replicas(), 2);

    await addNode("n3", {});
    const typhas = await scheduled("calico-typha", 3);
    assert.deepEqual([...typhas.keys()].sort(), ["n1", "n2", "n3"]);
    for (const pod of typhas.values()) await markReady(pod);
    await drain("n1");
    await drain("n2");
    // The budget must hold after the scaler has removed the replicas that no node can run.
    await waitFor("one replica remains", async () => (await replicas()) === 1);
    await waitFor("the budget counts one replica", async () => (await budget("expectedPods")) === "1");
    const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name: typhas.get("n3") } };
    const path = `/api/v1/namespaces/kube-system/pods/${typhas.get("n3")}/eviction`;
    assert.equal((await kube.admin.request("POST", path, eviction)).status, 429);
    const [bypass = assert.fail()] = readStep("drain-last-node");
    await drain("n3", ...(bypass.script.match(/--\S+/g) ?? []));
    await scheduled("calico-typha", 0, 1);
    assert.equal(await replicas(), 1);
  });

  for (const [nodes, count] of [
    [["n1"], "auto"],
    [["n1"], "2"],
    [["n1", "n2"], "1"],
  ] as const)
    test(`with ${nodes.length} nodes and typha.replicas=${count}, the only Typha's node can be drained`, async () => {
      for (const node of nodes) await addNode(node, {});
      await deploy(`--set=typha.replicas=${count}`);
      for (const [node, pod] of await scheduled("calico-typha", 1, count === "2" ? 1 : 0)) {
        await markReady(pod);
        await drain(node);
      }
    });

  test("an upgrade that changes the connection limit keeps the requests of a cluster that has grown", async () => {
    const memory = (): Promise<string> => kubectl("get", "deployment/calico-typha", "-o=jsonpath={..requests.memory}");
    await addNode("first");
    await deploy();
    for (let index = 0; index < 25; index++) await addNode(`n${index}`, {}, "windows");
    await deploy("--set=typha.connectionLimit.lower=100");
    assert.equal(await memory(), "192Mi");
    await deploy("--set=typha.connectionLimit.lower=100");
    assert.equal(await memory(), "256Mi");
  });

  test("a lowered upper bound must also hold the agents of cordoned nodes", async () => {
    for (const node of ["a", "b", "c"]) await addNode(node, {});
    await addNode("cordoned", {
      unschedulable: true,
      taints: [{ key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" }],
    });
    const lowerTo = (upper: number): Promise<string> =>
      deploy(`--set=typha.replicas=2,typha.connectionLimit.lower=1,typha.connectionLimit.upper=${upper}`);
    await assert.rejects(lowerTo(3), /cannot hold 4 nodes with one replica down/);
    await lowerTo(4);
  });

  const scale = (count: number): Promise<string> => kubectl("scale", "deployment/calico-typha", `--replicas=${count}`);

  /** Runs the hook that releases the replica count, if `objects` have it for this Helm event. */
  async function releaseReplicas(objects: readonly KubeObject[], event: string): Promise<void> {
    const name = "bulrush-release-replicas";
    const hook = objects.filter(({ metadata }) => metadata.name === name && JSON.stringify(metadata).includes(event));
    if (hook.length === 0) return;
    const { code, output } = await runHook(kube, hook, name);
    assert.equal(code, 0, output);
  }

  for (const [version, binary] of HELM_VERSIONS) {
    const upgrade = async (count: number | "auto"): Promise<number> => {
      await run(binary, "upgrade", "--install", ...QUICK_INSTALL, `--set=typha.replicas=${count}`);
      await releaseReplicas(parseObjects(await run(binary, "get", "hooks", "bulrush")), "post-upgrade");
      return replicas();
    };

    test(`${version} keeps the replica count of a release that once stated one, and can roll back`, async () => {
      for (let index = 0; index < 12; index++) await addNode(`n${index}`, {});
      assert.equal(await upgrade(3), 3);
      assert.equal(await upgrade("auto"), 3);
      await scale(4);
      assert.equal(await upgrade("auto"), 4);
      await scale(5);
      await run(binary, "rollback", "bulrush", "1", "--no-hooks");
      assert.equal(await replicas(), 3);
    });

    test(`${version} keeps the replica count of a default install until typha.replicas is set`, async () => {
      await upgrade("auto");
      await scale(4);
      assert.equal(await upgrade("auto"), 4);
      await scale(5);
      await run(binary, "rollback", "bulrush", "--no-hooks");
      assert.equal(await replicas(), 5);
      assert.equal(await upgrade(2), 2);
    });
  }

  for (const mode of ["--server-side=false", "--server-side=true"])
    test(`a sync with kubectl apply ${mode} keeps the count that the previous manifest stated`, async () => {
      const file = join(kube.directory, "typha.json");
      for (const count of [3, "auto"]) {
        const objects = await render([`--set=nodeCount=5,typha.replicas=${count}`]);
        await releaseReplicas(objects, "pre-upgrade");
        writeFileSync(file, JSON.stringify(find(objects, "Deployment", "calico-typha")));
        await kubectl("apply", mode, "-f", file);
        assert.equal(await replicas(), 3);
      }
      await kubectl("delete", "-f", file);
    });

  test("the test hook reports a node whose agent is not ready, and does not pass on pod status alone", async () => {
    for (const node of ["a", "b"]) await addNode(node);
    await deploy("--set=networking.enabled=true");
    const objects = await render();
    const agents = await scheduled("bulrush-agent", 2);
    for (const pod of [agents.get("a"), ...(await scheduled("calico-typha", 1)).values()]) await markReady(pod);
    const { code, output } = await runHook(kube, objects, "bulrush-test", ["--timeout=0"]);
    assert.deepEqual([code, output.match(/node \w+:/g)], [1, ["node b:"]], output);
    await markReady(agents.get("b"));
    await kubectl("rollout", "status", "deployment/calico-typha", "--timeout=120s");
    const unconfirmed = await runHook(kube, objects, "bulrush-test", ["--timeout=0"]);
    assert.equal(unconfirmed.code, 1);
    assert.match(unconfirmed.output, /error: FleetUnknown/);
    assert.doesNotMatch(unconfirmed.output, /AgentPodNotReady/);
    await kubectl("delete", "serviceaccount,role,rolebinding", "bulrush-test");
  });

  test("the probe pods meet the restricted Pod Security level and run on different tainted nodes", async () => {
    await kubectl("create", "namespace", "restricted");
    await kubectl("label", "namespace", "restricted", "pod-security.kubernetes.io/enforce=restricted");
    await kube.admin.apply({
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: "default", namespace: "restricted" },
    });
    for (const node of ["a", "b"]) await addNode(node, { taints: [{ key: "gpu", effect: "NoSchedule" }] });
    await kube.admin.create(find(await render(["--namespace=restricted"]), "ReplicaSet", "bulrush-probe"));
    assert.equal((await scheduled("bulrush-probe", 2)).size, 2);
    await kubectl("delete", "replicasets,pods", "--all", "--force", "--namespace=restricted");
  });

  for (const [version, binary] of HELM_VERSIONS)
    test(`${version} deletes the test's RBAC, policies and probes after a failed test`, async () => {
      await run(binary, "install", ...QUICK_INSTALL);
      const failure = assert.rejects(run(binary, "test", "bulrush"), /bulrush-test/);
      await waitFor("the test pod exists", async () => (await pods("bulrush-test")).length === 1);
      assert.equal((await testObjects()).length, 6);
      await kubectl("patch", "pod/bulrush-test", "--subresource=status", '--patch={"status":{"phase":"Failed"}}');
      await failure;
      assert.deepEqual(await testObjects(), []);
    });

  test("cleanup deletes what an interrupted test left behind", async () => {
    for (const object of await render())
      if (/^bulrush-(test|probe)/.test(object.metadata.name ?? "")) await kube.admin.apply(object);
    await cleanUpNodes("--timeout=0");
    assert.deepEqual([await testObjects(), await pods("bulrush-test")], [[], []]);
  });

  test("cleanup waits for the agent to exit, and reports an unreachable node without waiting for it", async () => {
    await addNode("alive", { unschedulable: true, taints: NO_NETWORK });
    await kube.admin.patch(
      await addNode("dead"),
      { status: { conditions: [{ type: "Ready", status: "Unknown" }] } },
      "status",
    );
    await deploy();
    const agents = await scheduled("bulrush-agent", 2);
    await run(helmBinary, "uninstall", "bulrush", "--no-hooks");
    const cleanup = cleanUpNodes("--timeout=86400");
    await scheduled("bulrush-node-cleanup", 0, 2);
    const owner = await kubectl("get", "ds/bulrush-node-cleanup", "-o=jsonpath={.metadata.ownerReferences[0].name}");
    assert.equal(owner, "bulrush-cleanup");
    await kubectl("delete", "pod", agents.get("alive") ?? "", "--force");
    await markReady((await scheduled("bulrush-node-cleanup", 1, 1)).get("alive"));
    const { code, output } = await cleanup;
    assert.deepEqual([code, output.match(/node \w+: .*/g)], [1, ["node dead: unreachable"]], output);
    assert.deepEqual(await kube.admin.list("apps/v1", "DaemonSet"), []);
  });

  test("cleanup never runs next to calico-node in another namespace", async () => {
    await addNode("a", {});
    await kubectl(
      "run",
      "calico-node",
      "--namespace=default",
      "--image=calico",
      "--labels=k8s-app=calico-node",
      '--overrides={"spec":{"priorityClassName":"system-node-critical"}}',
    );
    await scheduled("calico-node", 1);
    assert.equal((await cleanUpNodes("--timeout=0")).code, 1);
    await waitFor("the first run's pod is deleted", async () => (await pods("bulrush-node-cleanup")).length === 0);
    const cleanup = cleanUpNodes();
    await scheduled("bulrush-node-cleanup", 0, 1);
    await kubectl("delete", "pod/calico-node", "--namespace=default", "--force");
    await markReady((await scheduled("bulrush-node-cleanup", 1)).get("a"));
    const { code, output } = await cleanup;
    assert.equal(code, 0, output);
    assert.match(output, /Cleaned 1 of 1 nodes/);
  });
});
