import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig, type LoadedConfig } from "./load.ts";
import { readLocalSources } from "./node.ts";
import type { SettingsTable, ValuesOf } from "./setting.ts";
import type { ConfigSources } from "./sources.ts";
import { bool, existingFile, listOf, int, oneOf, optional, port, seconds, text } from "./types.ts";

type Sample = ValuesOf<typeof TABLE>;
type Options = ConfigSources & { rules?: (values: Sample) => string[] };

const TABLE = {
  DatastoreType: { type: oneOf(["kubernetes", "etcdv3"]), default: "etcdv3", doc: "", critical: true, nonZero: true },
  HealthEnabled: { type: bool(), default: false, doc: "", reload: "process" },
  HealthPort: { type: port(), default: 9098, doc: "", reload: "process" },
  MaxConnectionsUpperLimit: { type: int({ min: 1 }), default: 10000, doc: "" },
  ServerPingIntervalSecs: { type: seconds(), default: 10, doc: "" },
  ConnectionRebalancingMode: { type: oneOf(["none", "kubernetes"]), default: "none", doc: "" },
  LogFilePath: { type: text(), default: "/var/log/calico/typha.log", doc: "" },
  CAFile: { type: existingFile(), doc: "" },
  ClientCN: { type: text(), doc: "", reload: "process" },
  InterfacePrefix: { type: listOf(text()), default: "cali", doc: "" },
  VXLANEnabled: { type: optional(bool()), doc: "" },
  UsageReportingEnabled: { type: bool(), default: true, doc: "", noEffect: "nothing is ever reported" },
} satisfies SettingsTable;

function load(options: Options): LoadedConfig<Sample> {
  return loadConfig(TABLE, { prefix: "TYPHA_", env: {}, fileExists: (path) => path === "/exists", ...options });
}

const messages = (problems: readonly { readonly message: string }[]): string[] =>
  problems.map((problem) => problem.message);

test("loadConfig() returns the defaults when nothing is set", () => {
  const { values, origins, warnings, errors } = load({});
  assert.equal(values.HealthPort, 9098);
  assert.deepEqual(values.InterfacePrefix, ["cali"]);
  assert.equal(values.VXLANEnabled, undefined);
  assert.deepEqual([origins.size, warnings, errors], [0, [], []]);
});

const accepted: readonly [title: string, options: Options, expected: Partial<Sample>][] = [
  ["accepts an uppercase variable", { env: { TYPHA_HEALTHENABLED: "true" } }, { HealthEnabled: true }],
  ["ignores the case of the prefix and name", { env: { TyPhA_hEaLtHeNaBlEd: "yes" } }, { HealthEnabled: true }],
  ["accepts a value that contains an equals sign", { env: { TyPHA_CLIENTCN: "a=b" } }, { ClientCN: "a=b" }],
  ["ignores an empty value", { env: { TYPHA_HEALTHPORT: "" } }, { HealthPort: 9098 }],
  [
    "uses the file when the variable is blank",
    { env: { TYPHA_HEALTHPORT: " " }, fileText: "HealthPort=1" },
    { HealthPort: 1 },
  ],
  ["parses none as zero, not as the default", { env: { TYPHA_HEALTHPORT: "None" } }, { HealthPort: 0 }],
  ["parses none as an empty string", { env: { TYPHA_LOGFILEPATH: "none" } }, { LogFilePath: "" }],
  ["parses none as an empty list", { env: { TYPHA_INTERFACEPREFIX: "NONE" } }, { InterfacePrefix: [] }],
  [
    "parses none as zero even if zero is out of range",
    { env: { TYPHA_MAXCONNECTIONSUPPERLIMIT: "none" } },
    { MaxConnectionsUpperLimit: 0 },
  ],
  [
    "parses none as an enum value if the enum has it",
    { env: { TYPHA_CONNECTIONREBALANCINGMODE: "NONE" } },
    { ConnectionRebalancingMode: "none" },
  ],
  [
    "prefers the environment to the file",
    { env: { TYPHA_HEALTHPORT: "1" }, fileText: "HealthPort=2" },
    { HealthPort: 1 },
  ],
  [
    "prefers the environment to a file entry in a different case",
    { env: { TYPHA_HEALTHPORT: "1" }, fileText: "healthport=2" },
    { HealthPort: 1 },
  ],
  ["uses the last duplicate in a file", { fileText: "HealthPort=1\n[x]\nhealthPORT=2" }, { HealthPort: 2 }],
  [
    "prefers the file to the datastore, and earlier layers to later layers",
    {
      fileText: "HealthPort = 7",
      layers: [
        { name: "host", values: new Map([["clientcn", "host"]]) },
        {
          name: "global",
          values: new Map([
            ["ClientCN", "global"],
            ["HealthPort", "8"],
            ["HealthEnabled", "true"],
          ]),
        },
      ],
    },
    { HealthPort: 7, ClientCN: "host", HealthEnabled: true },
  ],
  [
    "ignores a datastore value of a local-only setting",
    { layers: [{ name: "global", values: new Map([["LogFilePath", "/x"]]) }] },
    { LogFilePath: "/var/log/calico/typha.log" },
  ],
  ["accepts the path of an existing file", { env: { TYPHA_CAFILE: "/exists" } }, { CAFile: "/exists" }],
  ["parses an optional value", { env: { TYPHA_VXLANENABLED: "false" } }, { VXLANEnabled: false }],
];
for (const [title, options, expected] of accepted) {
  test(`loadConfig() ${title}`, () => {
    const { values, errors } = load(options);
    for (const [name, value] of Object.entries(expected)) assert.deepEqual(values[name as keyof Sample], value, name);
    assert.deepEqual(errors, []);
  });
}

