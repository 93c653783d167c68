import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdConfigFromEnvironment } from "./etcd-config.ts";
import { type EtcdSettings, withEtcdSettings } from "./etcd-settings.ts";

/** The default values of the etcd settings. */
const UNSET: EtcdSettings = {
  DatastoreType: undefined,
  EtcdEndpoints: [],
  EtcdAddr: "127.0.0.1:2379",
  EtcdScheme: "http",
  EtcdKeyFile: "",
  EtcdCertFile: "",
  EtcdCaFile: "",
};

const ROWS: readonly (readonly [string, Record<string, string>, Partial<EtcdSettings>, object])[] = [
  [
    "uses the default EtcdAddr when only DatastoreType is set",
    {},
    { DatastoreType: "etcdv3" },
    { endpoints: ["http://127.0.0.1:2379"] },
  ],
  [
    "uses EtcdAddr when DATASTORE_TYPE selects etcd",
    { DATASTORE_TYPE: "etcdv3" },
    { EtcdAddr: "e:1", EtcdScheme: "https" },
    { endpoints: ["https://e:1"] },
  ],
  [
    "prefers ETCD_ENDPOINTS to EtcdAddr",
    { ETCD_ENDPOINTS: "http://shared:1" },
    { DatastoreType: "etcdv3" },
    { endpoints: ["http://shared:1"] },
  ],
  [
    "prefers ETCD_DISCOVERY_SRV to EtcdAddr",
    { ETCD_DISCOVERY_SRV: "example.org" },
    { DatastoreType: "etcdv3" },
    { discoverySrv: "example.org" },
  ],
  [
    "prefers EtcdEndpoints to the shared variables",
    { ETCD_ENDPOINTS: "http://shared:1", CALICO_ETCD_ENDPOINTS: "http://shared:2" },
    { EtcdEndpoints: ["https://own:1/", "https://own:2/"] },
    { endpoints: ["https://own:1/", "https://own:2/"] },
  ],
  [
    "prefers the component's certificate files to the shared variables",
    { ETCD_ENDPOINTS: "https://e:1", ETCD_KEY_FILE: "/k", ETCD_CERT_FILE: "/c", ETCD_CA_CERT_FILE: "/ca" },
    { EtcdKeyFile: "/own-k", EtcdCaFile: "/own-ca" },
    { endpoints: ["https://e:1"], keyFile: "/own-k", certFile: "/c", caFile: "/own-ca" },
  ],
];

for (const [name, env, settings, want] of ROWS) {
  test(`withEtcdSettings() ${name}`, () => {
    const config = etcdConfigFromEnvironment(withEtcdSettings(env, { ...UNSET, ...settings }));
    assert.deepEqual(config, { type: "etcdv3", usePodCIDR: false, ...want });
  });
}

test("withEtcdSettings() adds no variables when etcd is not selected", () => {
  assert.deepEqual(withEtcdSettings({ DATASTORE_TYPE: "kubernetes" }, UNSET), { DATASTORE_TYPE: "kubernetes" });
  assert.deepEqual(withEtcdSettings({}, UNSET), {});
});
