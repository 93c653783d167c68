/** `explain` and `diff` give the same answer for manifests as for a datastore that holds them. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CALICO_V3 } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

function directory(items: readonly object[]): string {
  const root = tempDirectory();
  writeFileSync(join(root, "all.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return root;
}

const calico = (kind: string, spec: object, choice?: string): object => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name: "default", ...(choice && { annotations: { "bulrush.io/auto-host-endpoints": choice } }) },
  spec,
});
const information = (choice: string): object => calico("ClusterInformation", { datastoreReady: true }, choice);
const configuration = (autoCreate: string, choice?: string): object =>
  calico("KubeControllersConfiguration", { controllers: { node: { hostEndpoint: { autoCreate } } } }, choice);
const node = (role: string): object => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name: "n1", labels: { role } },
  status: { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] },
});
const CLUSTER = [
  node("worker"),
  { apiVersion: "v1", kind: "Pod", metadata: { name: "web" }, spec: { nodeName: "n1" }, status: { podIP: "10.0.0.1" } },
  calico("GlobalNetworkPolicy", {
    selector: "role == 'worker'",
    types: ["Ingress"],
    ingress: [{ action: "Deny", protocol: "TCP", destination: { ports: [8001] } }, { action: "Allow" }],
  }),
];
const FLOW = ["--from", "198.51.100.9", "--to", "192.0.2.1", "--protocol", "tcp", "--port", "8001", "-o", "json"];

const envOf = (root: string): Record<string, string> => ({ DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: root });

for (const [title, stored, isDenied] of [
  ["is honored", [information("Enabled"), configuration("Enabled")], true],
  ["awaits an opt-in", [information("Disabled"), configuration("Enabled")], false],
  ["has an opt-in", [configuration("Enabled", "Enabled")], true],
] as const)
  test(`explain ${isDenied ? "denies" : "allows"} a flow to a node if autoCreate ${title}`, async () => {
    const root = directory([...CLUSTER, ...stored]);
    for (const source of [["-f", root], ["--live"]]) {
      const { out, err } = await runCli(["explain", ...source, ...FLOW], "", envOf(root));
      assert.ok(out, err);
      assert.equal((JSON.parse(out) as { verdict: string }).verdict, isDenied ? "deny" : "allow");
    }
  });

test("explain assumes a new cluster for manifests without a ClusterInformation", async () => {
  const { out } = await runCli(["explain", "-f", directory([...CLUSTER, configuration("Enabled")]), ...FLOW]);
  assert.match(out, /n1-auto-hep/);
});

for (const [title, stored, change, expected] of [
  ["enabling autoCreate", [information("Enabled")], configuration("Enabled"), /8001/],
  ["disabling autoCreate", [information("Enabled"), configuration("Enabled")], configuration("Disabled"), /8001/],
  ["an opt-in", [information("Disabled"), configuration("Enabled")], configuration("Enabled", "Enabled"), /8001/],
  ["a Node's label", [information("Enabled"), configuration("Enabled")], node("other"), /8001/],
  ["an autoCreate that is ignored", [information("Disabled")], configuration("Enabled"), undefined],
  ["an unchanged Node", [information("Enabled"), configuration("Enabled")], node("worker"), undefined],
] as const)
  test(`diff shows ${expected ? "the effect" : "no effect"} of ${title}`, async () => {
    const root = directory([...CLUSTER, ...stored]);
    for (const source of [["--against", root], ["--live"]]) {
      const { code, out, err } = await runCli(["diff", ...source, "-f", directory([change])], "", envOf(root));
      assert.equal(code, expected ? 1 : 0, `${source[0]}: ${out}${err}`);
      if (expected) assert.match(out, expected);
    }
  });

test("diff names the annotation of an opt-in that it cannot evaluate without Nodes", async () => {
  const before = directory([configuration("Enabled", "Disabled")]);
  const after = directory([configuration("Enabled", "Enabled")]);
  const { code, out } = await runCli(["diff", "--against", before, "-f", after]);
  assert.equal(code, 2);
  assert.match(out, /a change to bulrush\.io\/auto-host-endpoints of KubeControllersConfiguration default/);
});
