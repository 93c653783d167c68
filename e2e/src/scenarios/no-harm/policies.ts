import { DNS_LABELS } from "../../harness/real-cluster/coredns.ts";
import { GUARDED_PORT, PUBLIC_PORT } from "./pods.ts";

export const MODES = ["no-policy", "policy-elsewhere", "default-deny", "deny-then-allow"] as const;
export type Mode = (typeof MODES)[number];

/** Returns whether no policy selects the server or the clients, so that every packet must arrive. */
export function isOpen(mode: Mode): boolean {
  return mode === "no-policy" || mode === "policy-elsewhere";
}

const app = (name: string): object => ({ matchLabels: { app: name } });
const tcpAndUdp = (port: number): object[] => ["TCP", "UDP"].map((protocol) => ({ protocol, port }));

function networkPolicy(name: string, spec: object, namespace = "default"): object {
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name, namespace }, spec };
}

const DNS_PEER = {
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } },
  podSelector: { matchLabels: DNS_LABELS },
};

/** The policies of each mode. Denied clients may always send, so only the server's node can stop their packets. */
export const POLICIES: Readonly<Record<Mode, readonly object[]>> = {
  "no-policy": [],
  // Any enforced policy makes new pods wait, including those that it does not select.
  "policy-elsewhere": [networkPolicy("default-deny", { podSelector: {} }, "kube-public")],
  "default-deny": [
    networkPolicy("clients", {
      podSelector: {},
      policyTypes: ["Egress"],
      egress: [{ to: [DNS_PEER], ports: tcpAndUdp(53) }, { to: [{ podSelector: app("server") }] }],
    }),
    networkPolicy("server", {
      podSelector: app("server"),
      ingress: [
        { from: [{ podSelector: app("allowed") }], ports: tcpAndUdp(GUARDED_PORT) },
        { ports: tcpAndUdp(PUBLIC_PORT) },
      ],
    }),
    networkPolicy("default-deny", { podSelector: {}, policyTypes: ["Ingress", "Egress"] }),
  ],
  // A source that the server's node does not know yet matches the Allow rule.
  "deny-then-allow": [
    {
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata: { name: "server" },
      spec: {
        selector: "app == 'server'",
        ingress: [
          ...["TCP", "UDP"].map((protocol) => ({
            action: "Deny",
            protocol,
            source: { selector: "app == 'denied'" },
            destination: { ports: [GUARDED_PORT] },
          })),
          { action: "Allow" },
        ],
      },
    },
  ],
};
