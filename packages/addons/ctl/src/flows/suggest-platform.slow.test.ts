/** A draft must work for the clients that come after the record: new pods, new nodes and another API server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const DIRECTORY = tempDirectory();
const STATE = join(DIRECTORY, "state.json");
const DRAFT = join(DIRECTORY, "draft.yaml");

type Labels = Record<string, string>;

const pod = (id: string, labels: Labels): FlowPeer => ({ ...testPeer(id), labels });
const outside = (address: string): FlowPeer => ({ kind: "external", name: address, address });
const ingress: typeof testFlow = (from, to, fields) => testFlow(from, to, { ...fields, direction: "ingress" });

const WEB = pod("shop/web", { app: "web" });
const DNS = { ...pod("kube-system/coredns", { "k8s-app": "kube-dns" }), address: "10.244.0.53" };
const SERVER = outside("198.51.100.7");

function deployment({ name, namespace, labels }: FlowPeer, spec = {}, matchLabels = labels): object {
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace },
    spec: { selector: { matchLabels }, template: { metadata: { labels }, spec } },
  };
}

function service(name: string, { namespace, labels }: FlowPeer, ...ports: object[]): object {
  return { apiVersion: "v1", kind: "Service", metadata: { name, namespace }, spec: { selector: labels, ports } };
}

function writeState(objects: readonly object[]): void {
  writeFileSync(STATE, JSON.stringify({ apiVersion: "v1", kind: "List", items: objects }));
}

/** Drafts the policies, and asserts that they have no lint warning and that a second draft adds nothing. */
async function draft(objects: object[], flows: RecordedFlow[], ...options: string[]): Promise<string> {
  writeState(objects);
  const command = ["suggest", "-f", STATE, "--flows", "-", ...(options.length > 0 ? options : ["-n", "shop"])];
  const record = JSON.stringify(testRecord(flows));
  const { code, out, err } = await runCli(command, record);
  assert.equal(code, 0, err);
  writeFileSync(DRAFT, out);
  assert.equal((await runCli([...command, "-f", DRAFT], record)).out, "");
  const lint = await runCli(["validate", "-f", DRAFT]);
  assert.doesNotMatch(lint.out + lint.err, /warning:/);
  return out;
}

/** @param expected The verdicts by `FROM TO PROTOCOL PORT`. */
async function expectVerdicts(expected: Record<string, string>): Promise<void> {
  const lines = Object.keys(expected).map((text) => {
    const [from, to, protocol, port] = text.split(" ");
    return JSON.stringify({ from, to, protocol, port });
  });
  const { out } = await runCli(["explain", "-f", STATE, "-f", DRAFT, "--flows", "-"], lines.join("\n"));
  const results = out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Labels);
  const actual = Object.keys(expected).map((text, i) => [text, results[i]?.["verdict"] ?? results[i]?.["error"]]);
  assert.deepEqual(Object.fromEntries(actual), expected);
}

for (const kind of ["kubernetes", "calico"])
  test(`a ${kind} draft of cluster DNS admits later pods and nodes, on the DNS port only`, async () => {
    const status = { addresses: [{ type: "InternalIP", address: "172.20.1.1" }] };
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "a" }, status };
    const objects = [node, deployment(DNS), service("kube-dns", DNS, { port: 53, protocol: "UDP" })];
    await draft(objects, [ingress(WEB, DNS, { protocol: "udp", port: 53 })], "-n", "kube-system", "--kind", kind);
    writeState([...objects, deployment(pod("later/app", { app: "new" }))]);
    await expectVerdicts({
      "later/app kube-system/coredns udp 53": "allow",
      "later/app kube-system/coredns tcp 53": "allow",
      "later/app kube-system/coredns tcp 9153": "deny",
      "172.21.9.9 kube-system/coredns tcp 53": "allow",
      "203.0.113.9 kube-system/coredns udp 53": "deny",
      "kube-system/coredns 9.9.9.9 udp 53": "allow",
      "kube-system/coredns 9.9.9.9 tcp 443": "deny",
    });
  });

