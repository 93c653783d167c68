import assert from "node:assert/strict";
import { test } from "node:test";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import { formatPath, validateResource } from "@bulrush/model";
import { lint } from "./lint.ts";
import { allow, denyTcp, gnp, knp, np, pod, PODS, set, V3, WEB } from "./testing/manifests.ts";
import { NETWORK_CASES } from "./testing/network-cases.ts";
import { CLUSTER_CASES } from "./testing/cluster-cases.ts";
import { COMPATIBILITY_CASES } from "./testing/compatibility-cases.ts";
import { RULE_CASES } from "./testing/rule-cases.ts";
import { SELECTOR_CASES } from "./testing/selector-cases.ts";
import { type Warning, WARNING_CODES } from "./warning.ts";

/** Lints the objects and returns each warning as "code field". */
async function warningsOf(objects: readonly object[]): Promise<string[]> {
  return (await lintOf(objects)).map(({ code, path }) => `${code} ${formatPath(path)}`);
}

async function messagesOf(objects: readonly object[]): Promise<string[]> {
  return (await lintOf(objects)).map(({ message }) => message);
}

async function lintOf(objects: readonly object[]): Promise<readonly Warning[]> {
  const text = JSON.stringify({ apiVersion: "v1", kind: "List", items: objects });
  const stdin = (async function* () {
    await Promise.resolve();
    yield Buffer.from(text);
  })();
  const { resources, problems } = await loadManifests("-", { stdin });
  assert.deepEqual(problems, []);
  for (const { resource } of resources) assert.deepEqual(validateResource(resource), [], JSON.stringify(resource));
  const warnings = lint(resources, convertResources(resources).updates);
  for (const { message } of warnings) assert.match(message, /^\S.*[^.]$/);
  return warnings;
}

const rows = [...RULE_CASES, ...SELECTOR_CASES, ...NETWORK_CASES, ...CLUSTER_CASES, ...COMPATIBILITY_CASES];

for (const [title, code, objects, field] of rows) {
  test(`lint() ${field === undefined ? "does not report" : "reports"} ${code} when ${title}`, async () => {
    const found = await warningsOf(objects);
    if (field === undefined)
      assert.deepEqual(
        found.filter((warning) => warning.startsWith(`${code} `)),
        [],
      );
    else assert.deepEqual(found, [`${code} ${field}`]);
  });
}

test("every warning code has a positive and a negative test case", () => {
  for (const warningCode of WARNING_CODES) {
    const codeCases = rows.filter(([, code]) => code === warningCode);
    assert.ok(
      codeCases.some(([, , , field]) => field !== undefined) && codeCases.some(([, , , field]) => field === undefined),
      warningCode,
    );
  }
});

test("lint() skips namespace selectors when the Namespaces are not in the manifests", async () => {
  const selector = { namespaceSelector: "team == 'x'", ingress: [allow] };
  assert.deepEqual(await warningsOf([WEB, gnp("p", selector)].slice(1)), []);
  const otherPod = { ...WEB, metadata: { name: "web", namespace: "stray", labels: { app: "web" } } };
  assert.deepEqual(await warningsOf([otherPod, gnp("p", selector)]), []);
});

test("lint() lists other namespaces in which a selector matches, and suggests a similar namespace name", async () => {
  const otherPod = {
    ...pod("job", { app: "job" }),
    metadata: { name: "job", namespace: "jobs", labels: { app: "job" } },
  };
  const objects = [...PODS, otherPod];
  const from = [{ podSelector: { matchLabels: { app: "job" } } }];
  assert.deepEqual(await messagesOf([...objects, knp({ podSelector: {}, ingress: [{ from }] })]), [
    'The selector matches nothing in the manifests, so the peer has no effect; it would match in "jobs", but a peer without a namespace selector is limited to the policy\'s namespace',
  ]);
  assert.deepEqual(await messagesOf([...objects, np("p", { selector: "app == 'web'" }, "jobs")]), [
    'The selector matches nothing in the manifests, so the policy applies to no endpoints; it would match in "shop"',
  ]);
  assert.deepEqual(await messagesOf([...objects, np("p", {}, "shpo")]), [
    'Namespace "shpo" is not in the manifests, so the policy applies to no endpoints; did you mean "shop"?',
  ]);
});

test("lint() does not count a network set among the endpoints of a policy", async () => {
  const objects = [...PODS, set(["192.0.2.0/24"]), np("open", { order: 2, egress: [allow] })];
  assert.deepEqual(await warningsOf([...objects, gnp("p", { order: 1, egress: [denyTcp] })]), []);
});

test("lint() finds a shadowed policy whose selector also matches a network set", async () => {
  const first = gnp("a", { order: 1, selector: "projectcalico.org/orchestrator == 'k8s'", ingress: [allow] });
  const objects = [...PODS, set(["192.0.2.0/24"]), first, gnp("b", { order: 2, ingress: [allow] })];
  assert.deepEqual(await warningsOf(objects), ["shadowed-policy spec.order"]);
});

test("lint() takes an inherited label from the first profile that has it", async () => {
  const profiles = ["a", "b"];
  const objects = [
    ...profiles.map((name) => ({
      apiVersion: V3,
      kind: "Profile",
      metadata: { name },
      spec: { labelsToApply: { role: name } },
    })),
    {
      apiVersion: V3,
      kind: "HostEndpoint",
      metadata: { name: "h" },
      spec: { node: "n", interfaceName: "eth0", profiles },
    },
  ];
  assert.deepEqual(await warningsOf([...objects, gnp("p", { selector: "role == 'a'" })]), []);
  assert.deepEqual(await warningsOf([...objects, gnp("p", { selector: "role == 'b'" })]), [
    "selector-matches-nothing spec.selector",
  ]);
});
