import assert from "node:assert/strict";
import { test } from "node:test";
import { formatProblem, type Problem } from "@bulrush/convert";
import { type ParsedManifest, parseManifest } from "./parse.ts";

function summary({ resources, problems }: ParsedManifest): { resources: string[]; problems: string[] } {
  return {
    resources: resources.map(
      ({ resource: { kind, metadata }, source }) =>
        `${kind} ${metadata.namespace ?? "-"}/${metadata.name} ${source.document}:${source.line}`,
    ),
    problems: problems.map((problem) => `${problem.severity} ${formatProblem(problem)}`),
  };
}

function parse(text: string): { resources: string[]; problems: string[] } {
  return summary(parseManifest(text, "f.yaml"));
}

const TIER = "apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata:\n  name: t\n";
const NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";

test("parseManifest() reads a mix of Calico and Kubernetes documents", () => {
  assert.deepEqual(parse(`# all\n---\n${TIER}---\n---\n${NAMESPACE}---\n`), {
    resources: ["Tier -/t 1:3", "Namespace -/shop 3:9"],
    problems: [],
  });
});

test("parseManifest() reads JSON, also after a space", () => {
  const json = JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } });
  assert.deepEqual(parse(` ${json}`).resources, ["Namespace -/shop 1:1"]);
  assert.deepEqual(parse(json.slice(0, -1)).resources, []);
  assert.match(parse(json.slice(0, -1)).problems[0] ?? "", /^error f\.yaml:1: Cannot read this document/);
});

test("parseManifest() expands lists and records the line of each item", () => {
  const list = `apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Namespace
  metadata: {name: a}
- apiVersion: projectcalico.org/v3
  kind: TierList
  items:
  - metadata: {name: b}
`;
  assert.deepEqual(parse(list), { resources: ["Namespace -/a 1:4", "Tier -/b 1:10"], problems: [] });
  const pods = { apiVersion: "v1", kind: "PodList", items: [{ metadata: { name: "p" } }] };
  assert.deepEqual(parse(JSON.stringify(pods)).resources, ["Pod default/p 1:1"]);
  assert.deepEqual(parse('{"apiVersion":"v1","kind":"List","items":null}'), { resources: [], problems: [] });
});

test("parseManifest() applies the defaults of an API server", () => {
  const { resources } = parseManifest(
    "apiVersion: projectcalico.org/v3\nkind: NetworkPolicy\nmetadata: {name: p}\nspec: {egress: [{action: Allow}]}\n",
    "f",
  );
  assert.deepEqual(resources[0]?.resource, {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "p", namespace: "default" },
    spec: { egress: [{ action: "Allow" }], tier: "default", types: ["Egress"] },
  });
});

test("parseManifest() decodes the crd.projectcalico.org/v1 storage format", () => {
  const { resources } = parseManifest(
    `apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata:
  name: default.g
  creationTimestamp: null
  labels: {x: 'y'}
  annotations: {projectcalico.org/metadata: '{"labels":{"a":"b"}}', k: v}
spec: null
`,
    "f",
  );
  assert.deepEqual(resources[0]?.resource, {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "g", labels: { x: "y", a: "b" }, annotations: { k: "v" } },
    spec: { tier: "default", types: ["Ingress", "Egress"] },
  });
});

const INVALID_DOCUMENTS: readonly (readonly [title: string, text: string, want: RegExp])[] = [
  ["invalid YAML", "a: [\n", /^error f\.yaml:\d: Cannot read this document: Flow sequence/],
  ["a duplicate key", `${TIER}kind: Tier\n`, /^error f\.yaml:5: Cannot read this document: Map keys must be unique/],
  ["a document that is not an object", "- 1\n", /^error f\.yaml:1: Expected an object, found a list of 1/],
  ["a missing apiVersion", "kind: Tier\n", /^error f\.yaml:1: Tier: apiVersion: Required field is missing/],
  ["a missing kind", "apiVersion: v1\n", /^error f\.yaml:1: kind: Required field is missing/],
  ["missing metadata", "apiVersion: v1\nkind: Pod\n", /^error f\.yaml:1: Pod: metadata: Required field is missing/],
  [
    "a misspelled Calico kind",
    TIER.replace("kind: Tier", "kind: Teir"),
    /^error f\.yaml:2: Teir t: kind: Unknown kind "Teir" of projectcalico\.org\/v3$/,
  ],
  [
    "an unknown version",
    TIER.replace("/v3", "/v4"),
    /^error f\.yaml:2: Tier t: kind: Unknown kind "Tier" of projectcalico\.org\/v4$/,
  ],
  [
    "an unrelated kind",
    "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: d}\n",
    /^warning f\.yaml:2: Deployment d: kind: Unknown kind "Deployment" of apps\/v1; ignored$/,
  ],
  [
    "a name with uppercase letters",
    TIER.replace("name: t", "name: Audit"),
    /^error f\.yaml:4: Tier Audit: metadata\.name: Expected/,
  ],
  [
    "a namespace that attempts selector injection",
    'apiVersion: v1\nkind: Pod\nmetadata: {name: p, namespace: "a\' || all()"}\n',
    /metadata\.namespace: Expected a name of at most 63/,
  ],
  [
    "a non-string label",
    "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: 'n'\n  labels:\n    version: 1\n",
    /^error f\.yaml:6: Namespace n: metadata\.labels\.version: Expected a quoted string, found 1$/,
  ],
];

