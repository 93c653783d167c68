import assert from "node:assert/strict";
import { test } from "node:test";
import type { PodResource, WorkloadEndpointResource, WorkloadEndpointSpec } from "@bulrush/model";
import type { PodSpec, PodStatus } from "@bulrush/model/testing";
import { convertResources } from "../store/convert-resources.ts";
import { toV3 } from "../testing/harness.ts";
import { convertPod, isFinishedPod, isVisiblePod } from "./pod.ts";

interface PodParts {
  readonly annotations?: Readonly<Record<string, string>>;
  readonly metadata?: object;
  readonly spec?: PodSpec;
  readonly status?: PodStatus;
}

const CNI = "cni.projectcalico.org/";
const QOS = "qos.projectcalico.org/";

function pod({ annotations = {}, metadata = {}, spec = {}, status = {} }: PodParts): PodResource {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web-1", namespace: "shop", annotations, ...metadata },
    spec: { nodeName: "node-1", serviceAccountName: "sa", ...spec },
    status,
  };
}

function specOf(parts: PodParts): WorkloadEndpointSpec {
  const { resource, issues } = toV3<WorkloadEndpointResource>(pod(parts));
  assert.ok(resource?.spec, JSON.stringify(issues));
  return resource.spec;
}

function labelsOf(parts: PodParts): ReadonlyMap<string, string> {
  const value = v1Of(parts);
  assert.ok(value);
  return value["labels"] as ReadonlyMap<string, string>;
}

/** Converts a pod to its v1 endpoint value. Returns undefined if the pod has no v1 endpoint. */
function v1Of(parts: PodParts): Record<string, unknown> | undefined {
  const update = convertResources([pod(parts)]).updates.find(({ key }) => key.type === "WorkloadEndpoint");
  return update?.value as Record<string, unknown> | undefined;
}

const DELETED = { deletionTimestamp: "2026-01-01T00:00:00Z" };

const ADDRESSES: readonly (readonly [what: string, parts: PodParts, want: readonly string[]])[] = [
  ["uses status.podIP", { status: { podIP: "192.168.0.1" } }, ["192.168.0.1/32"]],
  [
    "uses the podIPs annotation",
    { annotations: { [`${CNI}podIPs`]: "192.168.0.1/32,fd00:7::1/128" } },
    ["192.168.0.1/32", "fd00:7::1/128"],
  ],
  ["uses the podIP annotation", { annotations: { [`${CNI}podIP`]: "10.0.0.1/32" } }, ["10.0.0.1/32"]],
  ["uses the AWS pod-ips annotation", { annotations: { "vpc.amazonaws.com/pod-ips": "10.0.0.9" } }, ["10.0.0.9/32"]],
  [
    "prefers the status to the annotation",
    { annotations: { [`${CNI}podIP`]: "10.0.0.1/32" }, status: { podIP: "10.0.0.2" } },
    ["10.0.0.2/32"],
  ],
  [
    "prefers podIPs to podIP",
    { status: { podIP: "10.0.0.2", podIPs: [{ ip: "10.0.0.3" }, { ip: "fd00::3" }] } },
    ["10.0.0.3/32", "fd00::3/128"],
  ],
  [
    "drops the released address of a terminating pod",
    { annotations: { [`${CNI}podIP`]: "" }, metadata: DELETED, status: { podIP: "10.0.0.2" } },
    [],
  ],
  [
    "keeps the unreleased address of a terminating pod",
    { metadata: DELETED, status: { podIP: "10.0.0.2" } },
    ["10.0.0.2/32"],
  ],
  ["drops the address in phase Succeeded", { status: { podIP: "10.0.0.2", phase: "Succeeded" } }, []],
  ["drops the address in phase Failed", { status: { podIP: "10.0.0.2", phase: "Failed" } }, []],
  ["drops the address in phase Completed", { status: { podIP: "10.0.0.2", phase: "Completed" } }, []],
  ["keeps the address in phase Pending", { status: { podIP: "10.0.0.2", phase: "Pending" } }, ["10.0.0.2/32"]],
  ["keeps the address in phase Unknown", { status: { podIP: "10.0.0.2", phase: "Unknown" } }, ["10.0.0.2/32"]],
  ["returns no addresses for a pod that is only scheduled", {}, []],
];

