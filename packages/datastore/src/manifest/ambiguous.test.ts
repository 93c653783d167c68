import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { loadAppliedManifests, loadManifests } from "./load.ts";

const POLICY = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: p}\nspec:\n  podSelector: {}\n";
const input = (text: string) => ({ stdin: Readable.from([Buffer.from(text)]) });

for (const [name, text, line] of [
  ["a rule behind U+2028", `${POLICY}  # Closed.\u2028  ingress: [{}]\n`, 6],
  ["a rule behind U+0085", `${POLICY}  # Closed.\u0085  ingress: [{}]\n`, 6],
  ["U+2029 in a string", POLICY.replace("{name: p}", '{name: p, annotations: {a: "x \u2029 y"}}'), 3],
  ["a directive", `%YAML 1.2\n---\n${POLICY}`, 1],
  ["text after the separator", `--- !!map\n${POLICY}`, 1],
] as const)
  test(`a datastore keeps a policy with ${name}, and a cluster is refused it`, async () => {
    const clean = await loadManifests("-", input(POLICY));
    const stored = await loadManifests("-", input(text));
    const applied = await loadAppliedManifests("-", input(text));
    assert.deepEqual(stored.resources[0]?.resource.spec, clean.resources[0]?.resource.spec);
    const problems = [...stored.problems, ...applied.problems];
    assert.deepEqual(
      problems.map(({ severity, source }) => `${severity} ${source?.line}`),
      [`warning ${line}`, `error ${line}`],
    );
  });
