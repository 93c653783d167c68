/** Checks `nodes` peers with real packets and with `explain`, while the labels and addresses of Nodes change. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { mismatches } from "../../harness/lab/cells.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";

const CLIENT = "world/friend-near";
const HOST_B = "192.0.2.2";
const POD = "10.65.2.11";
const TARGETS = [HOST_B, FABRIC_ADDRESS, POD];

function hostB(labels: Record<string, string>, ...extra: { type: string; address: string }[]): Resource {
  const addresses = [{ type: "InternalIP", address: HOST_B }, ...extra];
  return { apiVersion: "v1", kind: "Node", metadata: { name: "host-b", labels }, status: { addresses } };
}

function denyNodes(matchLabels: Record<string, string>): Resource {
  const egress = [{ action: "Deny", to: [{ nodes: { matchLabels } }] }];
  const spec = { tier: "Admin", priority: 1, subject: { namespaces: {} }, egress };
  return {
    apiVersion: "policy.networking.k8s.io/v1beta1",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "p" },
    spec,
  };
}

const DENY_BY_SELECTOR: Resource = {
  apiVersion: "projectcalico.org/v3",
  kind: "GlobalNetworkPolicy",
  metadata: { name: "p" },
  spec: { types: ["Egress"], egress: [{ action: "Deny", destination: { selector: "all()" } }, { action: "Allow" }] },
};

/** The pod at {@link POD} has this label too. */
const LABEL = { role: "friend" };
const STEPS: readonly (readonly [title: string, node: Resource, policy: Resource, denied: readonly string[]])[] = [
  ["no node has the label", hostB({}), denyNodes(LABEL), []],
  ["the node gains the label", hostB(LABEL), denyNodes(LABEL), [HOST_B]],
  [
    "the node gains an address",
    hostB(LABEL, { type: "ExternalIP", address: FABRIC_ADDRESS }),
    denyNodes(LABEL),
    [HOST_B, FABRIC_ADDRESS],
  ],
  ["the node loses the address", hostB(LABEL), denyNodes(LABEL), [HOST_B]],
  ["the node loses the label", hostB({}), denyNodes(LABEL), []],
  [
    "an empty selector matches every node",
    hostB({}, { type: "Hostname", address: FABRIC_ADDRESS }),
    denyNodes({}),
    [HOST_B, FABRIC_ADDRESS],
  ],
  ["an endpoint selector matches no node", hostB(LABEL), DENY_BY_SELECTOR, [POD]],
];

labTests(import.meta.filename, () => {
  test("a nodes peer follows the labels and addresses of Nodes", { timeout: 300_000 }, async (t) => {
    const manifestDir = join(WORK_DIR, "manifests");
    const file = join(manifestDir, "world.json");
    const others = guardedResources().filter(({ metadata }) => metadata.name !== "host-b");
    writeManifest(file, guardedResources());
    const lab = await Lab.start({ workDir: WORK_DIR, manifestDir });
    t.after(() => lab.stop());
    for (const [title, node, policy, denied] of STEPS) {
      writeManifest(file, [...others, node, policy]);
      assert.deepEqual((await lab.refresh()).problems, [], title);
      const from = must(lab.network.pod(CLIENT), CLIENT).namespace;
      const probes = TARGETS.map((address) => {
        const to = must(parseAddress(address), address);
        return {
          from,
          to,
          protocol: "ICMP",
          port: 0,
          connects: !denied.includes(address),
          description: address,
        } as const;
      });
      assert.deepEqual(await mismatches(lab.prober, probes), [], title);
      for (const { connects, description } of probes) {
        const flow = {
          source: { workload: CLIENT },
          destination: { address: description },
          protocol: "TCP",
          port: 80,
        } as const;
        assert.equal(lab.evaluator.explain(flow).egress?.verdict === "allow", connects, `${title}: ${description}`);
      }
    }
  });
});
