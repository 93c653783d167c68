/** Recorded flows for the console's tests and screenshots. */
import { crc32 } from "node:zlib";
import type { FlowDecision, FlowPeer, RecordedFlow } from "@bulrush/proto/flows";

const OPEN: FlowDecision = {
  verdict: "allow",
  tier: "",
  policy: "",
  rule: null,
  by: "default (the pod is not isolated)",
};

/** Returns the default deny of the Kubernetes NetworkPolicy `namespace/name`. */
export function isolation(name: string): FlowDecision {
  const by = `NetworkPolicy ${name} (no rule allows it)`;
  return {
    verdict: "deny",
    tier: "default",
    policy: "",
    rule: null,
    by,
    isolatedBy: [`KubernetesNetworkPolicy/${name}`],
  };
}

/** Parses `namespace/workload`, `node:NAME` or an address. */
function peerOf(text: string): FlowPeer {
  if (text.startsWith("node:")) return { kind: "node", name: text.slice(5), address: "192.168.0.2" };
  const [namespace = "", name] = text.split("/");
  if (name === undefined) return { kind: "external", name: text, address: text };
  const hash = crc32(text);
  const labels = { app: name, ...(namespace === "store" && { "app.kubernetes.io/instance": "store" }) };
  return { kind: "workload", namespace, name, labels, address: `10.90.${hash & 255}.${(hash >> 8) & 255}` };
}

/** Returns the flows of a connection: egress on the node oak, and ingress on elm. The last one has the decisions. */
export function connection(
  from: string,
  to: string,
  port: number,
  details: Partial<RecordedFlow> = {},
): RecordedFlow[] {
  const [source, destination] = [peerOf(from), peerOf(to)];
  const { decision = OPEN, staged, denial, direction, ...shared } = details;
  const count = 1 + (crc32(from + to) % 400);
  const totals = {
    count,
    answered: decision.verdict === "allow" ? count : 0,
    firstMs: Date.now() - 60_000,
    lastMs: Date.now(),
  };
  const flow = { source, destination, ipVersion: 4, protocol: "tcp", port, ...totals, ...shared } as const;
  const egress = { ...flow, direction: "egress", node: "oak", decision: OPEN } as const;
  const decisions = { decision, ...(staged && { staged }), ...(denial && { denial }) };
  if (direction === "egress" || destination.kind !== "workload") return [{ ...egress, ...decisions }];
  const ingress = { ...flow, direction: "ingress", node: "elm", ...decisions } as const;
  return source.kind === "workload" ? [egress, ingress] : [ingress];
}

function dnsAndProbes(workload: string): RecordedFlow[] {
  return [
    ...connection(workload, "kube-system/coredns", 53, { protocol: "udp" }),
    ...connection("node:elm", workload, 8081),
  ];
}

/** Flows of the demo's shop, with the verdicts of its policies. */
export function shopTraffic(): RecordedFlow[] {
  const policy = "GlobalNetworkPolicy/platform.guardrails";
  const guardrail = {
    verdict: "deny",
    tier: "platform",
    policy,
    rule: 1,
    by: `${policy} ingress[1] (tier platform)`,
  } as const;
  return [
    connection("203.0.113.9", "shop/web", 8080),
    connection("shop/web", "shop/api", 9000),
    connection("shop/web", "shop/db", 5432, { decision: isolation("shop/default-deny") }),
    connection("lab/intern", "shop/api", 9000, { decision: guardrail }),
    dnsAndProbes("shop/web"),
  ].flat();
}

/** A container registry with eight workloads, cycles, and one connection of every status. */
export function registryTraffic(): RecordedFlow[] {
  const components: Readonly<Record<string, readonly [port: number, ...calls: string[]]>> = {
    nginx: [8443, "portal", "core"],
    portal: [8080],
    core: [8080, "jobservice", "registry", "trivy", "postgresql", "redis"],
    jobservice: [8080, "core", "registry", "trivy", "postgresql", "redis"],
    registry: [5000, "redis"],
    trivy: [8080, "core", "redis"],
    postgresql: [5432],
    redis: [6379],
  };
  const id = (name: string): string => `harbor/${name}`;
  const denial = isolation("harbor/postgresql");
  return [
    ...Object.entries(components).flatMap(([name, [, ...calls]]) => [
      dnsAndProbes(id(name)),
      ...calls.map((callee) => connection(id(name), id(callee), components[callee]?.[0] ?? 0)),
    ]),
    connection("203.0.113.9", id("nginx"), 8443),
    connection(id("jobservice"), id("registry"), 8080),
    connection(id("portal"), id("postgresql"), 5432, { decision: denial }),
    connection(id("trivy"), "198.51.100.7", 443, { domain: "ghcr.io", staged: isolation("harbor/trivy") }),
    connection("monitoring/prometheus", id("core"), 8001, { answered: 0 }),
  ].flat();
}

