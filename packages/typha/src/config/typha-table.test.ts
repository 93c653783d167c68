import assert from "node:assert/strict";
import { test } from "node:test";
import { loadTyphaConfig } from "./load-typha-config.ts";
import { TYPHA_TABLE, type TyphaConfig } from "./typha-table.ts";

/** Test inputs for one setting type: valid strings with their parsed values, and invalid strings. */
interface Type {
  readonly valid: readonly (readonly [text: string, value: unknown])[];
  readonly invalid: readonly string[];
  /** The parsed value of the string `none`. */
  readonly none: unknown;
}

const BOOL: Type = {
  valid: [
    ...["true", "1", "yes", "y", "t", "TRUE", "Yes"].map((text) => [text, true] as const),
    ...["false", "0", "no", "n", "f", "FALSE", "No"].map((text) => [text, false] as const),
  ],
  invalid: ["on", "2", "tru", "-1"],
  none: false,
};
const PORT: Type = {
  valid: [
    ["0", 0],
    ["65535", 65_535],
    ["0x1f90", 8080],
    ["017", 15],
  ],
  invalid: ["-1", "65536", "http", "80.5", "8 0"],
  none: 0,
};
const COUNT: Type = {
  valid: [
    ["1", 1],
    ["0x10", 16],
    ["0o17", 15],
    ["0b101", 5],
    ["010", 8],
    ["2147483647", 2_147_483_647],
  ],
  invalid: ["0", "-1", "2147483648", "1.5", "many", "1e3"],
  none: 0,
};
const SECONDS: Type = {
  valid: [
    ["1", 1],
    ["0.25", 0.25],
    [".5", 0.5],
    ["-3", -3],
    ["1e2", 100],
  ],
  invalid: ["5s", "1m", "five", "0x10", "Infinity"],
  none: 0,
};
const HOST: Type = {
  valid: [
    ["localhost", "localhost"],
    ["10.0.0.1", "10.0.0.1"],
    ["fd00::1", "fd00::1"],
    ["a_b+c-d.example", "a_b+c-d.example"],
  ],
  invalid: ["bad host", "a/b", "[::1]", "x".repeat(65)],
  none: "",
};
const TEXT: Type = { valid: [["any = thing", "any = thing"]], invalid: [], none: "" };
const FILE: Type = { valid: [["/there", "/there"]], invalid: ["/missing"], none: "" };
const NEW_FILE: Type = { valid: [["/missing", "/missing"]], invalid: [], none: "" };

function enumType(list: readonly string[], none: unknown = ""): Type {
  return {
    valid: list.flatMap((choice) =>
      [choice, choice.toLowerCase(), choice.toUpperCase()].map((text) => [text, choice] as const),
    ),
    invalid: ["something-else"],
    none,
  };
}

const SEVERITY: Type = enumType(["DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"]);

type Row = readonly [name: keyof TyphaConfig, type: Type, fallback: unknown];

