/** Tests the CRDs in deploy/crds against a real kube-apiserver. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { applyDefaults, CALICO_CRD_V1, CALICO_V3, type Resource, validateResource } from "@bulrush/model";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeAdmin, type KubeObject, type KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const CRDS = join(REPOSITORY, "deploy", "crds");
const NAMESPACE = "crd";

function readJson<T>(...path: readonly string[]): T {
  return JSON.parse(readFileSync(join(REPOSITORY, ...path), "utf8")) as T;
}

/** Sample resources in the form that Calico's clients write. */
const UPSTREAM = readJson<readonly KubeObject[]>("e2e", "testdata", "crd", "upstream.json");

interface RuleCase {
  readonly valid: boolean;
  readonly resource: KubeObject;
}

interface AcceptanceCase {
  readonly row: string;
  readonly resource?: KubeObject;
  readonly server?: "accepts" | "refuses";
}

/** Resources that the CRD schemas and `validateResource` must both accept or both reject. */
const RULES = readJson<readonly RuleCase[]>("e2e", "testdata", "crd", "rules.json");
const ACCEPTANCE = readJson<readonly AcceptanceCase[]>(
  "packages/lib/model",
  "testdata",
  "acceptance",
  "validation.json",
);

/** Returns a Calico resource with its `apiVersion` replaced. Other resources are returned unchanged. */
function inGroup(object: KubeObject, apiVersion: string): KubeObject {
  return object.apiVersion === CALICO_CRD_V1 || object.apiVersion === CALICO_V3 ? { ...object, apiVersion } : object;
}

/** Returns the object without the metadata fields that the API server sets. */
function withoutServerFields({ metadata, ...rest }: KubeObject): unknown {
  const {
    uid: _u,
    resourceVersion: _r,
    creationTimestamp: _c,
    generation: _g,
    managedFields: _m,
    ...userMetadata
  } = metadata;
  return { ...rest, metadata: userMetadata };
}

function nameOf({ kind, metadata, apiVersion }: KubeObject): string {
  return `${apiVersion} ${kind} ${(metadata.name ?? "").slice(0, 60)}`;
}

for (const object of UPSTREAM) {
  test(`validation reports only unsupported fields in ${nameOf(object)}`, () => {
    for (const { path, message } of validateResource(object as unknown as Resource))
      assert.match(message, /^Unknown field|^domainNames peers are supported only/, path.join("."));
  });
}

