import assert from "node:assert/strict";
import { test } from "node:test";
import { type KV, labelMap, policy, profileRules, update, workload } from "@bulrush/calc/testing";
import { Explainer } from "../flow/explainer.ts";
import { knownEnds } from "../flow/known-ends.ts";
import { type FlowText, parseFlow } from "../flow/parse-flow.ts";
import { Services } from "./services.ts";

function resource(kind: string, name: string, fields: object, namespace = "shop", labels: object = {}): KV {
  return {
    key: { type: "Resource", kind, namespace, name },
    value: { metadata: { name, namespace, labels }, ...fields },
  } as KV;
}

const service = (name: string, spec: object, status?: object): KV =>
  resource("KubernetesService", name, { spec, status });
const node = (name: string, ipv4Address: string): KV => resource("Node", name, { spec: { bgp: { ipv4Address } } }, "");

function pod(name: string, host: string, number: number, labels: Record<string, string>): KV {
  const ports = [{ name: "sql", protocol: "tcp", port: 5400 + number }] as const;
  const nets = { ipv4_nets: [`10.0.0.${number}/32`], ipv6_nets: [`fd00::${number}/128`] };
  const { key, value } = workload(name, { profile_ids: ["open"], labels: labelMap(labels), ports, ...nets }, host);
  return { key: { ...key, workload: name }, value } as KV;
}

const PORTS = [{ name: "pg", port: 80, targetPort: "sql", nodePort: 30080 }];
const DB = { selector: { app: "db" }, ports: PORTS };
const CLUSTER: readonly KV[] = [
  profileRules("open", [{ action: "allow" }], [{ action: "allow" }]),
  resource("Profile", "kns.shop", { spec: { labelsToApply: { "pcns.team": "a" } } }, ""),
  { key: { type: "ProfileLabels", name: "kns.shop" }, value: labelMap({ "pcns.team": "a" }) },
  node("one", "192.168.0.1/24"),
  node("two", "192.168.0.2/24"),
  pod("shop/web", "one", 1, { app: "web" }),
  pod("shop/db-0", "two", 2, { app: "db", "statefulset.kubernetes.io/pod-name": "db-0" }),
  pod("other/guest", "one", 3, {}),
  pod("shop/queue", "two", 4, { app: "queue", "statefulset.kubernetes.io/pod-name": "queue-0" }),
  policy("db", {
    selector: "app == 'db'",
    types: ["ingress"],
    inbound_rules: [
      { action: "allow", src_selector: "app == 'web'" },
      { action: "allow", src_nets: ["198.51.100.0/24"] },
    ],
  }),
  policy("names", {
    selector: "app == 'queue'",
    types: ["egress"],
    outbound_rules: [
      { action: "allow", dst_domains: ["*.svc.example.com"] },
      { action: "allow", protocol: "tcp", dst_domains: ["open.*.local", "cloud.*.local"], dst_ports: [80] },
    ],
  }),
  service(
    "db",
    { ...DB, clusterIPs: ["10.96.0.7", "fd96::7"], externalIPs: ["203.0.113.1", "192.168.0.2"] },
    { loadBalancer: { ingress: [{ ip: "203.0.113.2" }] } },
  ),
  service("near", {
    selector: DB.selector,
    ports: [{ ...PORTS[0], nodePort: 30081 }],
    externalIPs: ["203.0.113.3"],
    externalTrafficPolicy: "Local",
    internalTrafficPolicy: "Local",
  }),
  service("headless", {
    selector: DB.selector,
    clusterIP: "None",
    ports: [{ name: "pg", port: 80, targetPort: "sql" }],
  }),
  service("queue", { selector: { app: "queue" }, clusterIP: "None" }),
  service("open", { selector: { app: "web" }, ports: PORTS.map(({ port }) => ({ port, targetPort: 8080 })) }),
  service("empty", { selector: { app: "none" }, ports: [{ port: 80 }] }),
  service("alias", { type: "ExternalName", externalName: "db.shop.svc.cluster.local" }),
  service("cloud", { type: "ExternalName", externalName: "db.example.com." }),
  service("loop", { type: "ExternalName", externalName: "loop.shop.svc.cluster.local" }),
];

