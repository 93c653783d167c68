/** Checks the `bulrush-fields-*` admission policies on a real API server, with field validation off. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { CALICO_CRD_V1, CALICO_V3, type FieldPath, formatPath, lookupKind } from "@bulrush/model";
import { IS_LONG, testRandom, waitFor } from "@bulrush/testkit";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { DEPLOY, MIGRATION, render } from "./chart.ts";
import { fieldSamples } from "./field-samples.ts";

const ACCEPTED = "accepted";

/** Fields that the CRDs define but always reject. */
const NEVER_VALID =
  /^spec\.(?:egress\[0\]\.(?:http|source\.(?:services|domains))|ingress\[0\]\.(?:destination\.services|\w+\.domains))/;

function calico(kind: string, spec: unknown, name = "sample"): KubeObject {
  const namespace = lookupKind(CALICO_V3, kind)?.namespaced ? { namespace: "default" } : {};
  return { apiVersion: CALICO_CRD_V1, kind, metadata: { name, ...namespace }, spec };
}

/** Returns a copy of `object` in which the field at `path` is renamed to `typo`, or copied to it. */
function misspell(object: KubeObject, path: FieldPath, typo: string, how: "rename" | "copy"): KubeObject {
  const copy = structuredClone(object);
  type Node = Record<string, unknown>;
  const parent = path.slice(0, -1).reduce<Node>((node, key) => node[key] as Node, copy);
  parent[typo] = parent[String(path.at(-1))];
  if (how === "rename") delete parent[String(path.at(-1))];
  return copy;
}

/** Doubles a random letter, or changes its case. */
function typoOf(name: string): string {
  const at = Math.floor(testRandom() * name.length);
  const letter = name.charAt(at);
  const isDoubled = testRandom() < 0.5 || letter === letter.toUpperCase();
  return name.slice(0, at) + (isDoubled ? letter + letter : letter.toUpperCase()) + name.slice(at + 1);
}

const times = <T>(length: number, item: (index: number) => T): T[] => Array.from({ length }, (_, i) => item(i));

/** Asserts that `bulrushctl validate` reports each path as an error. A Felix setting may be a warning. */
async function assertReported(cases: readonly { object: KubeObject; path: string }[]): Promise<void> {
  const documents = cases.map(({ object }, i) => ({ ...object, metadata: { ...object.metadata, name: `o${i}` } }));
  const input = documents.map((document) => JSON.stringify(document)).join("\n---\n");
  const { out } = await runCli(["validate", "-f", "-", "-o", "json"], input);
  const results = JSON.parse(out) as ({ name: string } & Record<"errors" | "warnings", { path: string }[]>)[];
  for (const [i, { object, path }] of cases.entries()) {
    const isSetting = object.kind === "FelixConfiguration" && /^spec\.\w+$/.test(path);
    const { errors = [], warnings = [] } = results.find(({ name }) => name === `o${i}`) ?? {};
    const issues = isSetting ? [...errors, ...warnings] : errors;
    assert.ok(
      issues.some((issue) => issue.path === path),
      `${object.kind} ${path}: ${JSON.stringify(issues)}`,
    );
  }
}

