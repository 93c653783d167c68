/** Tests `bulrushctl preflight` against kube-apiserver. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { parse } from "yaml";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";

const namespace = "kube-system";

function daemonSet(name: string, container: object = {}, pod: object = {}, metadata: object = {}): KubeObject {
  const labels = { app: name };
  const spec = { containers: [{ name, image: "image", ...container }], ...pod };
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name, namespace, ...metadata },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

function configMap(name: string, data: Record<string, string>): KubeObject {
  return { apiVersion: "v1", kind: "ConfigMap", metadata: { name, namespace }, data };
}

function calico(kind: string, name: string, spec: object, apiVersion = CALICO_CRD_V1): KubeObject {
  return { apiVersion, kind, metadata: { name }, spec };
}

const variables = (values: Record<string, string>) => Object.entries(values).map(([name, value]) => ({ name, value }));
const fromConfig = (name: string, key: string) => ({
  name,
  valueFrom: { configMapKeyRef: { name: "calico-config", key } },
});
const ACCEPT = { FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT" };

function node(nodeInfo: object, metadata: object = {}, spec: object = {}): KubeObject {
  return { apiVersion: "v1", kind: "Node", metadata: { name: "n1", ...metadata }, spec, status: { nodeInfo } };
}

const k3s = (...args: string[]): KubeObject =>
  node(
    { kubeletVersion: "v1.34.3+k3s1" },
    { annotations: { "k3s.io/node-args": JSON.stringify(["server", ...args]) } },
  );
const gke = (labels: object = {}): KubeObject => node({ kubeletVersion: "v1.34.3-gke.1051000" }, { labels });
const RKE2 = node({ kubeletVersion: "v1.34.3+rke2r1" });

/** Returns the agent's DaemonSet with these host directories. It has `binDir` only with the CNI gate. */
function agentWith(confDir: string, binDir?: string): KubeObject {
  const paths = Object.entries({ "cni-conf": confDir, ...(binDir && { "cni-bin": binDir }) });
  // Like the chart, this mounts /opt for a directory below it.
  const volumes = paths.map(([name, path]) => ({ name, hostPath: { path: path.replace(/^\/opt\/.*/, "/opt") } }));
  const env = binDir === undefined ? [] : variables({ FELIX_CNIBINDIR: `/host${binDir}` });
  return daemonSet("bulrush-agent", { env }, { volumes });
}

