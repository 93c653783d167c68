import assert from "node:assert/strict";
import { test } from "node:test";
import { datastoreConfig } from "@bulrush/server-runtime/testing";
import { loadTyphaConfig } from "./load-typha-config.ts";

type Env = Readonly<Record<string, string>>;

/** Returns a short description of the datastore that the settings select, or the error message. */
function datastoreOf(env: Env, file = ""): string {
  const { values, errors } = loadTyphaConfig({ env, fileText: file, fileExists: () => true });
  if (errors.length > 0) return errors.map(({ message }) => message).join();
  try {
    const config = datastoreConfig(env, values, "bulrush-typha");
    return config.type === "etcdv3" ? `etcdv3 at ${config.endpoints?.join(" ") ?? "none"}` : config.type;
  } catch (error) {
    return (error as Error).message;
  }
}

const ETCD = { TYPHA_DATASTORETYPE: "etcdv3" };
const LOCAL = "http://127.0.0.1:2379";
const ROWS: readonly [title: string, env: Env, file: string, want: string | RegExp][] = [
  ["defaults to Kubernetes", {}, "", "kubernetes"],
  ["selects the file datastore if a directory is set", { BULRUSH_DATASTORE_DIR: "/d" }, "", "file"],
  ["selects etcd if only ETCD_ENDPOINTS is set", { ETCD_ENDPOINTS: "http://e:1" }, "", /^etcdv3 at http:\/\/e:1\/?$/],
  ["uses DATASTORE_TYPE", { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: "/d" }, "", "file"],
  [
    "prefers TYPHA_DATASTORETYPE to DATASTORE_TYPE",
    { ...ETCD, DATASTORE_TYPE: "kubernetes" },
    "",
    new RegExp(`^etcdv3 at ${LOCAL}/?$`),
  ],
  [
    "prefers the settings file to DATASTORE_TYPE",
    { DATASTORE_TYPE: "kubernetes" },
    "datastoretype = EtcdV3",
    new RegExp(`^etcdv3 at ${LOCAL}/?$`),
  ],
  [
    "prefers TYPHA_DATASTORETYPE to the settings file",
    { TYPHA_DATASTORETYPE: "kubernetes" },
    "DatastoreType = etcdv3",
    "kubernetes",
  ],
  [
    "combines EtcdAddr and EtcdScheme",
    { ...ETCD, TYPHA_ETCDADDR: "e:1", TYPHA_ETCDSCHEME: "HTTPS" },
    "",
    /^etcdv3 at https:\/\/e:1\/?$/,
  ],
  [
    "prefers EtcdEndpoints to EtcdAddr",
    { ...ETCD, TYPHA_ETCDADDR: "e:1", TYPHA_ETCDENDPOINTS: "http://a:1,http://b:2" },
    "",
    /^etcdv3 at http:\/\/a:1\/? http:\/\/b:2\/?$/,
  ],
  ["rejects etcd without endpoints or an address", { ...ETCD, TYPHA_ETCDADDR: "none" }, "", /Etcd(Endpoints|Addr)/i],
  ["rejects etcd without endpoints or a scheme", { ...ETCD, TYPHA_ETCDSCHEME: "none" }, "", /Etcd(Endpoints|Scheme)/i],
  [
    "accepts etcd endpoints without an address",
    { ...ETCD, TYPHA_ETCDADDR: "none", ETCD_ENDPOINTS: "http://e:1" },
    "",
    /^etcdv3 at http:\/\/e:1\/?$/,
  ],
];

for (const [title, env, file, want] of ROWS) {
  test(`datastoreConfig() ${title}`, () => {
    const actual = datastoreOf(env, file);
    if (typeof want === "string") assert.equal(actual, want);
    else assert.match(actual, want);
  });
}
