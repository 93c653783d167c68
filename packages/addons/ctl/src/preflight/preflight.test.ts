import assert from "node:assert/strict";
import { test } from "node:test";
import { allow, cnp, gnp, np, pool, set, V3 } from "@bulrush/analysis/testing";
import { runCli, TESTDATA } from "../testing/run-cli.ts";
import type { CheckResult } from "./finding.ts";

function felix(spec: object, metadata: object = {}): object {
  return { apiVersion: V3, kind: "FelixConfiguration", metadata: { name: "default", ...metadata }, spec };
}

async function run(items: readonly object[], env: Record<string, string> = {}) {
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  const { code, out } = await runCli(["preflight", "-f", "-", "-o", "json"], input, env);
  return { code, results: JSON.parse(out) as CheckResult[] };
}

const GET = { ...allow, http: { methods: ["GET"] } };
const UNKNOWN_PEER = cnp({
  tier: "Admin",
  priority: 1,
  subject: { namespaces: {} },
  egress: [{ action: "Deny", to: [{ services: {} }] }],
});
const ADMIN = { apiVersion: "policy.networking.k8s.io/v1alpha1", kind: "AdminNetworkPolicy", metadata: { name: "a" } };
const v3 = (kind: string, spec: object) => ({ apiVersion: V3, kind, metadata: { name: "default" }, spec });
const pod = (labels: object) => ({ apiVersion: "v1", kind: "Pod", metadata: { name: "vm", namespace: "a", labels } });
const LAUNCHER = pod({ "kubevirt.io": "virt-launcher" });
const FLOATING_POD = {
  ...LAUNCHER,
  metadata: { name: "web", namespace: "a", annotations: { "cni.projectcalico.org/floatingIPs": '["192.0.2.1"]' } },
};
const endpoint = (orchestrator: string, spec: object = {}) => ({
  apiVersion: V3,
  kind: "WorkloadEndpoint",
  metadata: { name: `n-${orchestrator}-vm-eth0`, namespace: "a" },
  spec: {
    node: "n",
    orchestrator,
    workload: "vm",
    endpoint: "eth0",
    interfaceName: "cali1",
    ipNetworks: ["10.0.0.1/32"],
    ...spec,
  },
});
const manyRules = Array.from({ length: 500 }, (_, i) => ({ ...allow, source: { selector: `a == '${i}'` } }));