for (const [description, parts, want] of ADDRESSES) {
  test(`convertPod() ${description}`, () => {
    assert.deepEqual(specOf(parts).ipNetworks, want);
    assert.equal(v1Of(parts) === undefined, isFinishedPod(pod(parts)));
  });
}

test("convertPod() uses an early address only until the status has one, and only if it is trusted", () => {
  const annotations = { "bulrush.io/pod-ips": "10.0.0.5,fd00::5" };
  const outcome = (parts: Parameters<typeof pod>[0], ignoreEarlyAddresses = false) => {
    const { metadata, spec } = convertPod(pod(parts), { ignoreEarlyAddresses }).resource ?? assert.fail("no endpoint");
    return [spec?.ipNetworks, metadata.annotations?.["bulrush.io/unconfirmed-addresses"]];
  };
  assert.deepEqual(outcome({ annotations }), [["10.0.0.5/32", "fd00::5/128"], "early"]);
  assert.deepEqual(outcome({ annotations, status: { podIP: "10.0.0.2" } }), [["10.0.0.2/32"], undefined]);
  assert.deepEqual(outcome({ annotations }, true), [[], "true"]);
});

test("convertPod() gives a mirror pod the UID under which the kubelet runs it", () => {
  const annotations = { "kubernetes.io/config.mirror": "static" };
  assert.equal(convertPod(pod({ annotations, metadata: { uid: "mirror" } })).resource?.metadata.uid, "static");
});

test("isVisiblePod() accepts scheduled pods without hostNetwork, in any phase", () => {
  assert.ok(isVisiblePod(pod({ status: { phase: "Failed" } })));
  assert.ok(!isVisiblePod(pod({ spec: { nodeName: "" } })));
  assert.ok(!isVisiblePod(pod({ spec: { hostNetwork: true } })));
});

test("isFinishedPod() ignores a blank address of a pod that is not being deleted", () => {
  assert.ok(!isFinishedPod(pod({ annotations: { [`${CNI}podIP`]: "" } })));
});

test("convertPod() populates the metadata and spec of the endpoint", () => {
  const { resource, issues } = convertPod(
    pod({
      annotations: { [`${CNI}containerID`]: "abc", "k8s.v1.cni.cncf.io/network-status": "[]", other: "x" },
      metadata: { uid: "u", labels: { app: "web" }, generateName: "web-" },
      status: { podIP: "10.0.0.1" },
    }),
  );
  assert.deepEqual(issues, []);
  assert.deepEqual(resource, {
    apiVersion: "projectcalico.org/v3",
    kind: "WorkloadEndpoint",
    metadata: {
      name: "node--1-k8s-web--1-eth0",
      namespace: "shop",
      generateName: "web-",
      uid: "u",
      labels: {
        app: "web",
        "projectcalico.org/namespace": "shop",
        "projectcalico.org/orchestrator": "k8s",
        "projectcalico.org/serviceaccount": "sa",
      },
      annotations: { "k8s.v1.cni.cncf.io/network-status": "[]" },
    },
    spec: {
      orchestrator: "k8s",
      node: "node-1",
      pod: "web-1",
      endpoint: "eth0",
      // The interface name ends with the first 11 hex digits of sha1("shop.web-1").
      interfaceName: "cali751425ce827",
      profiles: ["kns.shop", "ksa.shop.sa"],
      ipNetworks: ["10.0.0.1/32"],
      containerID: "abc",
      serviceAccountName: "sa",
    },
  });
});

const POD_IP: PodStatus = { podIP: "10.0.0.1" };

test("convertPod() keeps named ports and host ports, and v1 keeps only named ports", () => {
  const ports = [
    { containerPort: 1234 },
    { containerPort: 5000, hostPort: 5000 },
    { containerPort: 80, name: "http" },
    { containerPort: 0, name: "none" },
    { containerPort: 81, name: "odd", protocol: "ICMP" },
  ];
  const parts: PodParts = {
    status: POD_IP,
    spec: {
      containers: [{ ports: ports as never }],
      initContainers: [{ ports: [{ containerPort: 90, name: "init", protocol: "SCTP" }] }],
    },
  };
  assert.deepEqual(specOf(parts).ports, [
    { protocol: "TCP", port: 5000, hostPort: 5000 },
    { name: "http", protocol: "TCP", port: 80 },
    { name: "init", protocol: "SCTP", port: 90 },
  ]);
  assert.deepEqual(v1Of(parts)?.["ports"], [
    { name: "http", protocol: "tcp", port: 80 },
    { name: "init", protocol: "sctp", port: 90 },
  ]);
});

