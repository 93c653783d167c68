import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { loadFelixConfig } from "@bulrush/config";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { chooseSource } from "./choose-source.ts";
import type { UpdateSource, SourceCallbacks, SourceFactory } from "./source.ts";

const callbacks: SourceCallbacks = { onUpdates: () => {}, onStatusUpdated: () => {}, onSequence: () => {} };

function factory(env: Record<string, string>, fileText?: string): SourceFactory {
  const config = loadFelixConfig({ env, fileText, fileName: "f" }).values;
  const options = { config, env, clock: new ManualClock(), random: () => 0, logger: recordingLogger() };
  return chooseSource(options);
}

function choose(env: Record<string, string>, fileText?: string): UpdateSource {
  return factory(env, fileText)(callbacks);
}

test("chooseSource() selects Typha when its address or Service is configured", () => {
  for (const address of ["typha:5473", "[fd00::1]:5473"])
    assert.equal(choose({ FELIX_TYPHAADDR: address, DATASTORE_TYPE: "kubernetes" }).report().detail, "stopped");
  const service = { FELIX_TYPHAK8SSERVICENAME: "calico-typha", DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: "http://e:1" };
  assert.equal(choose(service).report().detail, "stopped");
});

test("chooseSource() selects the datastore configured in the environment or the file", () => {
  const detail = (env: Record<string, string>, fileText?: string): string => choose(env, fileText).report().detail;
  assert.match(detail({ DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: "/x" }), /^opening the file datastore/);
  assert.match(detail({ BULRUSH_DATASTORE_DIR: "/x", ETCD_ENDPOINTS: "http://e:1" }), /^opening the file datastore/);
  assert.match(detail({ ETCD_ENDPOINTS: "http://e:1" }), /^opening the etcdv3 datastore/);
  assert.match(detail({}), /^opening the kubernetes datastore/);
  assert.match(
    detail({ BULRUSH_DATASTORE_DIR: "/x" }, "DatastoreType = kubernetes"),
    /^opening the kubernetes datastore/,
  );
  assert.match(detail({ FELIX_DATASTORETYPE: "etcdv3", FELIX_ETCDADDR: "e:1" }), /^opening the etcdv3 datastore/);
});

test("an agent's streams share one watch of Typha's Service, which ends with the last stream", async (t) => {
  let requests = 0;
  let open = 0;
  const api = createServer((request, response) => {
    if (request.url?.includes("watch=") !== true)
      return void response.end(JSON.stringify({ metadata: { resourceVersion: "1" }, items: [] }));
    requests++;
    open++;
    response.on("close", () => open--);
  });
  await once(api.listen(0, "127.0.0.1"), "listening");
  t.after(() => void api.close());
  const kubeconfig = join(tempDirectory(), "kubeconfig");
  const server = `http://127.0.0.1:${(api.address() as AddressInfo).port}`;
  const clusters = [{ name: "c", cluster: { server, "insecure-skip-tls-verify": true } }];
  const contexts = [{ name: "c", context: { cluster: "c" } }];
  writeFileSync(kubeconfig, JSON.stringify({ clusters, contexts, "current-context": "c" }));
  const create = factory({
    FELIX_TYPHAK8SSERVICENAME: "calico-typha",
    KUBECONFIG: kubeconfig,
  });
  for (const round of [1, 2]) {
    const registered = new Map<string, unknown>();
    const onServers = async (role: string, servers: unknown): Promise<void> => void registered.set(role, servers);
    const sources = [create({ ...callbacks, onServers }), create(callbacks, "tunnel-ip-allocation")];
    for (const source of sources) await source.start();
    await waitFor("the Service is watched", () => open > 0);
    for (const source of sources) await source.stop();
    await waitFor("the watch has ended", () => open === 0);
    assert.equal(requests, round);
    assert.deepEqual(registered.get("the API server"), [{ host: "127.0.0.1", port: Number(new URL(server).port) }]);
  }
});

test("a datastore client registers its servers, or the proxy in front of them", async () => {
  const kubeconfig = join(tempDirectory(), "kubeconfig");
  const clusters = [{ name: "c", cluster: { server: "https://192.0.2.1", "proxy-url": "http://[::1]:1" } }];
  const contexts = [{ name: "c", context: { cluster: "c" } }];
  writeFileSync(kubeconfig, JSON.stringify({ clusters, contexts, "current-context": "c" }));
  for (const [env, expected] of [
    [{ ETCD_ENDPOINTS: "http://localhost:1,http://[::1]:2" }, ["localhost 1", "::1 2"]],
    [{ KUBECONFIG: kubeconfig }, ["::1 1"]],
    [{ K8S_API_ENDPOINT: "https://localhost" }, ["localhost 443"]],
  ] as const) {
    const { promise, resolve } = Promise.withResolvers<string[]>();
    const onServers: SourceCallbacks["onServers"] = async (_, servers) =>
      resolve(servers.map(({ host, port }) => `${host} ${port}`));
    const source = factory(env)({ ...callbacks, onServers });
    await source.start();
    assert.deepEqual(await promise, expected);
    await source.stop();
  }
});

test("chooseSource() rejects an invalid Typha address and incomplete TLS settings", () => {
  assert.throws(() => factory({ FELIX_TYPHAADDR: "typha:0" }), { code: "SYNC_CLIENT_BAD_ADDRESS" });
  assert.throws(() => factory({ FELIX_TYPHAADDR: "typha:5473", FELIX_TYPHACN: "t" }), {
    code: "SYNC_CLIENT_TLS_INCOMPLETE",
  });
});

test("chooseSource() names a missing or invalid datastore variable", () => {
  assert.throws(() => choose({ DATASTORE_TYPE: "file" }), {
    code: "DATASTORE_BAD_CONFIG",
    message: /BULRUSH_DATASTORE_DIR/,
  });
  assert.throws(() => choose({ FELIX_TYPHAK8SSERVICENAME: "calico-typha", K8S_API_ENDPOINT: "no URL" }), {
    code: "DATASTORE_BAD_CONFIG",
    message: /K8S_API_ENDPOINT/,
  });
});