const updates = CLUSTER.map(({ key, value }) => update(key, value));
const explainer = new Explainer();
explainer.update(updates);
const ends = knownEnds(explainer.state, updates);
const services = new Services(explainer.state, ends, updates);

/** Returns "ADDRESS PORT VERDICT" for each path, separated by commas, or the problem. */
function resolve(from: string, to: string, port: number | string, more: Partial<FlowText> = {}): string {
  const targets = services.targetsOf({ from, to, protocol: "tcp", port, ...more });
  if ("problem" in targets) return targets.problem;
  const paths = targets.flows.map((text) => {
    const parsed = parseFlow(text, ends);
    return "problem" in parsed
      ? parsed.problem
      : `${String(text.to)} ${parsed.flow.port} ${explainer.explain(parsed.flow).verdict}`;
  });
  return paths.join(", ");
}

test("a port belongs to the Service with the strongest claim to its address, in any order", () => {
  const ports = [{ port: 80 }, { port: 81 }];
  const addresses = ["10.96.0.7", "203.0.113.2"];
  const rivals = addresses.map((loadBalancerIP, i) =>
    service(`copy-${i}`, { externalIPs: addresses, loadBalancerIP, ports }),
  );
  for (const kvs of [
    [...rivals, ...CLUSTER],
    [...CLUSTER, ...rivals],
  ]) {
    const all = new Services(
      explainer.state,
      ends,
      kvs.map(({ key, value }) => update(key, value)),
    );
    for (const to of addresses) {
      const targets = (port: number) => JSON.stringify(all.targetsOf({ from: "shop/web", to, protocol: "tcp", port }));
      assert.match(targets(80), /"service":"shop\/db"/);
      assert.match(targets(81), /shop\/copy-0/);
    }
  }
});

test("every name and cluster IP of a Service gives the verdict of its backend", () => {
  const names = [
    "db.shop.svc.cluster.local",
    "DB.shop.svc.cluster.local.",
    "db.shop.svc",
    "db.shop",
    "db.shop.svc.k8s.corp",
  ];
  for (const to of [...names, "service:shop/db", "10.96.0.7", "alias.shop"])
    for (const port of to.startsWith("alias") ? [80] : [80, "pg"]) {
      assert.equal(resolve("shop/web", to, port), "10.0.0.2 5402 allow", to);
      assert.equal(resolve("other/guest", to, port), "10.0.0.2 5402 deny", to);
    }
  assert.equal(resolve("shop/web", "db", 80), "10.0.0.2 5402 allow");
  assert.equal(resolve("shop/web", "fd96:0::7", 80), "fd00::2 5402 allow");
  assert.equal(resolve("shop/web", "db.shop", 80, { ipVersion: 6, protocol: 6 }), "fd00::2 5402 allow");
});

test("a headless Service translates no port, and its pods have names", () => {
  for (const to of ["headless.shop", "db-0.headless", "db-0.headless.shop.svc.cluster.local", "10-0-0-2.headless.shop"])
    assert.equal(resolve("shop/web", to, 80), "10.0.0.2 80 allow", to);
  assert.equal(resolve("shop/web", "headless", "pg"), "10.0.0.2 5402 allow");
  assert.equal(resolve("shop/web", "queue-2.queue", 1), "10.0.0.4 1 allow", "a stand-in has every ordinal");
  assert.equal(resolve("other/guest", "10-0-0-2.shop.pod.cluster.local", 1), "10.0.0.2 1 deny");
});

