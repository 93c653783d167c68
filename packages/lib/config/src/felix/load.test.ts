import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { loadConfig } from "../load.ts";
import type { SettingsTable } from "../setting.ts";
import type { ConfigSources } from "../sources.ts";
import { felixParametersOf, felixResourceProblems, FELIX_FIELDS } from "./resource.ts";
import { loadFelixConfig } from "./load.ts";
import { FELIX_TABLE, type FelixConfig } from "./table.ts";

const local = (env: Record<string, string>, fileText?: string) => ({
  env,
  fileText,
  fileName: "felix.cfg",
  fileExists: (path: string) => path !== "/nonexistent",
});
const layer = (values: Record<string, string>) => ({
  name: "FelixConfiguration (global)",
  values: new Map(Object.entries(values)),
});

test("loadFelixConfig() uses Calico's defaults", () => {
  const { values } = loadFelixConfig(local({}));
  assert.deepEqual(
    [values.HealthPort, values.PrometheusMetricsPort, values.TyphaReadTimeout, values.DataplaneWatchdogTimeout],
    [9099, 9091, 30, 90],
  );
  assert.deepEqual(
    [values.InterfacePrefix, values.DefaultEndpointToHostAction, values.NftablesMarkMask, values.VXLANPort],
    [["cali"], "DROP", 0xff000000, 4789],
  );
});

test("loadFelixConfig() prefers the environment to the file, and the file to the datastore", () => {
  const layers = [layer({ InterfacePrefix: "c", VXLANPort: "3", LogPrefix: "ours" })];
  const { values } = loadFelixConfig({
    ...local({ FELIX_INTERFACEPREFIX: "a" }, "interfaceprefix=b\nVXLANPort=2"),
    layers,
  });
  assert.deepEqual([values.InterfacePrefix, values.VXLANPort, values.LogPrefix], [["a"], 2, "ours"]);
});

test("loadFelixConfig() ignores local settings in the datastore", () => {
  const { values } = loadFelixConfig({ layers: [layer({ FelixHostname: "other", TyphaAddr: "evil:1" })] });
  assert.notEqual(values.FelixHostname, "other");
  assert.equal(values.TyphaAddr, "");
});

test("loadFelixConfig() requires all TLS settings or none", () => {
  const rows: readonly [env: Record<string, string>, expected: RegExp | undefined][] = [
    [{}, undefined],
    [{ FELIX_TYPHACN: "typha" }, /missing: TyphaKeyFile, TyphaCertFile, TyphaCAFile$/],
    [
      { FELIX_TYPHAKEYFILE: "/etc/hosts", FELIX_TYPHACERTFILE: "/etc/hosts", FELIX_TYPHACAFILE: "/etc/hosts" },
      /missing: TyphaCN or TyphaURISAN$/,
    ],
    [
      {
        FELIX_TYPHAKEYFILE: "/etc/hosts",
        FELIX_TYPHACERTFILE: "/etc/hosts",
        FELIX_TYPHACAFILE: "/etc/hosts",
        FELIX_TYPHAURISAN: "spiffe://x",
      },
      undefined,
    ],
  ];
  for (const [env, expected] of rows) {
    const { errors } = loadFelixConfig(local(env));
    if (expected === undefined) assert.deepEqual(errors, []);
    else assert.match(errors[0]?.message ?? "", expected);
  }
});

test("loadFelixConfig() reports a missing TLS file instead of treating it as unset", () => {
  const { errors } = loadFelixConfig(local({ FELIX_TYPHAKEYFILE: "/nonexistent" }));
  assert.match(errors[0]?.message ?? "", /FELIX_TYPHAKEYFILE: "\/nonexistent" does not exist/);
});

