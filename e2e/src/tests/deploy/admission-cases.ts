/**
 * Writes that the shipped admission policies must admit or refuse. `scripts/admission-policies.test.ts` evaluates them
 * with a CEL library, and `admission-cases.test.ts` sends the same writes to a real API server.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { REPOSITORY } from "../../harness/paths.ts";

/** An RBAC rule. Without `namespace`, it applies in the whole cluster. */
export interface Grant {
  readonly group: string;
  readonly resource: string;
  readonly verb?: string;
  readonly name?: string;
  readonly namespace?: string;
}

export interface User {
  readonly username: string;
  readonly groups?: readonly string[];
  /** The node that the user's token is bound to. */
  readonly node?: string;
  readonly grants: readonly Grant[];
}

/** A creation of `object`, or else a JSON merge patch or a deletion of it. */
export interface Write {
  readonly operation: "CREATE" | "UPDATE" | "DELETE";
  readonly object: KubeObject;
  readonly patch?: object;
  readonly subresource?: "status" | "binding" | "scale";
}

/** Without `refusal`, the write must be admitted. */
type Case = readonly [user: User, write: Write, refusal?: RegExp];

export const NODE_NAME_KEY = "authentication.kubernetes.io/node-name";
export const NAMESPACES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  guest: {},
  edge: { "bulrush.io/address-requests": "allowed", "bulrush.io/mirror-pods": "allowed" },
  almost: { "bulrush.io/address-requests": "allowed-soon", "bulrush.io/mirror-pods": "allowed-soon" },
};

const read = (path: string): string => readFileSync(join(REPOSITORY, "deploy", path), "utf8");

/** Returns the objects of the plain manifests whose kind matches, except the long policies for unknown fields. */
export function shippedObjects(kind: RegExp): KubeObject[] {
  return ["bulrush.yaml", "admission.yaml"]
    .flatMap((file) => read(`manifests/${file}`).split(/^---$/m))
    .filter((text) => kind.test(/^kind: (\w+)/m.exec(text)?.[1] ?? "") && !text.includes("admission/fields.yaml"))
    .map((text) => parse(text) as KubeObject);
}

/** Returns a policy of the chart with its binding. Its spec must have no template actions, because Helm does not run. */
function optionalPolicy(file: string, name: string): KubeObject[] {
  const template = read(`helm/bulrush/templates/admission/${file}`);
  const [, text] = new RegExp(`"${name}"\\) \\}\\}([^]*?)\\{\\{- end`).exec(template) ?? [];
  assert.ok(text !== undefined && !text.includes("{{"), `Cannot read ${name} from the chart`);
  const header = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name } };
  return [
    { ...header, kind: "ValidatingAdmissionPolicy", ...(parse(text) as object) },
    { ...header, kind: "ValidatingAdmissionPolicyBinding", spec: { policyName: name, validationActions: ["Deny"] } },
  ];
}

/** Returns the policies of {@link shippedObjects}, of BGP mode and of the hardened profile, each with its binding. */
export function shippedPolicies(): KubeObject[] {
  return [
    ...shippedObjects(/^ValidatingAdmissionPolicy/),
    ...optionalPolicy("bgp.yaml", "bulrush-bgp-role"),
    ...optionalPolicy("mirror-pods.yaml", "bulrush-mirror-consent"),
  ];
}

const CALICO = "projectcalico.org";
const GROUPS = [CALICO, `crd.${CALICO}`] as const;
const versionOf = (group: string): string => `${group}/${group === CALICO ? "v3" : "v1"}`;

const create = (object: KubeObject): Write => ({ operation: "CREATE", object });
const remove = (object: KubeObject): Write => ({ operation: "DELETE", object });
const patch = (object: KubeObject, change: object): Write => ({ operation: "UPDATE", object, patch: change });
const patchStatus = (object: KubeObject, change: object): Write => ({
  ...patch(object, change),
  subresource: "status",
});
const annotate = (key: string, value: string | null): object => ({ metadata: { annotations: { [key]: value } } });

