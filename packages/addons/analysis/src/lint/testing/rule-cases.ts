import { allow, denyTcp, gnp, knp, np, pod, PODS, SHOP, tier, WEB, web, type LintCase } from "./manifests.ts";

/** Lint test cases for rules, policy types, policy order and tiers. */
export const RULE_CASES: readonly LintCase[] = [
  ["all rules log", "only-log-rules", [np("p", { ingress: [{ action: "Log" }] })], "spec.ingress"],
  [
    "all egress rules log",
    "only-log-rules",
    [gnp("p", { egress: [{ action: "Log" }, { action: "Log", protocol: "TCP" }] })],
    "spec.egress",
  ],
  [
    "an Allow rule follows the Log rule",
    "only-log-rules",
    [np("p", { ingress: [{ action: "Log" }, allow] })],
    undefined,
  ],
  ["there are no rules", "only-log-rules", [np("p", { types: ["Ingress"] })], undefined],

  ["a rule denies and no rule allows", "tier-end-denies-rest", [gnp("p", { ingress: [denyTcp] })], "spec.ingress"],
  [
    "the allowing policy selects other pods",
    "tier-end-denies-rest",
    [...PODS, gnp("p", { selector: web, egress: [denyTcp] }), gnp("q", { selector: "app == 'db'", egress: [allow] })],
    "spec.egress",
  ],
  ["the last rule is Allow", "tier-end-denies-rest", [gnp("p", { ingress: [denyTcp, allow] })], undefined],
  ["the last rule is Pass", "tier-end-denies-rest", [gnp("p", { ingress: [denyTcp, { action: "Pass" }] })], undefined],
  [
    "the policy explicitly denies all traffic",
    "tier-end-denies-rest",
    [gnp("p", { ingress: [{ action: "Deny" }] })],
    undefined,
  ],
  ["the policy has no rules", "tier-end-denies-rest", [gnp("p", { types: ["Ingress", "Egress"] })], undefined],
  [
    "the tier's default action is Pass",
    "tier-end-denies-rest",
    [tier("t", "Pass"), gnp("t.p", { tier: "t", ingress: [denyTcp] })],
    undefined,
  ],
  [
    "a later policy allows traffic for the same pods",
    "tier-end-denies-rest",
    [...PODS, gnp("p", { selector: web, order: 1, egress: [denyTcp] }), np("q", { order: 2, egress: [allow] })],
    undefined,
  ],
  [
    "a Kubernetes policy allows traffic for the same pods",
    "tier-end-denies-rest",
    [...PODS, gnp("p", { selector: web, ingress: [denyTcp] }), knp({ podSelector: {}, ingress: [{}] })],
    undefined,
  ],

  [
    "an earlier policy with the same selector allows all traffic",
    "shadowed-policy",
    [
      np("b", { order: 1, selector: web, ingress: [allow] }),
      np("a", { order: 2, selector: web, ingress: [denyTcp, allow] }),
    ],
    "spec.order",
  ],
  [
    "the earlier policy decides ingress, but the policy still denies egress",
    "shadowed-policy",
    [np("b", { order: 1, ingress: [allow] }), np("a", { order: 2, types: ["Ingress", "Egress"], ingress: [allow] })],
    undefined,
  ],
  [
    "an earlier global policy denies all traffic",
    "shadowed-policy",
    [gnp("b", { order: 1, selector: "all()", ingress: [{ action: "Deny" }] }), np("a", { order: 2, ingress: [allow] })],
    "spec.order",
  ],
  [
    "an earlier policy with a broader selector passes all traffic",
    "shadowed-policy",
    [
      ...PODS,
      np("b", { order: 1, selector: "has(app)", ingress: [{ action: "Pass" }] }),
      np("a", { selector: web, ingress: [allow] }),
    ],
    "spec.order",
  ],
  [
    "a Kubernetes policy follows a global allow-all policy",
    "shadowed-policy",
    [gnp("b", { order: 1, ingress: [allow] }), knp({ podSelector: {}, ingress: [{}] })],
    "spec",
  ],
  [
    "the allow-all policy comes last",
    "shadowed-policy",
    [np("b", { order: 3, ingress: [allow] }), np("a", { order: 2, ingress: [{ ...allow, protocol: "TCP" }] })],
    undefined,
  ],
  [
    "the earlier policy matches only some traffic",
    "shadowed-policy",
    [np("b", { order: 1, ingress: [{ ...allow, protocol: "TCP" }] }), np("a", { order: 2, ingress: [allow] })],
    undefined,
  ],
  [
    "the earlier policy covers the other direction",
    "shadowed-policy",
    [np("b", { order: 1, egress: [allow] }), np("a", { order: 2, ingress: [allow] })],
    undefined,
  ],
  [
    "one direction is still reachable",
    "shadowed-policy",
    [np("b", { order: 1, ingress: [allow] }), np("a", { order: 2, ingress: [allow], egress: [allow] })],
    undefined,
  ],
  [
    "the earlier policy selects only some of the pods",
    "shadowed-policy",
    [...PODS, np("b", { order: 1, selector: web, ingress: [allow] }), np("a", { order: 2, ingress: [allow] })],
    undefined,
  ],
  [
    "the policies are in different tiers",
    "shadowed-policy",
    [
      tier("t", "Pass"),
      gnp("t.b", { tier: "t", order: 1, ingress: [{ action: "Pass" }] }),
      gnp("a", { order: 2, ingress: [allow] }),
    ],
    undefined,
  ],
  [
    "both policies are additive Kubernetes policies",
    "shadowed-policy",
    [knp({ podSelector: {}, ingress: [{}] }, "a"), knp({ podSelector: {}, ingress: [{}] }, "b")],
    undefined,
  ],
  [
    "the earlier policy is staged",
    "shadowed-policy",
    [
      { ...np("b", { order: 1, ingress: [allow] }), kind: "StagedNetworkPolicy" },
      np("a", { order: 2, ingress: [allow] }),
    ],
    undefined,
  ],

  [
    "a rule follows a match-all rule",
    "unreachable-rule",
    [np("p", { ingress: [denyTcp, allow, denyTcp] })],
    "spec.ingress[2]",
  ],
  ["the match-all rule is last", "unreachable-rule", [np("p", { ingress: [denyTcp, allow] })], undefined],
  ["the match-all rule only logs", "unreachable-rule", [np("p", { ingress: [{ action: "Log" }, allow] })], undefined],

  [
    "no pod defines the named port",
    "unknown-port-name",
    [...PODS, np("p", { ingress: [{ ...allow, protocol: "TCP", destination: { ports: [80, "htpp"] } }] })],
    "spec.ingress[0].destination.ports[1]",
  ],
  [
    "the named port has another protocol",
    "unknown-port-name",
    [...PODS, knp({ podSelector: {}, ingress: [{ ports: [{ protocol: "UDP", port: "http" }] }] })],
    "spec.ingress[0].ports[0].port",
  ],
  [
    "only a host-network pod defines the named port",
    "unknown-port-name",
    [
      SHOP,
      WEB,
      pod(
        "agent",
        {},
        { hostNetwork: true, containers: [{ name: "c", ports: [{ name: "metrics", containerPort: 1 }] }] },
      ),
      knp({ podSelector: {}, ingress: [{ ports: [{ port: "metrics" }] }] }),
    ],
    "spec.ingress[0].ports[0].port",
  ],
  [
    "the destination is not in the manifests",
    "unknown-port-name",
    [
      ...PODS,
      knp({
        podSelector: {},
        egress: [{ to: [{ namespaceSelector: { matchLabels: { team: "ops" } } }], ports: [{ port: "dns" }] }],
      }),
    ],
    undefined,
  ],
  [
    "no destination in the manifests defines the named port",
    "unknown-port-name",
    [
      ...PODS,
      knp({
        podSelector: {},
        policyTypes: ["Egress"],
        egress: [{ to: [{ podSelector: {} }], ports: [{ port: "dns" }] }],
      }),
    ],
    "spec.egress[0].ports[0].port",
  ],
  [
    "a pod defines the named port",
    "unknown-port-name",
    [...PODS, knp({ podSelector: {}, ingress: [{ ports: [{ port: "http" }, { port: 81 }] }] })],
    undefined,
  ],
  [
    "the port string is a range",
    "unknown-port-name",
    [...PODS, np("p", { ingress: [{ ...allow, protocol: "TCP", destination: { ports: ["1:5"] } }] })],
    undefined,
  ],
  [
    "there are no pods",
    "unknown-port-name",
    [knp({ podSelector: {}, ingress: [{ ports: [{ port: "htpp" }] }] })],
    undefined,
  ],

  [
    "Egress is a type and has no rules",
    "type-without-rules",
    [np("p", { types: ["Ingress", "Egress"], ingress: [allow] })],
    "spec.types",
  ],
  [
    "a default deny has exceptions in one direction",
    "type-without-rules",
    [
      np("p", { types: ["Ingress", "Egress"], egress: [allow] }),
      np("default-deny", { selector: "has(app)", types: ["Ingress", "Egress"], egress: [allow] }),
    ],
    undefined,
  ],
  [
    "a Kubernetes policy lists Ingress but has only egress rules",
    "type-without-rules",
    [knp({ podSelector: {}, policyTypes: ["Ingress", "Egress"], egress: [{}] })],
    "spec.policyTypes",
  ],
  [
    "the policy is a default deny without rules",
    "type-without-rules",
    [np("p", { types: ["Ingress", "Egress"] }), knp({ podSelector: {}, policyTypes: ["Ingress"] })],
    undefined,
  ],
  [
    "each type has rules",
    "type-without-rules",
    [np("p", { types: ["Ingress", "Egress"], ingress: [allow], egress: [allow] })],
    undefined,
  ],
  ["types are inferred from the rules", "type-without-rules", [np("p", { ingress: [allow] })], undefined],

  [
    "a policy has egress rules but only the Ingress type",
    "rules-without-type",
    [np("p", { types: ["Ingress"], ingress: [allow], egress: [allow] })],
    "spec.egress",
  ],
  [
    "a Kubernetes policy has ingress rules but only the Egress type",
    "rules-without-type",
    [knp({ podSelector: {}, policyTypes: ["Egress"], ingress: [{}], egress: [{}] })],
    "spec.ingress",
  ],
  ["rules and types agree", "rules-without-type", [np("p", { types: ["Egress"], egress: [allow] })], undefined],

  [
    "the tier is not defined",
    "missing-tier",
    [tier("security", "Deny"), gnp("secruity.p", { tier: "secruity", ingress: [allow] })],
    "spec.tier",
  ],
  [
    "the tier is defined",
    "missing-tier",
    [tier("security", "Deny"), gnp("security.p", { tier: "security", ingress: [allow] })],
    undefined,
  ],
  [
    "the manifests define no tiers or endpoints",
    "missing-tier",
    [gnp("security.p", { tier: "security", ingress: [allow] })],
    undefined,
  ],
];
