import assert from "node:assert/strict";
import { test } from "node:test";
import { type DatastoreKind, formatPath } from "@bulrush/model";
import type { Item } from "../../../api/driver.ts";
import { driverFixture, listAll } from "../testing/driver-fixture.ts";
import type { StoredObject } from "../testing/fake-objects.ts";

/**
 * An API object and its expected conversion. The converters have their own tests; these cases check that the driver
 * produces the same item from a list and from a watch.
 */
type Row = readonly [title: string, object: StoredObject, pick: (item: Item | undefined) => unknown, expected: unknown];

const CNI = "cni.projectcalico.org";

function pod(fields: {
  readonly annotations?: object;
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
}): StoredObject {
  const { annotations, metadata, spec, status } = fields;
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "p", namespace: "n", ...(annotations !== undefined && { annotations }), ...metadata },
    spec: { nodeName: "node-1", containers: [], ...spec },
    status: { phase: "Running", ...status },
  };
}

const specOf = (item: Item | undefined): Readonly<Record<string, unknown>> =>
  (item?.value?.spec ?? {}) as Readonly<Record<string, unknown>>;
const ips = (item: Item | undefined): unknown => specOf(item)["ipNetworks"];

const deleting = { deletionTimestamp: "2026-01-01T00:00:00Z" };

const PODS: readonly Row[] = [
  ["a pod with podIP", pod({ status: { podIP: "192.168.0.1" } }), ips, ["192.168.0.1/32"]],
  [
    "a pod with a podIPs annotation",
    pod({ annotations: { [`${CNI}/podIPs`]: "192.168.0.1/32,fd00:7::1/128" } }),
    ips,
    ["192.168.0.1/32", "fd00:7::1/128"],
  ],
  [
    "a pod whose status overrides its annotation",
    pod({ status: { podIP: "192.168.0.2" }, annotations: { [`${CNI}/podIP`]: "192.168.0.1/32" } }),
    ips,
    ["192.168.0.2/32"],
  ],
  [
    "a terminating pod with an empty annotation",
    pod({ status: { podIP: "192.168.0.2" }, annotations: { [`${CNI}/podIP`]: "" }, metadata: deleting }),
    ips,
    [],
  ],
  [
    "a terminating pod without an annotation",
    pod({ status: { podIP: "192.168.0.2" }, metadata: deleting }),
    ips,
    ["192.168.0.2/32"],
  ],
  ["a Succeeded pod", pod({ status: { phase: "Succeeded", podIP: "192.168.0.2" } }), ips, []],
  ["a Failed pod", pod({ status: { phase: "Failed", podIP: "192.168.0.2" } }), ips, []],
  ["a Pending pod with an IP", pod({ status: { phase: "Pending", podIP: "192.168.0.2" } }), ips, ["192.168.0.2/32"]],
  ["an Unknown pod with an IP", pod({ status: { phase: "Unknown", podIP: "192.168.0.2" } }), ips, ["192.168.0.2/32"]],
  ["a scheduled pod without an IP", pod({}), ips, []],
  ["a hostNetwork pod", pod({ spec: { hostNetwork: true } }), (item) => item, undefined],
  ["an unscheduled pod", pod({ spec: { nodeName: "" } }), (item) => item, undefined],
  [
    "a pod with a service account",
    pod({ metadata: { name: "cart-0", namespace: "default" }, spec: { serviceAccountName: "ci.runner" } }),
    (item) => [specOf(item)["interfaceName"], specOf(item)["profiles"]],
    ["cali05642a27821", ["kns.default", "ksa.default.ci.runner"]],
  ],
  [
    "a pod with invalid source prefixes",
    pod({ annotations: { [`${CNI}/allowedSourcePrefixes`]: '["garbage"]' } }),
    (item) => [item?.value, item?.issues?.[0]?.severity],
    [undefined, "error"],
  ],
];

function policy(spec: object): StoredObject {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "web.ingress", namespace: "n" },
    spec,
  };
}

const ORCHESTRATOR = "projectcalico.org/orchestrator == 'k8s'";