for (const [title, text, want] of INVALID_DOCUMENTS) {
  test(`parseManifest() reports ${title} and still reads the next document`, () => {
    const { problems } = parse(text);
    assert.equal(problems.length, 1, problems.join("\n"));
    assert.match(problems[0] ?? "", want);
    const both = parse(`${text}---\n${NAMESPACE}`);
    assert.deepEqual(
      both.resources.map((line) => line.split(" ").slice(0, 2).join(" ")),
      ["Namespace -/shop"],
    );
    assert.equal(both.problems.length, 1);
  });
}

test("parseManifest() includes the document number in a problem", () => {
  assert.match(parse(`${NAMESPACE}---\nkind: Tier\n`).problems[0] ?? "", /^error f\.yaml:5 \(document 2\): Tier/);
});

test("parseManifest() rejects exponential alias expansion", () => {
  let bomb = "a0: &a0 [x]\n";
  for (let i = 1; i < 30; i++) bomb += `a${i}: &a${i} [*a${i - 1}, *a${i - 1}, *a${i - 1}]\n`;
  assert.match(parse(bomb).problems[0] ?? "", /Cannot read this document: Excessive alias count/);
});

test("parseManifest() treats __proto__ as an ordinary key", () => {
  const text = '{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n","labels":{"__proto__":"x"}}}';
  const { resources } = parseManifest(text, "f");
  assert.ok(Object.hasOwn(resources[0]?.resource.metadata.labels ?? {}, "__proto__"));
  assert.equal(({} as Record<string, unknown>)["x"], undefined);
});

test("parseManifest() drops and reports invalid labels but keeps the policy or tier", () => {
  const rows: readonly [kind: string, metadata: string, problem: RegExp][] = [
    [
      "NetworkPolicy",
      "{name: a, labels: {prod: true, x: 'y'}}",
      /metadata\.labels\.prod: Expected a quoted string, found true/,
    ],
    ["GlobalNetworkPolicy", "{name: a, labels: [x], annotations: {'n': 1}}", /metadata\.labels: Expected an object/],
    ["Tier", "{name: a, annotations: {'n': 1}}", /metadata\.annotations\.n: Expected a quoted string, found 1/],
  ];
  for (const [kind, metadata, problem] of rows) {
    const text = `apiVersion: projectcalico.org/v3\nkind: ${kind}\nmetadata: ${metadata}\n`;
    const parsed = parseManifest(text, "f.yaml");
    assert.match(formatProblem(parsed.problems[0] as Problem), problem);
    assert.equal(parsed.resources[0]?.resource.metadata.name, "a", kind);
    const { labels = {}, annotations = {} } = parsed.resources[0].resource.metadata;
    assert.deepEqual({ ...labels, ...annotations }, kind === "NetworkPolicy" ? { x: "y" } : {});
  }
  const bad = "apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata: {name: A, labels: {x: 1}}\n";
  assert.deepEqual(parseManifest(bad, "f.yaml").resources, []);
});

test("parseManifest() does not let an invalid label hide other errors", () => {
  const deep = `${"[".repeat(40)}${"]".repeat(40)}`;
  const object = (metadata: string, spec = "{}"): string =>
    `{"apiVersion":"projectcalico.org/v3","kind":"NetworkPolicy","metadata":{"name":"p",${metadata}},"spec":${spec}}`;
  for (const text of [
    object(`"namespace":[],"labels":{"a":${deep}}`),
    object(`"namespace":"Shop","labels":{"a":1}`, `{"selector":${deep}}`),
  ]) {
    const { resources, problems } = parse(text);
    assert.deepEqual(resources, []);
    assert.equal(problems.length, 1);
  }
  for (const metadata of [`"labels":{"a":${deep},"b":1},"annotations":{"c":${deep}}`, `"labels":${deep}`])
    assert.deepEqual(parse(object(metadata)).resources, ["NetworkPolicy default/p 1:1"]);
});

