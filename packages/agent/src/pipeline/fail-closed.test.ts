import assert from "node:assert/strict";
import { test } from "node:test";
import { compareTiers } from "@bulrush/calc";
import { felixResourceProblems } from "@bulrush/config";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, CALICO_V3, type Policy, type Resource, type Tier } from "@bulrush/model";

function convert(kind: string, spec: object): unknown {
  const { updates } = convertResources([applyDefaults({ apiVersion: CALICO_V3, kind, metadata: { name: "x" }, spec })]);
  return updates.find(({ key }) => "name" in key && key.name === "x")?.value;
}

const TIERS = new Map<string, Tier>([["early", { order: -1000, defaultAction: "Pass" }]]);

test("a tier with an invalid or misspelled order precedes every other tier", () => {
  for (const spec of [{ order: "ten" }, { oder: 10 }])
    assert.ok(compareTiers("x", "early", new Map(TIERS).set("x", convert("Tier", spec) as Tier)) < 0);
});

test("a deny policy whose tier is unknown precedes every tier", () => {
  for (const spec of [{ tier: "no such name" }, { tierName: "security" }])
    assert.ok(
      compareTiers(
        (convert("GlobalNetworkPolicy", { ...spec, ingress: [{ action: "Deny" }] }) as Policy).tier,
        "early",
        TIERS,
      ) < 0,
    );
});

test("an invalid nodeSelector invalidates the critical settings of its FelixConfiguration on every node", () => {
  const spec = { nodeSelector: "(", failsafeInboundHostPorts: [], logSeverityScreen: "Debug" };
  const sent = convert("FelixConfiguration", spec) as Resource;
  assert.deepEqual(sent.spec, { nodeSelector: "all()" });
  assert.deepEqual(
    felixResourceProblems(sent).map(({ path }) => path.at(-1)),
    ["config.projectcalico.org/FailsafeInboundHostPorts"],
  );
});