test("a node that passes an external connection on hides the client, unless the traffic policy is Local", () => {
  const client = "198.51.100.1";
  assert.equal(resolve(client, "node:two", 30080), "10.0.0.2 5402 allow");
  assert.equal(resolve(client, "192.168.0.1", 30080), "10.0.0.2 5402 deny");
  assert.equal(resolve(client, "192.168.0.2", 80), "10.0.0.2 5402 allow");
  for (const to of ["203.0.113.1", "203.0.113.2"]) {
    assert.equal(resolve(client, to, 80), "10.0.0.2 5402 allow, 10.0.0.2 5402 deny");
    assert.equal(resolve("shop/web", to, 80), "10.0.0.2 5402 deny");
  }
  assert.equal(resolve(client, "203.0.113.3", 80), "10.0.0.2 5402 allow");
  assert.equal(resolve("shop/web", "203.0.113.3", 80), "10.0.0.2 5402 allow");
});

test("a name, port or backend that the input does not have is a problem", () => {
  for (const [from, to, port, problem] of [
    ["shop/web", "bd.shop.svc.cluster.local", 80, /^Unknown service "shop\/bd"/],
    ["shop/web", "db.nowhere.svc.k8s.corp", 80, /^Unknown service "nowhere\/db"/],
    ["shop/web", "db.shop.CLUSTER.local", 80, /^Unknown service/],
    ["shop/web", "cache.shop", 80, /^Unknown service "shop\/cache"/],
    ["other/guest", "db", 80, /is neither/],
    ["shop/web", "db.shop", 5402, /has no port TCP 5402; it has TCP 80 \(pg\)$/],
    ["shop/web", "10.96.0.7", 81, /has no port TCP 81/],
    ["shop/web", "203.0.113.2", "web", /has no port TCP web/],
    ["shop/web", "db-1.headless.shop", 80, /has no pod with the hostname "db-1"/],
    ["shop/web", "empty", 80, /has no IPv4 backends/],
    ["shop/web", "near", 80, /traffic policy is Local/],
    ["198.51.100.1", "node:one", 30081, /traffic policy is Local/],
    ["shop/web", "loop", 80, /leads back to itself/],
  ] as const)
    assert.match(resolve(from, to, port), problem);
});

test("a domain name rule matches the DNS name and the port of a Service, but not its backends", () => {
  assert.equal(resolve("shop/queue", "open.shop.svc.cluster.local", 80), "10.0.0.1 8080 allow");
  assert.equal(resolve("shop/queue", "open", 80), "10.0.0.1 8080 allow");
  assert.equal(resolve("shop/queue", "10.0.0.1", 8080), "10.0.0.1 8080 deny");
  assert.equal(resolve("shop/queue", "cloud", 80), "db.example.com. 80 allow");
  assert.equal(resolve("shop/queue", "db.example.com", 80), "db.example.com 80 deny");
});

test("a denial of an external address has a note if a lookup would allow it", () => {
  const hasNote = (from: string, address: string): boolean => {
    const flow = { source: { workload: from }, destination: { address }, protocol: "tcp", port: 80 };
    return /has resolved this address/.test(String(explainer.explain(flow, true).notes));
  };
  assert.ok(hasNote("shop/queue", "203.0.113.1"));
  assert.ok(!hasNote("shop/queue", "10.0.0.1"), "a name opens no pod");
  assert.ok(!hasNote("shop/web", "203.0.113.1"));
});

test("other names, addresses and ports of nodes are left alone", () => {
  for (const to of ["example.com", "db.shop.", "api.eu.svc.example.com", "192.168.0.2", "node:one", "shop/queue"])
    assert.equal(resolve("shop/web", to, 22), `${to} 22 allow`);
  assert.equal(resolve("shop/web", "cloud", 22), "db.example.com. 22 allow");
});

test("without the datastore's contents, a Service is recognized but not resolved", () => {
  for (const [to, port] of [
    ["db.shop", 80],
    ["10.96.0.7", 80],
    ["203.0.113.2", 80],
    ["192.168.0.1", 30080],
  ]) {
    const targets = new Services(explainer.state, ends).targetsOf({ from: "shop/web", to, protocol: "tcp", port });
    assert.match(JSON.stringify(targets), /whose backends the agent does not know/);
  }
});
