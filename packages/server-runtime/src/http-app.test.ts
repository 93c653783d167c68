import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { recordingLogger } from "@bulrush/testkit";
import { createHttpApp } from "./http-app.ts";

test("logs a handler's failure, but not the cancellation that its client caused", async (t) => {
  const logger = recordingLogger();
  const logError = t.mock.method(logger, "error");
  const app = createHttpApp(logger);
  const client = new AbortController();
  const canceled = Promise.withResolvers<void>();
  app.get("/canceled", async (_, reply) => {
    client.abort();
    await once(reply.raw, "close");
    canceled.resolve();
    client.signal.throwIfAborted();
  });
  app.get("/broken", () => Promise.reject(new Error("broken")));
  const url = await app.listen({ host: "127.0.0.1", port: 0 });
  t.after(() => {
    app.server.closeAllConnections();
    return app.close();
  });
  await assert.rejects(fetch(`${url}/canceled`, { signal: client.signal }));
  await canceled.promise;
  assert.equal((await fetch(`${url}/broken`)).status, 500);
  assert.equal(logError.mock.callCount(), 1);
});
