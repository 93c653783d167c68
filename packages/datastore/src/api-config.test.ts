import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { readApiConfig } from "./api-config.ts";
import { datastoreConfigFromEnvironment } from "./config.ts";
import { DatastoreError } from "./api/errors.ts";

const FILE = "calicoctl.cfg";
const directory = tempDirectory();

function yaml(spec: string): string {
  const lines = spec.split("\n").map((line) => `  ${line}\n`);
  return `apiVersion: projectcalico.org/v3\nkind: CalicoAPIConfig\nmetadata:\nspec:\n${lines.join("")}`;
}

function assertBadConfig(work: () => unknown, pattern: RegExp): void {
  assert.throws(work, (error: unknown) => {
    assert.ok(error instanceof DatastoreError);
    assert.equal(error.code, "DATASTORE_BAD_CONFIG");
    assert.match(error.message, pattern);
    return true;
  });
}

test("readApiConfig() reads every Kubernetes field and ignores the equivalent environment variables", () => {
  const spec = `datastoreType: kubernetes
kubeconfig: /a:/b
kubeconfigInline: "{}"
k8sAPIEndpoint: https://k:6443
k8sKeyFile: /k
k8sCertFile: /c
k8sCAFile: /ca
k8sAPIToken: abc
k8sInsecureSkipTLSVerify: true
k8sCurrentContext: here
k8sClientQPS: 7.5
k8sClientBurst: 9
usePodCIDR: true
calicoAPIGroup: projectcalico.org/v3`;
  const env = { K8S_CA_FILE: "/other", CALICO_K8S_CA_FILE: "/other", ETCD_ENDPOINTS: "http://e:1" };
  assert.deepEqual(readApiConfig(yaml(spec), FILE, env), {
    type: "kubernetes",
    kubeconfig: ["/a", "/b"],
    kubeconfigInline: "{}",
    server: "https://k:6443",
    keyFile: "/k",
    certFile: "/c",
    caFile: "/ca",
    token: "abc",
    insecureSkipTlsVerify: true,
    context: "here",
    qps: 7.5,
    burst: 9,
    usePodCIDR: true,
    apiGroup: "projectcalico.org/v3",
  });
});

test("readApiConfig() reads every etcd field from JSON", () => {
  const common = { etcdUsername: "u", etcdPassword: "p", usePodCIDR: false, k8sAPIEndpoint: null, kubeconfig: "" };
  const files = { etcdKeyFile: "/k", etcdCertFile: "/c", etcdCACertFile: "/ca" };
  const json = (spec: object): string =>
    JSON.stringify({ apiVersion: "projectcalico.org/v3", kind: "CalicoAPIConfig", metadata: { name: "x" }, spec });
  assert.deepEqual(
    readApiConfig(json({ ...common, ...files, etcdEndpoints: "https://a:2379, https://b:2379" }), FILE, {}),
    {
      type: "etcdv3",
      endpoints: ["https://a:2379", "https://b:2379"],
      username: "u",
      password: "p",
      keyFile: "/k",
      certFile: "/c",
      caFile: "/ca",
      usePodCIDR: false,
    },
  );
  const inlinePems = { etcdKey: "KEY", etcdCert: "CERT", etcdCACert: "CA" };
  assert.deepEqual(
    readApiConfig(json({ datastoreType: "etcdv3", etcdDiscoverySrv: "lab.example", ...inlinePems }), FILE, {}),
    {
      type: "etcdv3",
      discoverySrv: "lab.example",
      keyPem: "KEY",
      certPem: "CERT",
      caPem: "CA",
      usePodCIDR: false,
    },
  );
});

test("readApiConfig() defaults to the in-cluster configuration when the file has no spec", () => {
  const env = {
    HOME: "/h",
    KUBERNETES_SERVICE_HOST: "10.96.0.1",
    FELIX_INTERFACEPREFIX: "eni",
    ETCD_ENDPOINTS: "http://e:1",
  };
  const expected = {
    type: "kubernetes",
    home: "/h",
    inCluster: { host: "10.96.0.1", port: "443" },
    interfacePrefix: "eni",
    usePodCIDR: false,
  };
  assert.deepEqual(readApiConfig("apiVersion: projectcalico.org/v3\nkind: CalicoAPIConfig\n", FILE, env), expected);
});

