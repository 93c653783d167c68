/**
 * Evaluates the shipped ValidatingAdmissionPolicies without an API server. The stand-in below covers only what these
 * policies use. `e2e/src/tests/deploy/admission-cases.test.ts` checks the same cases on a real server.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { Environment, type Optional } from "@marcbachmann/cel-js";
import {
  AGENT_CASES,
  BGP_ROLE_CASES,
  checkCases,
  DEADLINE_CASES,
  MANAGER_CASES,
  EVENT_CASES,
  HOST_PORT_CASES,
  MIRROR_POD_CASES,
  NAMESPACES,
  NODE_NAME_KEY,
  POD_ADDRESS_CASES,
  SCALE_CASES,
  shippedObjects,
  shippedPolicies,
  STARTUP_TAINT_CASES,
  TIER_CASES,
  type User,
  type Write,
} from "../e2e/src/tests/deploy/admission-cases.ts";

interface Expression {
  readonly name: string;
  readonly expression: string;
}

interface PolicySpec {
  readonly failurePolicy: string;
  readonly matchConstraints: {
    readonly resourceRules: readonly Record<"apiGroups" | "apiVersions" | "operations" | "resources", string[]>[];
  };
  readonly matchConditions?: readonly Expression[];
  readonly variables?: readonly Expression[];
  readonly validations: readonly { expression: string; message?: string; messageExpression?: string }[];
}

/** The `authorizer` variable, and each step of a check with it. */
class Check {
  readonly user: User;
  readonly attributes: Readonly<Record<string, string>>;

  constructor(user: User, attributes: Readonly<Record<string, string>> = {}) {
    this.user = user;
    this.attributes = attributes;
  }

  isAllowed(): boolean {
    const { group, resource, subresource, namespace, name, check: verb } = this.attributes;
    return this.user.grants.some(
      (grant) =>
        ["*", group].includes(grant.group) &&
        ["*", subresource ? `${resource}/${subresource}` : resource].includes(grant.resource) &&
        [undefined, verb].includes(grant.verb) &&
        [undefined, name].includes(grant.name) &&
        [undefined, namespace].includes(grant.namespace),
    );
  }
}

/** Adds what Kubernetes has and the library lacks. See https://kubernetes.io/docs/reference/using-api/cel/. */
const cel = new Environment({
  unlistedVariablesAreDyn: true,
  enableOptionalTypes: true,
  homogeneousAggregateLiterals: false,
})
  .registerOperator("optional<dyn> == optional<dyn>", (a: Optional, b: Optional) =>
    isDeepStrictEqual(a.orValue(undefined), b.orValue(undefined)),
  )
  .registerFunction("string.replace(string, string): string", (text: string, old: string, next: string) =>
    text.replaceAll(old, next),
  )
  .registerFunction("string.findAll(string, int): list<string>", (text: string, pattern: string, limit: bigint) =>
    (text.match(new RegExp(pattern, "g")) ?? []).slice(0, Number(limit)),
  )
  .registerType("Check", Check)
  .registerFunction("Check.allowed(): bool", (check: Check) => check.isAllowed());
for (const step of ["group", "resource", "subresource", "namespace", "name", "check"])
  cel.registerFunction(
    `Check.${step}(string): Check`,
    ({ user, attributes }: Check, value: string) => new Check(user, { ...attributes, [step]: value }),
  );

const programs = new Map<string, (context: Record<string, unknown>) => unknown>();

function evaluate(expression: string, context: Record<string, unknown>): unknown {
  if (!programs.has(expression)) programs.set(expression, cel.parse(expression));
  return programs.get(expression)?.(context);
}

const OBJECTS = shippedPolicies();
const POLICIES = OBJECTS.filter(
  ({ kind, metadata: { name } }) =>
    kind === "ValidatingAdmissionPolicy" &&
    OBJECTS.some(({ spec }) => isDeepStrictEqual(spec, { policyName: name, validationActions: ["Deny"] })),
).map(({ spec }) => spec as PolicySpec);

/** Applies a JSON merge patch (RFC 7396). */
function merge(target: unknown, patch: unknown): unknown {
  if (typeof patch !== "object" || patch === null || Array.isArray(patch)) return patch;
  const fields = new Map(Object.entries(target ?? {}));
  for (const [name, value] of Object.entries(patch))
    if (value === null) fields.delete(name);
    else fields.set(name, merge(fields.get(name), value));
  return Object.fromEntries(fields);
}

/** CEL's integers are bigints in this library. */
function withIntegers(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value), (_, each: unknown) => (typeof each === "number" ? BigInt(each) : each));
}

