import assert from "node:assert/strict";
import { test } from "node:test";
import type { V1PolicyRule, V1ValidatingWebhook } from "@kubernetes/client-node";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { containerOf, envOf, find, MIGRATION, podsOf, render } from "./chart.ts";

const KEYS = ["startup-taint.cluster-autoscaler.kubernetes.io/bulrush", "readiness.k8s.io/bulrush"];

/** Returns the ServiceAccounts that may patch or update Nodes. */
function nodeWriters(objects: readonly KubeObject[]): string[] {
  const writesNodes = ({ resources, verbs }: V1PolicyRule): boolean =>
    resources?.includes("nodes") === true && verbs.some((verb) => ["patch", "update", "*"].includes(verb));
  const roles = objects.filter(
    ({ kind, rules }) => kind === "ClusterRole" && (rules as V1PolicyRule[]).some(writesNodes),
  );
  const bindings = roles.map(({ metadata }) => find(objects, "ClusterRoleBinding", metadata.name ?? ""));
  return bindings.flatMap(({ subjects }) => (subjects as { name: string }[]).map(({ name }) => name)).sort();
}

test("every pod tolerates both keys of the startup taint, also if the user replaces the tolerations", async () => {
  const own = '[{"key":"dedicated","operator":"Exists"}]';
  const replaced = `--set-json=agent.tolerations=${own},typha.tolerations=${own}`;
  for (const args of [
    ["--set=cleanupOnUninstall=false"],
    ["--set=networking.mode=bgp,startupTaint.enabled=false"],
    MIGRATION,
  ])
    for (const [name, { tolerations = [] }] of podsOf(await render([...args, replaced]))) {
      const startup = tolerations.filter(({ key = "" }) => KEYS.includes(key));
      assert.deepEqual(
        startup,
        KEYS.map((key) => ({ key, operator: "Exists" })),
        name,
      );
    }
});

const REMOVERS = ["bulrush-agent", "bulrush-cleanup", "bulrush-typha"];
for (const [args, isAdded, writers] of [
  [[], true, REMOVERS],
  [["--set=cleanupOnUninstall=false"], true, ["bulrush-agent", "bulrush-free-nodes-hook", "bulrush-typha"]],
  [["--set=networking.enabled=true"], false, REMOVERS],
  [["--set=startupTaint.enabled=false"], false, REMOVERS],
  [["--set=admissionPolicies.enabled=false"], false, []],
  [["--set=webhook.enabled=false"], false, REMOVERS],
  [MIGRATION, false, []],
] as [readonly string[], boolean, string[]][])
  test(`with ${args[0] ?? "the defaults"}, Nodes are ${isAdded ? "" : "not "}tainted, and a policy confines each writer`, async () => {
    const objects = await render(args);
    assert.equal(
      objects.some(({ kind }) => kind === "MutatingWebhookConfiguration"),
      isAdded,
    );
    assert.deepEqual(nodeWriters(objects), writers);
    const policies = objects
      .filter(({ kind }) => kind === "ValidatingAdmissionPolicy")
      .map((each) => JSON.stringify(each));
    for (const writer of writers)
      assert.ok(
        policies.some((text) => text.includes('"resources":["nodes"') && text.includes(`:${writer}$`)),
        writer,
      );
    const removes = envOf(containerOf(objects, "bulrush-agent"))["FELIX_REMOVESTARTUPTAINT"] === "true";
    assert.equal(removes, writers.includes("bulrush-agent"));
  });

test("cert-manager injects its CA into the webhook that adds the taint", async () => {
  const { metadata } = find(await render(["--set=certs.from=cert-manager"]), "MutatingWebhookConfiguration", "bulrush");
  assert.deepEqual(metadata["annotations"], {
    "admissions.enforcer/disabled": "true",
    "cert-manager.io/inject-ca-from": "kube-system/typha-webhook-certs",
  });
});

test("only webhook.failClosed=false admits a cluster-scoped policy that Typha has not validated", async () => {
  for (const [values, isRequired] of [
    ["agent.terminateDeniedConnections=false", true],
    ["webhook.failClosed=null", true],
    ["webhook.failClosed=false", false],
  ] as const) {
    const { webhooks } = find(await render([`--set=${values}`]), "ValidatingWebhookConfiguration", "bulrush");
    const names = (webhooks as V1ValidatingWebhook[]).map(({ name }) => name);
    assert.equal(names.includes("require-validation.bulrush.io"), isRequired, values);
  }
});
