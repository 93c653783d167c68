import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import {
  requestsFor,
  codeOf,
  driverFixture,
  listAll,
  SERVICES,
  service,
  tier,
  TIERS,
} from "../testing/driver-fixture.ts";
import { type Fault, status } from "../testing/fake-api-server.ts";

/** Returns a fault that intercepts the first `times` requests for the collection at `root`. */
function faultOn(root: string, fault: Fault, times = Number.POSITIVE_INFINITY): Fault {
  let remaining = times;
  return (request, response) => (request.path === root && remaining-- > 0 ? fault(request, response) : undefined);
}

test("list() of pods waits for the IPAM blocks that have been requested, even if that list fails", async (t) => {
  const { server, driver } = await driverFixture(t);
  server.faults.push(({ path }, response) => {
    if (!path.endsWith("/ipamblocks")) return undefined;
    status(response, 500, "InternalError", "failed");
    return true;
  });
  await Promise.all([listAll(driver, "WorkloadEndpoint"), assert.rejects(listAll(driver, "IPAMBlock"))]);
  assert.equal(server.requests.at(-1)?.path, "/api/v1/pods");
});

test("list() never uses resourceVersion 0, at which the server ignores the limit and may return stale data", async (t) => {
  const { server, driver } = await driverFixture(t);
  await listAll(driver, "Tier");
  await listAll(driver, "Tier");
  assert.deepEqual(requestsFor(server.requests, TIERS), ["list limit=500", "list limit=500"]);
});

/** Answers as a cache does that has not reached the requested revision. */
const laggingCache: Fault = ({ query }, response) => {
  if (!query.has("resourceVersionMatch")) return undefined;
  status(response, 504, "Timeout", "Timeout: Too large resource version");
  return true;
};

const cachedList = (revision: number): string => `list resourceVersion=${revision} resourceVersionMatch=NotOlderThan`;

test("list() reads a large collection from the cache, no older than a consistent read", async (t) => {
  const { server, driver } = await driverFixture(t);
  for (let i = 0; i < 501; i++) server.put(tier(`t-${i}`));
  const before = server.objects.revision;
  server.faults.push(({ query }) => {
    if (query.has("resourceVersionMatch")) server.put(tier("new"));
    return undefined;
  });
  const { items, revision } = await listAll(driver, "Tier");
  assert.deepEqual([items.length, revision], [502, String(before + 1)]);
  assert.deepEqual(requestsFor(server.requests, TIERS), ["list limit=500", cachedList(before)]);
});

for (const sent of [0, 300]) {
  test(`list() uses pages once after the server has cut off a response at ${sent} objects`, async (t) => {
    const { server, driver, clock } = await driverFixture(t);
    for (let i = 0; i < 501; i++) server.put(tier(`t-${i}`));
    const cutOff: Fault = ({ query }, response) => {
      if (!query.has("resourceVersionMatch")) return undefined;
      response.write(`{"items":[${`${JSON.stringify(tier("a"))},`.repeat(sent)}`, () => response.destroy());
      return true;
    };
    server.faults.push(faultOn(TIERS, cutOff, 2));
    assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_CONNECTION_REFUSED");
    await clock.advance(10_000);
    for (let i = 0; i < 2; i++) assert.equal((await listAll(driver, "Tier")).items.length, 501);
    const cached = ["list limit=500", cachedList(server.objects.revision)];
    const paged = ["list limit=500", "list limit=1000 continue"];
    assert.deepEqual(requestsFor(server.requests, TIERS), [...cached, ...paged, ...cached]);
  });
}

for (const [code, reason] of [
  [500, "InternalError"],
  [404, "NotFound"],
] as const) {
  test(`list() fails as a whole after a ${code} on a later page, and restarts from the first page`, async (t) => {
    const { server, driver, clock } = await driverFixture(t);
    for (let i = 0; i < 501; i++) server.put(tier(`t-${i}`));
    const failContinuation: Fault = ({ query }, response) => {
      if (!query.has("continue")) return undefined;
      status(response, code, reason, "injected");
      return true;
    };
    server.faults.push(laggingCache, faultOn(TIERS, failContinuation, 2));
    assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_FAILED");
    await clock.advance(1000);
    assert.equal((await listAll(driver, "Tier")).items.length, 501);
    const attempt = ["list limit=500", "list limit=1000 continue"];
    assert.deepEqual(requestsFor(server.requests, TIERS), [
      ...attempt.toSpliced(1, 0, cachedList(server.objects.revision)),
      ...attempt,
    ]);
  });
}

