import assert from "node:assert/strict";
import { test } from "node:test";
import { loadFelixConfig } from "@bulrush/config";
import { formatKey, type IPPool, type Key, type Update, type Value } from "@bulrush/model";
import { probeGraphConfig, probeSettings } from "./probe-config.ts";

const update = (key: Key, value: Value): Update => ({ key, path: formatKey(key), value, revision: "1", type: "new" });
const ready = (value = true): Update => update({ type: "ReadyFlag" }, value);
const setting = (name: string, value: string): Update => update({ type: "GlobalConfig", name }, value);
const hostSetting = (hostname: string, name: string, value: string): Update =>
  update({ type: "HostConfig", hostname, name }, value);

function pool(cidr: string, modes: Partial<Pick<IPPool, "ipip_mode" | "vxlan_mode">>): Update {
  const value: IPPool = {
    cidr,
    ipip: "",
    ipip_mode: "",
    vxlan_mode: "",
    masquerade: false,
    ipam: true,
    disabled: false,
    disableBGPExport: false,
    assignment_mode: "Automatic",
    allowed_uses: ["Workload"],
    ...modes,
  };
  return update({ type: "IPPool", cidr }, value);
}

function probe(contents: Update[], env: Record<string, string> = {}) {
  const probed = probeSettings(contents, "h");
  const loaded = loadFelixConfig({ env, layers: probed.layers });
  return probed.isReady ? { loaded, ...probeGraphConfig(probed, loaded.values) } : undefined;
}

test("the probe reports not ready until the datastore's ready flag is true", () => {
  assert.equal(probe([]), undefined);
  assert.equal(probe([ready(false)]), undefined);
  assert.notEqual(probe([ready()]), undefined);
});

test("the graph receives the trusted resolvers", () => {
  const { graph } = probe([ready()], { FELIX_DNSTRUSTEDSERVERS: "192.0.2.53,k8s-service:dns/main" }) ?? {};
  assert.deepEqual(graph?.dnsTrustedServers, ["192.0.2.53", "k8s-service:dns/main"]);
});

test("tunnel and cluster settings from Node and ClusterInformation cause no warnings", () => {
  const derivedSettings = [
    "IpInIpTunnelAddr",
    "IPv4VXLANTunnelAddr",
    "VXLANTunnelMACAddr",
    "IPv6VXLANTunnelAddr",
    "VXLANTunnelMACAddrV6",
    "ClusterGUID",
  ];
  const result = probe([ready(), ...derivedSettings.map((name) => hostSetting("h", name, "x"))]);
  assert.deepEqual(result?.loaded.warnings, []);
});

test("the probe warns about the ClusterType of ClusterInformation only if it names OpenStack", () => {
  const warned = (type: string) =>
    probe([ready(), setting("ClusterType", type)])?.loaded.warnings.map(({ name }) => name);
  assert.deepEqual([warned("k8s,kdd,aks"), warned("typha,openstack")], [[], ["ClusterType"]]);
});

test("ProgramClusterRoutes defaults to the value of the installed Calico version", () => {
  const modeOf = (version: string, ...others: Update[]) =>
    probe([ready(), setting("CalicoVersion", version), ...others])?.loaded.values.ProgramClusterRoutes;
  // The defaults are those of felix/config/config_params.go at each tag. Before 3.31, Felix had no such setting.
  for (const version of ["v3.9.6", "v3.30.7", "v3.31.0", "3.32.1", "v3.32.0-0.dev-12-gabc", "v3.31.2-eks"])
    assert.equal(modeOf(version), "Disabled", version);
  for (const version of ["v3.33.0", "v3.34.0-0.dev-67-g87c15906f2"]) assert.equal(modeOf(version), "EnabledIPIPOnly");
  for (const version of ["", "master", "v3.33.0-0.dev-1371-gf473f52b8b"]) assert.equal(modeOf(version), undefined);
  assert.equal(modeOf("v3.32.0", setting("ProgramClusterRoutes", "Enabled")), "Enabled");
});

test("host settings override global settings, and the environment overrides both", () => {
  const contents = [
    ready(),
    setting("InterfacePrefix", "global"),
    setting("VXLANPort", "1111"),
    setting("LogPrefix", "global"),
    setting("ClusterGUID", "x"),
    hostSetting("h", "VXLANPort", "2222"),
    hostSetting("other", "VXLANPort", "3333"),
    hostSetting("h", "LogPrefix", "host"),
  ];
  const result = probe(contents, { FELIX_LOGPREFIX: "env" });
  assert.deepEqual(
    [result?.loaded.values.InterfacePrefix, result?.loaded.values.VXLANPort, result?.loaded.values.LogPrefix],
    [["global"], 2222, "env"],
  );
  assert.deepEqual(result?.loaded.warnings, []);
});

test("a FelixConfiguration that selects the node overrides global settings but not host settings", () => {
  const resource = (
    kind: "Node" | "FelixConfiguration",
    name: string,
    labels: Record<string, string>,
    spec: object,
  ): Update =>
    update(
      { type: "Resource", kind, namespace: "", name },
      { apiVersion: "projectcalico.org/v3", kind, metadata: { name, labels }, spec },
    );
  const contents = [
    ready(),
    resource("Node", "h", { gpu: "yes" }, {}),
    resource("FelixConfiguration", "gpu", {}, { nodeSelector: "has(gpu)", vxlanPort: 2, logPrefix: "selected" }),
    resource("FelixConfiguration", "ssd", {}, { nodeSelector: "has(ssd)", vxlanPort: 9 }),
    setting("VXLANPort", "1"),
    setting("LogPrefix", "global"),
    hostSetting("h", "VXLANPort", "3"),
  ];
  const values = probe(contents)?.loaded.values;
  assert.deepEqual([values?.VXLANPort, values?.LogPrefix], [3, "selected"]);
});

const encapsulations: readonly [title: string, contents: Update[], env: Record<string, string>, on: string[]][] = [
  ["no pools", [], {}, []],
  ["an IPIP pool", [pool("10.0.0.0/16", { ipip_mode: "always" })], {}, ["ipipEnabled"]],
  ["a VXLAN pool", [pool("10.0.0.0/16", { vxlan_mode: "cross-subnet" })], {}, ["vxlanEnabled"]],
  ["an IPv6 VXLAN pool", [pool("fd00::/48", { vxlan_mode: "always" })], {}, ["vxlanEnabledV6"]],
  [
    "an unencapsulated pool with route programming enabled",
    [pool("10.0.0.0/16", {})],
    { FELIX_PROGRAMCLUSTERROUTES: "Enabled" },
    ["noEncapNeeded"],
  ],
  ["an unencapsulated pool with route programming disabled", [pool("10.0.0.0/16", {})], {}, []],
  [
    "VXLAN disabled in the environment",
    [pool("10.0.0.0/16", { vxlan_mode: "always" })],
    { FELIX_VXLANENABLED: "false" },
    [],
  ],
  ["IPIP enabled in the datastore", [setting("IpInIpEnabled", "true")], {}, ["ipipEnabled"]],
];
for (const [title, contents, env, on] of encapsulations) {
  test(`the probe detects the encapsulation for ${title}`, () => {
    const result = probe([ready(), ...contents], env);
    const names = ["ipipEnabled", "vxlanEnabled", "vxlanEnabledV6", "noEncapNeeded"] as const;
    assert.deepEqual(
      names.filter((name) => result?.graph[name] === true),
      on,
    );
  });
}