const everythingIn = (namespace: string): Grant => ({ group: "*", resource: "*", namespace });
const tenant = (username: string, ...grants: Grant[]): User => ({
  username,
  grants: [...Object.keys(NAMESPACES).map(everythingIn), ...grants],
});
const TENANT = tenant("tenant");
const NODE_GRANTS = ["nodes", "nodes/status", "pods/status"].map((resource) => ({ group: "", resource }));
const UNBOUND_AGENT: User = {
  username: "system:serviceaccount:kube-system:bulrush-agent",
  grants: [
    ...NODE_GRANTS,
    ...GROUPS.flatMap((group) =>
      ["ipamblocks", "ipamhandles", "blockaffinities"].map((resource) => ({ group, resource })),
    ),
  ],
};
const AGENT: User = { ...UNBOUND_AGENT, node: "n1" };

function pod(annotations: object = {}, namespace = "guest", nodeName = "n1"): KubeObject {
  const spec = { nodeName, containers: [{ name: "c", image: "none" }] };
  return { apiVersion: "v1", kind: "Pod", metadata: { name: "p", namespace, labels: { a: "b" }, annotations }, spec };
}

const node = (name: string, annotations: object = { note: "a" }): KubeObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, labels: { a: "b" }, annotations },
  spec: {},
  status: {},
});

const CNI = "cni.projectcalico.org/";
const EARLY = "bulrush.io/pod-ips";
const POD_IP = { status: { podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }] } };
/** It may patch all pods, as a CNI plugin may, but it creates them from a tenant's template. */
const CONTROLLER: User = { username: "controller", grants: [{ group: "", resource: "pods" }] };

export const POD_ADDRESS_CASES: readonly Case[] = [
  ...[`${CNI}podIP`, `${CNI}podIPs`, `${CNI}containerID`, "vpc.amazonaws.com/pod-ips"].flatMap((key): Case[] => [
    [
      TENANT,
      create(pod({ [key]: "10.0.0.1" })),
      new RegExp(`Only the CNI plugin .* Remove ${key} from .*--profile=general`),
    ],
    [TENANT, create(pod({ [key]: "10.0.0.1" }, "edge")), /Only the CNI plugin/],
    [CONTROLLER, create(pod({ [key]: "10.0.0.1" })), /Only the CNI plugin/],
    [TENANT, patch(pod(), annotate(key, "10.0.0.1")), /Only the CNI plugin/],
    [TENANT, patchStatus(pod({ [key]: "10.0.0.1" }), annotate(key, "10.0.0.10")), /Only the CNI plugin/],
    [TENANT, patch(pod({ [key]: "10.0.0.1" }), annotate(key, null)), /Only the CNI plugin .* Keep its/],
    [TENANT, patch(pod({ [key]: "10.0.0.1" }), annotate(`${key}2`, "10.0.0.1"))],
    [CONTROLLER, patch(pod(), annotate(key, "10.0.0.1"))],
  ]),
  ...["floatingIPs", "allowedSourcePrefixes", "ipAddrsNoIpam"].flatMap((name) =>
    Object.keys(NAMESPACES).map((namespace): Case => {
      const write = create(pod({ [CNI + name]: '["10.0.0.1"]' }, namespace));
      return namespace === "edge" ? [TENANT, write] : [TENANT, write, /requires the Namespace label/];
    }),
  ),
  [TENANT, create(pod({ [EARLY]: "10.0.0.1" })), /Only the Bulrush agent .* Remove it .*--profile=general/],
  [
    { ...tenant("system:serviceaccount:guest:bulrush-agent"), node: "n1" },
    patchStatus(pod(), annotate(EARLY, "10.0.0.1")),
    /Only the Bulrush agent/,
  ],
  [TENANT, patchStatus(pod(), POD_IP), /Only the kubelet/],
  [{ ...TENANT, groups: ["system:nodes2"] }, patchStatus(pod(), POD_IP), /Only the kubelet/],
  [{ ...TENANT, groups: ["system:nodes"] }, patchStatus(pod(), POD_IP)],
];