test("list() reads all pages if the cache is behind, and fails on an expired continue token", async (t) => {
  const { server, driver } = await driverFixture(t);
  server.faults.push(laggingCache);
  for (let i = 0; i < 1600; i++) server.put(service(`s-${i}`));
  assert.equal((await listAll(driver, "KubernetesService")).items.length, 1600);
  assert.deepEqual(requestsFor(server.requests, SERVICES), [
    "list limit=500",
    cachedList(server.objects.revision),
    "list limit=1000 continue",
    "list limit=2000 continue",
  ]);
  const compact: Fault = ({ query }) => {
    if (!query.has("continue")) return undefined;
    server.put(service("new"));
    server.objects.compact();
    return undefined;
  };
  server.faults.push(faultOn(SERVICES, compact, 2));
  assert.equal(await codeOf(listAll(driver, "KubernetesService")), "DATASTORE_EXPIRED");
  assert.equal((await listAll(driver, "KubernetesService")).items.length, 1601);
});

test("list() treats a 404 as a failure when discovery still lists the resource", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  server.put(tier("a"));
  server.faults.push(
    faultOn(
      TIERS,
      (_, response) => {
        status(response, 404, "NotFound", "the server could not find the requested resource");
        return true;
      },
      1,
    ),
  );
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_FAILED");
  await clock.advance(1000);
  assert.equal((await listAll(driver, "Tier")).items.length, 1);
});

test("list() polls only discovery for a missing CRD and detects its installation", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const crd = server.served.get(TIERS);
  assert.ok(crd !== undefined);
  server.served.delete(TIERS);
  const expected = "The API server does not serve tiers (crd.projectcalico.org/v1)";
  assert.deepEqual(await listAll(driver, "Tier"), { items: [], revision: "", missing: expected, pages: 1 });
  for (let i = 0; i < 5; i++) {
    await clock.advance(5000);
    assert.equal((await listAll(driver, "Tier")).missing, expected);
  }
  assert.equal(requestsFor(server.requests, TIERS).length, 1);
  server.served.set(TIERS, crd);
  server.put(tier("a"));
  await clock.advance(5000);
  assert.deepEqual(
    (await listAll(driver, "Tier")).items.map(({ name }) => name),
    ["a"],
  );
});

test("full lists run one at a time, but a single-item list does not wait", async (t) => {
  const { server, driver } = await driverFixture(t);
  let open = 0;
  let maxOpen = 0;
  const pendingResponses: (() => void)[] = [];
  server.faults.push((request, response) => {
    if (!request.query.has("limit") || request.query.has("fieldSelector")) return undefined;
    maxOpen = Math.max(maxOpen, ++open);
    pendingResponses.push(() => {
      open--;
      response.end(JSON.stringify({ metadata: { resourceVersion: "5" }, items: [] }));
    });
    return true;
  });
  const kinds = ["Tier", "IPPool", "KubernetesService", "GlobalNetworkSet"] as const;
  const all = Promise.all(kinds.map((kind) => listAll(driver, kind)));
  for (let i = 0; i < kinds.length; i++) {
    await waitFor("a list request", () => pendingResponses.length > 0);
    if (i === 0) {
      const { signal } = new AbortController();
      for await (const _ of driver.list({ kind: "Node", name: "a", signal }));
    }
    pendingResponses.shift()?.();
  }
  await all;
  assert.equal(maxOpen, 1);
});

test("list() times out on a missing or stalled response and unblocks the next list", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const unresponsive: Fault = () => true;
  const stalled: Fault = (_, response) => {
    response.writeHead(200).write('{"metadata":{"resourceVersion":"1"},"items":[{"metadata":');
    return true;
  };
  for (const fault of [unresponsive, stalled]) {
    server.faults.splice(0, server.faults.length, faultOn(TIERS, fault));
    const before = requestsFor(server.requests, TIERS).length;
    let ended = false;
    const failing = codeOf(listAll(driver, "Tier")).finally(() => (ended = true));
    await waitFor("the list request", () => requestsFor(server.requests, TIERS).length > before);
    const next = listAll(driver, "IPPool");
    // Stop advancing the clock once the Tier list fails, or the IPPool list would time out too.
    for (let i = 0; i < 20 && !ended; i++) await clock.advance(10_000);
    assert.equal(await failing, "DATASTORE_TIMEOUT");
    // Advance the clock past the backoff that follows the failed list.
    await clock.advance(10_000);
    await next;
  }
});