test("the floating IP annotation has no effect, even if it is malformed", () => {
  for (const text of ['["1.1.1.1"]', "1.1.1.1"])
    assert.deepEqual(v1Of({ annotations: { [`${CNI}floatingIPs`]: text }, status: POD_IP }), v1Of({ status: POD_IP }));
});

test("convertPod() masks the allowed source prefixes", () => {
  const parts: PodParts = { annotations: { [`${CNI}allowedSourcePrefixes`]: '["1.1.1.1/16"]' }, status: POD_IP };
  assert.deepEqual(specOf(parts).allowSpoofedSourcePrefixes, ["1.1.0.0/16"]);
});

for (const [description, parts] of [
  ["an empty source prefix", { annotations: { [`${CNI}allowedSourcePrefixes`]: '[""]' }, status: POD_IP }],
  ["an invalid source prefix", { annotations: { [`${CNI}allowedSourcePrefixes`]: '["garbage"]' }, status: POD_IP }],
  ["a subnet as the pod IP", { annotations: { [`${CNI}podIPs`]: "10.0.0.0/24" } }],
  ["one invalid address among several", { status: { podIPs: [{ ip: "10.0.0.1" }, { ip: "x" }] } }],
  ["an invalid pod IP", { status: { podIP: "10.0.0.300" } }],
  ["a pod name that ends with a dash", { metadata: { name: "web-" }, status: POD_IP }],
] as const) {
  test(`convertPod() rejects ${description}`, () => {
    const { resource, issues } = toV3<WorkloadEndpointResource>(pod(parts));
    assert.equal(resource, undefined);
    assert.equal(issues.length, 1);
    assert.equal(issues[0]?.severity, "error");
  });
}

test("a service account name of 63 characters becomes a label only in v1", () => {
  const serviceAccountName = "a".repeat(63);
  const parts: PodParts = { spec: { serviceAccountName }, status: POD_IP };
  const label = "projectcalico.org/serviceaccount";
  assert.equal(toV3<WorkloadEndpointResource>(pod(parts)).resource?.metadata.labels?.[label], undefined);
  assert.equal(labelsOf(parts).get(label), serviceAccountName);
});

test("isFinishedPod() treats a null deletion timestamp as absent", () => {
  const annotations = { [`${CNI}podIP`]: "" };
  assert.equal(isFinishedPod(pod({ annotations, metadata: { deletionTimestamp: null } })), false);
  assert.equal(isFinishedPod(pod({ annotations, metadata: DELETED })), true);
});

test("an endpoint keeps a port whose name is not a valid Kubernetes port name", () => {
  const containers = [
    {
      ports: [
        { name: "My_Port", containerPort: 80 },
        { name: "ok", containerPort: 81 },
      ],
    },
  ];
  assert.deepEqual(v1Of({ spec: { containers }, status: POD_IP })?.["ports"], [
    { name: "My_Port", protocol: "tcp", port: 80 },
    { name: "ok", protocol: "tcp", port: 81 },
  ]);
});

test("a pod cannot spoof namespace or service account labels", () => {
  const identity = {
    "projectcalico.org/namespace": "shop",
    "projectcalico.org/orchestrator": "k8s",
    "projectcalico.org/serviceaccount": "sa",
  };
  const forged = Object.fromEntries([...Object.keys(identity), "pcns.env", "pcsa.x"].map((name) => [name, "bank"]));
  const harmless = { app: "web", pcns: "a", "xpcsa.x": "b", "projectcalico.org/namespace2": "c" };
  const parts: PodParts = { metadata: { labels: { ...forged, ...harmless } }, status: POD_IP };
  assert.deepEqual(Object.fromEntries(labelsOf(parts)), { ...identity, ...harmless });
  const withoutAccount = labelsOf({ ...parts, spec: { serviceAccountName: "" } });
  assert.equal(withoutAccount.has("projectcalico.org/serviceaccount"), false);
});

