import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { before, test, type TestContext } from "node:test";
import { CertificateAuthority, type Identity, ManualClock, waitFor } from "@bulrush/testkit";
import { sliceFeed } from "./slice-feed.ts";
import type { SliceEvent, SliceFeed } from "./service-servers.ts";

let authority: CertificateAuthority;
let pair: Identity;
before(() => {
  authority = new CertificateAuthority("cluster");
  pair = authority.issue({ commonName: "kube-apiserver", ips: ["127.0.0.1"] });
  writeFileSync(join(authority.directory, "ca.crt"), authority.ca);
});

interface Fixture {
  readonly feed: SliceFeed;
  readonly clock: ManualClock;
  readonly requests: IncomingMessage[];
}

async function serve(
  t: TestContext,
  handler: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<Fixture> {
  const requests: IncomingMessage[] = [];
  const server = createServer({ cert: pair.cert, key: pair.key }, (request, response) => {
    requests.push(request);
    handler(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  writeFileSync(join(authority.directory, "token"), "secret-1\n");
  const clock = new ManualClock();
  const feed = sliceFeed({
    kube: {
      inCluster: { host: "127.0.0.1", port: String((server.address() as AddressInfo).port) },
      serviceAccountDirectory: authority.directory,
    },
    namespace: "kube-system",
    serviceName: "calico-typha",
    clock,
  });
  return { feed, clock, requests };
}

function sliceNamed(name: string, overrides: object = {}): object {
  return { metadata: { name }, endpoints: [{ addresses: ["10.0.0.1"] }], ports: [], ...overrides };
}

const signal = new AbortController().signal;

async function collectEvents(feed: SliceFeed): Promise<SliceEvent[]> {
  const events: SliceEvent[] = [];
  for await (const batch of feed.watch("7", signal)) events.push(...batch);
  return events;
}

test("sliceFeed() lists the Service's slices and picks up a rotated ServiceAccount token", async (t) => {
  const list = {
    metadata: { resourceVersion: "42" },
    items: [sliceNamed("a"), { metadata: {} }, sliceNamed("b", { ports: 7 })],
  };
  const { feed, requests } = await serve(t, (_, response) => void response.end(JSON.stringify(list)));
  const { slices, revision } = await feed.list(signal);
  assert.deepEqual([slices.map(({ metadata }) => metadata.name), revision], [["a"], "42"]);
  writeFileSync(join(authority.directory, "token"), "secret-2\n");
  await feed.list(signal);
  assert.deepEqual(
    requests.map(({ headers }) => headers.authorization),
    ["Bearer secret-1", "Bearer secret-2"],
  );
  assert.equal(
    requests[0]?.url,
    "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dcalico-typha&limit=500",
  );
});

test("sliceFeed() yields watch events until the server ends the watch", async (t) => {
  const events = [
    { type: "ADDED", object: sliceNamed("a") },
    { type: "BOOKMARK", object: { metadata: { resourceVersion: "8" } } },
    { type: "MODIFIED", object: sliceNamed("b", { endpoints: null, ports: null }) },
    { type: "DELETED", object: sliceNamed("a") },
  ];
  const text = events.map((event) => `${JSON.stringify(event)}\n`).join("");
  const { feed, requests } = await serve(t, (_, response) => {
    response.write(text.slice(0, 70));
    response.end(text.slice(70));
  });
  const received = await collectEvents(feed);
  assert.deepEqual(
    received.map((event) => (event.type === "set" ? event.slice.metadata.name : `-${event.name}`)),
    ["a", "b", "-a"],
  );
  assert.match(requests[0]?.url ?? "", /&watch=true&allowWatchBookmarks=true&timeoutSeconds=300&resourceVersion=7$/);
});

test("sliceFeed() rejects with the API server's error message", async (t) => {
  const failure = { type: "ERROR", object: { kind: "Status", code: 500, message: "etcd is down" } };
  const { feed } = await serve(t, ({ url }, response) => {
    if (url?.includes("watch") === true) response.end(`${JSON.stringify(failure)}\n`);
    else response.writeHead(403).end(JSON.stringify({ kind: "Status", message: "endpointslices is forbidden" }));
  });
  await assert.rejects(feed.list(signal), /endpointslices is forbidden/);
  await assert.rejects(collectEvents(feed), /etcd is down/);
});

test("sliceFeed() resumes a broken watch from its last revision, and ends when that has expired", async (t) => {
  const added = { type: "ADDED", object: sliceNamed("a", { metadata: { name: "a", resourceVersion: "9" } }) };
  const expired = { type: "ERROR", object: { kind: "Status", code: 410, message: "too old resource version" } };
  const { feed, clock, requests } = await serve(t, ({ url }, response) => {
    response.write(`${JSON.stringify(url?.endsWith("resourceVersion=7") ? added : expired)}\n`);
  });
  const watch = feed.watch("7", signal)[Symbol.asyncIterator]();
  await watch.next();
  await clock.advance(35_000);
  requests[0]?.socket.destroy();
  assert.equal((await watch.next()).done, true);
  assert.deepEqual(
    requests.map(({ url }) => url?.split("&").at(-1)),
    ["resourceVersion=7", "resourceVersion=9"],
  );
});

test("sliceFeed() ends a watch that is idle for longer than the server-side timeout", async (t) => {
  const event = JSON.stringify({ type: "ADDED", object: sliceNamed("a") });
  const { feed, clock } = await serve(t, (_, response) => void response.write(`${event}\n`));
  const watch = feed.watch("7", signal)[Symbol.asyncIterator]();
  await watch.next();
  const next = watch.next();
  await waitFor(() => clock.pending > 0);
  await clock.advance(330_000);
  assert.equal((await next).done, true);
  assert.equal(clock.pending, 0);
});

test("sliceFeed() fails with an untrusted CA or missing ServiceAccount credentials", async (t) => {
  const { feed } = await serve(t, (_, response) => void response.end("{}"));
  const foreign = new CertificateAuthority("foreign");
  writeFileSync(join(authority.directory, "ca.crt"), foreign.ca);
  await assert.rejects(feed.list(signal), /certificate/);
  writeFileSync(join(authority.directory, "ca.crt"), authority.ca);
  const kube = { inCluster: { host: "127.0.0.1", port: "1" }, serviceAccountDirectory: "/nonexistent" };
  await assert.rejects(
    sliceFeed({ kube, namespace: "n", serviceName: "s", clock: new ManualClock() }).list(signal),
    /ENOENT/,
  );
});