describe("bulrushctl preflight on Kubernetes", { skip: skipWithoutKube() }, () => {
  let server: KubeServer;
  const created: KubeObject[] = [];
  before(async () => {
    server = await KubeServer.start();
    await server.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  });
  afterEach(async () => {
    for (const object of created.splice(0)) await server.admin.delete(object);
  });
  after(() => server.stop());

  async function create(...objects: KubeObject[]): Promise<void> {
    for (const object of objects) created.push(await server.admin.create(object));
  }

  /** Returns the exit code, and a function that returns a check's findings as lines of "status message: remedy". */
  async function preflight(env: Record<string, string> = {}) {
    const { code, out } = await runCli(["preflight", "-o", "json"], "", { KUBECONFIG: server.kubeconfig, ...env });
    const results = JSON.parse(out) as Record<"check" | "status" | "message" | "remedy", string>[];
    const of = (name: string): string =>
      results
        .filter(({ check }) => check === name)
        .map(({ status, message, remedy }) => `${status} ${message}: ${remedy}`)
        .join("\n");
    return { code, of, results };
  }

  test("passes a manifest installation with VXLAN, except for the checks of the nodes", async () => {
    const env = [fromConfig("CALICO_NETWORKING_BACKEND", "backend"), fromConfig("FELIX_VXLANMTU", "mtu")];
    await create(
      configMap("calico-config", { backend: "vxlan", mtu: "0" }),
      daemonSet(
        "calico-node",
        { env: [...env, ...variables({ ...ACCEPT, FELIX_HEALTHENABLED: "true", FELIX_TYPHAK8SSERVICENAME: "t" })] },
        { initContainers: [{ name: "install-cni", image: "image" }] },
      ),
      configMap("kube-proxy", { "config.conf": "kind: KubeProxyConfiguration\nmode: ipvs\n" }),
      daemonSet(
        "kube-proxy",
        { command: ["kube-proxy", "--config=/config.conf"] },
        { volumes: [{ name: "config", configMap: { name: "kube-proxy" } }] },
      ),
      calico("GlobalNetworkPolicy", "no-types", { ingress: [{ action: "Allow" }] }),
    );
    const { code, of, results } = await preflight();
    assert.equal(code, 0);
    assert.deepEqual(
      results.filter(({ status }) => status !== "pass").map(({ check }) => check),
      ["kernel", "iptables-legacy", "forward-chain"],
    );
    assert.match(of("kube-proxy"), /uses ipvs mode/);
  });

  test("reports the operator, BGP, eBPF mode and other products", async () => {
    const owner = { apiVersion: "operator.tigera.io/v1", kind: "Installation", name: "default", uid: "1" };
    await create(
      daemonSet("calico-node", { env: variables({ FELIX_BPFENABLED: "true" }) }, {}, { ownerReferences: [owner] }),
      daemonSet("cilium-agent"),
      daemonSet("kube-router", { args: ["--run-firewall=false"] }),
      daemonSet("aws-eks-nodeagent", { args: ["--enable-network-policy=true"] }),
    );
    const { code, of } = await preflight();
    assert.equal(code, 1);
    assert.match(of("calico-node"), /^warn The Tigera operator manages DaemonSet kube-system\/calico-node/);
    assert.match(of("bgp"), /^warn .* runs BIRD/);
    assert.match(of("ebpf"), /^fail .*DaemonSet kube-system\/calico-node/);
    assert.match(of("cni"), /^fail Cilium/);
    assert.match(of("kube-proxy"), /^warn Not checked/);
    assert.match(of("other-enforcers"), /^warn Cilium.*\nwarn The AWS network policy agent.*$/);
  });

  for (const [name, object] of Object.entries({
    k3s: k3s("--disable-network-policy"),
    rke2: RKE2,
    kind: node({}, {}, { providerID: "kind://docker/kind/kind-control-plane" }),
    talos: node({ osImage: "Talos (v1.11.5)" }),
    eks: node({ kubeletVersion: "v1.34.2-eks-ecaa3a6" }),
    gke: gke(),
  }))
    test(`names the values file of ${name}, and accepts its directories`, async () => {
      const file = `deploy/helm/bulrush/values/${name}.yaml`;
      const { cni } = parse(readFileSync(join(REPOSITORY, file), "utf8")) as { cni?: Record<string, string> };
      await create(object, agentWith(cni?.["confDir"] ?? "/etc/cni/net.d", cni?.["binDir"] ?? "/opt/cni/bin"));
      const { of } = await preflight();
      assert.match(of("distribution"), new RegExp(`^pass The cluster runs ${name}\\..* -f ${file}: $`, "i"));
      assert.match(of("other-enforcers"), /^pass /);
    });

  for (const [title, objects, check, expected] of [
    [
      "k3s with the default directories",
      [k3s(), agentWith("/etc/cni/net.d")],
      "distribution",
      /^warn .*confDir.*k3s\.yaml$/m,
    ],
    [
      "GKE with the gate in /opt",
      [gke(), agentWith("/etc/cni/net.d", "/opt/cni/bin")],
      "distribution",
      /^fail .*\/home\/kubernetes\/bin/m,
    ],
    ["k3s's data directory", [k3s("--data-dir", "/k3s")], "distribution", /--set cni.binDir=\/k3s\/data\/cni/],
    [
      "k3s without flannel",
      [k3s("--flannel-backend", "none"), agentWith("/etc/cni/net.d")],
      "distribution",
      /^pass .*binDir=\/opt\/cni\/bin: $/,
    ],
    ["k3s's controller", [k3s("--disable-network-policy", "false")], "other-enforcers", /^warn .* of k3s/],
    ["RKE2's Canal", [RKE2, daemonSet("calico-node")], "other-enforcers", /^warn RKE2's Canal/],
    ["kindnet", [daemonSet("kindnet-cni")], "other-enforcers", /^warn kindnet .*disableDefaultCNI/],
    ["GKE's add-on", [gke({ "projectcalico.org/ds-ready": "true" })], "other-enforcers", /^warn GKE's/],
  ] as const)
    test(`reports ${title}`, async () => {
      await create(...objects);
      assert.match((await preflight()).of(check), expected);
    });

  test("takes Calico's version from the image until ClusterInformation has it", async () => {
    await create(
      daemonSet("calico-node", { image: `registry.example:5000/calico/node:v3.31.4@sha256:${"0".repeat(64)}` }),
      calico("IPPool", "ipip", { cidr: "10.65.0.0/16", ipipMode: "Always" }),
    );
    const finding = async () => (await preflight()).of("cluster-routes");
    assert.match(await finding(), /^warn Calico is v3.31.4.*FELIX_PROGRAMCLUSTERROUTES, value: Disabled/);
    await create(calico("ClusterInformation", "default", { calicoVersion: "v3.32.0" }));
    assert.match(await finding(), /^pass Calico is v3.32.0.* the agent uses Disabled/);
    await create(daemonSet("bulrush-agent", { env: variables({ FELIX_PROGRAMCLUSTERROUTES: "Enabled" }) }));
    assert.match(await finding(), /^fail .* compete with BIRD/);
  });

  test("lists the variables of calico-node that the agent needs, until the agent has them", async () => {
    const env = [fromConfig("FELIX_VXLANMTU", "mtu"), ...variables({ ...ACCEPT, FELIX_XDPENABLED: "true" })];
    await create(
      configMap("calico-config", { mtu: "1400" }),
      configMap("more", { FELIX_IPV6SUPPORT: "false" }),
      daemonSet("calico-node", { env, envFrom: [{ configMapRef: { name: "more" } }] }),
    );
    const { of } = await preflight();
    assert.deepEqual(
      of("felix-environment")
        .match(/\{.*\}/g)
        ?.sort(),
      ['{name: FELIX_IPV6SUPPORT, value: "false"}', '{name: FELIX_VXLANMTU, value: "1400"}'],
    );
    assert.match(of("settings"), /^warn DaemonSet kube-system\/calico-node: FELIX_XDPENABLED: .*no effect/);
    const copied = variables({ ...ACCEPT, FELIX_IPV6SUPPORT: "false", FELIX_VXLANMTU: "1400" });
    await create(daemonSet("bulrush-agent", { env: copied }));
    assert.match((await preflight()).of("felix-environment"), /^pass /);
  });

  test("reports that the chart would open the host to pods that Felix keeps out", async () => {
    await create(daemonSet("calico-node"));
    assert.match(
      (await preflight()).of("felix-environment"),
      /^warn Felix uses DefaultEndpointToHostAction=drop, but the chart sets .*=ACCEPT/i,
    );
  });

  test("reports stored objects whose verdicts differ, including invalid admin policies", async () => {
    const annotations = { "api-approved.kubernetes.io": "unapproved, for a test" };
    const schema = { openAPIV3Schema: { type: "object" } };
    const crd = {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: "adminnetworkpolicies.policy.networking.k8s.io", annotations },
      spec: {
        group: "policy.networking.k8s.io",
        scope: "Cluster",
        names: { kind: "AdminNetworkPolicy", plural: "adminnetworkpolicies" },
        versions: [{ name: "v1alpha1", served: true, storage: true, schema }],
      },
    };
    const directory = tempDirectory();
    writeFileSync(join(directory, "crd.yaml"), JSON.stringify(crd));
    await server.admin.installCrds(directory);
    await create(
      { apiVersion: "policy.networking.k8s.io/v1alpha1", kind: "AdminNetworkPolicy", metadata: { name: "admin" } },
      calico("GlobalNetworkPolicy", "broken", {
        selector: "has(",
        ingress: [{ action: "Allow", http: { methods: ["GET"] } }],
      }),
    );
    const { code, of } = await preflight();
    assert.equal(code, 1);
    assert.match(of("verdicts"), /^fail AdminNetworkPolicy admin: spec/m);
    assert.match(of("verdicts"), /^fail GlobalNetworkPolicy broken: spec\.selector/m);
    assert.match(of("http-rules"), /^warn GlobalNetworkPolicy broken: /);
  });

  test("fails if a pod with domain name rules may not query NodeLocal DNSCache", async () => {
    const allow = (destination: object) => ({ action: "Allow", protocol: "UDP", destination });
    const policy = (name: string, destination: object) =>
      calico("GlobalNetworkPolicy", name, { selector: "all()", types: ["Egress"], egress: [allow(destination)] });
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "client", namespace },
      spec: { nodeName: "n1", containers: [{ name: "client", image: "image" }] },
    };
    const agent = (env: object) =>
      daemonSet("bulrush-agent", { env: variables({ FELIX_DNSTRUSTEDSERVERS: "10.96.0.10", ...env }) });
    await create(
      pod,
      agent(ACCEPT),
      daemonSet("node-cache", { args: ["-localip", "169.254.20.10,10.96.0.10", "-conf", "/etc/Corefile"] }),
      policy("by-name", { domains: ["example.com"] }),
      policy("resolver-pods", { selector: "k8s-app == 'kube-dns'", ports: [53] }),
    );
    await server.admin.patch(pod, { status: { phase: "Running", podIP: "10.0.0.1" } }, "status");
    const finding = async () => (await preflight()).of("domain-names");
    assert.match(
      await finding(),
      /^fail .* may not query NodeLocal DNSCache: kube-system\/client: Allow .* 10\.96\.0\.10\/32/,
    );
    await create(policy("cache", { nets: ["10.96.0.10/32"], ports: [53] }));
    assert.match(await finding(), /^pass /);
    await create(calico("FelixConfiguration", "default", { defaultEndpointToHostAction: "Drop" }));
    assert.match(await finding(), /^pass /, "the agent's environment takes precedence");
    await server.admin.delete(agent({}));
    await server.admin.create(agent({}));
    assert.match(await finding(), /^fail DefaultEndpointToHostAction drops/);
  });

  test("fails a cluster with a KubeVirt migration or virtual machine", async () => {
    assert.match((await preflight()).of("features"), /^pass /);
    const [group, kind, plural] = [
      "kubevirt.io",
      "VirtualMachineInstanceMigration",
      "virtualmachineinstancemigrations",
    ];
    const versions = [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } }];
    const crd = {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: "Namespaced", names: { kind, plural }, versions },
    };
    const directory = tempDirectory();
    writeFileSync(join(directory, "crd.yaml"), JSON.stringify(crd));
    await server.admin.installCrds(directory);
    await create(
      { apiVersion: `${group}/v1`, kind, metadata: { name: "move", namespace } },
      {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: "vm", namespace, labels: { "kubevirt.io": "virt-launcher" } },
        spec: { nodeName: "n1", containers: [{ name: "compute", image: "registry.invalid/none" }] },
      },
    );
    assert.match(
      (await preflight()).of("features"),
      /^fail VirtualMachineInstanceMigration \S+move and 1 more use KubeVirt/,
    );
  });

  test("fails every cluster check for a user who may read nothing", async () => {
    await create({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "nobody", namespace } });
    const token = await server.admin.createToken(namespace, "nobody");
    const { code, results } = await preflight({ KUBECONFIG: server.kubeconfigFor("nobody", token) });
    assert.equal(code, 1);
    for (const { status, message } of results)
      assert.match(
        `${status} ${message}`,
        /^fail Could not check: .*forbidden|^warn Not checked: this depends on the node/i,
      );
  });

  test("reports a policy in the v3 CRDs that was stored without types", async () => {
    await server.admin.installCrds(join(CRDS, "projectcalico.org"));
    const rules = [{ action: "Allow" }];
    await create(
      calico("GlobalNetworkPolicy", "one-way", { ingress: rules }, CALICO_V3),
      calico("GlobalNetworkPolicy", "two-way", { ingress: rules, egress: rules }, CALICO_V3),
    );
    const { of } = await preflight({ CALICO_API_GROUP: CALICO_V3 });
    assert.match(of("verdicts"), /^fail GlobalNetworkPolicy one-way: spec\.types: .*$/);
  });
});
