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

interface Scene {
  readonly feed: SliceFeed;
  readonly clock: ManualClock;
  readonly seen: IncomingMessage[];
}

async function serve(
  t: TestContext,
  answer: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<Scene> {
  const seen: IncomingMessage[] = [];
  const server = createServer({ cert: pair.cert, key: pair.key }, (request, response) => {
    seen.push(request);
    answer(request, response);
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
  return { feed, clock, seen };
}

function sliceNamed(name: string, more: object = {}): object {
  return { metadata: { name }, endpoints: [{ addresses: ["10.0.0.1"] }], ports: [], ...more };
}

const signal = new AbortController().signal;

async function all(feed: SliceFeed): Promise<SliceEvent[]> {
  const events: SliceEvent[] = [];
  for await (const some of feed.watch("7", signal)) events.push(...some);
  return events;
}

test("sliceFeed() lists the slices of the Service with the pod's token, which is read anew", async (t) => {
  const list = {
    metadata: { resourceVersion: "42" },
    items: [sliceNamed("a"), { metadata: {} }, sliceNamed("b", { ports: 7 })],
  };
  const { feed, seen } = await serve(t, (_, response) => void response.end(JSON.stringify(list)));
  const { slices, revision } = await feed.list(signal);
  assert.deepEqual([slices.map(({ metadata }) => metadata.name), revision], [["a"], "42"]);
  writeFileSync(join(authority.directory, "token"), "secret-2\n");
  await feed.list(signal);
  assert.deepEqual(
    seen.map(({ headers }) => headers.authorization),
    ["Bearer secret-1", "Bearer secret-2"],
  );
  assert.equal(
    seen[0]?.url,
    "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dcalico-typha&limit=500",
  );
});

test("sliceFeed() follows what changes, line by line, until the server ends it", async (t) => {
  const events = [
    { type: "ADDED", object: sliceNamed("a") },
    { type: "BOOKMARK", object: { metadata: { resourceVersion: "8" } } },
    { type: "MODIFIED", object: sliceNamed("b", { endpoints: null, ports: null }) },
    { type: "DELETED", object: sliceNamed("a") },
  ];
  const text = events.map((event) => `${JSON.stringify(event)}\n`).join("");
  const { feed, seen } = await serve(t, (_, response) => {
    response.write(text.slice(0, 70));
    response.end(text.slice(70));
  });
  const found = await all(feed);
  assert.deepEqual(
    found.map((event) => (event.type === "set" ? event.slice.metadata.name : `-${event.name}`)),
    ["a", "b", "-a"],
  );
  assert.match(seen[0]?.url ?? "", /&watch=true&allowWatchBookmarks=true&timeoutSeconds=300&resourceVersion=7$/);
});

test("sliceFeed() fails with what the server says", async (t) => {
  const expired = { type: "ERROR", object: { kind: "Status", code: 410, message: "too old resource version" } };
  const { feed } = await serve(t, ({ url }, response) => {
    if (url?.includes("watch") === true) response.end(`${JSON.stringify(expired)}\n`);
    else response.writeHead(403).end(JSON.stringify({ kind: "Status", message: "endpointslices is forbidden" }));
  });
  await assert.rejects(feed.list(signal), /endpointslices is forbidden/);
  await assert.rejects(all(feed), /too old resource version/);
});

test("sliceFeed() gives a watch up that is silent for longer than the server lets one live", async (t) => {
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

test("sliceFeed() fails where the pod has no account, and does not trust another CA", async (t) => {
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