const POLICIES: readonly Row[] = [
  [
    "an empty selector",
    policy({ podSelector: {} }),
    (item) => [
      item?.name,
      specOf(item)["selector"],
      specOf(item)["types"],
      specOf(item)["tier"],
      specOf(item)["order"],
    ],
    ["web.ingress", ORCHESTRATOR, ["Ingress"], "default", 1000],
  ],
  [
    "an invalid ipBlock",
    policy({ podSelector: {}, ingress: [{ from: [{ ipBlock: { cidr: "/24" } }] }] }),
    (item) => [specOf(item)["ingress"], formatPath(item?.issues?.[0]?.path ?? [])],
    [[], "spec.ingress[0].from[0].ipBlock.cidr"],
  ],
  [
    "both policy types",
    policy({ podSelector: {}, policyTypes: ["Egress", "Ingress"] }),
    (item) => specOf(item)["types"],
    ["Ingress", "Egress"],
  ],
];

const CLUSTER_POLICIES: readonly Row[] = [
  [
    "an unknown tier and no deny rule",
    {
      apiVersion: "policy.networking.k8s.io/v1alpha2",
      kind: "ClusterNetworkPolicy",
      metadata: { name: "c" },
      spec: { tier: "bogus", priority: 1, subject: { namespaces: {} } },
    },
    (item) => [item?.name, (item?.value?.spec as { tier: string } | undefined)?.tier],
    ["c", "kube-baseline"],
  ],
];

const NODES: readonly Row[] = [
  [
    "a node with Calico annotations",
    {
      apiVersion: "v1",
      kind: "Node",
      metadata: {
        name: "node-1",
        labels: { zone: "a" },
        annotations: { "projectcalico.org/IPv4Address": "10.0.0.1/24", "projectcalico.org/labels": '{"rack":"r"}' },
      },
      spec: { podCIDR: "10.1.2.0/24" },
    },
    (item) => [(specOf(item)["bgp"] as { readonly ipv4Address?: unknown }).ipv4Address, item?.value?.metadata.labels],
    ["10.0.0.1/24", { rack: "r", zone: "a" }],
  ],
];

const ALL: readonly (readonly [kind: DatastoreKind, rows: readonly Row[]])[] = [
  ["WorkloadEndpoint", PODS],
  ["KubernetesNetworkPolicy", POLICIES],
  ["KubernetesClusterNetworkPolicy", CLUSTER_POLICIES],
  ["Node", NODES],
];

for (const [kind, rows] of ALL) {
  for (const [title, object, pick, expected] of rows) {
    test(`list and watch produce the same ${kind} for ${title}`, async (t) => {
      const { server, driver } = await driverFixture(t);
      const { signal } = new AbortController();
      const stream = await driver.watch({ kind, revision: String(server.objects.revision), signal });
      server.put(object);
      const [event] = (await stream.next()) ?? [];
      const watched = event?.type === "added" ? event.item : undefined;
      const [listed] = (await listAll(driver, kind)).items;
      assert.deepEqual(pick(listed), expected);
      assert.deepEqual(watched, listed);
    });
  }
}

test("with usePodCIDR a node's tunnel address comes from its pod CIDR", async (t) => {
  const { server, driver } = await driverFixture(t, { usePodCIDR: true });
  server.put({ apiVersion: "v1", kind: "Node", metadata: { name: "n" }, spec: { podCIDR: "10.1.2.0/24" } });
  const [item] = (await listAll(driver, "Node")).items;
  assert.deepEqual(specOf(item)["bgp"], { ipv4IPIPTunnelAddr: "10.1.2.1" });
});

test("interface names use the first of several configured prefixes", async (t) => {
  const { server, driver } = await driverFixture(t, { interfacePrefix: "eni,tap,lxc" });
  server.put(pod({ metadata: { name: "search-2", namespace: "shop" } }));
  const [item] = (await listAll(driver, "WorkloadEndpoint")).items;
  assert.equal(specOf(item)["interfaceName"], "eni07f0b75eb78");
});
