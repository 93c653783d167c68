/** Corrupts one field of a policy and checks that the fail-closed fallback allows nothing that the original denied. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  applyDefaults,
  isBlocking,
  isObject,
  type Policy,
  type Resource,
  validateResource,
  validateV1,
} from "@bulrush/model";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { createWireValidator } from "../boundary/wire.ts";
import { convertResources } from "../store/convert-resources.ts";
import { isNoWider, type Packet, type Endpoint, verdictOf } from "../testing/policy-oracle.ts";

/** Long test runs use a random seed. Normal runs use a fixed seed. */
const PARAMETERS = { numRuns: IS_LONG ? 20_000 : 200 };

const V3 = "projectcalico.org/v3";

function policy(apiVersion: string, kind: string, spec: object, namespace?: string): Resource {
  return { apiVersion, kind, metadata: { name: "p", ...(namespace !== undefined && { namespace }) }, spec };
}

const INGRESS_RULES = [
  {
    action: "Deny",
    protocol: "TCP",
    source: { selector: "app == 'bad'", notNets: ["10.9.0.0/16"], notSelector: "has(trusted)" },
    destination: { ports: [80, "8000:8100", "http"] },
  },
  {
    action: "Pass",
    ipVersion: 4,
    protocol: "TCP",
    notProtocol: "UDP",
    source: { namespaceSelector: "team == 'a'", selector: "has(app)" },
    destination: { notPorts: [81], nets: ["10.0.0.0/8"] },
  },
  { action: "Deny", protocol: "ICMP", icmp: { type: 8, code: 0 } },
  { action: "Log" },
  {
    action: "Allow",
    protocol: "TCP",
    source: { nets: ["10.1.0.0/16", "10.2.0.0/16"], serviceAccounts: { names: ["sa"], selector: "role == 'r'" } },
    destination: { ports: ["1:79", 80] },
  },
  {
    action: "Allow",
    protocol: "UDP",
    source: { namespaceSelector: "team == 'b'", notPorts: [5] },
    destination: { selector: "app == 'web'" },
  },
  { action: "Allow", protocol: "ICMP", notICMP: { type: 3 } },
];
const EGRESS_RULES = [
  { action: "Deny", destination: { services: { name: "svc", namespace: "shop" } } },
  { action: "Allow", destination: { services: { name: "svc2", namespace: "shop" } } },
  { action: "Allow", protocol: "TCP", destination: { nets: ["10.0.0.0/8"], notNets: ["10.1.0.0/16"], ports: [80] } },
];
const CALICO = {
  order: 5,
  selector: "app == 'web'",
  types: ["Ingress", "Egress"],
  ingress: INGRESS_RULES,
  egress: EGRESS_RULES,
};
const SELECTOR = {
  matchLabels: { app: "web" },
  matchExpressions: [
    { key: "app", operator: "In", values: ["web", "bad"] },
    { key: "old", operator: "DoesNotExist" },
  ],
};
const KUBERNETES = {
  podSelector: SELECTOR,
  policyTypes: ["Ingress", "Egress"],
  ingress: [
    {
      from: [
        { podSelector: { matchLabels: { app: "bad" } }, namespaceSelector: { matchLabels: { team: "a" } } },
        { ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.0.0/16", "10.2.0.0/16"] } },
      ],
      ports: [{ protocol: "TCP", port: 80, endPort: 90 }, { protocol: "UDP", port: 53 }, { port: "http" }],
    },
    { from: [{ namespaceSelector: { matchExpressions: [{ key: "team", operator: "NotIn", values: ["a"] }] } }] },
  ],
  egress: [{ to: [{ podSelector: { matchLabels: { app: "web" } } }], ports: [{ port: 81 }] }],
};
const PEERS = [{ pods: { namespaceSelector: { matchLabels: { team: "a" } }, podSelector: SELECTOR } }];
const CLUSTER = {
  tier: "Admin",
  priority: 7,
  subject: {
    pods: { namespaceSelector: { matchLabels: { team: "a" } }, podSelector: { matchLabels: { app: "web" } } },
  },
  ingress: [
    {
      name: "one",
      action: "Deny",
      from: [{ namespaces: { matchLabels: { team: "b" } } }],
      protocols: [
        { tcp: { destinationPort: { number: 80 } } },
        { udp: { destinationPort: { range: { start: 1, end: 99 } } } },
      ],
    },
    { action: "Pass", from: PEERS, protocols: [{ destinationNamedPort: "http" }] },
    { action: "Accept", from: PEERS, protocols: [{ tcp: { destinationPort: { number: 81 } } }] },
  ],
  egress: [
    { action: "Deny", to: [{ networks: ["10.1.0.0/16"] }] },
    { action: "Accept", to: [{ networks: ["10.2.0.0/16", "10.3.0.0/16"] }], protocols: [{ tcp: {} }] },
  ],
};

const BASELINE = {
  subject: CLUSTER.subject,
  ingress: [
    {
      action: "Deny",
      from: [{ namespaces: { matchLabels: { team: "b" } } }],
      ports: [{ portNumber: { port: 80 } }, { portRange: { start: 81, end: 99 } }, { namedPort: "http" }],
    },
    { action: "Allow", from: PEERS, ports: [{ portNumber: { port: 81 } }] },
  ],
  egress: [
    { action: "Deny", to: [{ networks: ["10.1.0.0/16"] }] },
    { action: "Allow", to: [{ networks: ["10.2.0.0/16"] }] },
  ],
};

const VALID_POLICIES: readonly Resource[] = [
  policy(V3, "NetworkPolicy", { ...CALICO, serviceAccountSelector: "role == 'r'" }, "shop"),
  policy(V3, "GlobalNetworkPolicy", { ...CALICO, namespaceSelector: "team == 'a'" }),
  policy(V3, "StagedNetworkPolicy", { ...CALICO, stagedAction: "Set" }, "shop"),
  policy(V3, "StagedKubernetesNetworkPolicy", { ...KUBERNETES, stagedAction: "Set" }, "shop"),
  policy("networking.k8s.io/v1", "NetworkPolicy", KUBERNETES, "shop"),
  policy("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", CLUSTER),
  policy("policy.networking.k8s.io/v1alpha1", "AdminNetworkPolicy", { ...BASELINE, priority: 7 }),
  {
    ...policy("policy.networking.k8s.io/v1alpha1", "BaselineAdminNetworkPolicy", BASELINE),
    metadata: { name: "default" },
  },
];

/**
 * Replacement values that corrupt a field. For any one field, each value is either entirely valid or entirely invalid.
 */
const CORRUPT_VALUES: readonly unknown[] = [
  null,
  "",
  " ",
  [],
  [null],
  [""],
  [[]],
  {},
  { x: 1 },
  { names: [] },
  { name: "" },
  true,
  false,
  0,
  -1,
  1.5,
  65_536,
  1e300,
  "x y",
  "(((",
  "global()",
  "10.0.0.0/33",
  "::/0",
  "80:70",
  "0",
  "constructor",
  "__proto__",
  JSON.parse('{"__proto__":{"a":1}}'),
];

type Path = readonly (string | number)[];

/** Returns the paths of all nested fields and list entries of a value. */
function pathsIn(value: unknown, path: Path = []): Path[] {
  if (typeof value !== "object" || value === null) return path.length === 0 ? [] : [path];
  const nested = Object.entries(value).flatMap(([name, fieldValue]) =>
    pathsIn(fieldValue, [...path, Array.isArray(value) ? Number(name) : name]),
  );
  return [path, ...nested];
}

/** Returns a copy of `value` with `change` applied to the field at the path. */
function updateAt(value: unknown, [first, ...rest]: Path, change: (fieldValue: unknown) => unknown): unknown {
  if (first === undefined) return change(value);
  const nested = updateAt((value as Record<string | number, unknown>)[first], rest, change);
  if (Array.isArray(value)) return value.map((item: unknown, i) => (i === first ? nested : item));
  return { ...(value as object), [first]: nested };
}

function withUnknownField(fieldValue: unknown): unknown {
  return isObject(fieldValue) ? { ...fieldValue, surprise: 1 } : fieldValue;
}

interface ConversionResult {
  readonly policy: Policy | undefined;
  readonly hasBlockingError: boolean;
}

function convert(resource: Resource): ConversionResult {
  const { updates, problems } = convertResources([applyDefaults(resource)]);
  const actual = updates.find(({ key }) => key.type === "Policy")?.value as Policy | undefined;
  return {
    policy: actual,
    hasBlockingError: problems.some(({ severity, enforceable }) => severity === "error" && !enforceable),
  };
}

function endpoint(
  address: string,
  namespace: string,
  team: string,
  ownLabels: object,
  services: readonly string[] = [],
): Endpoint {
  const labels = new Map(Object.entries(ownLabels as Record<string, string>));
  if (namespace !== "") {
    labels.set("projectcalico.org/namespace", namespace).set("projectcalico.org/orchestrator", "k8s");
    labels.set("projectcalico.org/serviceaccount", "sa").set("pcns.team", team).set("pcsa.role", "r");
  }
  return { address, labels, ports: new Map([["http", 8080]]), services };
}

const ENDPOINTS: readonly Endpoint[] = [
  endpoint("10.1.0.1", "shop", "a", { app: "web" }, ["shop/svc"]),
  endpoint("10.2.0.1", "shop", "a", { app: "bad" }, ["shop/svc2"]),
  endpoint("10.3.0.1", "other", "b", { app: "web" }),
  endpoint("10.4.0.1", "other", "b", { app: "bad", trusted: "x" }),
  endpoint("10.9.0.1", "", "", { app: "bad" }),
  endpoint("192.168.0.1", "", "", {}),
];

const arbitraryPacket: fc.Arbitrary<Packet> = fc.record({
  source: fc.constantFrom(...ENDPOINTS),
  destination: fc.constantFrom(...ENDPOINTS),
  protocol: fc.constantFrom(6, 17, 1, 132),
  sourcePort: fc.constantFrom(5, 40_000),
  destinationPort: fc.constantFrom(80, 81, 85, 53, 8080, 8050, 1000),
  icmpType: fc.constantFrom(8, 3),
  icmpCode: fc.constantFrom(0, 1),
});

const mutation = fc.constantFrom(...VALID_POLICIES).chain((original) =>
  fc.record({
    original: fc.constant(original),
    fieldPath: fc.constantFrom(...pathsIn(original.spec)),
    fieldValue: fc.constantFrom(...CORRUPT_VALUES),
    addUnknownField: fc.integer({ min: 0, max: 9 }).map((n) => n === 0),
  }),
);

test("a policy with one invalid field allows nothing that the original denied", () => {
  let invalidCount = 0;
  fc.assert(
    fc.property(
      mutation,
      fc.array(arbitraryPacket, { minLength: 20, maxLength: 20 }),
      fc.constantFrom("ingress" as const, "egress" as const),
      ({ original, fieldPath, fieldValue, addUnknownField }, packets, direction) => {
        // Another object in place of the spec is another policy. Its text shows nothing of the original.
        fc.pre(fieldPath.length > 0 || addUnknownField || !(fieldValue === null || isObject(fieldValue)));
        const spec = updateAt(original.spec, fieldPath, addUnknownField ? withUnknownField : () => fieldValue);
        const resource: Resource = { ...original, spec };
        const { policy: actual, hasBlockingError } = convert(resource);
        const blockingIssues = validateResource(applyDefaults(resource)).filter(isBlocking);
        // Skip a mutated policy that is still valid. It may legitimately allow more traffic than the original.
        if (!hasBlockingError && blockingIssues.length === 0) return;
        invalidCount++;
        const expected = convert(original).policy;
        assert.ok(
          expected !== undefined && actual !== undefined,
          "The invalid policy was dropped instead of failing closed",
        );
        // ClusterNetworkPolicy tiers default to Pass, so a policy that does not apply equals a policy with no matching
        // rule.
        const equivalentToContinue = original.apiVersion.startsWith("policy.") ? "inapplicable" : undefined;
        for (const sample of packets) {
          const [actualVerdict, expectedVerdict] = [
            verdictOf(actual, sample, direction),
            verdictOf(expected, sample, direction),
          ];
          if (actualVerdict === equivalentToContinue && expectedVerdict === "continue") continue;
          assert.ok(
            isNoWider(actualVerdict, expectedVerdict),
            `Verdict ${actualVerdict} is more permissive than ${expectedVerdict}`,
          );
        }
      },
    ),
    PARAMETERS,
  );
  assert.ok(invalidCount > PARAMETERS.numRuns / 5, `Only ${invalidCount} mutations produced an invalid policy`);
});

test("the fixture policies are valid before they are corrupted", () => {
  for (const original of VALID_POLICIES)
    assert.deepEqual([validateResource(original), convert(original).hasBlockingError], [[], false], original.kind);
});

test("an invalid field other than a selector never changes which endpoints a policy selects", () => {
  for (const original of VALID_POLICIES) {
    const selector = convert(original).policy?.selector;
    const fieldPaths = pathsIn(original.spec).filter(
      (path) => path.length <= 2 && !/selector|subject/i.test(String(path[0])),
    );
    fc.assert(
      fc.property(fc.constantFrom(...fieldPaths), fc.constantFrom(...CORRUPT_VALUES), (fieldPath, fieldValue) => {
        const spec = updateAt(original.spec, fieldPath, fieldPath.length === 0 ? withUnknownField : () => fieldValue);
        const actual = convert({ ...original, spec }).policy;
        assert.equal(actual?.selector, selector);
      }),
    );
  }
});

test("a policy that is corrupted on the wire allows nothing that the original denied", () => {
  const updates = convertResources(VALID_POLICIES.map(applyDefaults)).updates.filter(
    ({ key }) => key.type === "Policy",
  );
  const target = fc
    .constantFrom(...updates)
    .chain((update) => fc.tuple(fc.constant(update), fc.constantFrom(...pathsIn(update.value))));
  fc.assert(
    fc.property(
      target,
      fc.constantFrom(...CORRUPT_VALUES),
      fc.array(arbitraryPacket, { minLength: 10 }),
      ([update, fieldPath], fieldValue, packets) => {
        // In place of a list of rules, an empty object reads as one valid allow rule, which denied nothing.
        fc.pre(!(String(fieldPath.at(-1)).endsWith("bound_rules") && isDeepStrictEqual(fieldValue, {})));
        const original = update.value as Policy;
        const value = updateAt(original, fieldPath, () => fieldValue) as Policy;
        const actual = createWireValidator(() => {})([{ ...update, value }])[0]?.value as Policy;
        fc.pre(validateV1(update.key, value).length > 0);
        if (fieldPath.length > 0 && fieldPath[0] !== "selector") assert.equal(actual.selector, original.selector);
        for (const direction of ["ingress", "egress"] as const)
          for (const sample of packets)
            assert.ok(isNoWider(verdictOf(actual, sample, direction), verdictOf(original, sample, direction)));
      },
    ),
    PARAMETERS,
  );
});