for (const [name, value, warnings] of [
  ["FELIX_LOGSEVERITYSYS", "none", 0],
  ["FELIX_BPFENABLED", "false", 0],
  ["FELIX_BPFCONNECTTIMELOADBALANCING", "TCP", 0],
  ["FELIX_BPFHOSTNETWORKEDNATWITHOUTCTLB", "Enabled", 0],
  ["FELIX_LOGSEVERITYSYS", "Info", 1],
  ["FELIX_BPFENABLED", "true", 1],
  ["FELIX_BPFCONNECTTIMELOADBALANCING", "Enabled", 1],
  ["FELIX_FLOATINGIPS", "Disabled", 0],
  ["FELIX_FLOATINGIPS", "Enabled", 1],
  ["FELIX_NFTABLESFLOWTABLEOFFLOAD", "Disabled", 0],
  ["FELIX_NFTABLESFLOWTABLEOFFLOAD", "All", 1],
  ["FELIX_WIREGUARDHOSTENCRYPTIONENABLED", "false", 0],
  ["FELIX_WIREGUARDHOSTENCRYPTIONENABLED", "true", 1],
  ["FELIX_CLUSTERTYPE", "k8s,kdd,aks", 0],
  ["FELIX_CLUSTERTYPE", "typha,openstack", 1],
  ["FELIX_METADATAADDR", "none", 0],
  ["FELIX_METADATAADDR", "10.0.0.1", 1],
] as const) {
  test(`${name}=${value} ${warnings === 0 ? "is accepted silently" : "warns that it has no effect"}`, () => {
    const loaded = loadFelixConfig({ env: { [name]: value }, fileText: undefined, fileName: "" });
    assert.equal(loaded.warnings.length, warnings);
  });
}

test("every setting is documented, and its default is valid and can be sent to a worker", () => {
  const { values, warnings, errors } = loadFelixConfig({});
  assert.deepEqual([structuredClone(values), warnings, errors], [values, [], []]);
  for (const [name, setting] of Object.entries(FELIX_TABLE as SettingsTable)) {
    if (setting.noEffect !== undefined) continue;
    assert.notEqual(setting.doc, "", name);
    assert.ok(setting.default !== undefined || "zero" in setting.type, `${name} needs a default`);
  }
});

test("WireGuard warns when another setting disables it", () => {
  const warned = (texts: Record<string, string>) =>
    loadFelixConfig({ layers: [layer(texts)] }).warnings.map(({ name }) => name);
  assert.deepEqual(warned({ RouteSyncDisabled: "true" }), []);
  assert.deepEqual(warned({ WireguardEnabled: "true", NftablesMarkMask: "0x3f" }), []);
  assert.deepEqual(warned({ WireguardEnabled: "true", NftablesMarkMask: "0x1f" }), ["WireguardEnabled"]);
  assert.deepEqual(warned({ WireguardEnabledV6: "true", RouteSyncDisabled: "true" }), ["WireguardEnabledV6"]);
});

test("host encryption in a FelixConfiguration warns that hosts are not encrypted", () => {
  const layers = [layer({ WireguardEnabled: "true", WireguardHostEncryptionEnabled: "true" })];
  assert.match(loadFelixConfig({ layers }).warnings[0]?.message ?? "", /no effect.*not traffic between hosts/);
});

const TYPOS = [
  ["InterfacePrefix", "eni", ["eni,veth*", "eni+", "eni veth", ",", "none"]],
  ["FailsafeInboundHostPorts", "tcp:2222", ["tcp:2222,tcp:x", "tcp:99999", "tcp:10.0.0.300/8:22", "icmp:1"]],
  ["FailsafeOutboundHostPorts", "none", ["non"]],
  ["NftablesMarkMask", "0xff", ["0xf", "red", "none"]],
  ["NftablesFilterAllowAction", "Return", ["Retrun"]],
  ["DefaultEndpointToHostAction", "Accept", ["maybe", "none"]],
  ["InterfaceExclude", "/^veth/", ["/(/"]],
  ["ExternalNodesCIDRList", "10.0.0.0/8", ["10.0.0.0/33"]],
  ["VXLANPort", "8472", ["0", "70000", "none"]],
  ["WireguardEnabled", "true", ["ture"]],
  ["PrometheusMetricsClientAuth", "RequireAndVerifyClientCert", ["Require"]],
] as const;