/** The port and the callees of each workload of a shop that is one Helm release. */
export const STORE: Readonly<Record<string, readonly [port: number, ...calls: string[]]>> = {
  frontend: [8080, "ads", "cart", "checkout", "currency", "productcatalog", "recommendation", "reviews", "shipping"],
  checkout: [5050, "cart", "currency", "email", "payment", "postgresql", "productcatalog", "shipping"],
  recommendation: [8080, "productcatalog"],
  reviews: [9080, "productcatalog"],
  cart: [7070, "redis-cart"],
  loadgenerator: [8089, "frontend"],
  backup: [8000, "postgresql"],
  ads: [9555],
  currency: [7000],
  email: [5000],
  payment: [50051],
  postgresql: [5432],
  productcatalog: [3550],
  "redis-cart": [6379],
  shipping: [50051],
  "order-webhook": [9443],
};

/** The flows of `STORE`, with a scraper, an ingress controller, DNS, probes, outside hosts and one denial. */
export function storeTraffic(prefix = ""): RecordedFlow[] {
  const id = (name: string): string => `store/${prefix}${name}`;
  const denial = { decision: isolation(id("shipping")) };
  return [
    ...Object.entries(STORE).flatMap(([name, [, ...calls]]) => [
      dnsAndProbes(id(name)),
      connection("monitoring/prometheus", id(name), 9090),
      ...calls.map((callee) =>
        connection(
          id(name),
          id(callee),
          STORE[callee]?.[0] ?? 0,
          `${name} ${callee}` === "checkout shipping" ? denial : {},
        ),
      ),
    ]),
    connection("203.0.113.9", "ingress-nginx/controller", 443),
    connection("ingress-nginx/controller", id("frontend"), 8080),
    connection(id("payment"), "198.51.100.7", 443, { domain: "api.payments.example" }),
    connection(id("email"), "198.51.100.8", 587, { domain: "smtp.mail.example" }),
    connection(id("backup"), "198.51.100.9", 443, { domain: "s3.storage.example" }),
  ].flat();
}

/** A namespace of 200 workloads, each of which calls three others. One more call is denied. */
export function meshTraffic(): RecordedFlow[] {
  const id = (index: number): string => `mesh/service-${index}`;
  const callsOf = (from: number) =>
    [0, 1, 2].map((call) => {
      // Most calls go to the next of five tiers. The last tier calls itself, and back.
      const [tier, random] = [Math.floor(from / 40), crc32(`${from} ${call}`)];
      return connection(
        id(from),
        id(tier === 4 && call === 0 ? random % 200 : Math.min(4, tier + 1) * 40 + (random % 40)),
        8080,
      );
    });
  return [
    ...Array.from({ length: 200 }, (_, from) => callsOf(from).flat()).flat(),
    ...connection(id(7), id(150), 5432, { decision: isolation(id(150)) }),
  ];
}

/** Applications of five workloads that each call another application. `nameOf` returns `namespace/workload`. */
export function appTraffic(apps: number, nameOf: (app: number, part: string) => string): RecordedFlow[] {
  return Array.from({ length: apps }, (_, app) => {
    const id = (part: string): string => nameOf(app, part);
    return [
      connection("203.0.113.9", id("web"), 443),
      connection(id("web"), id("api"), 8443),
      connection(id("api"), id("db"), 5432),
      connection(id("api"), id("cache"), 6379),
      connection(id("worker"), id("db"), 5432),
      connection(id("worker"), nameOf(Math.floor(app / 4), "api"), 8443),
      dnsAndProbes(id("api")),
      app === apps - 1 ? connection(id("web"), id("db"), 5432, { decision: isolation(id("db")) }) : [],
    ];
  }).flat(2);
}

/** A scan of 1,200 ports of one pod, and of one port of 250 addresses. */
export function scanTraffic(): RecordedFlow[] {
  const decision = isolation("harbor/redis");
  return [
    Array.from({ length: 1200 }, (_, i) => connection("lab/intern", "harbor/redis", i + 1, { decision })),
    Array.from({ length: 250 }, (_, i) => connection("harbor/portal", `192.0.2.${i}`, 22, { answered: 0 })),
  ].flat(2);
}