export const TIER_CASES: readonly Case[] = GROUPS.flatMap((group) =>
  (
    [
      ["NetworkPolicy", "networkpolicies", "guest"],
      ["StagedNetworkPolicy", "stagednetworkpolicies", "guest"],
      ["GlobalNetworkPolicy", "globalnetworkpolicies", undefined],
      ["StagedGlobalNetworkPolicy", "stagedglobalnetworkpolicies", undefined],
    ] as const
  ).flatMap(([kind, plural, namespace]): Case[] => {
    const metadata = { name: "p", ...(namespace && { namespace }) };
    const policy = (tier: string): KubeObject => ({ apiVersion: versionOf(group), kind, metadata, spec: { tier } });
    const user = (name: string, ...grants: Grant[]): User => ({
      username: `${name}-${plural}.${group}`,
      grants: [{ group, resource: plural }, ...grants],
    });
    const visible = { group: CALICO, resource: "tiers", verb: "get" };
    const granted = { group: CALICO, resource: `tier.${plural}`, name: "team.*", ...(namespace && { namespace }) };
    const team = user("team", visible, granted);
    const owner = user("owner", { group, resource: "tiers", verb: "update", name: "team" });
    const refusal = /Tier \S+ requires/;
    return [
      [user("nobody"), create(policy("default"))],
      [user("nobody"), create(policy("default2")), refusal],
      [team, create(policy("team"))],
      [team, remove(policy("team"))],
      [team, create(policy("team2")), refusal],
      [team, remove(policy("team2")), refusal],
      ...[team, owner].flatMap((writer): Case[] => [
        [writer, patch(policy("team"), { spec: { tier: "team2" } }), refusal],
        [writer, patch(policy("team2"), { spec: { tier: "team" } }), refusal],
      ]),
      [user("blind", granted), create(policy("team")), refusal],
      [user("elsewhere", visible, { ...granted, namespace: "edge" }), create(policy("team")), refusal],
      [user("creator", visible, { ...granted, verb: "create" }), remove(policy("team")), refusal],
      [owner, create(policy("team"))],
    ];
  }),
);

const KEY = annotate(`${CALICO}/WireguardPublicKey`, "key");

function ipamCases(group: string): Case[] {
  const record = (kind: string, name: string, spec: object): KubeObject => ({
    apiVersion: versionOf(group),
    kind,
    metadata: { name },
    spec,
  });
  const tunnel = (name: string): object => ({
    handle_id: `vxlan-tunnel-addr-${name}`,
    secondary: { node: name, type: "vxlanTunnelAddress" },
  });
  /** The lists of a block of two addresses, the first of which may be allocated. */
  const allocated = (entry?: object): object =>
    entry
      ? { allocations: [0, null], unallocated: [1], attributes: [entry] }
      : { allocations: [null, null], unallocated: [0, 1], attributes: [] };
  const block = (name: string, entry?: object): KubeObject =>
    record("IPAMBlock", "10-0-0-0-31", { cidr: "10.0.0.0/31", affinity: `host:${name}`, ...allocated(entry) });
  const handle = (name: string): KubeObject =>
    record("IPAMHandle", `vxlan-tunnel-addr-${name}`, { handleID: `vxlan-tunnel-addr-${name}`, block: {} });
  const affinity = (name: string): KubeObject =>
    record("BlockAffinity", `${name}-10-0-0-0-31`, {
      node: name,
      cidr: "10.0.0.0/31",
      state: "confirmed",
      deleted: group === CALICO ? false : "false",
    });
  return [
    ...[block, handle, affinity].flatMap((make): Case[] => [
      [AGENT, create(make("n1"))],
      [AGENT, create(make("n10")), /its own node/],
    ]),
    [AGENT, remove(handle("n10")), /its own node/],
    [AGENT, remove(affinity("n10")), /its own node/],
    [AGENT, remove(block("n10")), /has an affinity/],
    [AGENT, patch(block("n10"), { spec: allocated(tunnel("n1")) })],
    [AGENT, patch(block("n1"), { spec: allocated(tunnel("n10")) }), /only to assign or release/],
    [AGENT, patch(block("n1", tunnel("n10")), { spec: allocated(tunnel("n1")) }), /has another owner/],
    [AGENT, patch(block("n10"), { spec: { affinity: "host:n1" } }), /only to assign or release/],
    [AGENT, patch(block("n1"), { metadata: { labels: { a: "b" } } }), /metadata of an IPAM record/],
  ];
}