const QOS_ROWS: readonly (readonly [annotations: Readonly<Record<string, string>>, control: string, want: unknown])[] =
  [
    [{ ingressBandwidth: "1" }, "ingressBandwidth", 1000],
    [{ egressBandwidth: "20P" }, "egressBandwidth", 1e15],
    [{ ingressBandwidth: "1k", ingressPeakrate: "5" }, "ingressPeakrate", 1010],
    [{ ingressBandwidth: "1M", ingressPeakrate: "1k" }, "ingressPeakrate", undefined],
    [{ egressBandwidth: "1k", egressPeakrate: "2k", egressMinburst: "8Gi" }, "egressMinburst", 1e8],
    [{ egressBandwidth: "1k", egressMinburst: "8Gi" }, "egressMinburst", undefined],
    [{ ingressBandwidth: "1M" }, "ingressBurst", 4 * 1024 ** 3],
    [{ ingressPacketRate: "0" }, "ingressPacketRate", 1],
    [{ ingressPacketRate: "60P" }, "ingressPacketRate", 10_000],
    [{ ingressPacketRate: "7" }, "ingressPacketBurst", 5],
    [{ ingressPacketBurst: "7" }, "ingressPacketBurst", undefined],
    [{ egressMaxConnections: "80P" }, "egressMaxConnections", 4_294_967_295],
    [{ dscp: "AF41" }, "dscp", 34],
    [{ dscp: "cs6" }, "dscp", 48],
    [{ dscp: "63" }, "dscp", 63],
    [{ dscp: "64" }, "dscp", undefined],
  ];

for (const [annotations, control, want] of QOS_ROWS) {
  test(`convertPod() reads QoS ${JSON.stringify(annotations)} as ${control} ${String(want)}`, () => {
    const prefixed = Object.fromEntries(Object.entries(annotations).map(([name, value]) => [QOS + name, value]));
    assert.equal(specOf({ annotations: prefixed, status: POD_IP }).qosControls?.[control], want);
  });
}

test("convertPod() prefers Calico's bandwidth annotation to the Kubernetes annotation", () => {
  const kubernetes = { "kubernetes.io/ingress-bandwidth": "10M" };
  const calico = { [`${QOS}ingressBandwidth`]: "20M" };
  assert.equal(specOf({ annotations: kubernetes }).qosControls?.["ingressBandwidth"], 1e7);
  assert.equal(specOf({ annotations: { ...kubernetes, ...calico } }).qosControls?.["ingressBandwidth"], 2e7);
});

test("convertPod() names the Kubernetes bandwidth annotation if that is the invalid one", () => {
  const metadata = { name: "p", annotations: { "kubernetes.io/ingress-bandwidth": "fast" } };
  const { issues } = convertPod({ apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: "n" } });
  assert.deepEqual(issues[0]?.path, ["metadata", "annotations", "kubernetes.io/ingress-bandwidth"]);
});

test("marks an address as unconfirmed only if it comes from an annotation", () => {
  const marker = "bulrush.io/unconfirmed-addresses";
  for (const name of [`${CNI}podIP`, `${CNI}podIPs`, "vpc.amazonaws.com/pod-ips"]) {
    const annotations = { [name]: "10.0.0.9", [marker]: "false" };
    assert.deepEqual(v1Of({ annotations })?.["annotations"], new Map([[marker, "true"]]));
    assert.equal(v1Of({ annotations, status: POD_IP })?.["annotations"], undefined);
  }
});

test("warns about a running pod whose host port is the agent's health port, and still converts it", () => {
  const issuesOf = (port: object, phase = "Running"): string => {
    const containers = [{ ports: [{ containerPort: 9099, ...port }] }];
    const { resource, issues } = convertPod(pod({ spec: { containers }, status: { phase } }));
    assert.ok(resource);
    return issues.map(({ severity, message }) => `${severity}: ${message}`).join();
  };
  assert.match(issuesOf({ hostPort: 9099 }), /^warning: With hostPort 9099/);
  assert.equal(issuesOf({ hostPort: 9099 }, "Succeeded"), "");
  assert.equal(issuesOf({ hostPort: 9099, protocol: "UDP" }), "");
  assert.equal(issuesOf({ hostPort: 9100 }), "");
});
