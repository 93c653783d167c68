/** The how-to guides about inspecting, configuring and removing an installation. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { REGISTRY } from "../../harness/real-cluster/images.ts";
import { expectGate } from "../../harness/real-cluster/gate.ts";
import { waitForRollout } from "../../harness/real-cluster/install.ts";
import { isolate, pod } from "../../harness/real-cluster/workloads.ts";
import { holdConnection, ISOLATE_WEB } from "./fixture.ts";
import { outputOfFailure, type Reader } from "./reader.ts";

async function isolateWeb(reader: Reader): Promise<void> {
  reader.write("policy.yaml", ISOLATE_WEB);
  await reader.shell("kubectl apply -f policy.yaml; bulrushctl wait -f policy.yaml");
}

/** Needs a cluster without Bulrush, whose network ignores policies. */
export async function checkBeforeInstall(reader: Reader): Promise<void> {
  const { cluster } = reader;
  await cluster.apply(pod("open", "node-1"), pod("closed", "node-2"), isolate("closed"));
  await cluster.wait("condition=Ready", "pod/open", "pod/closed");
  const output = await reader.followGuide("check-before-install");
  assert.match(output, /^\S+ +default\/open +all traffic/m);
  assert.doesNotMatch(output, /^(?!default\/closed)\S+ +default\/closed /m);
  await cluster.kubectl("delete", "--now", "pod/open", "pod/closed", "networkpolicy/closed");
}

export async function viewFlows(reader: Reader): Promise<void> {
  await isolateWeb(reader);
  const denied = /lab\/intern.*shop\/web.* deny /;
  await reader.watchGuide("follow-flows", async (output) => {
    assert.equal(await reader.reachesWeb(), false);
    assert.match(output, denied);
  });
  assert.match(await reader.followGuide("filter-flows"), denied);
  await reader.followGuide("list-unused-rules");
  assert.match(await reader.followGuide("save-flows"), denied);
}

export async function checkTheFleet(reader: Reader): Promise<void> {
  await isolateWeb(reader);
  assert.match(await reader.followGuide("fleet-status"), /is healthy \(namespace kube-system\)[^]*2 of 2 connected/);
  assert.match(await reader.followGuide("inspect-node"), /No drift[^]*shop\/web/);
  const servesConsole = async (output: string): Promise<void> => {
    const [, origin] = /(http:\S+)\/sign-in#/.exec(output) ?? assert.fail(output);
    assert.match(await reader.shell(`curl -fsS ${origin}`), /^<!doctype html>/i);
  };
  await reader.watchGuide("console", servesConsole, { variables: { BROWSER: "true" } });
  await reader.followGuide("diagnostics");
  assert.match(await reader.shell("tar -tf ./*.tar.gz"), /summary\.json/);
}

export async function troubleshooting(reader: Reader): Promise<void> {
  const { cluster } = reader;
  const node = "node-1";
  await isolateWeb(reader);
  assert.match(await reader.followGuide("inspect-agent", { node }), /shop\/web[^]*Initial policy programming complete/);
  const variables = { FROM: "lab/intern", TO: "shop/web", PORT: "80" };
  assert.match(await reader.followGuide("explain-connection", { variables }), /deny by NetworkPolicy shop\/web/);
  assert.match(await reader.followGuide("pause"), /paused on 2 of 2 nodes/);
  assert.match(await reader.followGuide("resume"), /resumed on 2 of 2 nodes/);
  assert.match(await reader.followGuide("list-typha-endpoints"), /^calico-typha-\S+ +IPv4 +\S*5473/m);
  assert.equal(await reader.followGuide("check-agent-rbac"), "yes");
  assert.match(await reader.followGuide("list-typha-restarts"), /^calico-typha-\S+ +\d+ +\S+/m);

  const typha = ["pods", "--namespace=kube-system", "--selector=k8s-app=calico-typha"];
  const host = cluster.node(await cluster.kubectl("get", ...typha, "--output=jsonpath={.items[0].spec.nodeName}"));
  assert.match(
    await reader.followGuide("read-readiness", { host: host.sandbox }),
    /policy can be enforced on \d+ of \d+ local pods/,
  );

  const annotation = "projectcalico.org/IPv4Address";
  await cluster.kubectl("annotate", "--overwrite", "node", node, `${annotation}=${cluster.node(node).addresses[0]}/24`);
  await reader.followGuide("remove-node-address", { node });
  assert.ok(
    !(await cluster.kubectl("get", "node", node, "--output=jsonpath={.metadata.annotations}")).includes(annotation),
  );

  // Bridges stand in for the old devices, because the kernel may lack WireGuard.
  const state = "ip -brief link; for family in -4 -6; do ip $family rule; ip $family route show table all; done";
  await reader.shell(`
    for leftover in "-4 wireguard.cali 1 10.9.0.0/24" "-6 wg-v6.cali 2 fd09::/64"; do
      read -r family device table network <<<"$leftover"
      ip link add "$device" up type bridge
      ip "$family" rule add priority 99 table "$table"
      ip "$family" route add throw "$network" table "$table" proto 80
    done`);
  await reader.followGuide("remove-wireguard-leftovers");
  assert.doesNotMatch(await reader.shell(state), /\.cali|^99:|^throw/m);
}