describe("deploy/crds", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  const installed: string[] = [];

  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.createNamespace(NAMESPACE);
    for (const group of readdirSync(CRDS)) installed.push(...(await kube.admin.installCrds(join(CRDS, group))));
  });
  after(() => kube.stop());

  test("every CRD is established with a structural schema and accepted names", async () => {
    const definitions = await kube.admin.list("apiextensions.k8s.io/v1", "CustomResourceDefinition");
    assert.deepEqual(definitions.map(({ metadata }) => metadata.name ?? "").sort(), [...installed].sort());
    assert.equal(installed.length, 45);
    for (const { metadata, status } of definitions) {
      const { conditions } = status as { conditions: readonly { type: string; status: string; message: string }[] };
      for (const { type, status: conditionStatus, message } of conditions) {
        if (type === "KubernetesAPIApprovalPolicyConformant") continue;
        assert.equal(
          conditionStatus,
          type === "NonStructuralSchema" ? "False" : "True",
          `${metadata.name} ${type}: ${message}`,
        );
      }
    }
  });

  test("the Calico samples cover every CRD kind", async () => {
    const definitions = await kube.admin.list("apiextensions.k8s.io/v1", "CustomResourceDefinition");
    const kinds = definitions.map(({ spec }) => (spec as { readonly names: { readonly kind: string } }).names.kind);
    assert.deepEqual([...new Set(kinds)].sort(), [...new Set(UPSTREAM.map(({ kind }) => kind))].sort());
  });

  for (const object of UPSTREAM) {
    test(`${nameOf(object)} reads back as it was written`, async () => {
      const { status, ...rest } = object;
      await kube.admin.create(rest as KubeObject);
      if (status !== undefined) await kube.admin.patch(object, { status }, "status");
      const stored = await kube.admin.get(object);
      assert.deepEqual(withoutServerFields(stored), object);
      // An update must preserve every field and must not modify the status subresource.
      await kube.admin.replace({ ...stored, ...(status !== undefined && { status: {} }) });
      assert.deepEqual(withoutServerFields(await kube.admin.get(object)), object);
    });
  }

  test("unknown rule fields are not pruned", async () => {
    const policy: KubeObject = {
      apiVersion: CALICO_V3,
      kind: "GlobalNetworkPolicy",
      metadata: { name: "newer" },
      spec: {
        tier: "default",
        ingress: [{ action: "Allow", source: { nets: ["10.0.0.0/8"], region: { in: ["eu"] } }, when: "night" }],
      },
    };
    await kube.admin.create(policy);
    assert.deepEqual((await kube.admin.get(policy))["spec"], policy["spec"]);
  });

  test("the error for a numeric port without a protocol names the protocol, and a named port needs none", async () => {
    const policy = (ports: readonly unknown[]): KubeObject => ({
      apiVersion: CALICO_V3,
      kind: "GlobalNetworkPolicy",
      metadata: { name: "no-protocol" },
      spec: { ingress: [{ action: "Allow", source: { selector: "all()" }, destination: { ports } }] },
    });
    for (const ports of [[5432], ["http", "80:90"]]) {
      const message = (await tryCreate(policy(ports))) ?? "";
      assert.match(message, /spec\.ingress\[0\]\.protocol: Required value/);
      assert.doesNotMatch(message, /equal to -1|should match/);
    }
    assert.equal(await tryCreate(policy(["http"])), undefined);
  });

  const DEFAULTS: readonly (readonly [object: KubeObject, spec: object])[] = [
    [
      { apiVersion: CALICO_V3, kind: "IPPool", metadata: { name: "bare" }, spec: { cidr: "10.9.0.0/16" } },
      // The default block size depends on the IP family, so the CRD schema cannot set it.
      { blockSize: undefined },
    ],
    [
      {
        apiVersion: CALICO_V3,
        kind: "NetworkPolicy",
        metadata: { name: "bare", namespace: NAMESPACE },
        spec: { types: ["Ingress"] },
      },
      {},
    ],
    [
      {
        apiVersion: CALICO_V3,
        kind: "StagedGlobalNetworkPolicy",
        metadata: { name: "bare" },
        spec: { stagedAction: "Delete" },
      },
      {},
    ],
  ];
  for (const [object, overrides] of DEFAULTS) {
    for (const apiVersion of [CALICO_CRD_V1, CALICO_V3]) {
      test(`a minimal ${object.kind} in ${apiVersion} gets the same defaults as from applyDefaults()`, async () => {
        const minimal = inGroup(object, apiVersion);
        await kube.admin.create(minimal);
        const { spec } = await kube.admin.get(minimal);
        const expected = { ...(applyDefaults(object as unknown as Resource).spec as object), ...overrides };
        assert.deepEqual(spec, JSON.parse(JSON.stringify(expected)));
      });
    }
  }

  test("the CIDR and block size of an IPPool are immutable", async () => {
    const pool: KubeObject = {
      apiVersion: CALICO_V3,
      kind: "IPPool",
      metadata: { name: "fixed" },
      spec: { cidr: "10.10.0.0/16", blockSize: 26 },
    };
    await kube.admin.create(pool);
    await kube.admin.patch(pool, { spec: { natOutgoing: true } });
    await assert.rejects(kube.admin.patch(pool, { spec: { cidr: "10.11.0.0/16" } }), /cidr cannot be changed/);
    await assert.rejects(kube.admin.patch(pool, { spec: { blockSize: 27 } }), /blockSize cannot be changed/);
    await assert.rejects(kube.admin.patch(pool, { spec: { blockSize: null } }), /blockSize cannot be changed/);
  });

  /** Tries to create the object. Returns the API server's error message, or undefined on success. */
  async function tryCreate(object: KubeObject): Promise<string | undefined> {
    await kube.admin.delete(object);
    try {
      await kube.admin.create(object);
    } catch (error) {
      return (error as Error).message;
    }
    await kube.admin.delete(object);
    return undefined;
  }

  test("Typha's ClusterRole allows listing the watched resources and denies writes", async () => {
    const rbac = "/apis/rbac.authorization.k8s.io/v1";
    const role = readFileSync(join(REPOSITORY, "deploy/helm/bulrush/files/typha-role.yaml"), "utf8");
    assert.equal((await kube.admin.request("POST", `${rbac}/clusterroles`, role, "application/yaml")).status, 201);
    const account: KubeObject = {
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: "typha", namespace: NAMESPACE },
    };
    await kube.admin.create(account);
    await kube.admin.create({
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "typha" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "bulrush-typha" },
      subjects: [{ kind: "ServiceAccount", name: "typha", namespace: NAMESPACE }],
    });
    const token = await kube.admin.createToken(NAMESPACE, "typha");
    const typha = new KubeAdmin({ url: kube.url, caPem: kube.files.caPem, token });
    try {
      const crds = installed.filter((name) => !/^(?:ipamconfig|ipamhandle|ipreservation|kubecontrollers)/.test(name));
      const versions: Readonly<Record<string, string>> = {
        "crd.projectcalico.org": "v1",
        "projectcalico.org": "v3",
        "policy.networking.k8s.io": "v1alpha2",
      };
      const paths = crds.map((name) => {
        const [plural = "", ...group] = name.split(".");
        return `/apis/${group.join(".")}/${versions[group.join(".")]}/${plural}`;
      });
      paths.push("/api/v1/pods", "/api/v1/nodes", "/api/v1/namespaces", "/api/v1/serviceaccounts", "/api/v1/services");
      paths.push("/apis/networking.k8s.io/v1/networkpolicies", "/apis/discovery.k8s.io/v1/endpointslices");
      for (const path of paths) {
        assert.equal((await typha.request("GET", path)).status, 200, path);
        assert.equal((await typha.request("DELETE", path)).status, 403, path);
      }
      const set = { apiVersion: CALICO_V3, kind: "GlobalNetworkSet", metadata: { name: "mine" }, spec: {} };
      await assert.rejects(typha.create(set), (error: KubeResponseError) => error.status === 403);
      assert.equal((await typha.request("GET", "/api/v1/secrets")).status, 403);
    } finally {
      typha.close();
    }
  });

  for (const apiVersion of [CALICO_CRD_V1, CALICO_V3]) {
    for (const { row, resource, server } of ACCEPTANCE) {
      if (resource === undefined || server === undefined) continue;
      const object = inGroup(resource, apiVersion);
      const { metadata } = object;
      const namespaced =
        metadata.namespace === undefined ? object : { ...object, metadata: { ...metadata, namespace: NAMESPACE } };
      test(`${row}: the server ${server} ${nameOf(namespaced)}`, async () => {
        const errorMessage = await tryCreate(namespaced);
        assert.equal(errorMessage === undefined, server === "accepts", errorMessage);
      });
    }
    for (const { resource, valid } of RULES) {
      const object = inGroup(resource, apiVersion);
      if (object === resource && apiVersion === CALICO_CRD_V1) continue;
      test(`the server and validation ${valid ? "accept" : "reject"} ${nameOf(object)}`, async () => {
        const issues = validateResource(applyDefaults(resource as unknown as Resource));
        assert.equal(issues.length === 0, valid, JSON.stringify(issues));
        const errorMessage = await tryCreate(object);
        assert.equal(errorMessage === undefined, valid, errorMessage);
      });
    }
  }
});
