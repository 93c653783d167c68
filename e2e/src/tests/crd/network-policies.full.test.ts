/** Checks that `validateResource` and a real kube-apiserver accept and reject the same Kubernetes NetworkPolicies. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { applyDefaults, type Resource, validateResource } from "@bulrush/model";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";

interface PolicyCase {
  readonly server: "accepts" | "refuses";
  /** Set if API servers before 1.36 accept the policy, so that Bulrush must enforce it. */
  readonly isLegacy?: true;
  readonly spec: unknown;
}

const FILE = join(REPOSITORY, "e2e/testdata/crd/network-policies.json");
const CASES = JSON.parse(readFileSync(FILE, "utf8")) as readonly PolicyCase[];
const NAMESPACE = "policies";

function policy(i: number, spec: unknown): Resource {
  const metadata = { name: `p${i}`, namespace: NAMESPACE };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec };
}

for (const [i, { isLegacy, server, spec }] of CASES.entries()) {
  const expected = isLegacy ? "accepts" : server;
  test(`validation ${expected} ${JSON.stringify(spec).slice(0, 120)}`, () => {
    const issues = validateResource(applyDefaults(policy(i, spec)));
    assert.equal(issues.length === 0 ? "accepts" : "refuses", expected, JSON.stringify(issues));
  });
}

describe("a kube-apiserver", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;

  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.createNamespace(NAMESPACE);
  });
  after(() => kube.stop());

  for (const [i, { server, spec }] of CASES.entries()) {
    test(`${server} ${JSON.stringify(spec).slice(0, 120)}`, async () => {
      const created = kube.admin.create(policy(i, spec) as Parameters<typeof kube.admin.create>[0]);
      if (server === "accepts") await created;
      else await assert.rejects(created, /: (?:400|422) /);
    });
  }
});