for (const [name, good, typos] of TYPOS) {
  test(`an invalid ${name} keeps the last good value, or is an error, in every source`, () => {
    const lower = layer({ [name]: good });
    const before = loadFelixConfig({ layers: [lower] });
    assert.notDeepEqual(before.values, loadFelixConfig({}).values);
    for (const typo of typos) {
      for (const source of [
        { env: { [`FELIX_${name}`]: typo } },
        { fileText: `${name} = ${typo}` },
        { layers: [layer({ [name]: typo }), lower] },
      ]) {
        const reloaded = loadFelixConfig({ ...source, lastGood: before.origins });
        assert.deepEqual(
          [reloaded.values, reloaded.origins, reloaded.errors],
          [before.values, before.origins, []],
          typo,
        );
        assert.equal(loadFelixConfig({ layers: [lower], ...source }).errors[0]?.name, name, typo);
      }
    }
  });
}

test("a default that was in effect replaces an invalid datastore value, but not an invalid local one", () => {
  const lastGood = new Map();
  assert.deepEqual(loadFelixConfig({ lastGood, layers: [layer({ InterfacePrefix: "*" })] }).errors, []);
  assert.equal(loadFelixConfig({ lastGood, env: { FELIX_INTERFACEPREFIX: "*" } }).errors.length, 1);
});

const SAMPLES: readonly unknown[] = [
  true,
  false,
  7,
  255,
  -1,
  1.5,
  2 ** 40,
  "7s",
  "x",
  "a,b*",
  "(",
  "/x",
  "none",
  "10.0.0.1",
  "fd00::1",
  "5/day",
  ["10.0.0.0/8"],
  [null],
  [{ port: 22 }],
  [{ port: 22, nett: "10.0.0.0/8" }],
  [{ name: "a", timeout: "1s" }],
  { min: 3, max: 9 },
  [{ min: 3, max: 9 }],
  { toString: 1 },
];

test("for every field, validation rejects exactly what an agent rejects, and the agent keeps its last good value", () => {
  const defaults = loadFelixConfig({}).values;
  for (const [field, { name: ownName, standsInFor, type, critical, reload }] of FELIX_FIELDS) {
    if (reload === undefined) continue;
    const name = standsInFor ?? ownName;
    const key = name as keyof FelixConfig;
    const load = (value: unknown, lastGood?: ConfigSources["lastGood"]) => {
      const layers = [{ name: "resource", values: felixParametersOf({ spec: { [field]: value } }) }];
      const table = Object.fromEntries(Object.entries(FELIX_TABLE).filter(([row]) => row === name || row === ownName));
      return loadConfig(table as SettingsTable, { prefix: "FELIX_", layers, lastGood });
    };
    const samples = [...SAMPLES, ...type.label.split(/,? /)];
    const good = samples
      .map((value) => load(value))
      .find(({ values }) => !isDeepStrictEqual(values[name], defaults[key]));
    assert.ok(good, `no sample changes ${name}`);
    for (const value of samples) {
      const label = `${field}: ${JSON.stringify(value)}`;
      const isInvalid = felixResourceProblems({ spec: { [field]: value } }).length > 0;
      const fresh = load(value);
      assert.deepEqual([fresh.rejected.has(name), fresh.origins.has(name)], [isInvalid, !isInvalid], label);
      assert.equal(fresh.errors.length > 0, isInvalid && critical === true, label);
      if (isInvalid) assert.deepEqual(load(value, good.origins).values, good.values, label);
    }
  }
});