test("without a recorded lookup, a draft allows the resolver and the cache that the cluster states", async () => {
  const server = pod("openshift-dns/dns", { daemonset: "default" });
  const ports = [{ name: "dns", protocol: "UDP", containerPort: 5353 }];
  const cache = (id: string, address: string): object =>
    deployment(pod(id, { app: "cache" }), {
      hostNetwork: true,
      containers: [{ name: "c", args: ["-localip", address] }],
    });
  const objects = [
    deployment(WEB),
    deployment(server, { containers: [{ name: "c", ports }] }),
    service("dns-default", server, { port: 53, protocol: "UDP", targetPort: "dns" }),
    cache("kube-system/cache", "169.254.20.10,fd00::a"),
    cache("tenant/impostor", "198.51.100.53"),
  ];
  await draft(objects, [testFlow(WEB, SERVER)]);
  await expectVerdicts({
    "shop/web openshift-dns/dns udp 5353": "allow",
    "shop/web openshift-dns/dns tcp 5353": "allow",
    "shop/web 169.254.20.10 udp 53": "allow",
    "shop/web 169.254.20.10 tcp 53": "allow",
    "shop/web 198.51.100.53 udp 53": "deny",
  });
});

const REFERENCE = { service: { namespace: "shop", name: "hook" } };
const REGISTRATIONS = {
  "admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration": { webhooks: [{ clientConfig: REFERENCE }] },
  "admissionregistration.k8s.io/v1 MutatingWebhookConfiguration": {
    webhooks: [{ clientConfig: { url: "https://hook.shop.svc:443/mutate" } }],
  },
  "apiregistration.k8s.io/v1 APIService": { spec: REFERENCE },
  "apiextensions.k8s.io/v1 CustomResourceDefinition": {
    spec: { conversion: { webhook: { clientConfig: REFERENCE } } },
  },
};
for (const [type, fields] of Object.entries(REGISTRATIONS))
  test(`the port in a ${type} admits any address, although no call was recorded`, async () => {
    const [apiVersion, kind] = type.split(" ");
    const other = pod("shop/other", { app: "other" });
    const objects = [
      { apiVersion, kind, metadata: { name: "guard" }, ...fields },
      deployment(WEB, { containers: [{ name: "c", ports: [{ name: "https", containerPort: 9443 }] }] }),
      deployment(other),
      service("hook", WEB, { name: "a", port: 443, targetPort: "https" }, { name: "b", port: 8080 }),
    ];
    const yaml = await draft(objects, [testFlow(WEB, SERVER), testFlow(other, SERVER)]);
    assert.ok(yaml.includes(`the API server calls this port for ${kind} guard`), yaml);
    await expectVerdicts({
      "192.0.2.2 shop/web tcp 9443": "allow",
      "192.0.2.2 shop/web tcp 8080": "deny",
      "192.0.2.2 shop/other tcp 9443": "deny",
    });
  });

