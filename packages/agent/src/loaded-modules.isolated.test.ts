import assert from "node:assert/strict";
import { registerHooks } from "node:module";
import { test } from "node:test";

const HEAVY_LIBRARY =
  /^(?:@kubernetes\/client-node|@grpc\/grpc-js|@opentelemetry\/(?!api$).+|rotating-file-stream|fastify|js-yaml|yaml)(?:\/|$)/;

test("an agent that discovers Typha and publishes its network from a pod loads no heavy library", async () => {
  const loaded: string[] = [];
  registerHooks({
    resolve(specifier, context, next) {
      if (HEAVY_LIBRARY.test(specifier)) loaded.push(`${specifier} from ${context.parentURL ?? ""}`);
      return next(specifier, context);
    },
  });
  await import("./daemon.ts");
  await import("./cleanup/cleanup.ts");
  const { systemClock } = await import("@bulrush/base");
  const { datastoreConfigFromEnvironment, publishNodeNetwork } = await import("@bulrush/datastore");
  const { sliceFeed } = await import("@bulrush/sync-client/testing");

  const config = datastoreConfigFromEnvironment({ KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: "1" });
  assert.ok(config.type === "kubernetes");
  const kube = { ...config, token: "token", caFile: "/dev/null" };
  const clock = systemClock();
  const feed = sliceFeed({ kube, namespace: "kube-system", serviceName: "calico-typha", clock });
  await assert.rejects(feed.list(new AbortController().signal), /ECONNREFUSED/);
  await assert.rejects(
    publishNodeNetwork({ datastore: kube, node: "a", clock }, { addresses: [], available: true }),
    /ECONNREFUSED/,
  );
  assert.equal(loaded.join("\n"), "");

  await import("@bulrush/datastore/manifests");
  assert.notEqual(loaded.length, 0, "the hook detects a heavy library");
});
