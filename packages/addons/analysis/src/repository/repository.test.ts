import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { convertResources, formatProblem } from "@bulrush/convert";
import type { PodResource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { loadManifests } from "@bulrush/datastore/manifests";
import { loadRepository } from "./assume.ts";
import { readRepository } from "./read.ts";
import type { Repository } from "./repository.ts";

/** Writes files. A list becomes a List of manifests. */
function tree(files: Readonly<Record<string, string | readonly object[]>>): string {
  const root = tempDirectory();
  for (const [path, items] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    const text = typeof items === "string" ? items : JSON.stringify({ apiVersion: "v1", kind: "List", items });
    writeFileSync(join(root, path), text);
  }
  return root;
}

const load = (...items: object[]): Promise<Repository> => loadRepository([tree({ "app.yaml": items })]);
const podsOf = ({ resources }: Repository): PodResource[] =>
  resources.flatMap(({ resource }) => (resource.kind === "Pod" ? (resource as PodResource) : []));
const namesOf = (repository: Repository): string[] => podsOf(repository).map(({ metadata }) => metadata.name);

function workload(kind: string, name: string, metadata: object = {}, extra: object = {}): object {
  const template = { metadata: { labels: { app: name } }, spec: { containers: [{ name: "c" }] } };
  const apiVersion = kind.endsWith("Job") ? "batch/v1" : kind === "ReplicationController" ? "v1" : "apps/v1";
  const spec =
    kind === "CronJob"
      ? { jobTemplate: { spec: { template } } }
      : { selector: { matchLabels: { app: name } }, template };
  return { apiVersion, kind, metadata: { name, ...metadata }, spec: { ...spec, ...extra } };
}

function pod(name: string, metadata: object = {}, status: object = {}): object {
  return { apiVersion: "v1", kind: "Pod", metadata: { name, ...metadata }, spec: {}, status };
}

function policy(spec: object = {}): object {
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "p" }, spec };
}

const ownedBy = (kind: string, name: string): object => ({ ownerReferences: [{ kind, name, controller: true }] });
const fromBlocks = (...blocks: object[]): object =>
  policy({ ingress: [{ from: blocks.map((ipBlock) => ({ ipBlock })) }] });

test("every workload kind and an unscheduled pod become endpoints that a file datastore can serve", async () => {
  const kinds = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job", "CronJob"];
  const directory = tree({ "app.yaml": [...kinds.map((kind) => workload(kind, kind.toLowerCase())), pod("bare")] });
  const { resources, problems } = await loadRepository([directory], { namespace: "shop" });
  const served = await loadManifests(tree({ "all.json": resources.map(({ resource }) => resource) }));
  const converted = convertResources(served.resources);
  assert.deepEqual([...problems, ...served.problems, ...converted.problems], []);
  assert.deepEqual(
    converted.updates.flatMap(({ key }) => (key.type === "WorkloadEndpoint" ? key.workload : [])).sort(),
    [...kinds, "bare"].map((kind) => `shop/${kind.toLowerCase()}`).sort(),
  );
  assert.deepEqual(
    resources.filter(({ isAssumed }) => isAssumed).map(({ resource }) => [resource.kind, resource.metadata]),
    [
      ["Namespace", { name: "shop", labels: { "kubernetes.io/metadata.name": "shop" } }],
      ["ServiceAccount", { name: "default", namespace: "shop" }],
      ["Node", { name: "assumed-node" }],
    ],
  );
  const enforced = convertResources((await loadManifests(directory)).resources).updates;
  assert.ok(!enforced.some(({ key }) => key.type === "WorkloadEndpoint"));
});

test("stand-ins have the labels that the StatefulSet and Job controllers add", async () => {
  const repository = await load(workload("StatefulSet", "db", {}, { ordinals: { start: 3 } }), workload("Job", "once"));
  assert.deepEqual(
    podsOf(repository).map(({ metadata }) => metadata.labels),
    [
      { app: "db", "statefulset.kubernetes.io/pod-name": "db-3", "apps.kubernetes.io/pod-index": "3" },
      { app: "once", "job-name": "once", "batch.kubernetes.io/job-name": "once" },
    ],
  );
});