/** The `migration` scenario runs the page's other commands, beside Calico. */
export async function migrateFromCalico(reader: Reader): Promise<void> {
  const each = (script: string): Promise<string> =>
    reader.shell(`for program in iptables-legacy ip6tables-legacy; do ${script}; done`);
  await each(`$program -N cali-FORWARD; $program -N other; $program -A other -j RETURN
    $program -A FORWARD -m comment --comment cali:wUHhoiAYhphO9Mso -j cali-FORWARD`);
  await reader.followGuide("remove-legacy-rules");
  const rules = await each("$program-save");
  assert.doesNotMatch(rules, /cali/);
  assert.equal(rules.match(/^-A other/gm)?.length, 2);
}

export async function monitor(reader: Reader): Promise<void> {
  assert.match(await reader.followGuide("enable-monitoring"), /STATUS: deployed/);
  await waitForRollout(reader.cluster);
  await reader.shell(
    "kubectl get -n kube-system service/{calico-typha,bulrush-manager,bulrush-agent}-metrics configmap/grafana-dashboards-config",
  );
  for (const { addresses } of reader.cluster.nodes)
    assert.match(await reader.shell(`curl -fsS http://${addresses[0]}:9091/metrics`), /^felix_resync_state 3$/m);
}

export async function podNetworking(reader: Reader): Promise<void> {
  assert.match(await reader.followGuide("enable-gate"), /STATUS: deployed/);
  await waitForRollout(reader.cluster);
  await reader.cluster.apply(isolate("gated"));
  await expectGate(reader.cluster, true);
  await reader.cluster.apply(pod("gated", "node-1"));
  await reader.cluster.wait("condition=Ready", "pod/gated");
  // The agent polls for the gate's use.
  const check = async (): Promise<void> => assert.match(await reader.followGuide("check-gate"), /used by the runtime/);
  await waitFor("the agent to report the gate's use", check, CLUSTER_WAIT);
  await reader.cluster.kubectl("delete", "networkpolicy/gated");
}

export async function scaleTypha(reader: Reader): Promise<void> {
  assert.match(await reader.followGuide("scale-typha", { variables: { REPLICAS: "2" } }), /STATUS: deployed/);
  await reader.shell("bulrushctl status --wait");
  assert.match(await reader.followGuide("fleet-status"), /^Typhas: +2 of 2 ready/m);
}

/** Uninstalls without the cleanup, cleans each node, and deletes the CRDs. The `real-cluster` scenario checks a normal uninstall. */
export async function uninstall(reader: Reader): Promise<void> {
  assert.equal((await reader.followGuide("list-nodes")).match(/ Ready /g)?.length, 2);
  await reader.followGuide("save-values");
  await reader.followGuide("uninstall", { flags: "--no-hooks" });
  for (const { name, sandbox } of reader.cluster.nodes) {
    assert.match(await sandbox.shell("nft list tables"), /calico/);
    assert.match(await reader.followGuide("clean-node", { node: name }), /Cleaned 1 of 1 nodes/);
    assert.doesNotMatch(await sandbox.shell("nft list tables"), /calico/);
  }
  const listCrds = (): Promise<string> => reader.cluster.kubectl("get", "crds", "--output=name");
  const ours = /projectcalico\.org|\/clusternetworkpolicies/;
  assert.match(await listCrds(), ours);
  await reader.followGuide("delete-remains");
  assert.doesNotMatch(await listCrds(), ours);
}

const REMOVE_RELEASE = "helm uninstall bulrush --namespace kube-system --wait --ignore-not-found";

export async function installWithoutHelm(reader: Reader): Promise<void> {
  const { nodes } = reader.cluster;
  await reader.shell(REMOVE_RELEASE);
  // Unlike the manifests of a release, those in the repository name no registry.
  for (const { sandbox } of nodes)
    await sandbox.shell(`images() { ctr --namespace k8s.io images "$@"; }
      for image in $(images list -q | grep ^${REGISTRY}/); do images tag "$image" "docker.io/library/\${image##*/}"; done`);
  assert.match(await reader.followGuide("apply-manifests"), /successfully rolled out/);
  await reader.followGuide("policy");
  assert.match(await reader.followGuide("delete-manifests"), /Cleaned 2 of 2 nodes/);
  for (const { sandbox } of nodes) assert.doesNotMatch(await sandbox.shell("nft list tables"), /calico/);
}

/** Nothing enforces policy beside the shadow agents, so a connection that it denies can be open. */
export async function shadowMode(reader: Reader): Promise<void> {
  const node = "node-1";
  await reader.shell(REMOVE_RELEASE);
  await reader.followGuide("install-beside-calico");
  await holdConnection(reader.cluster, await reader.webAddress());
  assert.match(await reader.followGuide("check-shadow", { node }), /^0 of \d+ connections would be denied/m);
  await reader.cluster.apply(ISOLATE_WEB);
  const denial = /shop\/web +tcp +80 .*shop\/web ingress +NetworkPolicy shop\/web \(no rule allows it\)/;
  await waitFor(
    "the shadow agent to report the connection",
    async () => assert.match(await outputOfFailure(reader.followGuide("check-shadow", { node })), denial),
    CLUSTER_WAIT,
  );
}
