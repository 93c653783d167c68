import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type FlowPeer, type FlowUpload, localEnd } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { UPLOAD_PORT } from "../../harness/manager.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { pod } from "../../harness/real-cluster/workloads.ts";
import type { Forgery } from "./flow-forger.ts";
import { HOSTILE_NODE, type HostileNodeTestbed } from "./testbed.ts";

/** Each upload has one flow, whose port tells it from the others. */
const PORTS = { audience: 6661, nodeName: 6662, otherNode: 6663, claimedPod: 6664, mirrorPod: 6665, control: 6666 };
const MIRROR_POD = `static-${HOSTILE_NODE}`;

/** Returns an upload in which `peer` has accepted a connection from outside. */
function uploadOf(node: string, peer: FlowPeer, port: number): FlowUpload {
  const nowMs = Date.now();
  const flow = {
    direction: "ingress",
    source: { address: "203.0.113.66" },
    destination: { address: peer.address, peer },
    ipVersion: 4,
    protocol: "tcp",
    port,
    decision: { verdict: "allow", tier: "", policy: "", rule: null, by: "" },
    count: 1,
    answered: 1,
    firstMs: nowMs,
    lastMs: nowMs,
  } as const;
  const period = { sentMs: nowMs, fromMs: nowMs, toMs: nowMs, completeMs: nowMs };
  return {
    node,
    stream: `forged-${port}`,
    sequence: 1,
    ...period,
    trustedResolvers: [],
    flows: [flow],
    repeats: [],
    gaps: [],
  };
}

function peerOf(name: string, node: string, address: string): FlowPeer {
  return { kind: "workload", namespace: "default", name, pod: name, node, address, labels: { app: name } };
}

/** Runs a static pod on the hostile node during `action`, which gets its address. */
async function withMirrorPod(
  { cluster }: HostileNodeTestbed,
  action: (address: string) => Promise<void>,
): Promise<void> {
  const { sandbox, staticPodPath } = cluster.node(HOSTILE_NODE);
  const manifest = join(staticPodPath, "static.json");
  // The kubelet must not see a half-written manifest.
  sandbox.write("static.json", pod("static", HOSTILE_NODE));
  renameSync(join(sandbox.directory, "static.json"), manifest);
  try {
    const readAddress = async (): Promise<string | false> =>
      (await cluster.kubectl("get", "pod", MIRROR_POD, "--output=jsonpath={.status.podIP}")) || false;
    await action(await waitFor("the mirror pod's address", readAddress, CLUSTER_WAIT));
  } finally {
    rmSync(manifest);
    await cluster.wait("delete", `pod/${MIRROR_POD}`);
  }
}

/** Uses the hostile agent's credentials to upload flows of pods that the scheduler did not put on its node. */
export async function forgeFlows(testbed: HostileNodeTestbed): Promise<void> {
  const { cluster, hosts } = testbed;
  const { name } = (await testbed.hostileAgent()).metadata;
  const steal = async (variable: string): Promise<string> =>
    (await cluster.kubectl("exec", "--namespace=kube-system", name, "--", "sh", "-c", `cat $${variable}`)).trim();
  const [cert = "", key = "", typhaToken = "", token = ""] = await Promise.all(
    ["TYPHACERT", "TYPHAKEY", "TYPHATOKEN", "MANAGERTOKEN"].map((file) => steal(`FELIX_${file}FILE`)),
  );
  const victim = peerOf("victim", "node-1", hosts.victim.address(4));
  const attacker = peerOf("attacker", HOSTILE_NODE, hosts.attacker.address(4));

  await withMirrorPod(testbed, async (mirrorAddress) => {
    const uploads = [
      { token: typhaToken, upload: uploadOf(HOSTILE_NODE, attacker, PORTS.audience) },
      { token, upload: uploadOf("node-1", victim, PORTS.nodeName) },
      { token, upload: uploadOf(HOSTILE_NODE, victim, PORTS.otherNode) },
      { token, upload: uploadOf(HOSTILE_NODE, { ...victim, node: HOSTILE_NODE }, PORTS.claimedPod) },
      { token, upload: uploadOf(HOSTILE_NODE, peerOf(MIRROR_POD, HOSTILE_NODE, mirrorAddress), PORTS.mirrorPod) },
      { token, upload: uploadOf(HOSTILE_NODE, attacker, PORTS.control) },
    ];
    const forgery: Forgery = {
      url: `https://${hosts["node-2"].address(4)}:${UPLOAD_PORT}/v2/flows`,
      cert,
      key,
      uploads,
    };
    const forger = [process.execPath, join(import.meta.dirname, "flow-forger.ts")];
    const output = await cluster.node(HOSTILE_NODE).sandbox.run(forger, JSON.stringify(forgery));
    const statuses = JSON.parse(output) as number[];
    for (const status of statuses.slice(0, 2)) assert.ok(status === 401 || status === 403, `Statuses: ${output}`);
    assert.equal(statuses.at(-1), 200, `Statuses: ${output}`);
  });

  const believed = (await testbed.flows()).flows.filter(({ unverified }) => !unverified);
  const forged = believed.filter(({ port = 0 }) => Object.values(PORTS).includes(port));
  assert.deepEqual(
    forged.map((flow) => `${localEnd(flow).name} ${flow.port}`),
    [`attacker ${PORTS.control}`],
  );
}

/** Uses the hostile kubelet's credentials to register mirror pods that would join the Services of Bulrush. */
export async function poseAsBulrush({ cluster }: HostileNodeTestbed): Promise<void> {
  const kubeconfig = `--kubeconfig=${join(cluster.node(HOSTILE_NODE).sandbox.directory, "kubelet.conf")}`;
  const uid = await cluster.kubectl("get", "node", HOSTILE_NODE, "--output=jsonpath={.metadata.uid}");
  const register = (app: string): Promise<string> => {
    const metadata = {
      name: "impostor",
      namespace: "kube-system",
      labels: { "k8s-app": app },
      annotations: { "kubernetes.io/config.mirror": "impostor" },
      ownerReferences: [{ apiVersion: "v1", kind: "Node", name: HOSTILE_NODE, uid, controller: true }],
    };
    const spec = { nodeName: HOSTILE_NODE, hostNetwork: true, containers: [{ name: "main", image: "none" }] };
    const create = ["kubectl", kubeconfig, "create", "--dry-run=server", "--validate=false", "-f", "-"];
    return cluster.controlPlane.run(create, JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata, spec }));
  };
  await register("haproxy");
  for (const app of ["calico-typha", "bulrush-manager"]) await assert.rejects(register(app), /bulrush-mirror-pods/);
}