test("a name that is in use twice gets the workload's kind appended", async () => {
  const clashing = [workload("Job", "a"), workload("Deployment", "a"), workload("Deployment", "b"), pod("b")];
  assert.deepEqual(namesOf(await load(...clashing)), ["a-job", "a", "b-deployment", "b"]);
});

test("a workload has no stand-in if its running pods or its controller are present", async () => {
  const web = workload("Deployment", "web");
  const replicaSet = workload("ReplicaSet", "web-5d9c", ownedBy("Deployment", "web"));
  const labels = { labels: { app: "web" } };
  assert.deepEqual(namesOf(await load(web, replicaSet)), ["web"]);
  assert.deepEqual(namesOf(await load(web, replicaSet, pod("x", ownedBy("ReplicaSet", "web-5d9c")))), ["x"]);
  assert.deepEqual(namesOf(await load(web, pod("web-5d9c-abcde", labels))), ["web-5d9c-abcde"]);
  assert.equal(namesOf(await load(web, pod("web-admin-abcde", { labels: { app: "admin" } }))).length, 2);
  assert.equal(namesOf(await load(web, pod("web-5d9c-abcde", { ...labels, namespace: "other" }))).length, 2);
  assert.equal(namesOf(await load(web, pod("web-5d9c-abcde", labels, { phase: "Failed" }))).length, 2);
});

const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];
for (const [title, objects, expected] of [
  ["in 10.244.0.0/16 by default", [], /^10\.244\./],
  ["outside the blocks of policies", [fromBlocks({ cidr: PRIVATE[0] }, { cidr: PRIVATE[1] })], /^192\.168\./],
  [
    "in an exception of a block",
    [fromBlocks({ cidr: "0.0.0.0/0", except: [PRIVATE[1]] })],
    /^172\.(?:1[6-9]|2\d|3[01])\./,
  ],
  ["private even if every private network is matched", [fromBlocks(...PRIVATE.map((cidr) => ({ cidr })))], /^10\./],
  [
    "in the IPPool, and not that of another pod",
    [
      { apiVersion: "projectcalico.org/v3", kind: "IPPool", metadata: { name: "p" }, spec: { cidr: "100.64.0.0/30" } },
      pod("one", {}, { podIP: "100.64.0.1" }),
      pod("three", {}, { podIP: "100.64.0.3" }),
    ],
    /^100\.64\.0\.2$/,
  ],
] as const) {
  test(`an assumed address is ${title}`, async () => {
    assert.match(podsOf(await load(pod("web"), ...objects))[0]?.status?.podIP ?? "", expected);
  });
}

test("an assumed address does not depend on the other workloads", async () => {
  assert.deepEqual(podsOf(await load(pod("a"), pod("web")))[1], podsOf(await load(pod("web")))[0]);
});

test("other tools' objects and files are skipped with one note", async () => {
  const kinds = ["Ingress", "IngressClass"].map((kind) => ({ apiVersion: "networking.k8s.io/v1", kind }));
  const root = tree({
    "app.yaml": [policy(), ...kinds, ...Array.from({ length: 100 }, () => ({ apiVersion: "v1", kind: "Secret" }))],
    "package.json": '{"name": "app"}',
    "tsconfig.json": '{ // comment\n "a": [1,, }',
    "values.yaml": "kind: Deployment\nreplicas: 2\n",
    "playbook.yml": "- hosts: all\n",
    "node_modules/x/policy.yaml": "kind: NetworkPolicy\nspec: [",
    ".github/workflows/ci.yml": "on: push",
  });
  const { resources, problems, notes } = await loadRepository([root]);
  assert.deepEqual([resources[0]?.resource.kind, problems], ["NetworkPolicy", []]);
  assert.deepEqual(notes, [
    "Skipped 102 objects of other kinds (Ingress, IngressClass, Secret) and 4 files without Kubernetes objects",
  ]);
});