export const AGENT_CASES: readonly Case[] = [
  [AGENT, patchStatus(node("n1"), KEY)],
  ...["n10", "n"].map((name): Case => [AGENT, patchStatus(node(name), KEY), /token is bound to/]),
  [UNBOUND_AGENT, patchStatus(node("n1"), KEY), /token is bound to/],
  ...[
    { metadata: { labels: { a: "c" } } },
    annotate("note", null),
    annotate(`${CALICO}/WireguardPublicKey2`, "key"),
  ].map((change): Case => [AGENT, patchStatus(node("n1"), change), /only the annotations/]),
  [AGENT, patchStatus(node("n1"), { status: { conditions: [{ type: "NetworkUnavailable", status: "False" }] } })],
  ...[
    { conditions: [{ type: "Ready", status: "True" }] },
    { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] },
  ].map((status): Case => [AGENT, patchStatus(node("n1"), { status }), /only the condition/]),
  [AGENT, patchStatus(pod(), annotate(EARLY, "10.0.0.1,fd00::1"))],
  [AGENT, patchStatus(pod({}, "guest", "n10"), annotate(EARLY, "10.0.0.1")), /token is bound to/],
  [UNBOUND_AGENT, patchStatus(pod(), annotate(EARLY, "10.0.0.1")), /token is bound to/],
  [AGENT, patchStatus(pod(), annotate(EARLY, "10.0.0.0/8")), /one or two IP addresses/],
  ...[{ metadata: { labels: { a: "c" } } }, annotate(`${EARLY}2`, "x"), { status: { phase: "Failed" } }].map(
    (change): Case => [AGENT, patchStatus(pod(), change), /only the annotation/],
  ),
  ...GROUPS.flatMap(ipamCases),
];

const STARTUP = { key: "startup-taint.cluster-autoscaler.kubernetes.io/bulrush", effect: "NoSchedule" };
const NEAR_MISS = { ...STARTUP, key: `${STARTUP.key}2` };
const DEDICATED = { key: "dedicated", value: "a", effect: "NoSchedule" };
const tainted = (name: string, taints: object[] = [DEDICATED, STARTUP, NEAR_MISS]): KubeObject => ({
  ...node(name),
  spec: { taints },
});
const UNTAINT = { spec: { taints: [DEDICATED, NEAR_MISS] } };

const ADDED = { ...STARTUP, value: "added-by-typha" };
const KARPENTER = { ...ADDED, key: "readiness.k8s.io/bulrush" };
const TYPHA_ON_NODES: User = {
  username: "system:serviceaccount:any:bulrush-typha",
  grants: [{ group: "", resource: "nodes" }],
};
const ONLY_ADDED = /only by removing the startup taint that Typha added/;