describe("unknown fields", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  /** Objects that were stored with an unknown field before the policies were installed. */
  const oldTier = calico("Tier", { ordre: 5 }, "old");
  const oldPolicy = calico("GlobalNetworkPolicy", { selecter: "all()" }, "old");

  /** Returns ACCEPTED, or the error message of a dry-run creation. */
  async function submit(object: KubeObject, client = kube.admin): Promise<string> {
    const { apiVersion, kind, metadata } = object;
    const scope = metadata.namespace === undefined ? "" : `namespaces/${metadata.namespace}/`;
    const path = `/apis/${apiVersion}/${scope}${lookupKind(apiVersion, kind)?.plural}?dryRun=All&fieldValidation=Ignore`;
    const { status, body } = await client.request("POST", path, object);
    return status === 201 ? ACCEPTED : `${status} ${(body as { message: string }).message}`;
  }

  async function assertRefused(object: KubeObject, path: string, client = kube.admin): Promise<void> {
    const result = await submit(object, client);
    assert.ok(result.startsWith("422 ") && result.includes(`request: ${path}: unknown field; `), `${path}: ${result}`);
  }

  before(async () => {
    kube = await KubeServer.start();
    for (const directory of globSync(join(DEPLOY, "crds/*"))) await kube.admin.installCrds(directory);
    for (const object of [oldTier, oldPolicy])
      await kube.admin.create({ ...object, metadata: { ...object.metadata, finalizers: ["example.com/hold"] } });
    await installAdmissionPolicies(kube.admin);
  });
  after(() => kube.stop());

  test("refuses a misspelling of each field of each kind, as validate does, and accepts the correct spelling", async () => {
    // The short form takes one random field of each object in the schemas, and below the top level, one API version.
    const byParent = Map.groupBy(fieldSamples(), ({ object, path }) =>
      [object.kind, path.length === 1 ? object.apiVersion : path.slice(0, -1)].join(),
    );
    const samples = [...byParent.values()].flatMap((group) =>
      IS_LONG ? group : (group[Math.floor(testRandom() * group.length)] ?? []),
    );
    assert.equal(new Set(samples.map(({ object }) => object.apiVersion + object.kind)).size, 46);
    const failures: string[] = [];
    const refused: { object: KubeObject; path: string }[] = [];
    const queue = samples.values();
    const work = async (): Promise<void> => {
      for (const { object, path, siblings } of queue) {
        const field = formatPath(path);
        const expect = (isMet: boolean, result: string) =>
          isMet || failures.push(`${object.apiVersion} ${object.kind} ${field}: ${result}`);
        const control = await submit(object);
        expect(NEVER_VALID.test(field) ? / allowed /.test(control) : control === ACCEPTED, control);
        if (NEVER_VALID.test(field)) continue;

        const typo = typoOf(String(path.at(-1)));
        const typoPath = formatPath([...path.slice(0, -1), typo]);
        let written = misspell(object, path, typo, "rename");
        let result = await submit(written);
        // The CRD rejects an object that lacks a required field before admission sees it.
        if (/^422 (?!.*ValidatingAdmissionPolicy)/.test(result))
          result = await submit((written = misspell(object, path, typo, "copy")));
        const hint = siblings.length > 100 ? "kubectl explain" : `expected one of ${siblings.join(", ")}`;
        expect(result.startsWith("422 ") && result.includes(`request: ${typoPath}: unknown field; ${hint}`), result);
        refused.push({ object: written, path: typoPath });
      }
    };
    await Promise.all(times(4, work));
    assert.deepEqual(failures, []);

    // validate reports a limited number of problems per file.
    while (refused.length > 0) await assertReported(refused.splice(0, 25));
  });

  test("refuses a misindented field, a null field and an unknown condition, and names the list indexes", async () => {
    const policy = (spec: object) => calico("GlobalNetworkPolicy", spec);
    await assertRefused({ ...policy({}), selector: "app == 'db'" }, "selector");
    await assertRefused(policy({ selecter: null }), "spec.selecter");
    await assertRefused(policy({ description: "text" }), "spec.description");
    const egress = [
      { action: "Log" },
      { action: "Log" },
      { action: "Deny", destination: { domainNames: ["a.example"] } },
    ];
    await assertRefused(policy({ egress }), "spec.egress[2].destination.domainNames");
    await assertRefused(calico("GlobalNetworkSet", { domains: ["a.example"] }), "spec.domains");
    const ingress = [{}, { from: [{ podSelector: {} }, { podSelector: { app: "db" } }] }];
    await assertRefused(
      calico("StagedKubernetesNetworkPolicy", { ingress }),
      "spec.ingress[1].from[1].podSelector.app",
    );
    for (const name of ["line\nbreak", "x".repeat(6000)])
      assert.match(await submit(policy({ [name]: 1 })), /^422 .*has an unknown field/);

    assert.equal(await submit({ ...policy({ selector: null, ingress: null }), status: {} }), ACCEPTED);
    const podSelector = { matchLabels: { anything: "a" } };
    assert.equal(await submit(calico("StagedKubernetesNetworkPolicy", { podSelector })), ACCEPTED);
  });

  test("keeps a rule's field without a value, so that Typha can refuse it", async () => {
    const limited = { nets: ["192.0.2.0/24"], selector: null, services: null, serviceAccounts: null, domains: null };
    const egress = [{ domains: null }, limited].map((destination) => ({ action: "Allow", destination }));
    const stored = await kube.admin.create(calico("GlobalNetworkPolicy", { egress }, "no-value"));
    assert.partialDeepStrictEqual(stored["spec"], { egress });
  });

  test("lets a stored object with an unknown field be labeled, given a status, corrected and deleted", async () => {
    const { admin } = kube;
    await admin.patch(oldTier, { metadata: { labels: { a: "b" }, annotations: { a: "b" } } });
    await admin.patch(oldTier, { status: { conditions: [] } }, "status");
    await assert.rejects(admin.patch(oldTier, { spec: { order: 7 } }), /spec\.ordre: unknown field/);
    await admin.patch(oldTier, { spec: { order: 7, ordre: null } });
    await assert.rejects(admin.patch(oldTier, { order: 8 }), /request: order: unknown field/);

    await admin.delete(oldPolicy);
    await admin.replace(await admin.get(oldPolicy));
    await admin.patch(oldPolicy, { metadata: { finalizers: null } });
    await assert.rejects(admin.get(oldPolicy), { status: 404 });
  });

  test("accepts large objects, and finds an unknown field at their end", async () => {
    const nets = times(80_000, (i) => `10.${100 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}/32`);
    assert.equal(await submit(calico("NetworkSet", { nets })), ACCEPTED);
    await assertRefused(calico("NetworkSet", { nets, notNets: [] }), "spec.notNets");

    const count = IS_LONG ? 10_000 : 3000;
    const ingress = times(count - 1, (i) => ({
      action: "Allow",
      protocol: "TCP",
      source: { selector: `a == '${i}'`, serviceAccounts: { names: ["a"] } },
      destination: { ports: [80] },
    }));
    const policy = (source: object) => calico("NetworkPolicy", { ingress: [...ingress, { action: "Deny", source }] });
    assert.equal(await submit(policy({ nets: [] })), ACCEPTED);
    await assertRefused(policy({ net: [] }), `spec.ingress[${count - 1}].source.net`);
  });

  test("admits new fields from Calico's components, but not from a tenant's account of the same name", async () => {
    const { admin } = kube;
    const rbac = "rbac.authorization.k8s.io";
    await admin.apply({
      apiVersion: `${rbac}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name: "accounts" },
      roleRef: { apiGroup: rbac, kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ apiGroup: rbac, kind: "Group", name: "system:serviceaccounts" }],
    });
    const newer = calico("IPAMConfig", { strictAffinity: true, autoAllocateBlocks: true, added: true });
    for (const [namespace, name, isAdmitted] of [
      ["kube-system", "calico-node", true],
      ["kube-system", "bulrush-initialize", true],
      ["calico-system", "calico-cni-plugin", true],
      ["tigera-operator", "tigera-operator", true],
      ["kube-system", "helm-controller", false],
      ["default", "calico-node", false],
    ] as const) {
      await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } });
      await admin.apply({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace } });
      const client = kube.clientFor(await admin.createToken(namespace, name));
      try {
        await waitFor(async () => (await submit(calico("NetworkSet", {}), client)) === ACCEPTED);
        if (isAdmitted) assert.equal(await submit(newer, client), ACCEPTED);
        else await assertRefused(newer, "spec.added", client);
      } finally {
        client.close();
      }
    }
  });

  test("leaves values of the wrong type to validation if the CRD has no schema", async () => {
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const metadata = { name: "stagedglobalnetworkpolicies.crd.projectcalico.org" };
    await kube.admin.patch(
      { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition", metadata },
      { spec: { versions: [{ name: "v1", served: true, storage: true, schema }] } },
    );
    const policy = (spec: unknown) => calico("StagedGlobalNetworkPolicy", spec);
    await waitFor(async () => (await submit(policy({ order: "x" }))) === ACCEPTED);
    for (const value of [null, 1, "text", true, ["a", 1, null, [{ a: 1 }]]]) {
      const rules = [value, { source: value, http: { paths: value } }];
      assert.doesNotMatch(await submit(policy(value)), /bulrush-fields/);
      assert.equal(await submit(policy({ ingress: value, egress: rules })), ACCEPTED);
      await assertRefused(policy({ ingress: value, egress: [...rules, { a: 1 }] }), "spec.egress[2].a");
    }
    assert.equal(await submit(policy({ ingress: { a: { b: 1 } } })), ACCEPTED);
  });
});

test("only warns about unknown fields during a migration", { skip: skipWithoutKube() }, async () => {
  const objects = await render([...MIGRATION, "--set=admissionPolicies.enabled=true"]);
  const actions = objects
    .filter(({ kind, metadata }) => kind.endsWith("PolicyBinding") && metadata.name?.startsWith("bulrush-fields-"))
    .flatMap(({ spec }) => (spec as { validationActions: string[] }).validationActions);
  assert.deepEqual(new Set(actions), new Set(["Warn"]));
});
