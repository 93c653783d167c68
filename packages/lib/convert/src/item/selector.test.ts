import assert from "node:assert/strict";
import { test } from "node:test";
import type { EntityRule } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import { type AppliesTo, appliesToSelector, entitySelector } from "./selector.ts";

const S = "app == 'cart'";
const NS = "projectcalico.org/namespace";
const SA = "projectcalico.org/serviceaccount";
const Q = 'pcns.stage == "qa"';
const R = 'pcsa.duty == "deploy"';

const APPLIES: readonly (readonly [spec: AppliesTo, namespace: string, want: string])[] = [
  [{}, "ns1", `${NS} == 'ns1'`],
  [{ selector: S }, "ns1", `(${S}) && ${NS} == 'ns1'`],
  [{ selector: S, serviceAccountSelector: "duty == 'deploy'" }, "ns2", `((${S}) && ${NS} == 'ns2') && ${R}`],
  [{ serviceAccountSelector: "all()" }, "ns2", `(${NS} == 'ns2') && all()`],
  [{}, "", ""],
  [{ selector: S }, "", S],
  [{ selector: S, serviceAccountSelector: "all()" }, "", `(${S}) && has(${SA})`],
  [{ serviceAccountSelector: "all()" }, "", `has(${SA})`],
  [{ selector: S, namespaceSelector: "stage == 'qa'" }, "", `(${S}) && ${Q}`],
  [{ namespaceSelector: "stage == 'qa'" }, "", Q],
  [
    { selector: S, namespaceSelector: "stage == 'qa'", serviceAccountSelector: "duty == 'deploy'" },
    "",
    `((${S}) && ${Q}) && ${R}`,
  ],
  // all() is not rewritten in the endpoint selector or inside a string literal.
  [{ selector: "all()", namespaceSelector: "all()" }, "", `(all()) && has(${NS})`],
  [{ namespaceSelector: "x == 'all()' || all()" }, "", `(pcns.x == "all()" || has(${NS}))`],
  // A namespaced policy has no namespace selector.
  [{ namespaceSelector: "all()" }, "ns1", `${NS} == 'ns1'`],
];

for (const [spec, namespace, want] of APPLIES) {
  test(`appliesToSelector() converts ${JSON.stringify(spec)} in "${namespace}" to ${want}`, () => {
    assert.equal(appliesToSelector(spec, namespace), want);
    parseSelector(want);
  });
}

const SIDES: readonly (readonly [side: EntityRule, namespace: string, want: string])[] = [
  [{}, "ns2", ""],
  [{ nets: ["10.0.0.0/8"] }, "ns2", ""],
  [{ selector: S }, "ns2", `(${NS} == 'ns2') && (${S})`],
  [{ notSelector: S }, "ns", `${NS} == 'ns'`],
  [{ namespaceSelector: "env == 'qa'", selector: "has(t)" }, "ns", '(pcns.env == "qa") && (has(t))'],
  [{ namespaceSelector: "a == 'v'" }, "ns", 'pcns.a == "v"'],
  [
    { namespaceSelector: "has(pci) || (!has(env) && !team in {'ads'})" },
    "ns",
    '(has(pcns.pci) || (!has(pcns.env) && !pcns.team in {"ads"}))',
  ],
  [
    { serviceAccounts: { names: ["sa1", "sa2"], selector: "team == 'ops'" } },
    "n",
    `(${NS} == 'n') && ((pcsa.team == "ops") && (${SA} in {"sa1", "sa2"}))`,
  ],
  [{ serviceAccounts: { names: ["sa1"] } }, "", `${SA} in {"sa1"}`],
  [{ serviceAccounts: { names: ["sa1"] }, selector: S }, "n", `(${NS} == 'n') && ((${SA} in {"sa1"}) && (${S}))`],
  [{ namespaceSelector: "global()", selector: "has(edge)" }, "n", `(!has(${NS})) && (has(edge))`],
  [{ namespaceSelector: "all()" }, "n", `has(${NS})`],
  [{ namespaceSelector: "!global()" }, "n", `has(${NS})`],
  [{ serviceAccounts: {} }, "", ""],
  [{ selector: S }, "", S],
  [{ notSelector: S }, "", ""],
];

for (const [side, namespace, want] of SIDES) {
  test(`entitySelector() converts ${JSON.stringify(side)} in "${namespace}" to ${want}`, () => {
    assert.equal(entitySelector(side, namespace), want);
    parseSelector(want);
  });
}
