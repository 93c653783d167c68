import assert from "node:assert/strict";
import { readlinkSync } from "node:fs";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { kernelTests, otherNamespace } from "@bulrush/testkit";
import { withNetworkNamespace } from "./namespace.ts";
import { openRouteConnection } from "../route/open-route-connection.ts";

const THREAD_NAMESPACE_PATH = "/proc/thread-self/ns/net";

kernelTests(import.meta.filename, () => {
  test("withNetworkNamespace() in a worker does not affect the main thread", async () => {
    const original = readlinkSync(THREAD_NAMESPACE_PATH);
    const other = await otherNamespace();
    const host = openRouteConnection();
    host.write({ kind: "add-veth", veth: { name: "mark", peer: { name: "mark2" } } });
    const source = `
      import { parentPort } from "node:worker_threads";
      import { readlinkSync } from "node:fs";
      const { openRouteConnection } = await import(${JSON.stringify(import.meta.resolve("../index.ts"))});
      const { withNetworkNamespace } = await import("${import.meta.resolve("./namespace.ts")}");
      const path = ${JSON.stringify(other.path)};
      const connection = withNetworkNamespace(path, openRouteConnection);
      withNetworkNamespace(path, () => {
        parentPort.postMessage({ inside: readlinkSync("${THREAD_NAMESPACE_PATH}"), links: connection.links().length });
        // Keep the worker thread in the network namespace that it entered while the main thread checks its own
        // namespace.
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      });
      parentPort.postMessage({ after: readlinkSync("${THREAD_NAMESPACE_PATH}") });
      connection.close();`;
    const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`));
    const next = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        worker.once("message", resolve);
        worker.once("error", reject);
      });
    assert.deepEqual(await next(), { inside: readlinkSync(other.path), links: 1 });
    assert.equal(readlinkSync(THREAD_NAMESPACE_PATH), original);
    assert.notEqual(readlinkSync(other.path), original);
    assert.equal(host.links().length, 3);
    assert.deepEqual(await next(), { after: original });
    await worker.terminate();
    host.close();
    other.done();
  });

  test("a socket stays in the namespace in which it was opened", async () => {
    const other = await otherNamespace();
    const host = openRouteConnection();
    const inside = withNetworkNamespace(other.path, () => openRouteConnection());
    host.write({ kind: "add-veth", veth: { name: "a", peer: { name: "b" } } });
    assert.equal(inside.link("a"), undefined);
    assert.deepEqual(
      inside.links().map(({ name }) => name),
      ["lo"],
    );
    inside.close();
    host.close();
    other.done();
  });
});
