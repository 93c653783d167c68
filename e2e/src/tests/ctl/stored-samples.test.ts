/** Opens the resources and policy tests of release 0.3.0. See docs/reference/version-skew.md#stored-data. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";

const SAMPLES = join(REPOSITORY, "e2e/testdata/stored");
const KINDS = ["hostendpoints", "globalnetworksets", "tiers", "globalnetworkpolicies"];

const readJson = (name: string) => JSON.parse(readFileSync(join(SAMPLES, name), "utf8"));

/** A later release may add fields. The answers omit the metadata that a server assigns. */
async function assertObjects(answer: string, env: Record<string, string>): Promise<void> {
  const objects: unknown[] = [];
  for (const kind of KINDS) {
    const { code, out, err } = await runCli(["get", kind, "-o", "json"], "", env);
    assert.equal(code, 0, err);
    objects.push(...JSON.parse(out).items);
  }
  const expected = readJson(answer);
  assert.equal(objects.length, expected.length);
  assert.partialDeepStrictEqual(objects, expected);
}

test("a stored directory has the same objects", () =>
  assertObjects("directory.json", { BULRUSH_DATASTORE_DIR: join(SAMPLES, "directory") }));

test("stored etcd keys have the same objects", { skip: skipWithoutKube() }, async (t) => {
  const server = await EtcdServer.start();
  t.after(() => server.stop());
  for (const { key, value } of readJson("etcd-keys.json")) await server.ctl("put", key, value);
  await assertObjects("etcd.json", { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: server.endpoint });
});

test("stored custom resources have the same objects", { skip: skipWithoutKube() }, async () => {
  await using server = await KubeServer.start();
  await server.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  for (const object of readJson("kubernetes-objects.json")) await server.admin.create(object);
  await assertObjects("kubernetes.json", { DATASTORE_TYPE: "kubernetes", KUBECONFIG: server.kubeconfig });
});

for (const [name, expectedCode] of [
  ["shop", 0],
  ["failing", 1],
] as const)
  test(`the stored policy tests ${name}.yaml have the same results`, async () => {
    const { code, out, err } = await runCli(["test", join(SAMPLES, `policy-tests/${name}.yaml`), "-o", "json"]);
    assert.equal(code, expectedCode, err);
    const results = JSON.parse(out.replaceAll(`${SAMPLES}/`, ""));
    assert.partialDeepStrictEqual(results, readJson(`policy-tests/${name}.json`));
  });