test("parseManifest() rejects excessive nesting in JSON and YAML and reports the field", () => {
  const deep = (levels: number): string => `${"[".repeat(levels)}${"]".repeat(levels)}`;
  const object = (spec: string): string =>
    `{"apiVersion": "projectcalico.org/v3", "kind": "BGPPeer", "metadata": {"name": "p"}, "spec": {"x": ${spec}}}`;
  assert.deepEqual(parse(object(deep(20))), { resources: ["BGPPeer -/p 1:1"], problems: [] });
  for (const levels of [40, 150]) {
    const { resources, problems } = parse(object(deep(levels)));
    assert.deepEqual(resources, []);
    assert.match(problems.join("\n"), /^error f\.yaml:1: BGPPeer p: spec\.x(\[0\])+: The value is nested too deeply$/);
  }
  for (const text of [
    object(deep(50_000)),
    `${'{"kind":"List","items":['.repeat(10_000)}${"]}".repeat(10_000)}`,
    `a: ${deep(5000)}`,
    `a: ${"[".repeat(5000)}`,
  ]) {
    const { resources, problems } = parse(text);
    assert.deepEqual(resources, []);
    assert.match(problems[0] ?? "", /^error f\.yaml:1: Cannot read this document: /);
  }
});

test("parseManifest() does not apply the resource nesting limit to unrelated kinds", () => {
  const schema = `${'{"properties":'.repeat(60)}1${"}".repeat(60)}`;
  const foreign = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": ${schema}}`;
  assert.match(parse(foreign).problems.join("\n"), /^warning .*Unknown kind/);
});

test("parseManifest() reads YAML 1.1 booleans and octal numbers as kubectl does", () => {
  const text = `apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: p}
spec:
  order: 0100
  selector: role == 'gw'
  applyOnForward: yes
  ingress: [{action: Allow}]
`;
  const { resources, problems } = parseManifest(text, "f.yaml");
  assert.deepEqual(problems, []);
  assert.partialDeepStrictEqual(resources[0]?.resource.spec, { order: 64, applyOnForward: true });
});

test("parseManifest() truncates a long problem list and counts the remainder", () => {
  const { problems } = parse("--- ]\n".repeat(500));
  assert.equal(problems.length, 50);
  assert.match(problems[0] ?? "", /^error f\.yaml:1: Cannot read/);
  assert.match(problems[49] ?? "", /^error f\.yaml:\d+.*: \d+ more problems$/);
});

test("parseManifest() reports a misspelled API group or items field as an error", () => {
  for (const [text, problem] of [
    [
      TIER.replace("projectcalico.org/v3", "project-calico.org/v3"),
      /^error f\.yaml:2: Tier t: kind: Unknown kind "Tier"/,
    ],
    [TIER.replace("projectcalico.org/v3", "v3"), /^error f\.yaml:2: Tier t: kind: Unknown kind "Tier" of v3/],
    ["apiVersion: v1\nkind: List\nitmes: []\n", /^error f\.yaml:1: List: items: Expected a list/],
    ["apiVersion: v1\nkind: List\nitems: {}\n", /^error f\.yaml:3: List: items: Expected a list/],
    ["apiVersion: v1\nkind: PodList\nitem: []\n", /^error f\.yaml:1: PodList: items: Expected a list/],
    ["apiVersion: v1\nkind: SecretList\nitem: []\n", /^warning .*Unknown kind "SecretList"/],
  ] as const) {
    const { resources, problems } = parse(text);
    assert.deepEqual(resources, []);
    assert.match(problems.join("\n"), problem);
  }
});

test("parseManifest() rejects Calico v1 objects with a conversion hint", () => {
  for (const kind of ["policy", "profile", "hostEndpoint", "workloadEndpoint", "ipPool", "bgpPeer", "node"]) {
    const { resources, problems } = parse(`apiVersion: v1\nkind: ${kind}\nmetadata: {name: a}\nspec: {}\n`);
    assert.deepEqual(resources, []);
    assert.match(
      problems.join("\n"),
      /^error f\.yaml:2: \w+ a: kind: "\w+" belongs to Calico's v1 API.*calicoctl convert/,
    );
  }
  assert.match(
    parse("apiVersion: v1\nkind: Policy\nmetadata: {name: a}\n").problems.join("\n"),
    /^warning .*Unknown kind/,
  );
});

test("keeps and reports a policy with an invalid name or excessive nesting", () => {
  for (const [name, depth] of [
    ["Deny_All", 1],
    ["p", 40],
    ["p", 5000],
  ] as const) {
    const text = `{"apiVersion": "projectcalico.org/v3", "kind": "NetworkPolicy", "metadata": {"name": "${name}"},
      "spec": {"ingress": ${"[".repeat(depth)}${"]".repeat(depth)}}}`;
    const { resources, problems } = parseManifest(text, "p.json");
    assert.deepEqual([resources.length, problems.length], [1, 1]);
  }
});