const cases: readonly [
  title: string,
  items: object[],
  check: string,
  expected: RegExp,
  env?: Record<string, string>,
][] = [
  [
    "eBPF mode on one node",
    [felix({ bpfEnabled: true }, { name: "node.a" })],
    "ebpf",
    /^fail .*FelixConfiguration node\.a/,
  ],
  ["eBPF mode turned off", [felix({ bpfEnabled: false })], "ebpf", /^pass /],
  ["a pool without VXLAN", [pool("p", "10.0.0.0/16")], "bgp", /^warn IPPool p implies BGP/],
  ["a KubeVirt virtual machine", [LAUNCHER], "features", /^fail Pod a\/vm uses KubeVirt live migration/],
  [
    "a KubeVirt virtual machine that Calico does not let migrate",
    [
      LAUNCHER,
      v3("IPAMConfiguration", {
        strictAffinity: false,
        autoAllocateBlocks: true,
        kubeVirtVMAddressPersistence: "Disabled",
      }),
    ],
    "features",
    /^pass /,
  ],
  ["ambient mode", [felix({ istioAmbientMode: "Enabled" })], "features", /^fail FelixConfiguration default uses Istio/],
  [
    "a BGPPeer of workloads",
    [v3("BGPPeer", { localWorkloadSelector: "has(bgp)", asNumber: 64_512 })],
    "features",
    /^fail BGPPeer default uses local BGP peering/,
  ],
  [
    "local subnet reachability on one node",
    [felix({ localSubnetL2Reachability: "PodsAndLoadBalancers" }, { name: "node.a" })],
    "features",
    /^fail FelixConfiguration node\.a uses neighbor proxying/,
  ],
  [
    "flow offload",
    [felix({ nftablesFlowTableOffload: "All" })],
    "features",
    /^fail FelixConfiguration default uses flow offload \(NFTablesFlowTableOffload\)/,
  ],
  [
    "floating IPs",
    [felix({ floatingIPs: "Enabled" }, { name: "node.a" }), FLOATING_POD],
    "features",
    /^fail FelixConfiguration node\.a uses floating IPs \(FloatingIPs\).*\nfail Pod a\/web uses floating IPs \(cni\./,
  ],
  [
    "a WorkloadEndpoint with floating IPs",
    [endpoint("other", { ipNATs: [{ internalIP: "10.0.0.1", externalIP: "192.0.2.1" }] })],
    "features",
    /^fail WorkloadEndpoint a\/n-other-vm-eth0 uses floating IPs \(ipNATs\)/,
  ],
  [
    "floating IPs that are disabled",
    [felix({ floatingIPs: "Disabled" }), FLOATING_POD, endpoint("other", { ipNATs: [] })],
    "features",
    /^pass /,
  ],
  [
    "an OpenStack endpoint",
    [endpoint("openstack")],
    "features",
    /^fail WorkloadEndpoint a\/n-openstack-vm-eth0 \(orchestrator\) uses the OpenStack rules/,
  ],
  [
    "an OpenStack cluster",
    [v3("ClusterInformation", { clusterType: "typha,openstack" })],
    "features",
    /^fail ClusterInformation default \(clusterType\) uses the OpenStack rules/,
  ],
  [
    "OpenStack's interface prefix",
    [felix({ interfacePrefix: "cali,tap" })],
    "features",
    /^fail FelixConfiguration default \(InterfacePrefix\) uses the OpenStack rules/,
  ],
  [
    "a metadata server",
    [felix({ metadataAddr: "10.0.0.1" })],
    "features",
    /^fail FelixConfiguration default \(MetadataAddr\) uses the OpenStack rules/,
  ],
  [
    "settings that leave the OpenStack rules off",
    [
      felix({ metadataAddr: "127.0.0.1", metadataPort: 8775, openstackRegion: "north", interfacePrefix: "cali,tape" }),
      felix({ metadataAddr: "none" }, { name: "node.a" }),
      v3("ClusterInformation", { clusterType: "k8s,bgp,kdd" }),
    ],
    "features",
    /^pass /,
  ],
  [
    "objects that turn on no unsupported feature",
    [
      felix({ istioAmbientMode: "Disabled", localSubnetL2Reachability: "Disabled", istioDSCPMark: 23 }),
      felix({ nftablesFlowTableOffload: "Disabled", nftablesFlowTableDataIfacePattern: "^eth" }, { name: "node.a" }),
      pod({ "kubevirt.io": "virt-handler", "istio.io/dataplane-mode": "ambient" }),
      v3("BGPPeer", { peerIP: "192.0.2.9", asNumber: 64_512 }),
      v3("BGPConfiguration", { localWorkloadPeeringIPV4: "169.254.0.179" }),
    ],
    "features",
    /^pass /,
  ],
  [
    "a setting of an unsupported feature",
    [felix({ istioDSCPMark: 23 })],
    "settings",
    /^warn IstioDSCPMark .* no effect/,
  ],
  ["a setting without effect", [felix({ awsSrcDstCheck: "Disable" })], "settings", /^warn AWSSrcDstCheck .* no effect/],
  [
    "a setting in an annotation",
    [felix({}, { annotations: { "config.projectcalico.org/XDPEnabled": "true" } })],
    "settings",
    /^warn XDPEnabled .* no effect/,
  ],
  ["a supported setting", [felix({ vxlanPort: 8472 })], "settings", /^pass /],
  ["an invalid critical setting", [felix({ vxlanPort: 70_000 })], "settings", /^fail VXLANPort/],
  ["an http rule", [np("p", { ingress: [GET] })], "http-rules", /^warn .*shop\/p: spec\.ingress\[0\]\.http/],
  [
    "an http rule that Felix enforces",
    [np("p", { ingress: [GET] }), felix({ policySyncPathPrefix: "/run/sync" })],
    "http-rules",
    /^fail /,
  ],
  [
    "an invalid selector",
    [gnp("p", { selector: "has(" })],
    "verdicts",
    /^fail .*GlobalNetworkPolicy p: spec\.selector/,
  ],
  [
    "an error that Bulrush enforces as written",
    [gnp("p", { ingress: [{ ...allow, source: { nets: ["10.0.0.1/8"] } }] })],
    "verdicts",
    /^warn .*nets\[0\]/,
  ],
  ["malformed rules", [gnp("p", { ingress: [null, 5, { http: 1 }] }), cnp({ ingress: 1 })], "verdicts", /^fail /],
  ["an unsupported peer", [UNKNOWN_PEER], "verdicts", /^fail .*"services" are not supported/],
  ["an invalid AdminNetworkPolicy", [ADMIN], "verdicts", /^fail .*AdminNetworkPolicy a: spec/],
  ["a reserved label", [set([], { "pcns.a": "b" })], "verdicts", /^warn .*reserved label/],
  [
    "an object over its budget",
    [np("p", { ingress: manyRules })],
    "verdicts",
    /^fail .*budget/,
    { BULRUSH_BUDGET: "rules=10" },
  ],
  ["an ordinary policy", [np("p", { ingress: [allow] })], "verdicts", /^pass /],
];
for (const [title, items, name, expected, env] of cases) {
  test(`preflight -f reports ${title}`, async () => {
    const { code, results } = await run(items, env);
    const found = results.filter(({ check }) => check === name);
    assert.match(found.map(({ status, message }) => `${status} ${message}`).join("\n"), expected);
    assert.equal(code, found[0]?.status === "fail" ? 1 : 0);
    for (const result of results) assert.equal(result.remedy === "", result.status === "pass");
  });
}

test("preflight -f does not pass the checks that need a cluster or a node", async () => {
  const { results } = await run([{ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } }]);
  assert.deepEqual(
    results.filter(({ status }) => status === "pass").map(({ check }) => check),
    ["ebpf", "bgp", "features", "cluster-routes", "settings", "http-rules", "verdicts"],
  );
  for (const { status, message } of results) assert.ok(status === "pass" || message.startsWith("Not checked: "));
});

test("preflight fails and passes nothing if it cannot read its input", async () => {
  const { code, out } = await runCli(["preflight", "-f", `${TESTDATA}/absent`]);
  assert.equal(code, 1);
  assert.match(out, /^verdicts +fail +Could not check: .*absent/m);
  assert.match(out, /^0 pass, /m);
});

test("preflight checks a file datastore and prints each remedy below its finding", async () => {
  const env = { BULRUSH_DATASTORE_DIR: `${TESTDATA}/compatibility` };
  const { code, out } = await runCli(["preflight"], "", env);
  assert.equal(code, 0);
  assert.match(out, /^http-rules +warn +http-rule\.yaml:2: NetworkPolicy t\/get-only: .*\n +Remedy: Enforce /m);
  assert.match(out, /^verdicts +warn +cnp-network-set\.yaml:7 .*NetworkSet y\/outside\n +Remedy: Add /m);
  assert.match(out, /^kernel, iptables-legacy, forward-chain\n {2}Not checked: this depends on the node\. Run /m);
  assert.match(out, /^5 pass, 2 warn, 0 fail, 9 not checked$/m);
  const onTerminal = await runCli(["preflight"], "", env, { terminal: true });
  assert.doesNotMatch(onTerminal.out, /.{121}/);
});
