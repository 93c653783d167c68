import { describeCases, type ValidationCase, buildResource } from "../testing/resources.ts";

function gnp(spec: object, ...paths: string[]): ValidationCase {
  return [buildResource("GlobalNetworkPolicy", spec), ...paths.map((path) => `spec.${path}`)];
}

function staged(spec: object, ...paths: string[]): ValidationCase {
  return [buildResource("StagedNetworkPolicy", spec), ...paths.map((path) => `spec.${path}`)];
}

/** A service account name that exceeds the 63-character limit of label values. */
const LONG_ACCOUNT = `${"a".repeat(60)}.${"b".repeat(60)}`;

describeCases("policies", [
  gnp({ tier: "platform", order: 10.5, selector: "has(a)", types: ["Ingress", "Egress"], ingress: [], egress: [] }),
  gnp({ tier: "a.b" }, "tier"),
  gnp({ order: null }),
  gnp({ order: "10" }, "order"),
  gnp({ selector: "a = 'b'" }, "selector"),
  gnp({ selector: "global()" }, "selector"),
  gnp({ selector: `has(a)${" && has(a)".repeat(8000)}` }, "selector"),
  gnp({ serviceAccountSelector: "(" }, "serviceAccountSelector"),
  gnp({ namespaceSelector: "all()" }),
  gnp({ namespaceSelector: "global()" }, "namespaceSelector"),
  gnp({ types: ["Ingress", "Ingress"] }, "types[1]"),
  gnp({ types: ["ingress"] }, "types[0]"),
  gnp({ types: "Ingress" }, "types"),
  gnp({ performanceHints: ["AssumeNeededOnEveryNode"] }),
  gnp({ performanceHints: ["AssumeNeededOnEveryNode", "AssumeNeededOnEveryNode"] }, "performanceHints[1]"),
  gnp({ performanceHints: ["Fast"] }, "performanceHints[0]"),
  gnp({ doNotTrack: true, applyOnForward: true }),
  gnp({ doNotTrack: true }, "applyOnForward"),
  gnp({ preDNAT: true, applyOnForward: true, types: ["Ingress"], ingress: [{ action: "Deny" }] }),
  gnp({ preDNAT: true, applyOnForward: false }, "applyOnForward"),
  gnp({ preDNAT: true, doNotTrack: true, applyOnForward: true }, "preDNAT"),
  gnp({ preDNAT: true, applyOnForward: true, egress: [{ action: "Deny" }] }, "egress"),
  gnp({ preDNAT: true, applyOnForward: true, types: ["Egress"] }, "types"),
  gnp({ doNotTrack: "yes" }, "doNotTrack"),
  [buildResource("NetworkPolicy", { applyOnForward: true }), "spec.applyOnForward"],
  [buildResource("NetworkPolicy", { namespaceSelector: "all()" }), "spec.namespaceSelector"],
  [buildResource("NetworkPolicy", { stagedAction: "Set" }), "spec.stagedAction"],
]);

describeCases("staged policies", [
  staged({ selector: "has(a)" }),
  ...["Set", "Learn", "Ignore", ""].map((stagedAction) => staged({ stagedAction, selector: "has(a)" })),
  staged({ stagedAction: "Remove" }, "stagedAction"),
  staged({ stagedAction: "Delete" }),
  staged({ stagedAction: "Delete", tier: "platform" }),
  staged({ stagedAction: "Delete", selector: "", ingress: [], order: null }),
  staged({ stagedAction: "Delete", selector: "has(a)" }, "selector"),
  staged({ stagedAction: "Delete", ingress: [{ action: "Deny" }], order: 5 }, "ingress", "order"),
  [buildResource("StagedGlobalNetworkPolicy", { stagedAction: "Delete", preDNAT: false })],
  [buildResource("StagedKubernetesNetworkPolicy", { stagedAction: "Delete", podSelector: {} })],
  [
    buildResource("StagedKubernetesNetworkPolicy", {
      stagedAction: "Delete",
      podSelector: { matchLabels: { a: "b" } },
    }),
    "spec.podSelector",
  ],
]);

describeCases("tiers, sets and profiles", [
  [buildResource("Tier", { order: 100, defaultAction: "Pass" })],
  [buildResource("Tier", { order: "first" }), "spec.order"],
  [buildResource("Tier", { defaultAction: "Allow" }), "spec.defaultAction"],
  ...(
    [
      ["default", 1_000_000, "Deny"],
      ["kube-admin", 1000, "Pass"],
      ["kube-baseline", 10_000_000, "Pass"],
    ] as const
  ).flatMap(([name, order, defaultAction]): ValidationCase[] => [
    [buildResource("Tier", { order, defaultAction }, { metadata: { name } })],
    [buildResource("Tier", {}, { metadata: { name } })],
    [buildResource("Tier", { order: 5 }, { metadata: { name } }), "spec.order"],
    [
      buildResource("Tier", { defaultAction: defaultAction === "Deny" ? "Pass" : "Deny" }, { metadata: { name } }),
      "spec.defaultAction",
    ],
  ]),
  [buildResource("NetworkSet", { nets: ["10.0.0.1/8", "10.0.0.1", "fd00::/8"] })],
  [buildResource("GlobalNetworkSet", { nets: ["10.0.0.0/33"] }), "spec.nets[0]"],
  [buildResource("GlobalNetworkSet", { domains: ["example.com"] }), "spec.domains"],
  [
    buildResource("NetworkSet", {}, { metadata: { name: "a", labels: { "projectcalico.org/namespace": "b" } } }),
    "metadata.labels[projectcalico.org/namespace]",
  ],
  [buildResource("Profile", { ingress: [{ action: "Allow" }], labelsToApply: { "pcns.a/b": "v" } })],
  [
    buildResource("Profile", { egress: [{ action: "Allow", source: { nets: ["x"] } }] }),
    "spec.egress[0].source.nets[0]",
  ],
  [buildResource("Profile", { labelsToApply: { a: "not a value" } }), "spec.labelsToApply.a"],
  [buildResource("Profile", { labelsToApply: { a: LONG_ACCOUNT } }), "spec.labelsToApply.a"],
  // A service account name may be a full DNS subdomain.
  [buildResource("Profile", { labelsToApply: { "pcsa.projectcalico.org/name": LONG_ACCOUNT } })],
  [
    buildResource("Profile", { labelsToApply: { "pcsa.projectcalico.org/name": `${LONG_ACCOUNT}.` } }),
    "spec.labelsToApply[pcsa.projectcalico.org/name]",
  ],
  [buildResource("ClusterInformation", { clusterGUID: "x", datastoreReady: true })],
  [buildResource("ClusterInformation", { datastoreReady: "true" }), "spec.datastoreReady"],
]);
