import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { buildCniPlugins, skipWithoutCniPlugins } from "../../harness/cni-plugins.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubernetesStore, putObject } from "../../harness/lab/kubernetes-store.ts";
import { prepareLab } from "../../harness/lab/enter.ts";
import { mountTmpfs } from "../../harness/lab/posix.ts";
import { CTL } from "../../harness/paths.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { ip, serveClientAddress, sourceSeenBy, TestNode, type TestPod } from "./test-node.ts";

const skip = skipWithoutKube() || skipWithoutCniPlugins();
const PLUGINS = skip ? "" : await buildCniPlugins();
const RBAC = "rbac.authorization.k8s.io";

// The tests run in order on one cluster. The test network routes between two node subnets but not to pod CIDRs. The
// labTests helper is not used because it adds a PID namespace, in which the CNI plugins cannot find themselves in
// /proc.
kernelTests(import.meta.filename, () => {
  const options = { skip, timeout: 240_000 };
  const nodes: TestNode[] = [];
  let store: KubernetesStore;
  let typha: Program;
  let kubeconfig: string;
  let first: TestNode;
  let remote: TestNode;
  let client: TestPod;
  let remotePod: TestPod;

  before(async () => {
    if (skip) return;
    prepareLab();
    // The host-local IPAM plugin stores its allocations under /var/lib.
    mountTmpfs("/var/lib");
    ip("link set lo up");
    for (const n of [1, 2])
      ip(
        `link add br${n} address 02:00:00:00:0${n}:01 up type bridge`,
        `addr add 192.168.${n}.1/24 dev br${n}`,
        `addr add fd00:${n}::1/64 dev br${n} nodad`,
      );
    for (const path of ["ipv4/ip_forward", "ipv6/conf/all/forwarding"]) writeFileSync(`/proc/sys/net/${path}`, "1");
    serveClientAddress();
    store = await KubernetesStore.start();
    await store.sync([]);
    const { admin, directory } = store.server;
    const metadata = { name: "agent" };
    const account = { ...metadata, namespace: "default" };
    const rules = [
      { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
      { apiGroups: [""], resources: ["nodes/status"], verbs: ["patch"] },
    ];
    await admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata: account });
    await admin.create({ apiVersion: `${RBAC}/v1`, kind: "ClusterRole", metadata, rules });
    await admin.create({
      apiVersion: `${RBAC}/v1`,
      kind: "ClusterRoleBinding",
      metadata,
      roleRef: { apiGroup: RBAC, kind: "ClusterRole", ...metadata },
      subjects: [{ kind: "ServiceAccount", ...account }],
    });
    kubeconfig = store.server.kubeconfigFor("agent", await admin.createToken("default", "agent"));
    typha = launchTypha({
      logFile: join(directory, "typha.log"),
      env: { ...store.typhaEnv, USE_POD_CIDR: "true", TYPHA_SERVERHOST: "0.0.0.0" },
    });
  });

  after(async () => {
    for (const program of [...nodes.map(({ agent }) => agent), typha]) await program?.stop("SIGKILL");
    await store?.stop();
  });

  const withLogs = { intervalMs: 250, diagnostics: () => nodes.map(({ agent }) => agent?.logTail()).join("\n\n") };

  /** Registers a Node that reports only its IPv4 address, so that the agent has to detect the IPv6 address. */
  async function addNode(
    subnet: number,
    id: number,
    podCIDRs: readonly string[],
    env: Record<string, string> = {},
  ): Promise<TestNode> {
    const node = new TestNode(store.server, subnet, id, {
      KUBECONFIG: kubeconfig,
      USE_POD_CIDR: "true",
      FELIX_TYPHAADDR: "192.168.1.1:5473",
      FELIX_NETWORKINGENABLED: "true",
      FELIX_NETWORKINGVXLANMODE: "CrossSubnet",
      FELIX_CNIPLUGINSOURCEDIR: PLUGINS,
      ...env,
    });
    nodes.push(node);
    await putObject(store.server.admin, {
      ...node.object,
      spec: { podCIDR: podCIDRs[0], podCIDRs },
      status: {
        addresses: [{ type: "InternalIP", address: `192.168.${subnet}.${id}` }],
        conditions: ["Ready", "NetworkUnavailable"].map((type) => ({ type, status: "True" })),
      },
    });
    node.startAgent();
    return node;
  }

  const waitForReadiness = (node: TestNode, text: RegExp) =>
    waitFor(async () => assert.match(await node.readiness(), text), withLogs);
  const routeTo = (address = "") => first.namespace.run(() => ip(`route get ${address}`));

  async function conditions(node: TestNode): Promise<Record<string, string>> {
    const status = (await store.server.admin.get(node.object))["status"] as {
      conditions: { type: string; status: string }[];
    };
    return Object.fromEntries(status.conditions.map((condition) => [condition.type, condition.status]));
  }

  /**
   * Checks that the dual-stack client pod and its node both reach every address of `pod`, and that the client's traffic
   * is not NATed.
   */
  async function assertReachable(pod: TestPod): Promise<void> {
    for (const address of pod.addresses) {
      const source = client.addresses[address.includes(":") ? 1 : 0];
      await waitFor(async () => assert.equal(await sourceSeenBy(address, client.namespace), source), withLogs);
      await waitFor(() => sourceSeenBy(address, first.namespace), withLogs);
    }
  }

  test(
    "stays unready and changes nothing without pod CIDRs or when another CNI takes precedence",
    options,
    async () => {
      first = await addNode(1, 11, []);
      await waitForReadiness(first, /^503.*Node n11 has no spec.podCIDRs/s);
      writeFileSync(join(first.dir, "net.d/05-other.conflist"), "{}");
      await waitForReadiness(first, /^503.*05-other.conflist takes precedence/s);
      const podCIDRs = ["10.244.1.0/24", "fd44:1::/64"];
      await store.server.admin.patch(first.object, { spec: { podCIDR: podCIDRs[0], podCIDRs } });
      assert.deepEqual(readdirSync(join(first.dir, "net.d")), ["05-other.conflist"]);
      assert.equal((await conditions(first))["NetworkUnavailable"], "True");
    },
  );

  test("provides a dual-stack network with outgoing NAT and clears NetworkUnavailable", options, async () => {
    rmSync(join(first.dir, "net.d/05-other.conflist"));
    await waitForReadiness(first, /^200.*no pod has started since/s);
    assert.deepEqual(await conditions(first), { Ready: "True", NetworkUnavailable: "False" });
    client = await first.addPod("client");
    assert.deepEqual(client.addresses, ["10.244.1.2", "fd44:1::2"]);
    await waitForReadiness(first, /^200.*used by the runtime/s);
    assert.match(
      client.namespace.run(() => ip("link show eth0")),
      /mtu 1430/,
    );
    await assertReachable(await first.addPod("local"));
    await waitFor(async () => {
      assert.equal(await sourceSeenBy("192.168.2.1", client.namespace), "192.168.1.11");
      assert.equal(await sourceSeenBy("fd00:2::1", client.namespace), "fd00:1::11");
    }, withLogs);
    assert.doesNotMatch(first.agent?.logTail(1000) ?? "", /"level":"(warn|error)"/);
  });

  test("tunnels to a node that joins in another subnet", options, async () => {
    remote = await addNode(2, 12, ["172.20.0.64/26", "fd44:2::/64"]);
    await waitForReadiness(remote, /^200/);
    remotePod = await remote.addPod("remote");
    await assertReachable(remotePod);
    for (const address of remotePod.addresses) assert.match(routeTo(address), /dev vxlan/);
  });

  test(
    "connects from a node to local and remote pods with the source address that explain shows",
    options,
    async () => {
      const targets = [...client.addresses, ...remotePod.addresses];
      const input = targets.map((to) => JSON.stringify({ from: `node:${first.name}`, to, protocol: "tcp", port: 80 }));
      const { stdout } = await execa(
        process.execPath,
        ["--conditions=bulrush-source", CTL, "explain", "--live", "--flows", "-"],
        { env: store.typhaEnv, input: input.join("\n") },
      );
      assert.deepEqual(
        stdout.split("\n").map((line) => JSON.parse(line).sourceNode.address),
        await Promise.all(targets.map((address) => sourceSeenBy(address, first.namespace))),
      );
    },
  );

  for (const [id, cidr] of [
    [13, "10.244.3.0/24"],
    [14, "fd44:4::/64"],
  ] as const)
    test(`routes directly to single-stack ${cidr} in the same subnet until its Node is deleted`, options, async () => {
      const node = await addNode(1, id, [cidr]);
      await waitForReadiness(node, /^200/);
      const pod = await node.addPod(`pod-${id}`);
      await assertReachable(pod);
      const direct = new RegExp(`via \\S+${id} dev eth0`);
      assert.match(routeTo(pod.addresses[0]), direct);
      await node.agent?.stop();
      await store.server.admin.delete(node.object);
      await waitFor(() => assert.doesNotMatch(routeTo(pod.addresses[0]), direct), withLogs);
    });

  test("is unready while the kubelet reports that the runtime has no CNI configuration", options, async () => {
    const node = await addNode(1, 15, []);
    const setReady = (status: string, message: string) =>
      putObject(store.server.admin, {
        ...node.object,
        spec: { podCIDR: "10.244.5.0/24" },
        status: { conditions: [{ type: "Ready", status, message }] },
      });
    await node.agent?.stop();
    await setReady("False", "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady");
    node.startAgent();
    await waitForReadiness(node, /^503.*Waiting for the runtime to load.*cni.confDir.*NetworkPluginNotReady/s);
    await setReady("True", "kubelet is posting ready status");
    await waitForReadiness(node, /^200.*no pod has started since/s);
    await node.agent?.stop();
  });

  test("follows a change of the node's address and MTU", options, async () => {
    remote.namespace.run(() =>
      ip("addr add fd00:2::99/64 dev eth0 nodad", "addr del fd00:2::12/64 dev eth0", "link set eth0 mtu 1400"),
    );
    await waitForReadiness(remote, /^200.*MTU 1330/s);
    await assertReachable(remotePod);
  });

  test("starts pods while the agent is stopped", options, async () => {
    await remote.agent?.stop();
    assert.equal((await remote.addPod("during-restart")).addresses.length, 2);
  });

  test("starts no pod after a power cut until the agent has written its rules", options, async () => {
    await remote.reboot();
    await assert.rejects(remote.addPod("too-early"), { stdout: /"code": 11/ });
    remote.startAgent();
    await waitForReadiness(remote, /Pod network/);
    await assertReachable(await remote.addPod("after-reboot"));
  });

  test("stops allocating from its old pod CIDRs when the Node is registered again", options, async () => {
    const { admin } = store.server;
    await admin.delete(remote.object);
    await putObject(admin, { ...remote.object, status: { conditions: [{ type: "Ready", status: "True" }] } });
    await waitForReadiness(remote, /has no spec.podCIDRs/);
    await assert.rejects(remote.addPod("stale-cidr"), { stdout: /"code": 11/ });
    await admin.patch(remote.object, { spec: { podCIDR: "10.244.9.0/24" } });
    await waitForReadiness(remote, /Pod network 10.244.9.0.24;/);
    const pod = await remote.addPod("new-cidr");
    assert.deepEqual(pod.addresses, ["10.244.9.2"]);
    await assertReachable(pod);
  });

  test("cleanup removes the files, the annotations and the condition", options, async () => {
    await remote.agent?.stop();
    assert.equal(await remote.startAgent("cleanup").exited, 0, remote.agent?.logTail());
    assert.deepEqual(readdirSync(join(remote.dir, "net.d")), []);
    // Some runtimes need the gate's executable to delete older pods.
    assert.deepEqual(readdirSync(join(remote.dir, "bin")), ["bulrush-gate"]);
    assert.equal((await store.server.admin.get(remote.object)).metadata["annotations"], undefined);
    assert.deepEqual(await conditions(remote), { Ready: "True" });
  });

  test(
    "with BGP, builds no tunnel, keeps pods from peering, and leaves BIRD's routes until cleanup",
    options,
    async (t) => {
      const env = { FELIX_NETWORKINGMODE: "BGP", FELIX_PROGRAMCLUSTERROUTES: "Enabled" };
      const node = await addNode(1, 16, ["10.244.6.0/24", "fd44:6::/64"], env);
      const peer = await addNode(1, 17, ["10.244.7.0/24", "fd44:7::/64"], { ...env, FELIX_NETWORKINGMTU: "1400" });
      await waitForReadiness(node, /^200.*MTU 1500/s);
      await waitForReadiness(peer, /^200.*MTU 1400/s);
      const [pod, peerPod] = [await node.addPod("routed"), await peer.addPod("routed-peer")];
      const kernelState = (): string => node.namespace.run(() => ip("link show", "route show table all"));
      assert.doesNotMatch(kernelState(), /vxlan|10\.244\.7\.|fd44:7:/);
      for (const [{ namespace }, n] of [
        [node, 7],
        [peer, 6],
      ] as const)
        namespace.run(() =>
          ip(
            `route add 10.244.${n}.0/24 via 192.168.1.1${n} proto bird metric 32`,
            `route add fd44:${n}::/64 proto bird metric 32 nexthop via fd00:1::1${n}`,
            `route add blackhole fd45::/64 proto bird metric 32`,
            `route add fd46::/64 proto bird metric 32 nexthop via fd00:1::1 nexthop via fd00:1::2`,
            `route add 203.0.113.0/24 proto bird metric 32 nexthop via 192.168.1.1 nexthop via 192.168.1.2`,
          ),
        );

      const listen = () => createServer((socket) => socket.destroy()).listen(179);
      for (const server of [listen(), peerPod.namespace.run(listen)]) t.after(() => server.close());
      const connect = ({ namespace }: TestPod | TestNode, address: string) =>
        namespace.run(() => execa("bash", ["-c", `: </dev/tcp/${address}/179`], { timeout: 1000 }));
      for (const [i, [router, own]] of (
        [
          ["192.168.1.1", "192.168.1.16"],
          ["fd00:1::1", "fd00:1::16"],
        ] as const
      ).entries()) {
        const address = peerPod.addresses[i] ?? "";
        await waitFor(async () => {
          assert.equal(await sourceSeenBy(address, pod.namespace), pod.addresses[i]);
          assert.equal(await sourceSeenBy(router, pod.namespace), own);
          await connect(pod, address);
          await connect(node, router);
        }, withLogs);
        await assert.rejects(connect(pod, router), { timedOut: true });
      }
      const flows = ["192.168.1.1", peerPod.addresses[0]].map((to) =>
        JSON.stringify({ from: pod.addresses[0], to, protocol: "tcp", port: 179 }),
      );
      const { stdout } = await execa(
        process.execPath,
        ["--conditions=bulrush-source", CTL, "explain", "--live", "--flows", "-"],
        { env: store.typhaEnv, input: flows.join("\n"), lines: true, reject: false },
      );
      assert.deepEqual(
        stdout.map((line) => JSON.parse(line).verdict),
        ["deny", "allow"],
      );

      await node.agent?.stop();
      mkdirSync("/run/bulrush/bgp", { recursive: true });
      assert.match(kernelState(), /proto bird/);
      assert.equal(await node.startAgent("cleanup").exited, 0, node.agent?.logTail());
      assert.doesNotMatch(kernelState(), /proto bird/);
      assert.equal(existsSync("/run/bulrush/bgp"), false);
    },
  );
});