/** Returns the messages of the validations that refuse a write. Throws if an expression fails. */
function attempt(user: User, { operation, object, patch = {}, subresource }: Write): string | undefined {
  const [version = "", group = ""] = object.apiVersion.split("/").reverse();
  const resource = `${object.kind.toLowerCase().replace(/y$/, "ie")}s`;
  const { namespace } = object.metadata;
  const { username, groups = [], node } = user;
  const userInfo = { username, groups, ...(node && { extra: { [NODE_NAME_KEY]: [node] } }) };
  const inputs = {
    object: operation === "DELETE" ? null : withIntegers(merge(object, patch)),
    oldObject: operation === "CREATE" ? null : withIntegers(object),
    request: withIntegers({ operation, resource: { group, resource }, subResource: subresource, namespace, userInfo }),
    namespaceObject: namespace === undefined ? null : { metadata: { labels: NAMESPACES[namespace] } },
    authorizer: new Check(user),
  };
  const messages = POLICIES.flatMap(({ matchConstraints, matchConditions = [], variables = [], validations }) => {
    const context = { ...inputs, variables: {} };
    // Variables are evaluated on use, and some are errors for the requests that do not use them.
    for (const { name, expression } of variables) {
      let value: unknown;
      Object.defineProperty(context.variables, name, {
        enumerable: true,
        get: () => (value ??= evaluate(expression, context)),
      });
    }
    const applies =
      matchConstraints.resourceRules.some(
        (rule) =>
          rule.apiGroups.includes(group) &&
          rule.apiVersions.some((each) => each === "*" || each === version) &&
          rule.operations.includes(operation) &&
          rule.resources.includes(subresource ? `${resource}/${subresource}` : resource),
      ) && matchConditions.every(({ expression }) => evaluate(expression, context));
    return (applies ? validations : [])
      .filter(({ expression }) => evaluate(expression, context) !== true)
      .map(({ message, messageExpression = "" }) => message ?? String(evaluate(messageExpression, context)));
  });
  return messages.length === 0 ? undefined : messages.join("\n");
}

test("a tenant cannot write a pod's address annotations or the addresses in its status", () =>
  checkCases(POD_ADDRESS_CASES, attempt));

// A Binding cannot be read or deleted like the objects of the shared cases. `admission.test.ts` sends real ones.
test("a tenant cannot write a pod's address annotations through a Binding", () => {
  const tenant = { username: "tenant", grants: [{ group: "*", resource: "*", namespace: "guest" }] };
  for (const [kind, path] of [
    ["Binding", {}],
    ["Pod", { subresource: "binding" }],
  ] as const) {
    const bind = (key: string): string | undefined => {
      const metadata = { name: "p", namespace: "guest", annotations: { [key]: "10.0.0.1" } };
      return attempt(tenant, { operation: "CREATE", object: { apiVersion: "v1", kind, metadata }, ...path });
    };
    assert.match(bind("cni.projectcalico.org/podIP") ?? "admitted", /Only the CNI plugin/, kind);
    assert.match(bind("bulrush.io/pod-ips") ?? "admitted", /Only the Bulrush agent/, kind);
    assert.equal(bind("bulrush.io/pod-ips2"), undefined, kind);
  }
});

test("a write needs permission for the policy's old and new tier", () => checkCases(TIER_CASES, attempt));

test("an agent writes only the addresses of its own Node, pods and IPAM records", () =>
  checkCases(AGENT_CASES, attempt));

test("an agent removes only the startup taint, and only from its own Node, and Typha only the one that it added", () =>
  checkCases(STARTUP_TAINT_CASES, attempt));

test("the agent's roles allow no other writes than those that the policies confine", () => {
  type Named = { readonly kind: string; readonly name: string };
  const objects = shippedObjects(/Role/);
  const writes = objects
    .filter(({ subjects = [] }) => (subjects as Named[]).some(({ name }) => name === "bulrush-agent"))
    .map(({ roleRef }) => roleRef as Named)
    .flatMap((role) => objects.filter(({ kind, metadata }) => kind === role.kind && metadata.name === role.name))
    .flatMap(({ rules }) => rules as { resources: string[]; verbs: string[] }[])
    .filter(({ verbs }) => verbs.some((verb) => !["get", "list", "watch"].includes(verb)))
    .flatMap(({ resources }) => resources);
  assert.ok(writes.includes("pods/status"));
  const confined = ["pods/status", "nodes", "nodes/status", "ipamblocks", "ipamhandles", "blockaffinities"];
  assert.deepEqual(new Set(writes).difference(new Set(confined)), new Set());
});

test("neither a kubelet nor an agent changes its node's BGP role", () => checkCases(BGP_ROLE_CASES, attempt));

test("a mirror pod cannot have Bulrush's labels, and needs its Namespace's consent outside the host network", () =>
  checkCases(MIRROR_POD_CASES, attempt));

test("a pod cannot have one of Bulrush's ports as its hostPort", () => checkCases(HOST_PORT_CASES, attempt));

test("the manager writes only its own Events", () => checkCases(EVENT_CASES, attempt));

test("adding or changing a deadline or a previous spec needs a privilege, and confirming does not", () =>
  checkCases(DEADLINE_CASES, attempt));

test("the manager writes only a status, or a policy that has a deadline", () => checkCases(MANAGER_CASES, attempt));

test("Typha cannot scale itself to zero", () => checkCases(SCALE_CASES, attempt));

test("every policy refuses a write that it cannot evaluate", () => {
  assert.deepEqual(new Set(POLICIES.map(({ failurePolicy }) => failurePolicy)), new Set(["Fail"]));
});
