/** The how-to guides about writing and rolling out policy. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { parseAllDocuments } from "yaml";
import { policyApiDirectory } from "../../harness/kube/policy-api.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { waitForRollout } from "../../harness/real-cluster/install.ts";
import { API_ADDRESS, holdConnection, ISOLATE_WEB, webPolicy } from "./fixture.ts";
import { outputOfFailure, type Reader } from "./reader.ts";

export async function changePolicy(reader: Reader): Promise<void> {
  reader.write("policy.yaml", webPolicy("Allow"));
  await reader.shell("kubectl apply -f policy.yaml");
  await reader.followGuide("back-up-policies");
  reader.write("policy.yaml", webPolicy("Deny"));
  assert.match(await outputOfFailure(reader.followGuide("preview-policy")), /allow -> deny .*lab\/intern -> shop\/web/);
  await reader.followGuide("apply-policy");
  assert.match(await reader.followGuide("wait-for-policy"), /applied on 2 nodes/);
  assert.equal(await reader.reachesWeb(), false);

  const backup = parseAllDocuments(reader.read("backup.yaml")).flatMap((document) => {
    const value = document.toJS() as { kind: string; items?: { kind: string }[] };
    return value.items ?? [value];
  });
  reader.write("previous.yaml", backup.find(({ kind }) => kind === "GlobalNetworkPolicy") ?? assert.fail("no backup"));
  await reader.followGuide("roll-back-policy");
  assert.equal(await reader.reachesWeb(), true);
}

export async function confirmChanges(reader: Reader): Promise<void> {
  const stored = (path: string): Promise<string> =>
    reader.cluster.kubectl("get", "globalnetworkpolicy/web", `--output=jsonpath={${path}}`);
  const deadline = (): Promise<string> => stored(".metadata.annotations.bulrush\\.io/confirm-by");
  reader.write("policy.yaml", webPolicy("Allow"));
  await reader.shell("bulrushctl apply -f policy.yaml");
  reader.write("policy.yaml", webPolicy("Deny"));
  await reader.followGuide("apply-with-deadline");
  assert.match(await reader.followGuide("wait-for-policy"), /applied on 2 nodes/);
  assert.equal(await reader.reachesWeb(), false);
  await reader.followGuide("confirm-change");
  assert.equal(await deadline(), "");

  reader.write("policy.yaml", webPolicy("Allow"));
  await reader.followGuide("annotate-deadline");
  const first = await deadline();
  assert.match(await stored(".metadata.annotations.bulrush\\.io/previous-spec"), /"Deny"/);
  await waitFor("the change to apply", () => reader.reachesWeb(), CLUSTER_WAIT);
  await waitFor("the next second", () => Date.now() >= Date.parse(first) - 299_000);
  await reader.followGuide("extend-deadline");
  assert.ok((await deadline()) > first);
  await reader.followGuide("remove-deadline");
  assert.deepEqual([await deadline(), await stored(".spec.ingress[0].action")], ["", "Allow"]);
}

export async function policyStatus(reader: Reader): Promise<void> {
  const { cluster } = reader;
  await cluster.apply(ISOLATE_WEB);
  await waitFor("the policy's status", () => reader.followGuide("describe-policy"), CLUSTER_WAIT);
  assert.equal(await reader.followGuide("show-generation"), "1");

  const upgrade = "helm upgrade bulrush deploy/helm/bulrush -n kube-system --wait --reset-then-reuse-values";
  await reader.shell(`${upgrade} --set policyStatus.enabled=false
    kubectl rollout status -n kube-system deployment/bulrush-manager --timeout=3m`);
  await reader.followGuide("remove-status");
  assert.doesNotMatch(await cluster.kubectl("describe", "-n", "shop", "netpol/web"), /bulrush\.io\/status/);
}

export async function clusterNetworkPolicy(reader: Reader): Promise<void> {
  const crd = "config/crd/standard/policy.networking.k8s.io_adminnetworkpolicies.yaml";
  await reader.cluster.kubectl("create", "-f", `${await policyApiDirectory("v0.1.7")}/${crd}`);
  await reader.cluster.wait("condition=Established", "crd/adminnetworkpolicies.policy.networking.k8s.io");
  await reader.followGuide("apply-admin-policy");
  await reader.followGuide("verify-admin-policy");
  assert.equal(await reader.reachesWeb(), false);
}

export async function nodePeers(reader: Reader): Promise<void> {
  const { sandbox, addresses } = reader.cluster.node("node-2");
  const ADDRESSES = await reader.followGuide("list-node-addresses", { host: sandbox });
  const list = ADDRESSES.split("\n");
  // The node's own address, and the gateway of its pods.
  assert.ok(list.includes(addresses[0]) && list.some((address) => address.startsWith("10.244.")), ADDRESSES);
  const probe = async (): Promise<string[]> =>
    (await reader.followGuide("probe-kubelet", { variables: { ADDRESSES } })).match(/^\S+ (?:open|closed)$/gm) ?? [];
  assert.deepEqual(
    await probe(),
    list.map((address) => `${address} open`),
  );
  await reader.followGuide("protect-kubelet");
  assert.deepEqual(
    await probe(),
    list.map((address) => `${address} closed`),
  );
}

export async function domainNames(reader: Reader): Promise<void> {
  await reader.followGuide("apply-domain-policy");
  const lookUp = (): Promise<string> => reader.shell("kubectl exec -n shop web -- nslookup -type=a api.example.com.");
  const open = new RegExp(`shop/web +api\\.example\\.com +${API_ADDRESS} +\\d+s +open`);
  await lookUp();
  assert.match(await reader.followGuide("list-lookups", { node: "node-1" }), open);

  // The troubleshooting guide's section on domain names needs the same policy.
  await lookUp();
  const variables = { FROM: "shop/web", DOMAIN: "api.example.com", PORT: "443" };
  const output = await reader.followGuide("explain-domain", { node: "node-1", variables });
  assert.match(output, /^allow +shop\/web -> api\.example\.com/m);
  assert.match(output, open);
}

export async function revokeConnections(reader: Reader): Promise<void> {
  await holdConnection(reader.cluster, await reader.webAddress());
  reader.write("policy.yaml", ISOLATE_WEB);
  await reader.followGuide("revoke-connection");
  // The log line follows the first dropped packet by up to 5 s.
  const agents = ["--namespace=kube-system", "--selector=k8s-app=bulrush-agent", "--tail=-1"];
  await waitFor(
    "an agent to log the termination",
    async () => (await reader.cluster.kubectl("logs", ...agents)).includes("Terminated connections"),
    CLUSTER_WAIT,
  );
  assert.match(await reader.followGuide("find-terminations"), /"flows":[1-9]/);
  assert.match(await reader.followGuide("disable-revocation"), /STATUS: deployed/);
  await waitForRollout(reader.cluster);
}

/** The page has manifests and inline commands instead of blocks. */
export async function protectNodes(reader: Reader): Promise<void> {
  const { cluster } = reader;
  const page = readFileSync(join(REPOSITORY, "docs/how-to/protect-nodes.md"), "utf8");
  const [controllers = "", workers = ""] = page.matchAll(/```yaml\n([^]*?) *```/g).map(([, text]) => text);
  writeFileSync(join(reader.directory, "controllers.yaml"), controllers);
  writeFileSync(join(reader.directory, "workers.yaml"), workers.replace("192.0.2.0/24", "192.168.77.1/32"));
  const pods = ["--namespace=kube-system", "--selector=k8s-app in (calico-typha,bulrush-manager,bulrush-agent)"];
  const readiness = "{range .items[*]}{.metadata.name} {.status.conditions[?(@.type=='Ready')]} {..restartCount}{end}";
  const before = await cluster.kubectl("get", "pods", ...pods, `--output=jsonpath=${readiness}`);
  await reader.shell(`kubectl label nodes --all node-restriction.kubernetes.io/role=worker
    bulrushctl diff --live -f controllers.yaml
    bulrushctl apply -f controllers.yaml
    bulrushctl apply -f workers.yaml --confirm-within 5m
    bulrushctl wait -f workers.yaml
    bulrushctl confirm`);
  const { addresses } = cluster.node("node-1");
  const explain = `bulrushctl explain --live --from 203.0.113.7 --to ${addresses[0]} --port 10250`;
  assert.match(await reader.shell(explain), /^deny[^]*node-1-auto-hep/);
  const probe = `timeout 2 bash -c ': </dev/tcp/${addresses[0]}/10250' && echo open || echo closed`;
  assert.equal(await cluster.node("node-2").sandbox.shell(probe), "closed");

  // A pod turns unready after three failed probes, so let each kubelet make more than that.
  const endMs = Date.now() + 45_000;
  await waitFor("the kubelets' probes", () => Date.now() >= endMs, CLUSTER_WAIT);
  await reader.shell("helm test bulrush --namespace kube-system; bulrushctl status");
  assert.equal(await cluster.kubectl("get", "pods", ...pods, `--output=jsonpath=${readiness}`), before);
  await reader.shell("kubectl delete -f workers.yaml -f controllers.yaml");
}
