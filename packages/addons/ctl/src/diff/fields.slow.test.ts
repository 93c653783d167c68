/** Each case makes one edit, and states whether it is a change (1), no change (0) or incomplete (2). */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readRepository } from "@bulrush/analysis/repository";
import { convertResources } from "@bulrush/convert";
import type { Resource, Update } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { differsInEffect, fieldChanges } from "./fields.ts";

function directory(items: readonly object[]): string {
  const root = tempDirectory();
  writeFileSync(join(root, "all.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return root;
}

const object = (apiVersion: string, kind: string, name: string, spec: object, metadata: object = {}): Resource => ({
  apiVersion,
  kind,
  metadata: { name, ...metadata },
  spec,
});
const calico = (kind: string, spec: object): Resource => object("projectcalico.org/v3", kind, "default", spec);
const workload = (name: string, spec: object = {}, labels: object = {}, annotations: object = {}): Resource =>
  object("apps/v1", "Deployment", name, {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name, ...labels }, annotations }, spec },
  });
const pod = (app: string, podIP: string, spec: object = {}): Resource => ({
  ...object("v1", "Pod", app, { nodeName: "n1", ...spec }, { labels: { app } }),
  status: { podIP },
});
const service = (spec: object = {}): Resource =>
  object("v1", "Service", "api", { selector: { app: "blue" }, ports: [{ port: 80, targetPort: 8080 }], ...spec });
const allow = (app: string, ...from: object[]): Resource =>
  object("networking.k8s.io/v1", "NetworkPolicy", app, {
    podSelector: { matchLabels: { app } },
    ingress: [{ from, ports: [{ port: 8080 }] }],
  });
const node = (name: string, address: string, spec: object = {}): Resource => ({
  ...object("v1", "Node", name, spec),
  status: { addresses: [{ type: "InternalIP", address }] },
});
const stored = (name: string, action: string, metadata: object = {}): Resource =>
  object("crd.projectcalico.org/v1", "NetworkPolicy", name, { order: name.length, ingress: [{ action }] }, metadata);

const WEB = { podSelector: { matchLabels: { app: "web" } } };
const OFFICE = { ipBlock: { cidr: "203.0.113.0/24" } };
const BLUE = [workload("web"), workload("blue"), allow("blue", WEB)];
const EXPOSED = [workload("blue"), allow("blue", OFFICE)];
const GREEN = service({ selector: { app: "green" } });
const PORT = service({ ports: [{ port: 80, targetPort: 9090 }] });
const LOCAL = service({ type: "LoadBalancer", externalTrafficPolicy: "Local" });
const BALANCED = service({ type: "LoadBalancer" });
const AUTOMATIC = calico("KubeControllersConfiguration", {
  controllers: { node: { hostEndpoint: { autoCreate: "Enabled" } } },
});
const IMAGE = { containers: [{ name: "c", image: "c:2", env: [{ name: "A" }], resources: { limits: { cpu: 1 } } }] };
const HOST = { hostNetwork: true };
const NAMED_DB = { annotations: { "projectcalico.org/metadata": '{"name": "deny"}' } };

type Case = readonly [title: string, same: object[], before: object[], after: object[], code: number, output?: RegExp];

