import { allow, cnp, gnp, type LintCase, pod, set, SHOP, V3 } from "./manifests.ts";

function calico(kind: string, metadata: object, spec: object): object {
  return { apiVersion: V3, kind, metadata: { name: "o", ...metadata }, spec };
}

const get = { ...allow, http: { methods: ["GET"] } };
const SET = calico("NetworkSet", { namespace: "shop" }, { nets: ["192.0.2.0/24"] });
const TEAM = { matchLabels: { team: "shop" } };

function denyTo(peer: object): object {
  return cnp({ tier: "Admin", priority: 1, subject: { namespaces: {} }, egress: [{ action: "Deny", to: [peer] }] });
}

const FLOATING = {
  ...pod("p", {}),
  metadata: { name: "p", namespace: "shop", annotations: { "cni.projectcalico.org/floatingIPs": '["192.0.2.1"]' } },
};
const PEER = "spec.egress[0].to[0].namespaces";

export const COMPATIBILITY_CASES: readonly LintCase[] = [
  ["a policy matches a method", "ignored-http-match", [gnp("p", { ingress: [get] })], "spec.ingress[0].http"],
  [
    "a profile matches a path",
    "ignored-http-match",
    [calico("Profile", {}, { ingress: [{ ...allow, http: { paths: [{ prefix: "/a" }] } }] })],
    "spec.ingress[0].http",
  ],
  ["http has no conditions", "ignored-http-match", [gnp("p", { ingress: [{ ...allow, http: {} }] })], undefined],

  ["a selected namespace has a set", "peer-omits-network-set", [SHOP, SET, denyTo({ namespaces: TEAM })], PEER],
  ["the labels of a set's namespace are unknown", "peer-omits-network-set", [SET, denyTo({ namespaces: TEAM })], PEER],
  [
    "the set's namespace has other labels",
    "peer-omits-network-set",
    [SHOP, SET, denyTo({ namespaces: { matchLabels: { team: "other" } } })],
    undefined,
  ],
  [
    "the peer names another namespace",
    "peer-omits-network-set",
    [SET, denyTo({ namespaces: { matchLabels: { "kubernetes.io/metadata.name": "other" } } })],
    undefined,
  ],
  [
    "the peer selects pods",
    "peer-omits-network-set",
    [SHOP, SET, denyTo({ pods: { namespaceSelector: TEAM, podSelector: {} } })],
    undefined,
  ],

  ["a set has a namespace's label", "reserved-label", [set([], { "pcns.team": "a" })], "metadata.labels[pcns.team]"],
  [
    "a set poses as a pod",
    "reserved-label",
    [set([], { "projectcalico.org/orchestrator": "k8s" })],
    "metadata.labels[projectcalico.org/orchestrator]",
  ],
  ["a pod has one, which Felix also removes", "reserved-label", [SHOP, pod("p", { "pcns.team": "a" })], undefined],

  [
    "the Namespace is not labeled",
    "address-request-denied",
    [SHOP, FLOATING],
    "metadata.annotations[cni.projectcalico.org/floatingIPs]",
  ],
  [
    "the Namespace is labeled",
    "address-request-denied",
    [{ ...SHOP, metadata: { name: "shop", labels: { "bulrush.io/address-requests": "allowed" } } }, FLOATING],
    undefined,
  ],
];
