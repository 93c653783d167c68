import { CALICO_V3, type Resource } from "@bulrush/model";
import { ipv4Host } from "./blocklist.ts";

/** The outside addresses that the objects of every size allow and deny. */
export const ALLOWED = "203.0.113.1";
export const DENIED = "203.0.113.2";

const NAMESPACE = "world";

/** Returns `count` addresses that are not adjacent, ending with `last`. */
const nets = (count: number, last: string): string[] =>
  Array.from({ length: count }, (_, i) => (i === count - 1 ? `${last}/32` : ipv4Host(i).net));

function policy(name: string, role: string, from: readonly object[]): Resource {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: NAMESPACE },
    spec: { podSelector: { matchLabels: { role } }, ingress: [{ from, ports: [{ port: 80 }] }] },
  };
}

const pods = (role: string): object[] => [{ podSelector: { matchLabels: { role } } }];

/** Returns `count` policies, of which the last allows {@link ALLOWED} to reach the server. */
const policies = (count: number, other: (i: number) => Resource): Resource[] => [
  ...Array.from({ length: count - 1 }, (_, i) => other(i)),
  policy("web", "server", [{ ipBlock: { cidr: `${ALLOWED}/32` } }]),
];

/** The ways in which an ordinary namespace grows large. */
export const SIZES: Record<"apps" | "clients" | "except" | "allow" | "feed", (count: number) => Resource[]> = {
  /** One policy for each application. */
  apps: (count) => policies(count, (i) => policy(`app-${i}`, `app-${i}`, pods(`app-${i + 1}`))),
  /** One policy for each client of the server. */
  clients: (count) => policies(count, (i) => policy(`client-${i}`, "server", pods(`client-${i}`))),
  except: (count) => [policy("except", "server", [{ ipBlock: { cidr: "0.0.0.0/0", except: nets(count, DENIED) } }])],
  allow: (count) => [
    policy(
      "allow",
      "server",
      nets(count, ALLOWED).map((cidr) => ({ ipBlock: { cidr } })),
    ),
  ],
  feed: (count) => [
    {
      apiVersion: CALICO_V3,
      kind: "NetworkSet",
      metadata: { name: "feed", namespace: NAMESPACE, labels: { feed: "bad" } },
      spec: { nets: nets(count, DENIED) },
    },
    {
      apiVersion: CALICO_V3,
      kind: "NetworkPolicy",
      metadata: { name: "feed", namespace: NAMESPACE },
      spec: {
        selector: "role == 'server'",
        types: ["Ingress"],
        ingress: [{ action: "Deny", source: { selector: "feed == 'bad'" } }, { action: "Allow" }],
      },
    },
  ],
};