test("loadConfig() warns and uses the default when a value is invalid", () => {
  const { values, rejected, warnings, errors } = load({
    env: { TYPHA_HEALTHPORT: "65536", TYPHA_CAFILE: "/missing" },
    fileText: "\nMaxConnectionsUpperLimit = many",
    fileName: "/etc/calico/typha.cfg",
  });
  assert.deepEqual([values.HealthPort, values.CAFile, values.MaxConnectionsUpperLimit], [9098, "", 10000]);
  assert.deepEqual([...rejected].sort(), ["CAFile", "HealthPort", "MaxConnectionsUpperLimit"]);
  assert.deepEqual(messages(warnings), [
    'TYPHA_HEALTHPORT: "65536" is outside 0 to 65535; the default 9098 is used',
    'MaxConnectionsUpperLimit in line 2 of /etc/calico/typha.cfg: "many" is not a whole number; the default 10000 is used',
    'TYPHA_CAFILE: "/missing" does not exist; the default none is used',
  ]);
  assert.deepEqual(errors, []);
});

test("loadConfig() returns an error when a critical setting is invalid", () => {
  assert.match(messages(load({ env: { TYPHA_DATASTORETYPE: "redis" } }).errors)[0] ?? "", /"redis" is not one of/);
  assert.match(messages(load({ env: { TYPHA_DATASTORETYPE: "none" } }).errors)[0] ?? "", /needs a value/);
});

test("loadConfig() suggests the closest setting for an unknown name", () => {
  const { warnings } = load({ env: { TYPHA_HEALTH_PROT: "1", TYPHA_SOMETHINGELSEENTIRELY: "1", OTHER: "x" } });
  assert.deepEqual(messages(warnings), [
    "TYPHA_HEALTH_PROT: unknown setting, ignored; did you mean HealthPort?",
    "TYPHA_SOMETHINGELSEENTIRELY: unknown setting, ignored",
  ]);
});

test("loadConfig() ignores the variables that Kubernetes injects for a Service", () => {
  const env = {
    TYPHA_SERVICE_HOST: "10.96.0.7",
    TYPHA_SERVICE_PORT: "5473",
    TYPHA_SERVICE_PORT_CALICO_TYPHA: "5473",
    TYPHA_PORT: "tcp://10.96.0.7:5473",
    TYPHA_PORT_5473_TCP: "tcp://10.96.0.7:5473",
    TYPHA_PORT_5473_TCP_PROTO: "tcp",
    TYPHA_PORT_5473_TCP_PORT: "5473",
    TYPHA_PORT_5473_TCP_ADDR: "10.96.0.7",
    TYPHA_METRICS_SERVICE_HOST: "10.96.0.8",
    TYPHA_METRICS_PORT: "tcp://10.96.0.8:9093",
  };
  assert.deepEqual(load({ env }).warnings, []);
  assert.equal(load({ env: { TYPHA_SERVER_PORT: "5473" } }).warnings.length, 1);
});

test("loadConfig() warns about a duplicate name in the file", () => {
  const { warnings } = load({ fileText: "HealthPort=1\nhealthport=2", fileName: "f" });
  assert.deepEqual(messages(warnings), ["healthport in line 2 of f overrides HealthPort in line 1 of f"]);
});

test("loadConfig() returns an error with the line number when the file is malformed", () => {
  const { errors, values } = load({ fileText: "HealthPort=1\njust words\n", fileName: "f" });
  assert.deepEqual(messages(errors), ["Line 2 of f: Expected name = value"]);
  assert.equal(values.HealthPort, 1);
});

test("loadConfig() warns when a setting has no effect", () => {
  const { warnings } = load({ env: { TYPHA_USAGEREPORTINGENABLED: "true" } });
  assert.deepEqual(messages(warnings), [
    "TYPHA_USAGEREPORTINGENABLED: accepted, no effect, because nothing is ever reported",
  ]);
});

test("loadConfig() checks cross-setting rules when each value is valid", () => {
  const rules = (values: Sample): string[] => (values.CAFile === "" ? ["CAFile is needed"] : []);
  assert.deepEqual(load({ rules }).errors, [{ name: "", source: "rules", message: "CAFile is needed" }]);
  assert.deepEqual(load({ rules, env: { TYPHA_CAFILE: "/exists" } }).errors, []);
});

test("loadConfig() chooses deterministically between variables that differ only in case", () => {
  for (const env of [
    { TYPHA_CLIENTCN: "upper", typha_clientcn: "lower" },
    { typha_clientcn: "lower", TYPHA_CLIENTCN: "upper" },
  ])
    assert.equal(load({ env }).values.ClientCN, "upper");
});

test("a missing settings file is ignored, and an unreadable one is an error", () => {
  assert.deepEqual(load(readLocalSources({}, "/nonexistent/typha.cfg")).errors, []);
  assert.match(load(readLocalSources({}, "/")).errors[0]?.message ?? "", /Cannot read "\/": EISDIR/);
});