export const STARTUP_TAINT_CASES: readonly Case[] = [
  [AGENT, patch(tainted("n1", [DEDICATED, KARPENTER, NEAR_MISS]), UNTAINT)],
  [TYPHA_ON_NODES, patch(tainted("n1", [DEDICATED, ADDED, KARPENTER, NEAR_MISS]), UNTAINT)],
  [TYPHA_ON_NODES, patch(tainted("n1"), UNTAINT), ONLY_ADDED],
  [TYPHA_ON_NODES, patch(tainted("n1", [{ ...ADDED, key: NEAR_MISS.key }]), { spec: { taints: null } }), ONLY_ADDED],
  [TYPHA_ON_NODES, patch(node("n1"), { spec: { taints: [ADDED] } }), ONLY_ADDED],
  ...[
    { spec: { taints: null } },
    { spec: { ...UNTAINT.spec, unschedulable: true } },
    { ...UNTAINT, metadata: { labels: { a: "c" } } },
  ].map((change): Case => [TYPHA_ON_NODES, patch(tainted("n1", [DEDICATED, ADDED, NEAR_MISS]), change), ONLY_ADDED]),
  [AGENT, patch(tainted("n1"), UNTAINT)],
  [AGENT, patch(tainted("n1", [STARTUP, { ...STARTUP, value: "a", effect: "NoExecute" }]), { spec: { taints: null } })],
  [AGENT, patch(tainted("n10"), UNTAINT), /token is bound to/],
  [UNBOUND_AGENT, patch(tainted("n1"), UNTAINT), /token is bound to/],
  [
    { ...AGENT, username: "system:serviceaccount:moved:bulrush-agent" },
    patch(tainted("n10"), UNTAINT),
    /token is bound to/,
  ],
  [AGENT, patch(node("n1"), { spec: { taints: [STARTUP] } }), /only by removing the startup taint/],
  ...[
    { taints: null },
    { taints: [DEDICATED] },
    { taints: [DEDICATED, STARTUP] },
    { taints: [NEAR_MISS, DEDICATED] },
    { taints: [{ ...DEDICATED, value: "b" }, NEAR_MISS] },
    { taints: [DEDICATED, NEAR_MISS, { ...DEDICATED, effect: "NoExecute" }] },
    { taints: [DEDICATED, { ...STARTUP, effect: "NoExecute" }, NEAR_MISS] },
    { ...UNTAINT.spec, unschedulable: true },
    { ...UNTAINT.spec, providerID: "cloud://other" },
    { ...UNTAINT.spec, podCIDR: "192.0.2.0/24", podCIDRs: ["192.0.2.0/24"] },
  ].map((spec): Case => [AGENT, patch(tainted("n1"), { spec }), /only by removing the startup taint/]),
  ...[
    KEY,
    { metadata: { labels: { a: "c" } } },
    { metadata: { finalizers: ["example.com/keep"] } },
    { metadata: { ownerReferences: [{ apiVersion: "v1", kind: "Namespace", name: "gone", uid: "1" }] } },
  ].map((change): Case => [AGENT, patch(tainted("n1"), { ...UNTAINT, ...change }), /only the annotations/]),
];

const KUBELET: User = { username: "system:node:n1", grants: NODE_GRANTS };

const BGP_ANNOTATION_CASES = ["RouteReflectorClusterID", "ASNumber", "labels"].flatMap((name): Case[] => {
  const key = `${CALICO}/${name}`;
  const refusal = /may not change its own annotations/;
  return [
    [KUBELET, create(node("n1", { [key]: "1" })), refusal],
    [KUBELET, patch(node("n1"), annotate(key, "1")), refusal],
    [KUBELET, patchStatus(node("n1", { [key]: "1" }), annotate(key, "10")), refusal],
    [KUBELET, patch(node("n1", { [key]: "1" }), annotate(key, null)), refusal],
    [AGENT, patchStatus(node("n1"), annotate(key, "1")), /only the annotations/],
    [KUBELET, patch(node("n1", { [key]: "1" }), annotate(`${key}2`, "1"))],
    [{ ...KUBELET, username: "system:node-admin" }, patch(node("n1"), annotate(key, "1"))],
  ];
});

const POD_CIDR = { spec: { podCIDR: "192.0.2.0/24", podCIDRs: ["192.0.2.0/24"] } };

export const BGP_ROLE_CASES: readonly Case[] = [
  ...BGP_ANNOTATION_CASES,
  [KUBELET, create({ ...node("n1"), ...POD_CIDR }), /may not choose its own pod CIDRs/],
  [KUBELET, patch(node("n1"), POD_CIDR), /may not choose its own pod CIDRs/],
  [KUBELET, create(node("n1"))],
  [KUBELET, patchStatus({ ...node("n1"), ...POD_CIDR }, annotate("note", "b"))],
  [{ ...KUBELET, username: "system:node-admin" }, patch(node("n1"), POD_CIDR)],
];

/** A kubelet outside the group system:nodes, so that NodeRestriction cannot refuse a write in a policy's place. */
const POD_KUBELET: User = {
  username: "system:node:n2",
  grants: ["pods", "pods/status"].map((resource) => ({ group: "", resource })),
};