const CASES: readonly Case[] = [
  [
    "a switch to a backend with the same policy",
    [...BLUE, workload("green"), allow("green", WEB)],
    [service()],
    [GREEN],
    0,
  ],
  [
    "a switch to a backend with another policy",
    [...BLUE, workload("green"), allow("green", OFFICE)],
    [service()],
    [GREEN],
    1,
    /^- allow -> deny {2}default\/web -> service:default\/api {2}TCP 80$/m,
  ],
  ["a selector that no longer selects a pod", BLUE, [service()], [GREEN], 1, /allow -> absent/],
  ["a target port that policy denies", BLUE, [service()], [PORT], 1, /default\/web -> service:default\/api/],
  [
    "a target port of pods that are not in the input",
    [allow("blue", WEB)],
    [service()],
    [PORT],
    1,
    /app=web.* -> service:/,
  ],
  ["a target port without policies", [workload("blue")], [service()], [PORT], 0],
  ["a new Service", BLUE, [], [service()], 0],
  ["a deleted Service", BLUE, [service()], [], 0],
  [
    "a new port",
    BLUE,
    [service()],
    [
      service({
        ports: [
          { name: "a", port: 80, targetPort: 8080 },
          { name: "b", port: 81 },
        ],
      }),
    ],
    0,
  ],
  [
    "a load balancer that policy admits",
    EXPOSED,
    [service()],
    [BALANCED],
    1,
    /^\+ absent -> allow {2}203\.0\.113\.0 .* -> service:/m,
  ],
  ["a node port that policy admits", EXPOSED, [service()], [service({ type: "NodePort" })], 1],
  ["a load balancer that policy shuts out", BLUE, [service()], [BALANCED], 0],
  [
    "masquerading by a known node",
    [...EXPOSED, node("n1", "192.0.2.1")],
    [LOCAL],
    [BALANCED],
    1,
    /^- .* through another node/m,
  ],
  ["masquerading by an unknown node", EXPOSED, [LOCAL], [BALANCED], 1, /^- .* through another node/m],
  [
    "masquerading that policy admits",
    [workload("blue"), allow("blue", { ipBlock: { cidr: "0.0.0.0/0" } })],
    [LOCAL],
    [BALANCED],
    0,
  ],
  ["a local internal traffic policy", BLUE, [service()], [service({ internalTrafficPolicy: "Local" })], 1],
  [
    "an alias of a name that is denied",
    [
      workload("web"),
      object("projectcalico.org/v3", "NetworkPolicy", "e", {
        egress: [{ action: "Allow", destination: { domains: ["a.example.com"] } }],
      }),
    ],
    [service({ type: "ExternalName", externalName: "a.example.com" })],
    [service({ type: "ExternalName", externalName: "b.example.com" })],
    1,
  ],
  [
    "a version label",
    [service(), allow("blue", WEB)],
    [workload("blue", {}, { version: "1" })],
    [workload("blue", {}, { version: "2" })],
    0,
  ],
  [
    "a service account",
    [service(), allow("blue", WEB)],
    [workload("blue")],
    [workload("blue", { serviceAccountName: "a" })],
    0,
  ],
  [
    "an image",
    BLUE,
    [workload("a", { containers: [{ name: "c" }] })],
    [workload("a", IMAGE, {}, { checksum: "1" })],
    0,
  ],
  [
    "a new workload with a bandwidth limit",
    BLUE,
    [],
    [workload("a", {}, {}, { "kubernetes.io/egress-bandwidth": "1M" })],
    1,
  ],
  [
    "a move to the host network",
    [allow("blue", WEB)],
    [workload("blue")],
    [workload("blue", HOST)],
    1,
    /^\+ .* -> default\/blue \(host network\)/m,
  ],
  [
    "a new workload on the host network",
    BLUE,
    [],
    [workload("a", HOST)],
    1,
    /^added endpoints: default\/a \(host network\)$/m,
  ],
  [
    "a move to another node",
    [],
    [pod("a", "10.0.0.1")],
    [pod("a", "10.0.0.1", { nodeName: "n2" })],
    1,
    /host endpoint/,
  ],
  [
    "a policy that claims the name of another",
    [workload("db"), stored("deny", "Deny")],
    [],
    [stored("a", "Allow", NAMED_DB)],
    1,
  ],
  [
    "a definition that is discarded",
    [workload("db")],
    [stored("a", "Deny")],
    [stored("a", "Allow"), stored("a", "Deny")],
    2,
    /defined again/,
  ],
  ["a new Service beside an old duplicate", [stored("a", "Allow"), stored("a", "Deny")], [], [service()], 0],
  ["automatic host endpoints", BLUE, [], [AUTOMATIC], 2, /hostEndpoint\.autoCreate/],
  [
    "a deleted interface prefix",
    BLUE,
    [calico("FelixConfiguration", { interfacePrefix: "x" })],
    [],
    2,
    /InterfacePrefix/,
  ],
  ["a log level", BLUE, [], [calico("FelixConfiguration", { logSeverityScreen: "Debug" })], 0],
  [
    "a datastore that is not ready",
    BLUE,
    [],
    [calico("ClusterInformation", { datastoreReady: false })],
    2,
    /ReadyFlag/,
  ],
];

function check({ code, out, err }: Awaited<ReturnType<typeof runCli>>, expected: number, output = /./): void {
  assert.equal(code, expected, out + err);
  assert.match(out, output);
  if (expected !== 2) assert.doesNotMatch(out, /incomplete/);
}

for (const [title, same, before, after, code, output] of CASES)
  test(`diff exits with ${code} for ${title}`, async () => {
    const [old, next] = [directory([...same, ...before]), directory([...after, ...same])];
    check(await runCli(["diff", "--against", old, "--prune", "-f", next]), code, output);
    check(await runCli(["diff", "--against", next, "-f", next]), 0);
  });