const INVALID_CONFIGS: readonly (readonly [title: string, contents: string, pattern: RegExp])[] = [
  ["another kind", "apiVersion: v1\nkind: Config\n", /calicoctl\.cfg: apiVersion and kind are "v1" "Config", expected/],
  ["a document that is not an object", "- a\n", /does not contain a CalicoAPIConfig/],
  ["an empty file", "", /does not contain a CalicoAPIConfig/],
  ["invalid YAML", "a: [", /invalid YAML or JSON/],
  ["a duplicate key", yaml("etcdUsername: a\netcdUsername: b"), /invalid YAML or JSON: .*\(line 6\)$/],
  [
    "an unknown field",
    yaml("etcdEndpoint: http://a:1"),
    /spec\.etcdEndpoint: unknown field; did you mean etcdEndpoints\?/,
  ],
  ["a field named after an Object.prototype member", yaml("constructor: a"), /spec\.constructor: unknown field/],
  ["an unknown top-level field", `${yaml("etcdUsername: a")}status: {}\n`, /: status: unknown field/],
  [
    "a spec that is not an object",
    "apiVersion: projectcalico.org/v3\nkind: CalicoAPIConfig\nspec: 5\n",
    /spec: expected an object/,
  ],
  [
    "a number in a string field",
    yaml("etcdPassword: 1234567"),
    /spec\.etcdPassword: expected a string \(put it in quotes\)$/,
  ],
  ["a string in a boolean field", yaml('usePodCIDR: "yes"'), /spec\.usePodCIDR: expected true or false/],
  ["a string in a number field", yaml('k8sClientQPS: "5"'), /spec\.k8sClientQPS: expected a number/],
  ["a negative number", yaml("k8sClientQPS: -5"), /spec\.k8sClientQPS is "-5", expected a non-negative number/],
  [
    "an unknown datastore type",
    yaml("datastoreType: mysql"),
    /spec\.datastoreType is "mysql", expected "kubernetes" or "etcdv3"/,
  ],
  ["an invalid URL", yaml("k8sAPIEndpoint: here"), /spec\.k8sAPIEndpoint is "here", expected a URL/],
  ["an unknown API group", yaml("calicoAPIGroup: x/v1"), /spec\.calicoAPIGroup is "x\/v1", expected/],
  [
    "endpoints combined with SRV discovery",
    yaml("datastoreType: etcdv3\netcdEndpoints: http://a:1\netcdDiscoverySrv: b"),
    /spec\.etcdEndpoints and spec\.etcdDiscoverySrv are both set/,
  ],
  [
    "etcd without endpoints or SRV discovery",
    yaml("datastoreType: etcdv3"),
    /Neither spec\.etcdEndpoints nor spec\.etcdDiscoverySrv is set/,
  ],
  [
    "a mix of inline and file certificates",
    yaml("etcdEndpoints: https://a:1\netcdKey: k\netcdCert: c\netcdCACertFile: /ca"),
    /both inline \(etcdKey, etcdCert, etcdCACert\) and as files/,
  ],
  [
    "an inline certificate without a key",
    yaml("etcdEndpoints: https://a:1\netcdCert: c"),
    /etcdKey and etcdCert are both required/,
  ],
];

for (const [title, contents, pattern] of INVALID_CONFIGS) {
  test(`readApiConfig() rejects ${title}`, () => {
    assertBadConfig(() => readApiConfig(contents, FILE, {}), pattern);
  });
}

test("readApiConfig() does not include secrets in errors", () => {
  for (const field of ["etcdPassword", "etcdKey", "k8sAPIToken", "kubeconfigInline"]) {
    assert.throws(
      () => readApiConfig(yaml(`${field}: 98765`), FILE, {}),
      (error: Error) => !`${error.message} ${JSON.stringify(error)}`.includes("98765"),
    );
  }
});

test("datastoreConfigFromEnvironment() reads all settings from the BULRUSH_DATASTORE_CONFIG file", () => {
  const file = join(directory, "calicoctl.cfg");
  writeFileSync(file, yaml("datastoreType: etcdv3\netcdEndpoints: http://a:2379"));
  const env = {
    BULRUSH_DATASTORE_CONFIG: file,
    ETCD_ENDPOINTS: "http://b:2379",
    ETCD_USERNAME: "u",
    ETCD_PASSWORD: "p",
  };
  const expected = { type: "etcdv3", endpoints: ["http://a:2379"], usePodCIDR: false };
  assert.deepEqual(datastoreConfigFromEnvironment(env, "TYPHA_"), expected);
  assert.deepEqual(datastoreConfigFromEnvironment({ ...env, FELIX_DATASTORETYPE: "etcdv3" }, "FELIX_"), expected);
  assertBadConfig(
    () => datastoreConfigFromEnvironment({ ...env, TYPHA_DATASTORETYPE: "kubernetes" }, "TYPHA_"),
    /TYPHA_DATASTORETYPE is "kubernetes", but BULRUSH_DATASTORE_CONFIG names .*, which specifies "etcdv3"/,
  );
  assertBadConfig(
    () => datastoreConfigFromEnvironment({ ...env, BULRUSH_DATASTORE_DIR: "/d" }),
    /BULRUSH_DATASTORE_CONFIG and BULRUSH_DATASTORE_DIR are both set/,
  );
});

test("datastoreConfigFromEnvironment() rejects a config file that is missing, a directory or too large", () => {
  const config = (file: string): unknown => datastoreConfigFromEnvironment({ BULRUSH_DATASTORE_CONFIG: file });
  assertBadConfig(() => config(join(directory, "none")), /none: cannot be read: ENOENT/);
  mkdirSync(join(directory, "folder"));
  assertBadConfig(() => config(join(directory, "folder")), /folder: cannot be read: not a regular file/);
  const long = join(directory, "long");
  writeFileSync(long, " ".repeat((1 << 20) + 1));
  assertBadConfig(() => config(long), /long: cannot be read: file size is 1048577 bytes/);
});
