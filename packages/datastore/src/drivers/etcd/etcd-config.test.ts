import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { DatastoreError } from "../../api/errors.ts";
import { validateEtcdConfig, type EtcdDatastoreConfig, etcdConfigFromEnvironment } from "./etcd-config.ts";

const LOCAL_ETCD = { endpoints: ["http://127.0.0.1:2379"] };

/** Invalid configurations and their expected error messages. */
const INVALID_CONFIGS: readonly (readonly [string, Omit<EtcdDatastoreConfig, "type">, RegExp])[] = [
  ["an empty endpoint list", { endpoints: [] }, /Neither ETCD_ENDPOINTS nor/],
  ["an inline key without a certificate", { ...LOCAL_ETCD, keyPem: "k" }, /etcdKey and etcdCert are both required/],
  [
    "an inline CA without a key and certificate",
    { ...LOCAL_ETCD, caPem: "c" },
    /etcdKey and etcdCert are both required/,
  ],
  ["a certificate file without a key", { ...LOCAL_ETCD, certFile: "/c" }, /ETCD_KEY_FILE and ETCD_CERT_FILE/],
  ["a key file without a certificate", { ...LOCAL_ETCD, keyFile: "/k" }, /ETCD_KEY_FILE and ETCD_CERT_FILE/],
  ["an endpoint with an unsupported scheme", { endpoints: ["ftp://a:1"] }, /ETCD_ENDPOINTS contains "ftp:\/\/a:1"/],
  ["an endpoint with a path", { endpoints: ["http://a:1/b"] }, /ETCD_ENDPOINTS contains "http:\/\/a:1\/b"/],
];

interface Row {
  readonly name: string;
  readonly input: Omit<EtcdDatastoreConfig, "type">;
  readonly error: string;
}

const ROWS_FILE = join(import.meta.dirname, "..", "..", "..", "testdata", "acceptance", "etcd-settings.json");

for (const { name, input, error: message } of JSON.parse(readFileSync(ROWS_FILE, "utf8")) as readonly Row[]) {
  test(`validateEtcdConfig() rejects ${name}`, () => {
    assert.throws(
      () => validateEtcdConfig({ type: "etcdv3", ...input }),
      (error: DatastoreError) => error.code === "DATASTORE_BAD_CONFIG" && error.message.includes(message),
    );
  });
}

for (const [name, config, message] of INVALID_CONFIGS) {
  test(`validateEtcdConfig() rejects ${name}`, () => {
    assert.throws(
      () => validateEtcdConfig({ type: "etcdv3", ...config }),
      (error: DatastoreError) => error.code === "DATASTORE_BAD_CONFIG" && message.test(error.message),
    );
  });
}

const VALID_CONFIGS: readonly (readonly [string, Omit<EtcdDatastoreConfig, "type">])[] = [
  ["endpoints", LOCAL_ETCD],
  ["a discovery domain", { discoverySrv: "example.org" }],
  ["a CA file alone", { ...LOCAL_ETCD, caFile: "/ca" }],
  ["an inline key, certificate and CA", { ...LOCAL_ETCD, keyPem: "k", certPem: "c", caPem: "ca" }],
  ["an inline key and certificate without a CA", { ...LOCAL_ETCD, keyPem: "k", certPem: "c" }],
];

for (const [name, config] of VALID_CONFIGS) {
  test(`validateEtcdConfig() accepts ${name}`, () => {
    const fullConfig: EtcdDatastoreConfig = { type: "etcdv3", ...config };
    assert.equal(validateEtcdConfig(fullConfig), fullConfig);
  });
}

test("etcdConfigFromEnvironment() reads every variable and prefers the CALICO_ prefix", () => {
  const env = {
    ETCD_ENDPOINTS: "http://old:1",
    CALICO_ETCD_ENDPOINTS: " https://a:2379, https://b:2379 ,",
    ETCD_USERNAME: "user",
    ETCD_PASSWORD: "secret",
    ETCD_KEY_FILE: "/key",
    ETCD_CERT_FILE: "/cert",
    CALICO_ETCD_CA_CERT_FILE: "/ca",
    USE_POD_CIDR: "true",
  };
  assert.deepEqual(etcdConfigFromEnvironment(env), {
    type: "etcdv3",
    endpoints: ["https://a:2379", "https://b:2379"],
    username: "user",
    password: "secret",
    keyFile: "/key",
    certFile: "/cert",
    caFile: "/ca",
    usePodCIDR: true,
  });
  assert.equal(etcdConfigFromEnvironment({ ETCD_DISCOVERY_SRV: "example.org" }).discoverySrv, "example.org");
});

test("etcdConfigFromEnvironment() rejects conflicting settings", () => {
  assert.throws(
    () => etcdConfigFromEnvironment({ ETCD_ENDPOINTS: "http://a:1", ETCD_DISCOVERY_SRV: "b" }),
    DatastoreError,
  );
});
