import { allow, cnp, gnp, knp, np, pod, PODS, set, SHOP, web, type LintCase, V3 } from "./manifests.ts";

/** Lint test cases for selectors. */
export const SELECTOR_CASES: readonly LintCase[] = [
  [
    "a policy selects no endpoints",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: "app == 'wbe'", ingress: [allow] })],
    "spec.selector",
  ],
  [
    "the matching pods are in another namespace",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: web }, "default")],
    "spec.selector",
  ],
  [
    "a namespace selector matches no namespace of the manifests",
    "selector-matches-nothing",
    [...PODS, gnp("p", { namespaceSelector: "team == 'ops'", ingress: [allow] })],
    undefined,
  ],
  [
    "the policy's namespace has no pods in the manifests",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: web, ingress: [{ ...allow, source: { selector: web } }] }, "kube-system")],
    undefined,
  ],
  [
    "a peer can be in any namespace",
    "selector-matches-nothing",
    [
      ...PODS,
      knp({
        podSelector: {},
        egress: [{ to: [{ namespaceSelector: {}, podSelector: { matchLabels: { "k8s-app": "kube-dns" } } }] }],
      }),
    ],
    undefined,
  ],
  [
    "a source matches nothing",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: web, ingress: [{ ...allow, source: { selector: "app == 'dbb'" } }] })],
    "spec.ingress[0].source.selector",
  ],
  [
    "a podSelector matches nothing",
    "selector-matches-nothing",
    [...PODS, knp({ podSelector: { matchLabels: { app: "wbe" } } })],
    "spec.podSelector",
  ],
  [
    "a peer matches nothing",
    "selector-matches-nothing",
    [
      ...PODS,
      knp({
        podSelector: {},
        ingress: [
          {
            from: [
              { podSelector: { matchLabels: { app: "db" } } },
              { namespaceSelector: { matchLabels: { team: "shop" } }, podSelector: { matchLabels: { app: "x" } } },
            ],
          },
        ],
      }),
    ],
    "spec.ingress[0].from[1]",
  ],
  [
    "a peer of a cluster policy matches nothing",
    "selector-matches-nothing",
    [
      ...PODS,
      cnp({
        tier: "Admin",
        priority: 5,
        subject: { namespaces: {} },
        egress: [
          {
            action: "Deny",
            to: [
              {
                pods: {
                  namespaceSelector: { matchLabels: { team: "shop" } },
                  podSelector: { matchLabels: { app: "x" } },
                },
              },
            ],
          },
        ],
      }),
    ],
    "spec.egress[0].to[0]",
  ],
  [
    "all selectors match pods",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: web, ingress: [{ ...allow, source: { selector: "app == 'db'" } }] })],
    undefined,
  ],
  ["there are no pods at all", "selector-matches-nothing", [np("p", { selector: "app == 'wbe'" })], undefined],
  [
    "a source matches a network set",
    "selector-matches-nothing",
    [
      ...PODS,
      set(["10.0.0.0/8"], { zone: "out" }),
      gnp("p", { selector: web, ingress: [{ ...allow, source: { selector: "zone == 'out'" } }] }),
    ],
    undefined,
  ],
  [
    "the pod is not scheduled yet",
    "selector-matches-nothing",
    [SHOP, pod("new", { app: "new" }), np("p", { selector: "app == 'new'" })],
    undefined,
  ],
  [
    "a negated selector matches pods",
    "selector-matches-nothing",
    [...PODS, np("p", { selector: "app != 'wbe'" })],
    undefined,
  ],
  ["the policy has no selector", "selector-matches-nothing", [...PODS, np("p", {}, "default")], undefined],
  [
    "the selector matches a host endpoint",
    "selector-matches-nothing",
    [
      {
        apiVersion: V3,
        kind: "HostEndpoint",
        metadata: { name: "h", labels: { role: "host" } },
        spec: { node: "n", interfaceName: "*" },
      },
      gnp("p", { selector: "role == 'host'", ingress: [allow] }),
    ],
    undefined,
  ],

  [
    "the policy selects only a host-network pod",
    "selector-matches-host-network-only",
    [...PODS, np("p", { selector: "app == 'agent'" })],
    "spec.selector",
  ],
  [
    "a source matches only a host-network pod",
    "selector-matches-host-network-only",
    [...PODS, np("p", { ingress: [{ ...allow, source: { selector: "app == 'agent'" } }] })],
    "spec.ingress[0].source.selector",
  ],
  [
    "the selector also matches other pods",
    "selector-matches-host-network-only",
    [...PODS, np("p", { selector: "app in {'agent', 'web'}" })],
    undefined,
  ],

  [
    "an ingress rule has only a destination selector",
    "selector-on-own-side",
    [np("p", { selector: web, ingress: [{ ...allow, destination: { selector: "app == 'client'" } }] })],
    "spec.ingress[0].destination.selector",
  ],
  [
    "an egress rule has only a source selector",
    "selector-on-own-side",
    [...PODS, np("p", { selector: web, egress: [{ ...allow, source: { selector: "app == 'db'" } }] })],
    "spec.egress[0].source.selector",
  ],
  [
    "the rule also specifies a source",
    "selector-on-own-side",
    [
      np("p", {
        selector: web,
        ingress: [{ ...allow, source: { nets: ["10.0.0.0/8"] }, destination: { selector: web } }],
      }),
    ],
    undefined,
  ],
  [
    "the destination matches some of the policy's own pods",
    "selector-on-own-side",
    [...PODS, np("p", { ingress: [{ ...allow, protocol: "TCP", destination: { selector: web } }] })],
    undefined,
  ],
  [
    "the destination narrows or repeats the policy's selector, and no pods are known",
    "selector-on-own-side",
    [
      np("p", { ingress: [{ ...allow, destination: { selector: web } }] }),
      np("q", { selector: web, ingress: [{ ...allow, destination: { selector: web } }] }),
    ],
    undefined,
  ],
  [
    "the destination specifies only a port",
    "selector-on-own-side",
    [np("p", { ingress: [{ ...allow, protocol: "TCP", destination: { ports: [80] } }] })],
    undefined,
  ],
  [
    "an egress rule has a destination selector",
    "selector-on-own-side",
    [np("p", { egress: [{ ...allow, destination: { selector: web } }] })],
    undefined,
  ],
];