test("list() requests smaller pages after an oversized response", async (t) => {
  const { server, driver } = await driverFixture(t);
  server.put(tier("a"));
  const oversized: Fault = (_, response) => {
    response.end(Buffer.alloc(65 * 1024 * 1024));
    return true;
  };
  server.faults.push(faultOn(TIERS, oversized, 1));
  assert.equal((await listAll(driver, "Tier")).items.length, 1);
  assert.deepEqual(requestsFor(server.requests, TIERS), ["list limit=500", "list limit=125"]);
});

test("items do not retain managedFields or unused Pod and Node fields", async (t) => {
  const { server, driver } = await driverFixture(t);
  const metadata = { name: "a", namespace: "shop", managedFields: [{ manager: "UNUSED" }] };
  const conditions = [{ type: "UNUSED" }];
  const objects = {
    Tier: tier("a"),
    KubernetesService: service("a"),
    KubernetesNetworkPolicy: { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", spec: { podSelector: {} } },
    Node: { apiVersion: "v1", kind: "Node", status: { conditions } },
    WorkloadEndpoint: {
      apiVersion: "v1",
      kind: "Pod",
      spec: { nodeName: "node", containers: [{ image: "UNUSED" }] },
      status: { podIP: "10.0.0.1", conditions },
    },
  };
  for (const [kind, object] of Object.entries(objects)) {
    server.put({ ...object, metadata });
    const { items } = await listAll(driver, kind as keyof typeof objects);
    assert.equal(items.length, 1, kind);
    assert.doesNotMatch(JSON.stringify(items), /UNUSED/, kind);
  }
});

test("list() fails when the response is truncated or is not a list", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const truncated: Fault = (_, response) => {
    response.writeHead(200, { "content-length": "1000" }).write('{"metadata":{},"items":[]');
    setImmediate(() => response.destroy());
    return true;
  };
  const noList: Fault = (_, response) => {
    response.end(JSON.stringify({ kind: "Status", status: "Success" }));
    return true;
  };
  server.faults.push(faultOn(TIERS, truncated, 1));
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_CONNECTION_REFUSED");
  await clock.advance(10_000);
  server.faults.splice(0, 1, faultOn(TIERS, noList, 1));
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_MALFORMED");
});

for (const items of ['"items":{}', '"items":1', '"other":[]']) {
  test(`list() does not treat a response with ${items} as an empty list`, async (t) => {
    const { server, driver } = await driverFixture(t);
    const malformed: Fault = (_, response) => {
      response.end(`{"metadata":{"resourceVersion":"9"},${items}}`);
      return true;
    };
    server.faults.push(faultOn(TIERS, malformed, 1));
    assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_MALFORMED");
  });
}

test("list() honors Retry-After after a 429", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  server.faults.push(
    faultOn(
      TIERS,
      (_, response) => {
        status(response, 429, "TooManyRequests", "slow down", {}, { "retry-after": "7" });
        return true;
      },
      1,
    ),
  );
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_TOO_MANY_REQUESTS");
  let isDone = false;
  const next = listAll(driver, "Tier").then(() => {
    isDone = true;
  });
  await clock.advance(7500);
  assert.equal(isDone, false);
  await clock.advance(500);
  await next;
});

test("list() reloads credentials after a 401", async (t) => {
  const { server, driver, clock } = await driverFixture(t, {});
  server.faults.push(
    faultOn(
      TIERS,
      (_, response) => {
        status(response, 401, "Unauthorized", "Unauthorized");
        return true;
      },
      1,
    ),
  );
  await clock.advance(20_000);
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_UNAUTHORIZED");
  await clock.advance(1000);
  await listAll(driver, "Tier");
  assert.equal(server.requests.at(-1)?.authorization, "Bearer a-token");
});

test("list() fails with DATASTORE_CONNECTION_REFUSED when the server is down", async (t) => {
  const { server, driver } = await driverFixture(t);
  await server.stop();
  assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_CONNECTION_REFUSED");
  await server.start();
});

test("list() stops when its signal aborts during discovery or the list request", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const unresponsive: Fault = () => true;
  for (const root of ["/apis", TIERS]) {
    server.faults.splice(0, server.faults.length, faultOn(root, unresponsive));
    const abort = new AbortController();
    const listing = listAll(driver, "Tier", { signal: abort.signal });
    await waitFor("the request", () => server.requests.at(-1)?.path === root);
    abort.abort(new Error("enough"));
    await assert.rejects(listing, /enough/);
    server.faults.length = 0;
    // Aborting a list does not cancel the API discovery request that lists share. Let that request time out.
    await clock.advance(120_000);
    await listAll(driver, "Tier");
  }
});