test("manifests with a Node that has a pod CIDR do not differ from themselves", async () => {
  const root = directory([node("n1", "192.0.2.1", { podCIDR: "10.244.0.0/24" }), ...BLUE]);
  check(await runCli(["diff", "--against", root, "-f", root]), 0);
});

test("diff follows a selector although the manifests have the old EndpointSlice", async () => {
  const slice = {
    ...object("discovery.k8s.io/v1", "EndpointSlice", "s", {}, { labels: { "kubernetes.io/service-name": "api" } }),
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.0.0.1"] }],
    ports: [{ port: 8080 }],
  };
  const same = [pod("blue", "10.0.0.1"), pod("green", "10.0.0.2"), allow("green", WEB), slice];
  const [old, next] = [directory([...same, service()]), directory([...same, GREEN])];
  for (const mode of [[], ["--prune"]]) check(await runCli(["diff", "--against", old, ...mode, "-f", next]), 1);
});

const RUNNING = [pod("web", "10.0.0.1"), pod("blue", "10.0.0.2"), pod("agent", "192.0.2.1", HOST), allow("blue", WEB)];
const SPOOFING = {
  labels: { app: "web" },
  annotations: { "cni.projectcalico.org/allowedSourcePrefixes": '["192.0.2.0/24"]' },
};

for (const [title, live, change, code] of [
  ["a target port", [service({ clusterIP: "10.96.0.1" })], PORT, 1],
  ["a Service without its assigned address", [service({ clusterIP: "10.96.0.1", type: "ClusterIP" })], service(), 0],
  ["a move to the host network", [], pod("blue", "192.0.2.1", HOST), 1],
  ["a new workload on the host network", [], workload("a", HOST), 1],
  ["a pod that is already on the host network", [], pod("agent", "192.0.2.1", HOST), 0],
  ["a permission to spoof", [], { ...pod("web", "10.0.0.1"), metadata: { name: "web", ...SPOOFING } }, 2],
  ["an interface prefix", [], calico("FelixConfiguration", { interfacePrefix: "x" }), 2],
  ["automatic host endpoints", [], AUTOMATIC, 2],
  ["automatic host endpoints that are already enabled", [AUTOMATIC], AUTOMATIC, 0],
] as const)
  test(`diff --live exits with ${code} for ${title}`, async () => {
    const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: directory([...RUNNING, ...live]) };
    check(await runCli(["diff", "--live", "-f", directory([change])], "", env), code);
  });

test("a field that a converter starts to emit is incomplete until the comparison covers it", () => {
  const host = calico("HostEndpoint", { node: "n1", interfaceName: "eth0" });
  const others = [calico("IPPool", { cidr: "10.0.0.0/16" }), calico("GlobalNetworkSet", {}), node("n1", "192.0.2.1")];
  const { updates } = convertResources([pod("a", "10.0.0.1"), service(), host, ...others]);
  const changes = (next: readonly Update[]): string =>
    fieldChanges(
      { updates, resources: [], problems: [] },
      { updates: next, resources: [], problems: [] },
      { hasManifests: true, followsServices: true },
    ).join("\n");
  const extended = (value: object): object =>
    "spec" in value
      ? { ...value, spec: { ...(value.spec as object), added: 1, ports: [{ added: 1 }] } }
      : { ...value, added: 1 };
  const found = changes(
    updates.map((it) => (typeof it.value === "object" ? { ...it, value: extended(it.value) } : it) as Update),
  );
  for (const type of ["WorkloadEndpoint", "Service", "HostEndpoint", "IPPool", "NetworkSet", "Node"])
    assert.match(found, new RegExp(`a change to added of ${type} `));
  assert.match(found, /ports\.added of Service api/);
  const key = { type: "NewKind", name: "x" };
  assert.match(changes([...updates, { key, path: "/x", value: { on: true } } as unknown as Update]), /on of NewKind x/);
});

test("differsInEffect() ignores only what no converter reads", async () => {
  const read = async (items: readonly object[]) => {
    const { alternatives, resources } = await readRepository([directory(items)]);
    return [...alternatives, ...resources];
  };
  for (const [title, , before, after] of CASES)
    assert.equal(differsInEffect(await read(before), await read(after)), title !== "an image", title);
  const annotated = { ...service({ sessionAffinity: "ClientIP" }), metadata: { name: "api", labels: { chart: "2" } } };
  assert.equal(differsInEffect(await read([service(), workload("a")]), await read([workload("a"), annotated])), false);
});
