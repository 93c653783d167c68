/**
 * Installs each values file on a node with that distribution's layout. Further stages have layouts without their file
 * or with a read-only `/opt`, two renders of the chart, a volume that is never provisioned, and an install under the
 * startup taint.
 */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { expectGate, expectReadiness, hasGate } from "../../harness/real-cluster/gate.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { type HostLayout, STANDARD_LAYOUT } from "../../harness/real-cluster/host-layout.ts";
import { isBuiltIn, type Network, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { pod } from "../../harness/real-cluster/workloads.ts";
import type { Scenario } from "../scenario.ts";
import { expectEnforcement, expectNoLeftovers, NAMESPACE } from "./checks.ts";
import { deployWithRenders } from "./gitops.ts";
import { installOnTaintedNode, TAINTED_KUBELET } from "./startup-taint.ts";
import { installWithoutVolume } from "./storage.ts";

/** A node that resembles those of a distribution. */
interface Stage {
  readonly layout: HostLayout;
  readonly network: Network;
  /** Additional fields of the KubeletConfiguration. */
  readonly kubelet?: object;
  /** Bash commands that run on the node before the install. */
  readonly prepare?: string;
  /** The chart's values files to install, without their extension. Default: none. */
  readonly values?: readonly string[];
  /** What `status` says if the node cannot have the CNI gate. */
  readonly inactiveGate?: RegExp;
  /** Whether the node reboots once it has the gate, before any pod starts or ends there. */
  readonly reboots?: boolean;
  /** Replaces the install of the values files. */
  readonly run?: (cluster: Cluster, node: ClusterNode) => Promise<void>;
  /** A further check of the installation. */
  readonly check?: (cluster: Cluster, node: ClusterNode) => Promise<void>;
}

const K3S = "/var/lib/rancher/k3s";
const STATE = "/var/lib/bulrush";
const IMMUTABLE: HostLayout = { ...STANDARD_LAYOUT, isReadOnly: true, hasNoShell: true };

const K3S_NODE: Stage = {
  layout: { confDir: `${K3S}/agent/etc/cni/net.d`, binDir: `${K3S}/data/cni` },
  network: "flannel-like",
  // The plugins are links into a directory that the agent does not mount.
  prepare: `cd ${K3S}/data; mv cni bin; mkdir cni; ln -s "$PWD"/bin/* cni`,
};
/** /opt is read-only, and has no /opt/cni/bin. */
const GKE_NODE: Stage = {
  layout: { ...STANDARD_LAYOUT, binDir: "/home/kubernetes/bin", isReadOnly: true },
  network: "ptp",
};
/** The chart's default directory has every plugin, but the runtime uses another. */
const UNUSED_PLUGINS: Stage = {
  layout: { ...STANDARD_LAYOUT, binDir: "/var/lib/plugins" },
  network: "ptp",
  prepare: "cp -a /var/lib/plugins /opt/cni/bin",
  inactiveGate: /did not call the gate.*\/opt\/cni\/bin/,
};

const STAGES: Readonly<Record<string, Stage>> = {
  k3s: { ...K3S_NODE, values: ["k3s"] },
  "k3s-without-file": { ...K3S_NODE, inactiveGate: /No CNI configuration in \S*\/etc\/cni\/net.d/ },
  rke2: {
    layout: STANDARD_LAYOUT,
    network: "flannel-like",
    values: ["rke2", "hardened"],
    // Stands in for an SELinux policy that denies the agent's writes. Only the file system is read-only, not the
    // mount, whose flags the container would keep.
    prepare: `mkdir ${STATE}; mount -t tmpfs -o ro tmpfs ${STATE}; mount -o remount,bind,rw ${STATE}`,
    check: expectUnsavedState,
  },
  kind: { layout: STANDARD_LAYOUT, network: "bulrush", values: ["kind", "hardened"] },
  talos: { layout: IMMUTABLE, network: "flannel-like", values: ["talos", "hardened"] },
  eks: { layout: IMMUTABLE, network: "ptp", values: ["eks"] },
  gke: { ...GKE_NODE, values: ["gke"] },
  "gke-without-file": { ...GKE_NODE, inactiveGate: /\/opt\/cni\/bin lacks the plugins/ },
  "read-only-opt": {
    layout: IMMUTABLE,
    network: "ptp",
    prepare: "mount -o remount,bind,ro /opt/cni",
    inactiveGate: /EROFS/,
  },
  "unused-plugins": UNUSED_PLUGINS,
  "unused-plugins-reboot": { ...UNUSED_PLUGINS, reboots: true },
  gitops: { layout: STANDARD_LAYOUT, network: "ptp", run: deployWithRenders },
  storage: { layout: STANDARD_LAYOUT, network: "ptp", run: installWithoutVolume },
  "startup-taint": { layout: STANDARD_LAYOUT, network: "ptp", kubelet: TAINTED_KUBELET, run: installOnTaintedNode },
};

const inPod = (cluster: Cluster, workload: string, ...command: string[]): Promise<string> =>
  cluster.kubectl("exec", NAMESPACE, workload, "--", ...command);

/** Checks that `status` and the log report a read-only state directory, and that `status` sees it become writable. */
async function expectUnsavedState(cluster: Cluster, node: ClusterNode): Promise<void> {
  const status = (): Promise<string> => inPod(cluster, "deployment/calico-typha", "bulrushctl", "status");
  assert.match(await status(), new RegExp(`Node ${node.name}: The agent cannot save its state.*EROFS`));
  assert.match(await cluster.kubectl("logs", NAMESPACE, "daemonset/bulrush-agent"), /Failed to save state/);
  await node.sandbox.shell(`mount -o remount,rw ${STATE}`);
  await waitFor("the agent to save its state", async () => assert.doesNotMatch(await status(), /save/), CLUSTER_WAIT);
}

/** Fails unless the node has the restrictions of its layout. */
async function expectLayout({ sandbox, layout }: ClusterNode): Promise<void> {
  const facts = await sandbox.shell(`
    for path in /usr /etc /opt; do test -w $path && echo -n "writable " || echo -n "read-only "; done
    /bin/sh -c "echo shell" 2>/dev/null || echo none`);
  const access = layout.isReadOnly === true ? "read-only " : "writable ";
  assert.equal(facts, `${access.repeat(3)}${layout.hasNoShell === true ? "none" : "shell"}`);
}

/** Checks that a pod starts under a policy, and that the gate is in use or `status` says why it is not. */
async function expectGateOutcome(cluster: Cluster, node: ClusterNode, { inactiveGate, reboots }: Stage): Promise<void> {
  if (reboots === true) {
    await expectGate(cluster, true);
    await cluster.reboot(node);
  }
  await cluster.apply(pod("late", node.name));
  await cluster.wait("condition=Ready", "pod/late");
  if (inactiveGate === undefined) return expectReadiness(cluster, /used by the runtime/);
  await waitFor(
    "status to report the inactive gate",
    async () => assert.match(await inPod(cluster, "deployment/calico-typha", "bulrushctl", "status"), inactiveGate),
    CLUSTER_WAIT,
  );
  assert(!(await hasGate(node)), "A configuration names the gate");
  await expectReadiness(cluster, /^(?!.*NOT READY).*Gate is inactive/s);
}

async function installValues(cluster: Cluster, node: ClusterNode, stage: Stage): Promise<void> {
  const { check, values = [] } = stage;
  const flags = values.map((file) => `-f deploy/helm/bulrush/values/${file}.yaml`).join(" ");
  await followGuide(cluster, "install", { flags });
  // The test starts pods under a policy, which would reveal a wrong plugin directory before the reboot.
  if (stage.reboots !== true) await followGuide(cluster, "verify");
  await expectEnforcement(cluster, node, () => expectGateOutcome(cluster, node, stage));
  assert.match(await inPod(cluster, "daemonset/bulrush-agent", "cat", "/proc/1/status"), /^Seccomp:\s2$/m);
  await check?.(cluster, node);
  await followGuide(cluster, "uninstall");
  await expectNoLeftovers(cluster, node);
}

export const distributions: Scenario = {
  name: "distributions",
  summary: "Each distribution's layout with and without its values, a read-only /opt, and Argo CD's way to deploy",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ only = Object.keys(STAGES) }) {
    const stages = only.map((name) => ({
      name,
      stage: STAGES[name] ?? assert.fail(`--only is '${name}', expected one of ${Object.keys(STAGES).join(", ")}`),
    }));
    await withCluster(async (cluster) => {
      for (const { name, stage } of stages) {
        progress(`Stage: ${name}`);
        await cluster.addNodes(1, stage.layout, stage.kubelet);
        const node = cluster.nodes[0] ?? assert.fail();
        if (!isBuiltIn(stage.network)) await cluster.installCni(stage.network);
        await node.sandbox.shell(stage.prepare ?? "");
        await expectLayout(node);
        await (stage.run?.(cluster, node) ?? installValues(cluster, node, stage));
        await cluster.removeNode(node);
      }
    });
    return { stages: only.join(",") };
  },
};