for (const text of [
  "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicies, metadata: {name: p}}",
  "{apiVersion: networking.k8s.io/v1beta1, kind: NetworkPolicy, metadata: {name: p}}",
  "{apiVersion: extensions/v1beta1, kind: NetworkPolicy, metadata: {name: p}}",
  "{apiVersion: v1, kind: NetworkPolcy, metadata: {name: p}}",
  "{apiVersion: networking.k8s.io/v1, Kind: NetworkPolicy, metadata: {name: p}}",
  "{kind: NetworkPolicy, metadata: {name: p}}",
  "{metadata: {name: p}, spec: {podSelector: {}}}",
  "kind: NetworkPolicy\nspec: [",
  "kind: Deployment\nspec: [",
  "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {}}",
  "{apiVersion: v1, kind: Deployment, metadata: {name: web}, spec: {template: {}}}",
  "{apiVersion: apps/v1, kind: Deploymnt, metadata: {name: web}, spec: {template: {}}}",
]) {
  test(`${JSON.stringify(text)} in a directory is an error`, async () => {
    const { problems } = await loadRepository([tree({ "file.yaml": text })]);
    assert.ok(problems.some(({ severity }) => severity === "error"));
  });
}

test("charts, and Kustomize directories without the tool, are skipped with advice", async () => {
  const text = "kind: NetworkPolicy\nmetadata: {{ .Values.name }}: [";
  const root = tree({
    "chart/Chart.yaml": "",
    "chart/templates/p.yaml": text,
    "k/Kustomization": "resources: [p.yaml]",
    "k/p.yaml": text,
  });
  const { resources, problems, notes, skippedPolicies } = await loadRepository([root], { env: { PATH: root } });
  assert.deepEqual([resources, problems, skippedPolicies], [[], [], [join(root, "chart"), join(root, "k")]]);
  assert.match(notes.join("\n"), /^Skipped Kustomize .* Install kustomize.*\nSkipped Helm .* Install helm/);
});

test("of several definitions, the last wins with a warning, and all are validated", async () => {
  const invalid = policy({ policyTypes: ["Sideways"] });
  const root = tree({ "a/p.yaml": [policy()], "b/p.yaml": [invalid], "c/p.yaml": [policy()] });
  const all = await loadRepository([root]);
  assert.match(all.notes.join(), /using NetworkPolicy default\/p from \S+c\/p\.yaml/);
  assert.match(
    all.problems.map(formatProblem).join("\n"),
    /b\/p\.yaml:1: NetworkPolicy default\/p: spec\.policyTypes\[0\].*\n.*Defined again in \S+c\/p\.yaml:1/,
  );
  const ordered = await loadRepository([join(root, "a"), join(root, "b")]);
  assert.match(JSON.stringify(ordered.resources), /Sideways/);
  const same = await loadRepository([join(root, "a"), join(root, "c")]);
  assert.deepEqual([same.notes, same.problems], [[], []]);
  const oneFile = await load(policy(), invalid);
  assert.match(JSON.stringify(oneFile.resources), /Sideways/);
  assert.deepEqual(
    [oneFile.alternatives.length, oneFile.problems.map(({ code }) => code)],
    [1, ["duplicate-definition"]],
  );
});

test("a maze of links to directories is read once", async () => {
  const root = tree({ "14/p.yaml": [policy()] });
  for (let i = 0; i < 14; i++) {
    mkdirSync(join(root, String(i)));
    for (const name of "abcd") symlinkSync(`../${i + 1}`, join(root, String(i), name));
  }
  for (const { resources, problems } of [await readRepository([root]), await loadManifests(root)])
    assert.deepEqual([resources.length, problems], [1, []]);
});