function mirrorPod(labels?: object, namespace = "guest", hostNetwork = true): KubeObject {
  const { metadata, spec, ...header } = pod({ "kubernetes.io/config.mirror": "hash" }, namespace, "n2");
  return { ...header, metadata: { ...metadata, labels }, spec: { ...(spec as object), hostNetwork } };
}

export const MIRROR_POD_CASES: readonly Case[] = [
  ...[
    ...["calico-typha", "bulrush-manager", "bulrush-agent"].map((name) => ({ "k8s-app": name })),
    { "app.kubernetes.io/name": "bulrush" },
  ].flatMap((labels): Case[] => [
    [POD_KUBELET, create(mirrorPod(labels)), /labels of Bulrush/],
    [POD_KUBELET, patch(mirrorPod(), { metadata: { labels } }), /labels of Bulrush/],
    [POD_KUBELET, patchStatus(mirrorPod(), { metadata: { labels } }), /labels of Bulrush/],
    [POD_KUBELET, patchStatus(pod(), { metadata: { labels } }), /labels of Bulrush/],
    // Bulrush's real pods are created, and get their status.
    [CONTROLLER, create({ ...pod(), metadata: { ...pod().metadata, labels } })],
    [POD_KUBELET, patchStatus({ ...pod(), metadata: { ...pod().metadata, labels } }, { status: { phase: "Running" } })],
  ]),
  ...[
    undefined,
    { component: "etcd", tier: "control-plane" },
    { "k8s-app": "calico-typha2" },
    { "k8s-app": "my-bulrush-manager", "app.kubernetes.io/name": "bulrush2" },
  ].flatMap((labels): Case[] => [
    [POD_KUBELET, create(mirrorPod(labels))],
    [POD_KUBELET, patchStatus(mirrorPod(labels), { status: { phase: "Running" } })],
  ]),
  [POD_KUBELET, create(mirrorPod({}, "guest", false)), /requires the Namespace label bulrush.io.mirror-pods/],
  [POD_KUBELET, create(mirrorPod({}, "almost", false)), /requires the Namespace label bulrush.io.mirror-pods/],
  [POD_KUBELET, create(mirrorPod({}, "edge", false))],
];

function podWithPort(port: object, list = "containers", hostNetwork = false): KubeObject {
  const { spec, ...header } = pod();
  const containers = [{ name: "p", image: "none", ports: [{ containerPort: 9087, ...port }] }];
  return { ...header, spec: { ...(spec as object), [list]: containers, hostNetwork } };
}

export const HOST_PORT_CASES: readonly Case[] = [
  ...[5473, 5474, 5475, 5476, 9086, 9087, 9097, 9098, 9099].map(
    (hostPort): Case => [TENANT, create(podWithPort({ hostPort })), /Choose another hostPort/],
  ),
  ...["127.0.0.1", "::", "192.0.2.1"].map(
    (hostIP): Case => [TENANT, create(podWithPort({ hostPort: 9099, hostIP })), /Choose another hostPort/],
  ),
  [TENANT, create(podWithPort({ hostPort: 9087 }, "initContainers")), /Choose another hostPort/],
  [TENANT, create(podWithPort({}))],
  [TENANT, create(podWithPort({ hostPort: 9100 }))],
  // Typha's metrics port is also Alertmanager's.
  [TENANT, create(podWithPort({ hostPort: 9093 }))],
  [TENANT, create(podWithPort({ hostPort: 9087, protocol: "UDP" }))],
  [TENANT, create(podWithPort({ hostPort: 9087 }, "containers", true))],
];

const EVENT_WRITER: User = {
  username: "system:serviceaccount:guest:bulrush-manager",
  grants: [{ group: "", resource: "events" }],
};

function event(name: string, apiVersion: string, kind: string): KubeObject {
  const involvedObject = { apiVersion, kind, namespace: "guest", name: "p" };
  return { apiVersion: "v1", kind: "Event", metadata: { name, namespace: "guest" }, involvedObject };
}

