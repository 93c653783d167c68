import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { type Resource, validateResource } from "@bulrush/model";
import { Choices } from "@bulrush/testkit";
import { DIFFERENCES, expectedStateFor, withoutBuiltIns } from "./modes.ts";
import { type Change, ChangeScript } from "./script.ts";

function generate(seed: number, steps: number): { script: ChangeScript; changes: readonly (readonly Change[])[] } {
  const script = new ChangeScript(new Choices(seededRandom(seed)));
  return { script, changes: [script.initialChanges(), ...Array.from({ length: steps }, () => script.next(4))] };
}

function idOf({ apiVersion, kind, metadata }: Resource): string {
  return `${apiVersion} ${kind} ${metadata.namespace ?? ""}/${metadata.name}`;
}

test("generates the same script for the same seed and a different script for another seed", () => {
  assert.deepEqual(generate(5, 50).changes, generate(5, 50).changes);
  assert.notDeepEqual(generate(5, 50).changes, generate(6, 50).changes);
});

test("tracks each resource's previous value and changes a resource at most once per step", () => {
  const { script, changes } = generate(1, 300);
  const resources = new Map<string, Resource>();
  for (const [step, batch] of changes.entries()) {
    const ids = batch.map(({ after, before }) => idOf((after ?? before) as Resource));
    if (step > 0) assert.equal(new Set(ids).size, ids.length, `Step ${step} changes a resource twice`);
    for (const [i, { after, before }] of batch.entries()) {
      const id = ids[i] as string;
      assert.deepEqual(resources.get(id), before);
      if (after === undefined) resources.delete(id);
      else resources.set(id, after);
    }
  }
  assert.deepEqual(new Map(script.resources.map((resource) => [idOf(resource), resource])), resources);
});

test("generates only valid resources", () => {
  for (const { after } of generate(2, 500).changes.flat()) {
    if (after === undefined) continue;
    assert.deepEqual(validateResource(after), [], JSON.stringify(after));
  }
});

const policy = "/calico/v1/policy/KubernetesNetworkPolicy/red/web";
const FILE = new Map<string, unknown>([
  [policy, { tier: "default" }],
  ["/calico/v1/policy/KubernetesClusterNetworkPolicy//guard", { tier: "kube-admin" }],
  ["/calico/resources/v3/projectcalico.org/kubernetesservices/red/shop", {}],
  ["/calico/v1/policy/profile/hand-1/rules", {}],
  ["/calico/v1/policy/profile/kns.red/rules", {}],
  ["/calico/v1/host/a/workload/stack/red%2fvm/endpoint/eth0", {}],
  ["/calico/v1/config/ClusterType", "lab"],
]);

test("expects each datastore to match the file datastore except for the listed differences", () => {
  const used = new Set<(typeof DIFFERENCES)[number]>();
  assert.deepEqual(expectedStateFor("file", FILE, used), FILE);
  const inEtcd = new Map([...FILE].filter(([path]) => !/Cluster|kubernetesservices/.test(path) || /config/.test(path)));
  inEtcd.delete(policy);
  inEtcd.set("/calico/v1/policy/NetworkPolicy/red/knp.default.web", { tier: "default" });
  assert.deepEqual(expectedStateFor("etcdv3", FILE, used), inEtcd);
  const inKubernetes = new Map([...FILE].filter(([path]) => !/hand-1|workload/.test(path)));
  inKubernetes.set("/calico/v1/config/ClusterType", "lab,kdd");
  assert.deepEqual(expectedStateFor("kubernetes", FILE, used), inKubernetes);
  assert.equal(used.size, DIFFERENCES.length);
  const withBuiltIns = new Map([...inKubernetes, ["/calico/v1/policy/profile/kns.kube-system/rules", {}]]);
  assert.deepEqual(withoutBuiltIns("kubernetes", withBuiltIns), inKubernetes);
  assert.deepEqual(withoutBuiltIns("etcdv3", withBuiltIns), withBuiltIns);
});