test("a former address of the API server gets no rule", async () => {
  const metadata = { name: "kubernetes", namespace: "default", labels: { "kubernetes.io/service-name": "kubernetes" } };
  const slice = { addressType: "IPv4", endpoints: [{ addresses: ["192.0.2.2"] }], ports: [{ port: 6443 }] };
  const objects = [
    deployment(WEB),
    { apiVersion: "v1", kind: "Service", metadata, spec: { ports: [{ port: 443, targetPort: 6443 }] } },
    { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", metadata, ...slice },
  ];
  const via = { name: "default/kubernetes", address: "10.96.0.1", port: 443 };
  await draft(objects, [testFlow(WEB, outside("192.0.2.1"), { port: 6443, service: via })]);
  await expectVerdicts({ "shop/web 192.0.2.2 tcp 6443": "allow", "shop/web 192.0.2.1 tcp 6443": "deny" });
});

test("an address gets no rule if the same workload reached that port by name, and the checks agree", async () => {
  const other = pod("shop/other", { app: "other" });
  const flows = [
    testFlow(WEB, SERVER, { port: 443, domain: "api.example.com" }),
    testFlow(WEB, SERVER, { port: 443 }),
    testFlow(WEB, SERVER, { port: 22 }),
    testFlow(other, SERVER, { port: 443 }),
  ];
  await draft([deployment(WEB), deployment(other)], flows);
  await expectVerdicts({
    "shop/web api.example.com tcp 443": "allow",
    "shop/web 198.51.100.7 tcp 443": "deny",
    "shop/web 198.51.100.7 tcp 22": "allow",
    "shop/other 198.51.100.7 tcp 443": "allow",
  });
  const command = ["diff", "--recorded-only", "--against", STATE, "-f", DRAFT, "--flows", "-"];
  const { code, out, err } = await runCli(command, JSON.stringify(testRecord(flows)));
  assert.equal(code, 0, out + err);
});

test("selectors have no label that the pods only happen to carry", async () => {
  const injected = { "topology.kubernetes.io/zone": "a", "security.istio.io/tlsMode": "istio" };
  const web = pod("shop/web", { app: "web", scrape: "true", "pod-template-hash": "x" });
  const worker = pod("shop/worker", { app: "web", role: "worker", owner: "a", "pod-template-hash": "x" });
  const bare = [pod("shop/shell", { run: "shell", owner: "b", ...injected }), pod("shop/x", { db: "y", ...injected })];
  const objects = [
    deployment(web, {}, { app: "web" }),
    deployment(worker, {}, { app: "web", role: "worker" }),
    ...bare.map(({ name, namespace, labels }) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, labels },
    })),
  ];
  const flows = [web, worker, ...bare].map((each, i) => testFlow(each, SERVER, { port: 80 + i }));
  assert.doesNotMatch(await draft(objects, flows), /scrape|owner|topology|istio/);
  await expectVerdicts({ "shop/web 198.51.100.7 tcp 80": "allow", "shop/worker 198.51.100.7 tcp 80": "deny" });
});

for (const own of [{}, { task: "backup" }])
  test(`a Job with the labels ${JSON.stringify(own)} lends its access to no later workload of its release`, async () => {
    const release = { "app.kubernetes.io/instance": "shop" };
    const job = pod("shop/backup", { ...release, ...own, "job-name": "backup" });
    await draft([deployment(WEB)], [ingress({ ...job, address: "10.244.0.9" }, WEB)]);
    writeState([WEB, job, pod("shop/later", release)].map((each) => deployment(each)));
    await expectVerdicts({ "shop/backup shop/web tcp 80": "allow", "shop/later shop/web tcp 80": "deny" });
  });

test("a client that has stopped resolving a name keeps a rule for its address", async () => {
  const once = testFlow(WEB, SERVER, { domain: "api.example.com" });
  const later = { firstMs: once.lastMs + 1, lastMs: once.lastMs + 2, count: 5000 };
  await draft([deployment(WEB)], [once, testFlow(WEB, SERVER, later)]);
  await expectVerdicts({ "shop/web 198.51.100.7 tcp 80": "allow" });
});

test("neither another DNS server nor a policy that forgot TCP changes the rule for cluster DNS", async () => {
  const filter = pod("kube-system/filter", { app: "filter" });
  const egress = [{ ports: [{ port: 53, protocol: "UDP" }, { port: 80 }] }];
  const spec = { podSelector: {}, policyTypes: ["Egress"], egress };
  const objects = [
    deployment(WEB),
    deployment(filter),
    service("filter", filter, { port: 53, protocol: "UDP" }),
    { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "old", namespace: "shop" }, spec },
  ];
  await draft(objects, [testFlow(WEB, SERVER)]);
  await expectVerdicts({
    "shop/web kube-system/coredns tcp 53": "allow",
    "shop/web kube-system/filter tcp 53": "deny",
  });
});