test("list() reports and skips objects without a name", async (t) => {
  const { server, driver, problems } = await driverFixture(t);
  server.faults.push(
    faultOn(
      TIERS,
      (_, response) => {
        const good = { metadata: { name: "good", resourceVersion: "4" }, spec: {} };
        const items = [{ spec: {} }, { metadata: { name: "", resourceVersion: "2" } }, null, good];
        response.end(JSON.stringify({ metadata: { resourceVersion: "5" }, items }));
        return true;
      },
      1,
    ),
  );
  assert.deepEqual(
    (await listAll(driver, "Tier")).items.map(({ name }) => name),
    ["good"],
  );
  assert.deepEqual(
    problems().map(({ kind, message }) => `${kind ?? ""}: ${message}`),
    [
      "Tier: Object is missing metadata",
      'Tier: Object is missing a name or namespace: ""',
      "Tier: Object is missing metadata",
    ],
  );
  await listAll(driver, "Tier");
  assert.deepEqual(problems(), []);
});

const GROUPS: readonly (readonly [served: readonly string[], chosen: string | undefined, want: string])[] = [
  [["crd.projectcalico.org/v1"], undefined, "crd.projectcalico.org/v1"],
  [["projectcalico.org/v3"], undefined, "projectcalico.org/v3"],
  [["crd.projectcalico.org/v1", "projectcalico.org/v3"], undefined, "crd.projectcalico.org/v1"],
  [["crd.projectcalico.org/v1", "projectcalico.org/v3"], "projectcalico.org/v3", "projectcalico.org/v3"],
  [[], undefined, "crd.projectcalico.org/v1"],
];

for (const [groups, chosen, want] of GROUPS) {
  test(`uses ${want} with ${groups.join(" and ") || "no group"} served and ${chosen ?? "no group"} configured`, async (t) => {
    const { server, driver } = await driverFixture(t, chosen === undefined ? {} : { apiGroup: "projectcalico.org/v3" });
    for (const [root, collection] of [...server.served].filter(([path]) => path.includes("projectcalico"))) {
      server.served.delete(root);
      for (const apiVersion of groups) {
        const renamed = collection.kind === "IPAMConfig" && apiVersion === "projectcalico.org/v3";
        const plural = renamed ? "ipamconfigurations" : collection.plural;
        server.served.set(`/apis/${apiVersion}/${plural}`, { ...collection, plural, apiVersion });
      }
    }
    await listAll(driver, "Tier");
    const last = server.requests.findLast(({ path }) => path.endsWith("/tiers") || path === `/apis/${want}`);
    assert.ok(last?.path.startsWith(`/apis/${want}`));
    const config = await listAll(driver, "IPAMConfig");
    assert.equal(config.missing === undefined, groups.includes(want));
  });
}

test("the Calico API group is detected again until one is served", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const crds = [...server.served].filter(([root]) => root.includes("projectcalico"));
  for (const [root] of crds) server.served.delete(root);
  assert.match((await listAll(driver, "Tier")).missing ?? "", /crd\.projectcalico\.org/);
  for (const [, collection] of crds) {
    const apiVersion = "projectcalico.org/v3";
    server.served.set(`/apis/${apiVersion}/${collection.plural}`, { ...collection, apiVersion });
  }
  server.put({ ...tier("a"), apiVersion: "projectcalico.org/v3" });
  await clock.advance(5000);
  assert.deepEqual(
    (await listAll(driver, "Tier")).items.map(({ name }) => name),
    ["a"],
  );
});

test("the Calico API group defaults to crd.projectcalico.org/v1 when discovery is forbidden", async (t) => {
  const { server, driver } = await driverFixture(t);
  server.put(tier("a"));
  server.faults.push(
    faultOn("/apis", (_, response) => {
      status(response, 403, "Forbidden", "no");
      return true;
    }),
  );
  assert.equal((await listAll(driver, "Tier")).items.length, 1);
});

test("list() reads the address spellings that API servers before 1.36 store", async (t) => {
  const { server, driver } = await driverFixture(t);
  const spec = { clusterIP: "10.096.000.010", ports: [{ port: 53 }] };
  const items = [{ metadata: { name: "dns", namespace: "default", resourceVersion: "5" }, spec }];
  server.faults.push(
    faultOn(SERVICES, (_, response) => {
      response.setHeader("content-type", "application/json");
      response.end(JSON.stringify({ metadata: { resourceVersion: "9" }, items }));
      return true;
    }),
  );
  const values = [];
  for await (const page of driver.list({ kind: "KubernetesService", signal: t.signal }))
    values.push(...page.items.map(({ value }) => value));
  assert.match(JSON.stringify(values), /"10\.96\.0\.10"/);
});