export const EVENT_CASES: readonly Case[] = [
  ...[...GROUPS.map(versionOf), "networking.k8s.io/v1"].map(
    (apiVersion): Case => [EVENT_WRITER, create(event("bulrush.1", apiVersion, "NetworkPolicy"))],
  ),
  [EVENT_WRITER, patch(event("bulrush.1", versionOf(CALICO), "GlobalNetworkPolicy"), { message: "a" })],
  [EVENT_WRITER, patch(event("bulrush1", versionOf(CALICO), "NetworkPolicy"), { message: "a" }), /its own Events/],
  [EVENT_WRITER, create(event("bulrush.1", "v1", "Pod")), /its own Events/],
  [EVENT_WRITER, create(event("bulrush.1", "cilium.io/v2", "CiliumNetworkPolicy")), /its own Events/],
  [{ ...EVENT_WRITER, username: `${EVENT_WRITER.username}2` }, create(event("a", "v1", "Pod"))],
];

const [DEADLINE, PREVIOUS] = ["bulrush.io/confirm-by", "bulrush.io/previous-spec"];
const CREATION = { [DEADLINE]: "2020-01-01T00:00:00Z" };
const EDIT = { ...CREATION, [PREVIOUS]: "{}" };
const POLICY_GRANTS = ["networking.k8s.io", "policy.networking.k8s.io", ...GROUPS].flatMap((group) =>
  ["networkpolicies", "globalnetworkpolicies", "clusternetworkpolicies"].map((resource) => ({ group, resource })),
);

/** For each kind that can have a deadline: a function that adds annotations to a policy, and a change of its spec. */
const POLICY_KINDS = (
  [
    ["networking.k8s.io/v1", "NetworkPolicy", { podSelector: {} }, { ingress: [{}] }],
    [
      "policy.networking.k8s.io/v1alpha2",
      "ClusterNetworkPolicy",
      { tier: "Admin", priority: 1, subject: { namespaces: {} } },
      { priority: 2 },
    ],
    ...GROUPS.flatMap((group) =>
      ["NetworkPolicy", "GlobalNetworkPolicy"].map((kind) => [versionOf(group), kind, {}, { order: 2 }] as const),
    ),
  ] as const
).map(([apiVersion, kind, spec, change]) => {
  const metadata = { name: "p", ...(kind === "NetworkPolicy" && { namespace: "guest" }) };
  const policy = (annotations: object): KubeObject => ({
    apiVersion,
    kind,
    metadata: { ...metadata, annotations },
    spec,
  });
  return { policy, edit: { spec: change }, isNamespaced: kind === "NetworkPolicy" };
});

export const DEADLINE_CASES: readonly Case[] = POLICY_KINDS.flatMap(({ policy, edit, isNamespaced }): Case[] => {
  const privilege = { group: "bulrush.io", resource: "deadlines", verb: "set" };
  const author: User = { username: "author", grants: [...POLICY_GRANTS, { ...privilege, verb: "get" }] };
  const privileged = (namespace?: string): User => ({
    username: `privileged-${namespace}`,
    grants: [...POLICY_GRANTS, { ...privilege, ...(namespace && { namespace }) }],
  });
  const refusal = /ClusterRole bulrush-deadlines/;
  const nested = (key: string): object => ({ [`${CALICO}/metadata`]: JSON.stringify({ annotations: { [key]: "x" } }) });
  const privilegedWrites = [
    create(policy(CREATION)),
    patch(policy({}), annotate(PREVIOUS, "{}")),
    patch(policy({ [PREVIOUS]: "{}" }), annotate(DEADLINE, "2100-01-01T00:00:00Z")),
    patch(policy(EDIT), annotate(DEADLINE, "2020-01-01T00:00:01Z")),
    patch(policy(EDIT), annotate(PREVIOUS, "{ }")),
    patch(policy(EDIT), annotate(PREVIOUS, null)),
  ];
  return [
    ...privilegedWrites.map((write): Case => [author, write, refusal]),
    [privileged(), create(policy(EDIT))],
    [privileged("edge"), create(policy(EDIT)), refusal],
    isNamespaced ? [privileged("guest"), create(policy(EDIT))] : [privileged("guest"), create(policy(EDIT)), refusal],
    [author, create(policy({ [`${DEADLINE}2`]: "x", ...nested(`${DEADLINE}2`) }))],
    [author, create(policy(nested(DEADLINE))), /has no effect/],
    [author, patch(policy(EDIT), { metadata: { annotations: { [DEADLINE]: null, [PREVIOUS]: null } } })],
    [author, patch(policy(EDIT), annotate(DEADLINE, null))],
    [author, patch(policy(EDIT), edit)],
  ];
});

