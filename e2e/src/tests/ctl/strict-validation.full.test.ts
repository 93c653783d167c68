/** Compares `bulrushctl validate` with a strict dry run on a real kube-apiserver, for mutations of a NetworkPolicy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { isObject } from "@bulrush/model";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";

const SELECTOR = { matchLabels: { app: "web" }, matchExpressions: [{ key: "tier", operator: "In", values: ["a"] }] };
const POLICY = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "web", labels: { team: "shop" }, annotations: { note: "text" } },
  spec: {
    podSelector: SELECTOR,
    policyTypes: ["Ingress", "Egress"],
    ingress: [{ from: [{ namespaceSelector: SELECTOR }], ports: [{ protocol: "TCP", port: 80, endPort: 90 }] }],
    egress: [{ to: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.0.0/16"] } }], ports: [{ port: "http" }] }],
  },
};

const VALUES = [null, "", "x", "Not valid!", "x".repeat(64), 0, 1, 1.5, true, [], [null], {}];
const withSpec = (spec: object): object => ({ ...POLICY, spec });
const withMetadata = (fields: object): object => ({ ...POLICY, metadata: { ...POLICY.metadata, ...fields } });
const SPECIAL_CASES = [
  { ...POLICY, status: {} },
  { ...POLICY, status: { conditions: [] } },
  { ...POLICY, apiVersion: "extensions/v1beta1" },
  withSpec({ policyTypes: ["Ingress", "Egress", "Ingress"] }),
  ...["10.0.0.1/8", "010.0.0.0/8", "10.0.0.0/08", "::ffff:10.0.0.0/104", "2001:0DB8::/32"].map((cidr) =>
    withSpec({ egress: [{ to: [{ ipBlock: { cidr } }] }] }),
  ),
  withMetadata({ creationTimestamp: null, generation: 1, finalizers: ["example.com/keep"], managedFields: [] }),
  withMetadata({ creationTimestamp: "yesterday" }),
  withMetadata({ generation: "1" }),
  withMetadata({ finalizers: "example.com/keep" }),
  withMetadata({ ownerReferences: {} }),
  withMetadata({ uid: 1 }),
  withMetadata({ label: { team: "shop" } }),
];

/** Yields copies of a value in which one field is replaced, removed, capitalized or added. */
function* mutations(value: unknown): Iterable<unknown> {
  if (Array.isArray(value))
    for (const [i, item] of value.entries())
      for (const next of [...VALUES, ...mutations(item)]) yield value.with(i, next);
  if (!isObject(value)) return;
  yield { ...value, unknown: "x" };
  for (const [name, field] of Object.entries(value)) {
    const { [name]: _, ...rest } = value;
    yield rest;
    yield { ...rest, [name.charAt(0).toUpperCase() + name.slice(1)]: field };
    for (const next of [...VALUES, ...mutations(field)]) yield { ...value, [name]: next };
  }
}

test("validate accepts exactly the NetworkPolicies that a strict dry run accepts", {
  skip: skipWithoutKube(),
}, async (t) => {
  const kube = await KubeServer.start();
  t.after(() => kube.stop());
  await kube.admin.createNamespace("shop");
  const path = "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies?dryRun=All&fieldValidation=Strict";
  // The server takes a missing kind or version from the URL, which kubectl cannot build without them.
  const { apiVersion, kind, ...body } = POLICY;
  const cases = [
    POLICY,
    ...SPECIAL_CASES,
    ...Array.from(mutations(body), (rest) => ({ apiVersion, kind, ...(rest as object) })),
  ];
  const differences: string[] = [];
  let accepted = 0;
  for (const policy of cases) {
    const response = await kube.admin.request("POST", path, policy);
    assert.ok([201, 400, 422].includes(response.status), JSON.stringify(response));
    const { code, err } = await runCli(["validate", "-n", "shop", "-f", "-"], JSON.stringify(policy));
    if (response.status === 201) accepted++;
    if ((response.status === 201) !== (code === 0))
      differences.push(code === 0 ? `accepted ${JSON.stringify(policy)}: ${JSON.stringify(response.body)}` : err);
  }
  assert.deepEqual(differences, []);
  assert.ok(accepted > 50 && cases.length - accepted > 300, `${accepted} of ${cases.length} accepted`);
});
