import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { Choices, SEED } from "@bulrush/testkit";
import { validate } from "../schema/validate.ts";
import type { PolicyKind } from "../v1/key.ts";
import { POLICY_KINDS } from "../v1/key.ts";
import { isObject } from "../v3/json-object.ts";
import { KIND_BY_KEY } from "../v3/kind.ts";
import { leafPaths, randomRule, randomSpec, randomV1Rule } from "./random-policy.ts";

/** A generator stops as soon as it has set every field, which takes some hundred values. */
const MAX_VALUES = 50_000;
/** The fields that no valid rule has. */
const NEVER_VALID = /source\.domains|ingress\.destination\.(?:domains|services)|egress\.(?:http|source\.services)/;

function pathsIn(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return [path, ...value.flatMap((entry) => pathsIn(entry, path))];
  const children = isObject(value) ? Object.entries(value) : [];
  return [path, ...children.flatMap(([name, child]) => pathsIn(child, `${path}.${name}`))];
}

for (const kind of [...(Object.keys(POLICY_KINDS) as PolicyKind[]), "v1" as const])
  test(`the default vocabulary generates every field of ${kind === "v1" ? "a v1 rule" : kind}`, () => {
    const choices = new Choices(seededRandom(SEED));
    const missing = new Set(leafPaths(kind).filter((path) => !NEVER_VALID.test(path)));
    for (let i = 0; i < MAX_VALUES && missing.size > 0; i++) {
      const value = kind === "v1" ? randomV1Rule(choices) : randomSpec(choices, kind);
      if (kind !== "v1") assert.deepEqual(validate(KIND_BY_KEY[kind].spec ?? assert.fail(), value), []);
      for (const path of pathsIn(value, kind === "v1" ? kind : "spec")) missing.delete(path);
    }
    assert.deepEqual([...missing], []);
  });

test("a field gets the values of a related field that its schema accepts", () => {
  const choices = new Choices(seededRandom(SEED));
  const vocabulary = { values: { ports: ["70:79", 7] }, chances: { "*": 0, ports: 1, port: 1 } };
  const ports = Array.from({ length: 20 }, () => randomRule(choices, "KubernetesNetworkPolicy", "ingress", vocabulary))
    .flatMap((rule) => rule["ports"] as { port: unknown }[])
    .map(({ port }) => port);
  assert.deepEqual(new Set(ports), new Set([7]));
});