test("a spec that is not an object invalidates the settings instead of unsetting them", () => {
  const values = felixParametersOf({ spec: "interfacePrefix: eni" });
  const { errors } = loadFelixConfig({ layers: [{ name: "resource", values }] });
  assert.ok(errors.some(({ name }) => name === "InterfacePrefix"));
});

test("annotations override fields and are validated", () => {
  const annotation = "config.projectcalico.org/InterfacePrefix";
  const resource = {
    metadata: { annotations: { [annotation]: "eni*" } },
    spec: { nodeSelector: "all()", interfacePrefix: "eni", reportingInterval: "1m" },
  };
  assert.deepEqual(Object.fromEntries(felixParametersOf(resource)), {
    InterfacePrefix: "eni*",
    ReportingIntervalSecs: "60",
  });
  assert.deepEqual(felixResourceProblems(resource)[0]?.path, ["metadata", "annotations", annotation]);
});

for (const [suffix, text, value, other] of [
  ["MarkMask", "0xffff0000", 0xffff0000, "0xff00"],
  ["FilterAllowAction", "Return", "RETURN", "Accept"],
  ["MangleAllowAction", "Return", "RETURN", "Accept"],
  ["FilterDenyAction", "Reject", "REJECT", "Drop"],
  ["RefreshInterval", "30", 30, "60"],
] as const)
  test(`Iptables${suffix} applies only if no source sets Nftables${suffix}`, () => {
    const [standIn, name] = [`Iptables${suffix}`, `Nftables${suffix}`] as const;
    const alone = loadFelixConfig({ env: { [`FELIX_${name}`]: "" }, layers: [layer({ [standIn]: text })] });
    assert.deepEqual([alone.values[name], alone.warnings], [value, []]);
    const both = loadFelixConfig({ env: { [`FELIX_${standIn}`]: other }, layers: [layer({ [name]: text })] });
    assert.equal(both.values[name], value);
    assert.match(both.warnings[0]?.message ?? "", new RegExp(`^FELIX_${standIn}: overridden by ${name}`));
  });

test("an invalid IptablesMarkMask blocks startup or keeps the last good value, unless it is overridden", () => {
  const layers = [layer({ IptablesMarkMask: "0x3" })];
  assert.match(loadFelixConfig({ layers }).errors[0]?.message ?? "", /^IptablesMarkMask of .* fewer than five bits/);
  const lastGood = loadFelixConfig({ layers: [layer({ IptablesMarkMask: "0xff00" })] }).origins;
  const kept = loadFelixConfig({ layers, lastGood });
  assert.deepEqual([kept.values.NftablesMarkMask, kept.errors], [0xff00, []]);
  assert.equal(loadFelixConfig({ layers: [], lastGood }).values.NftablesMarkMask, 0xff000000);
  assert.deepEqual(loadFelixConfig({ layers, env: { FELIX_NFTABLESMARKMASK: "0xff00" } }).errors, []);
  assert.equal(felixResourceProblems({ spec: { iptablesMarkMask: 3, iptablesFilterDenyAction: "Deny" } }).length, 2);
});

test("a FelixConfiguration cannot turn on shadow mode", () => {
  const resource = {
    spec: { shadowMode: true },
    metadata: { annotations: { "config.projectcalico.org/ShadowMode": "true" } },
  };
  const layers = [{ name: "FelixConfiguration", values: felixParametersOf(resource) }];
  assert.equal(loadFelixConfig({ layers }).values.ShadowMode, false);
});

test("the mode BGP adds BFD to the failsafe lists that are not set", () => {
  const { values } = loadFelixConfig({ env: { FELIX_NETWORKINGMODE: "BGP", FELIX_FAILSAFEOUTBOUNDHOSTPORTS: "none" } });
  const udp = values.FailsafeInboundHostPorts.filter(({ protocol }) => protocol === "udp");
  assert.deepEqual(
    udp.map(({ port }) => port),
    [68, 3784, 4784],
  );
  assert.deepEqual(values.FailsafeOutboundHostPorts, []);
});