/** Every setting, with its default. */
const ROWS: readonly Row[] = [
  [
    "EtcdAddr",
    { valid: [["etcd:2379", "etcd:2379"]], invalid: ["etcd", "[::1]:2379", "a/b:1"], none: "" },
    "127.0.0.1:2379",
  ],
  ["EtcdScheme", enumType(["http", "https"]), "http"],
  [
    "EtcdEndpoints",
    {
      valid: [
        ["https://a:1", ["https://a:1/"]],
        ["http://a:1/, ,http://b:2", ["http://a:1/", "http://b:2/"]],
      ],
      invalid: ["http://a:1,https://b:2", "a:1", "http://a", "http://a:1/path"],
      none: [],
    },
    [],
  ],
  ["EtcdKeyFile", FILE, ""],
  ["EtcdCertFile", FILE, ""],
  ["EtcdCaFile", FILE, ""],
  ["InitializeDatastore", enumType(["auto", "always", "never"], "auto"), "auto"],
  ["LogFilePath", NEW_FILE, "/var/log/calico/typha.log"],
  ["LogSeverityFile", SEVERITY, "INFO"],
  ["LogSeverityScreen", SEVERITY, "INFO"],
  ["LogSeveritySys", SEVERITY, "INFO"],
  ["EarlyLogSeverityScreen", SEVERITY, ""],
  ["DebugDisableLogDropping", BOOL, false],
  ["HealthEnabled", BOOL, false],
  ["HealthHost", HOST, "localhost"],
  ["HealthPort", PORT, 9098],
  ["PrometheusMetricsEnabled", BOOL, false],
  ["PrometheusMetricsHost", HOST, ""],
  ["PrometheusMetricsPort", PORT, 9093],
  ["PrometheusGoMetricsEnabled", BOOL, true],
  ["PrometheusProcessMetricsEnabled", BOOL, true],
  ["PrometheusMetricsKeyFile", TEXT, ""],
  ["PrometheusMetricsCertFile", TEXT, ""],
  ["PrometheusMetricsCAFile", TEXT, ""],
  [
    "PrometheusMetricsClientAuth",
    enumType(["NoClientCert", "RequireAnyClientCert", "VerifyClientCertIfGiven", "RequireAndVerifyClientCert"]),
    "NoClientCert",
  ],
  ["SnapshotCacheMaxBatchSize", COUNT, 100],
  ["ServerMaxMessageSize", COUNT, 100],
  ["ServerMaxFallBehindSecs", SECONDS, 300],
  ["ServerNewClientFallBehindGracePeriod", SECONDS, 300],
  ["ServerMinBatchingAgeThresholdSecs", SECONDS, 0.05],
  ["ServerPingIntervalSecs", SECONDS, 10],
  ["ServerPongTimeoutSecs", SECONDS, 60],
  ["ServerHandshakeTimeoutSecs", SECONDS, 10],
  ["ServerWriteTimeoutSecs", SECONDS, 120],
  ["ServerHost", HOST, "auto"],
  ["ServerPort", PORT, 0],
  ["AgentServiceAccount", TEXT, ""],
  ["ManagerServiceAccount", TEXT, "bulrush-manager"],
  ["AdminAuthentication", enumType(["auto", "kubernetes", "none"], "none"), "auto"],
  ["AdminHost", HOST, "localhost"],
  ["AdminPort", PORT, 9097],
  ["WebhookPort", PORT, 5475],
  ["WebhookTokenFile", TEXT, ""],
  ["AgentNodeSelector", TEXT, "kubernetes.io/os != 'windows'"],
  ["Peers", { valid: [["a:1, [fd00::1]:2", ["a:1", "[fd00::1]:2"]]], invalid: ["a", "a:1,http://b:2"], none: [] }, []],
  ["ReplicaName", TEXT, ""],
  ["StateDir", TEXT, "auto"],
  ["StaleAfterSecs", SECONDS, 120],
  ["MaxConnectionsUpperLimit", COUNT, 10_000],
  ["MaxConnectionsLowerLimit", COUNT, 1],
  [
    "ConnectionRebalancingMode",
    // For ConnectionRebalancingMode, `none` is a regular enum value.
    enumType(["none", "kubernetes"], "none"),
    "none",
  ],
  [
    "ConnectionsPerNode",
    {
      valid: [
        ["0", 0],
        ["16", 16],
      ],
      invalid: ["-1", "17"],
      none: 0,
    },
    0,
  ],
  ["ConnectionRebalanceBelowLimit", BOOL, true],
  ["ConnectionDropIntervalSecs", SECONDS, 1],
  ["BGPRequired", BOOL, false],
  ["LimitsConfigMapEnabled", BOOL, false],
  ["ScaleDeployment", TEXT, ""],
  ["AgentDaemonSet", TEXT, ""],
  ["AddStartupTaint", BOOL, true],
  ["ShutdownTimeoutSecs", SECONDS, 300],
  ["ShutdownConnectionDropIntervalMaxSecs", SECONDS, 1],
  ["K8sServicePollIntervalSecs", SECONDS, 30],
  ["K8sNamespace", TEXT, "kube-system"],
  ["K8sServiceName", TEXT, "calico-typha"],
  ["K8sPortName", TEXT, "calico-typha"],
  ["DebugMemoryProfilePath", NEW_FILE, ""],
  ["DebugHost", HOST, "localhost"],
  ["DebugPort", PORT, 0],
];

/** TLS settings, which must be set together. load-typha-config.test.ts tests that rule. */
const TLS_ROWS: readonly Row[] = [
  ["ServerKeyFile", FILE, ""],
  ["ServerCertFile", FILE, ""],
  ["CAFile", FILE, ""],
  ["ClientCN", TEXT, ""],
  ["ClientURISAN", TEXT, ""],
  ["WebhookCertFile", TEXT, ""],
  ["WebhookKeyFile", TEXT, ""],
];

/** DatastoreType is tested separately because it also rejects `none`. */
const DATASTORE_ROW: Row = ["DatastoreType", enumType(["kubernetes", "etcdv3", "file"]), ""];

/** Settings for which falling back to the default value would disable TLS or widen access. */
const CRITICAL = /^AdminAuthentication$|^(Etcd.*|Server(Host|.*File)|CAFile|PrometheusMetrics(Host|ClientAuth))$/;

const load = (name: string, text: string): ReturnType<typeof loadTyphaConfig> =>
  loadTyphaConfig({ env: { [`TYPHA_${name.toUpperCase()}`]: text }, fileExists: (path) => path !== "/missing" });

test("every setting in TYPHA_TABLE has a test case", () => {
  const names = [...ROWS, ...TLS_ROWS, DATASTORE_ROW].map(([name]) => name);
  assert.deepEqual(names.toSorted(), Object.keys(TYPHA_TABLE).toSorted());
});

for (const [name, { valid, invalid, none }, fallback] of [...ROWS, ...TLS_ROWS]) {
  test(`loadTyphaConfig() parses, validates and defaults ${name}`, () => {
    assert.deepEqual(load(name, "").values[name], fallback, "an empty value counts as unset");
    for (const [text, value] of valid) {
      const { values, rejected } = load(name, text);
      assert.deepEqual(values[name], value, text);
      assert.deepEqual([...rejected], [], text);
    }
    for (const text of invalid) {
      const { values, rejected, warnings, errors } = load(name, text);
      assert.deepEqual(values[name], fallback, text);
      assert.deepEqual([...rejected], [name], text);
      const [problem] = CRITICAL.test(name) ? errors : warnings;
      assert.match(problem?.message ?? "", new RegExp(`^TYPHA_${name.toUpperCase()}: `), text);
    }
    for (const text of ["none", "NONE", "None"]) assert.deepEqual(load(name, text).values[name], none, text);
  });
}

test("loadTyphaConfig() accepts only the listed values of DatastoreType", () => {
  const [name, { valid, invalid }, fallback] = DATASTORE_ROW;
  assert.deepEqual(load(name, "").values[name], fallback);
  for (const [text, value] of valid) assert.deepEqual(load(name, text).values[name], value, text);
  for (const text of [...invalid, "none"]) assert.equal(load(name, text).errors.length, 1, text);
});