/** Cases that the admission policies decide alone. `restore.test.ts` adds the webhook, which checks the time and the spec. */
export const MANAGER_CASES: readonly Case[] = POLICY_KINDS.flatMap(({ policy, edit }): Case[] => {
  const tiers = ["tiers", "tier.networkpolicies", "tier.globalnetworkpolicies"];
  const unbound: User = {
    username: "system:serviceaccount:moved:bulrush-manager",
    grants: [...POLICY_GRANTS, ...tiers.map((resource) => ({ group: CALICO, resource }))],
  };
  const manager: User = {
    username: "system:serviceaccount:kube-system:bulrush-manager",
    grants: [...unbound.grants, { group: "bulrush.io", resource: "deadlines", verb: "restore" }],
  };
  const { apiVersion } = policy({});
  const status = patch(policy({}), annotate("bulrush.io/status", "x"));
  return [
    [manager, patch(policy(EDIT), edit)],
    [manager, remove(policy(CREATION))],
    ...[patch(policy(EDIT), edit), remove(policy(CREATION))].map((write): Case => [unbound, write, /bulrush-restore/]),
    ...[
      patch(policy({ [PREVIOUS]: "{}" }), edit),
      patch(policy(CREATION), edit),
      patch(policy(CREATION), annotate(DEADLINE, null)),
      remove(policy({})),
      remove(policy(EDIT)),
    ].map((write): Case => [manager, write, /may only restore/]),
    [manager, patch(policy(EDIT), annotate(DEADLINE, "2100-01-01T00:00:00Z")), /bulrush-deadlines/],
    ...[{ metadata: { labels: { a: "b" } } }, annotate(`${CALICO}/metadata`, "{}")].map(
      (change): Case => [manager, patch(policy(EDIT), { ...edit, ...change }), /may change only/],
    ),
    apiVersion.startsWith("networking") ? [unbound, status] : [manager, status, /may change only/],
    ...(apiVersion.includes(CALICO)
      ? [[manager, patch(policy(EDIT), { spec: { tier: "default2" } }), /another tier/] as const]
      : []),
  ];
});

function scaleAs(account: string, replicas: number | null): readonly [User, Write] {
  const labels = { app: "typha" };
  const template = { metadata: { labels }, spec: { containers: [{ name: "typha", image: "typha" }] } };
  const deployment = {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "calico-typha", namespace: "guest" },
    spec: { replicas: 2, selector: { matchLabels: labels }, template },
  };
  const user = {
    username: `system:serviceaccount:guest:${account}`,
    grants: [{ group: "apps", resource: "deployments/scale" }],
  };
  return [user, { ...patch(deployment, { spec: { replicas } }), subresource: "scale" }];
}

export const SCALE_CASES: readonly Case[] = [
  ...[0, null, 201].map((replicas): Case => [...scaleAs("bulrush-typha", replicas), /may not scale itself/]),
  scaleAs("bulrush-typha", 1),
  scaleAs("bulrush-typha", 200),
  scaleAs("bulrush-typha2", 0),
];

/** Tries each case. `attempt` returns the message of a refusal, or undefined if the write is admitted. */
export async function checkCases(
  cases: readonly Case[],
  attempt: (user: User, write: Write) => string | undefined | Promise<string | undefined>,
): Promise<void> {
  for (const [user, write, refusal] of cases) {
    const message = await attempt(user, write);
    const description = `${user.username} ${JSON.stringify(write)}: ${message ?? "admitted"}`;
    assert.ok(refusal ? refusal.test(message ?? "") : message === undefined, description);
  }
}
