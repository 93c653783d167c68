import assert from "node:assert/strict";
import { on, once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { runInformer, typedApi } from "./client-node.ts";
import { type KubeFetch, KubeTransport } from "./transport.ts";

interface Exchange {
  readonly query: URLSearchParams;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

interface Rig {
  readonly clock: ManualClock;
  readonly transport: KubeTransport;
  readonly fetch: KubeFetch;
  /** Waits for the next request, which the test must answer. */
  readonly next: () => Promise<Exchange>;
}

async function startServer(t: TestContext): Promise<Rig> {
  const server = createServer();
  const requests = on(server, "request");
  await once(server.listen(0, "127.0.0.1"), "listening");
  const credentials = { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, headers: {} };
  const clock = new ManualClock();
  const transport = new KubeTransport({ current: () => Promise.resolve(credentials) }, clock);
  t.after(() => {
    transport.close();
    server.close();
  });
  async function next(): Promise<Exchange> {
    const [request, response] = (await requests.next()).value as [IncomingMessage, ServerResponse];
    return { query: new URL(request.url ?? "", "http://x").searchParams, request, response };
  }
  return { clock, transport, fetch: (request) => transport.fetch(request), next };
}

/** Returns the object that `NAME@VERSION` stands for. */
function objectOf(id: string): object {
  const [name, resourceVersion] = id.split("@");
  return { id, metadata: { name, resourceVersion } };
}

function listOf(resourceVersion: string, ...ids: string[]): string {
  return JSON.stringify({ metadata: { resourceVersion }, items: ids.map(objectOf) });
}

function eventOf(type: string, object: object): string {
  return `${JSON.stringify({ type, object })}\n`;
}

interface InformerRig extends Rig {
  readonly calls: readonly string[];
  readonly watch: Exchange;
  readonly stopping: AbortController;
  readonly ended: Promise<never>;
}

/** Starts an informer, answers its list with three objects at version 3, and waits for its watch. */
async function startInformer(t: TestContext): Promise<InformerRig> {
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  const rig = await startServer(t);
  const calls: string[] = [];
  const collection = { apiVersion: "v1", plural: "configmaps" };
  const ended = runInformer(rig.transport, collection, {
    clock: rig.clock,
    signal: stopping.signal,
    watchSeconds: 10,
    read: (object) => (object as { id: string }).id,
    onSynced: (ids) => void calls.push(`synced ${ids.join()}`),
    onSet: (id) => calls.push(`set ${id}`),
    onDelete: (id) => calls.push(`delete ${id}`),
  });
  ended.catch(() => {});
  (await rig.next()).response.end(listOf("3", "a@1", "b@2", "c@3"));
  const watch = await rig.next();
  assert.equal(watch.query.get("resourceVersion"), "3");
  assert.deepEqual(calls.splice(0), ["synced a@1,b@2,c@3"]);
  return { ...rig, calls, watch, stopping, ended };
}

test("an informer reports changes, and resumes an ended watch at its bookmark", async (t) => {
  const { watch, next, calls } = await startInformer(t);
  watch.response.write(eventOf("ADDED", objectOf("d@4")));
  watch.response.write(eventOf("MODIFIED", objectOf("a@5")));
  watch.response.write(eventOf("DELETED", objectOf("b@6")));
  watch.response.end(eventOf("BOOKMARK", objectOf("@9")));
  assert.equal((await next()).query.get("resourceVersion"), "9");
  assert.deepEqual(calls, ["set d@4", "set a@5", "delete b@6"]);
});

test("an informer reports only the difference after its version has expired", async (t) => {
  const { watch, next, calls } = await startInformer(t);
  watch.response.write(eventOf("ERROR", { code: 410, reason: "Expired" }));
  (await next()).response.end(listOf("20", "a@1", "c@11", "d@12"));
  assert.equal((await next()).query.get("resourceVersion"), "20");
  assert.deepEqual(calls, ["delete b@2", "set c@11", "set d@12"]);
});

test("an informer replaces a hung watch on a new connection", async (t) => {
  const { watch, next, calls, clock } = await startInformer(t);
  watch.response.write(eventOf("ADDED", objectOf("d@4")));
  await waitFor("the event", () => calls.length === 1);
  await clock.advance(15_000);
  const replacement = await next();
  assert.equal(replacement.query.get("resourceVersion"), "4");
  assert.notEqual(replacement.request.socket, watch.request.socket);
});

test("an informer fails instead of skipping a malformed event", async (t) => {
  const { watch, ended } = await startInformer(t);
  watch.response.write("{\n");
  await assert.rejects(ended, { code: "KUBE_MALFORMED" });
});

test("an informer closes its watch when its signal aborts", async (t) => {
  const { watch, stopping, ended } = await startInformer(t);
  const closed = once(watch.response, "close");
  stopping.abort(new Error("stopping"));
  await assert.rejects(ended, /stopping/);
  await closed;
});

test("successive typed clients share one connection", async (t) => {
  const { fetch, next } = await startServer(t);
  const sockets = new Set<unknown>();
  for (const token of ["a", "b", "c"]) {
    const api = await typedApi(fetch, "AuthenticationV1Api", { op: "Review" });
    const review = api.createTokenReview({ body: { spec: { token } } });
    const { request, response } = await next();
    sockets.add(request.socket);
    response.writeHead(201).end(JSON.stringify({ status: { authenticated: true } }));
    assert.equal((await review).status?.authenticated, true);
  }
  assert.equal(sockets.size, 1);
});

test("a typed call times out with the name of its operation", async (t) => {
  const { fetch, next, clock } = await startServer(t);
  const api = await typedApi(fetch, "CoordinationV1Api", { op: "Get Lease", timeoutMs: 4000 });
  const call = api.readNamespacedLease({ namespace: "n", name: "l" });
  const rejected = assert.rejects(call, { code: "KUBE_TIMEOUT", op: "Get Lease" });
  await next();
  await clock.advance(4000);
  await rejected;
});
