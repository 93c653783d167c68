import assert from "node:assert/strict";
import { test } from "node:test";
import type { DatabaseLocation } from "../record/storage/database.ts";
import { denialSuite } from "./denial-suite.ts";
import { recreationSuite } from "./recreation-suite.ts";
import { periodSuite } from "./period-suite.ts";
import { createdNamespace, DAY_SECS, flow, lines, ms, pod, RecordRig, resource } from "./record-rig.ts";
import { DB, DENY, range, type RecordTest, WEB } from "./record-test.ts";
import { storageSuite } from "./storage-suite.ts";
import { ticketSuite } from "./ticket-suite.ts";

/** Registers the tests of the record that run on both databases. `create` returns an empty one. */
export function recordSuite(create: () => DatabaseLocation | Promise<DatabaseLocation>): void {
  const it: RecordTest = (title, body, options) =>
    void test(title, async (t) => {
      const location = { ...(await create()), ...options };
      await body(async (second, ...updates) => {
        const rig = new RecordRig(location, second, updates);
        t.after(() => rig.writer.close());
        await rig.commit();
        return rig;
      }, location);
    });

  for (const suite of [periodSuite, ticketSuite, denialSuite, recreationSuite, storageSuite]) suite(it);

  it("replicas, rollouts, Job runs and nodes do not multiply a connection", async (start) => {
    const rig = await start(0, DB.update);
    for (const i of range(4)) {
      const node = i % 2 === 0 ? "a" : "b";
      const labels = { version: `v${i}`, build: `${i}`, "pod-template-hash": `h${i}` };
      const web = pod(`shop/web-${i}`, `10.0.1.1${i}`, { node, labels });
      const job = pod(`shop/report-${i}`, `10.0.1.2${i}`, { node, labels: { "job-name": `report-x7k2${"bcdf"[i]}` } });
      const host = { address: `10.0.${i}.1`, peer: { kind: "node", name: node, address: "" } } as const;
      const probe = flow(host, web.own, 10 * i + 1, { direction: "ingress" });
      const calls = [web, job].map(({ own }) => flow(own, DB.far, 10 * i + 1));
      await rig
        .at(10 * i, web.update, job.update)
        .at(10 * i + 5)
        .upload(node, [probe, ...calls]);
    }
    const expected = ["node:b > shop/web:80 4/4", "shop/report-x7k2f > shop/db:80 4/4", "shop/web > shop/db:80 4/4"];
    assert.deepEqual(await rig.settle(), expected);
    const [latest] = (await rig.query({ workload: "shop/report-x7k2f" })).flows;
    assert.deepEqual([latest?.firstMs, latest?.lastMs], [ms(1), ms(31)]);
  });

  it("a row keeps the labels of other roles, and of other versions while they run", async (start) => {
    const sets = [{ role: "replica" }, { role: "primary", version: "v1" }, { role: "primary", version: "v2" }];
    const dbs = sets.map((labels, i) =>
      pod(`shop/db-${i}`, `10.0.2.1${i}`, { node: "b", labels: { ...labels } as {} }),
    );
    const profile = resource("Profile", "kns.shop", { spec: { labelsToApply: { "pcns.team": "a" } } });
    const rig = await start(0, WEB.update, profile, ...dbs.map(({ update }) => update));
    await rig.at(10).upload(
      "a",
      dbs.map(({ far }, i) => flow(WEB.own, far, i + 1)),
    );
    const labelSets = async () =>
      (await rig.query()).flows.flatMap(({ destination: { labels, otherLabels = [] } }) => [labels, ...otherLabels]);
    const [replica, v1, v2] = sets.map((labels) => ({ app: "db", ...labels }));
    assert.deepEqual(await labelSets(), [v2, v1, replica]);
    await rig.at(20, ...dbs.map(({ deleted }) => deleted)).commit();
    assert.deepEqual(await labelSets(), [v2, replica]);
    assert.deepEqual((await rig.query()).flows[0]?.source.namespaceLabels, { team: "a" });
  });

  it("a query for selectors leaves out only flows that they cannot match, in any role", async (start) => {
    const [primary, replica] = ["primary", "replica"].map((role, i) =>
      pod(`shop/store-${i}`, `10.0.1.1${i}`, { labels: { role, "controller-revision-hash": "h" } }),
    ) as [typeof WEB, typeof WEB];
    const blog = pod("blog/web-1", "10.0.1.3");
    const rig = await start(0, ...[WEB, DB, primary, replica, blog].map(({ update }) => update));
    await rig.at(10).upload(
      "a",
      [WEB, blog, primary, replica].map(({ own }, i) => flow(own, DB.far, i + 1)),
    );
    const [fromBlog, fromStore, fromWeb] = await rig.settle();
    const rows = [
      ["app == 'web' && projectcalico.org/namespace == 'shop'", [fromWeb]],
      ["app == 'store' && role == 'primary'", [fromStore]],
      ["app == 'db'", [fromBlog, fromStore, fromWeb]],
      ["app == 'none' || !has(role)", [fromBlog, fromStore, fromWeb]],
    ] as const;
    for (const [selector, kept] of rows) assert.deepEqual(lines(await rig.query({}, undefined, [selector])), kept);
  });

  it("flows are stored during a refresh, which ends a lease that another replica has left open", async (start) => {
    const pods = range(60).map((i) => pod(`blog/app-${i}`, `10.0.1.${i + 10}`).update);
    const rig = await start(0, WEB.update, ...pods);
    await start(0, WEB.update, DB.update, ...pods);
    await rig
      .at(10)
      .refresh()
      .upload("a", [flow(WEB.own, { address: "203.0.113.1" }, 5)]);
    assert.deepEqual(lines(await rig.query()), ["shop/web > 203.0.113.1:80 1/1"]);
    await rig.at(20).commit();
    await rig.at(100).upload("a", []);
    assert.deepEqual(await rig.coverage("shop"), [100, 120]);
  });

  it("allowed, denied and unanswered flows stay apart, and a late answer or a dump adds nothing", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const call = (port: number, fields: object) => flow(WEB.own, DB.far, 5, { port, ...fields });
    const first = [
      call(1, { count: 5, answered: 3 }),
      call(1, { answered: 0, decision: DENY }),
      call(2, { answered: 0 }),
    ];
    await rig.at(10).upload("a", [...first, call(3, { isOngoing: true })]);
    await rig.upload("a", [call(2, { answered: 0, isOngoing: true })]);
    await rig.upload("a", [call(2, { count: 0 }), call(1, { isOngoing: true }), call(3, { isOngoing: true })]);
    const expected = ["1 0/1 denied", "1 0/2", "1 3/3", "2 1/1", "3 1/1"].map((text) => `shop/web > shop/db:${text}`);
    assert.deepEqual(await rig.settle(), expected);
  });

  it("an upload that two replicas receive is counted and exported once", async (start) => {
    const [one, two] = [await start(0, WEB.update, DB.update), await start(0, WEB.update, DB.update)];
    two.isExported = true;
    const upload = await one.at(10).upload("a", [flow(WEB.own, DB.far, 5)]);
    assert.deepEqual((await two.at(10).commit(upload)).flows, []);
    const next = { ...upload, sequence: upload.sequence + 1e6 };
    assert.deepEqual(lines(await two.commit(next, next)), ["shop/web > shop/db:80 1/1"]);
    assert.deepEqual(lines(await one.query()), ["shop/web > shop/db:80 2/2"]);
    assert.deepEqual(await one.coverage("shop"), [10, 20]);
  });

  it("a reused address never gets the old pod's name, however late the updates arrive", async (start) => {
    const rig = await start(0, WEB.update);
    const cases = [2, 9, 14, 35].flatMap((deletion) => [12, 20, 38].map((report) => ({ deletion, report })));
    for (const [port, { deletion, report }] of cases.entries()) {
      const [base, address] = [100 * port, `10.0.2.${port + 2}`];
      const old = pod(`shop/old-${port}`, address, { node: "b", created: base });
      const heir = (at?: string) => pod(`shop/new-${port}`, at, { node: "b", created: base + 10 }).update;
      rig.at(base, { ...old.update, isTerminating: true });
      for (const second of range(40)) {
        if (second === 10) rig.at(base + second, heir());
        if (second === deletion) rig.at(base + second, old.deleted);
        if (second === report) rig.at(base + second, heir(address));
        if (second === 12) await rig.at(base + second).upload("a", [flow(WEB.own, old.far, base + 11, { port })]);
        else if (second > 12 && second % 4 === 0) await rig.at(base + second).commit();
      }
    }
    const result = await rig.settle();
    assert.equal(result.length, cases.length);
    assert.deepEqual(
      result.filter((line) => line.includes("old")),
      [],
    );
    assert.ok(result.includes("shop/web > shop/new:0 1/1"));
  });

  it("nodes, Services and a finished pod are named, and a tenant's claims take no other name", async (start) => {
    const service = (id: string, spec: object) =>
      resource("KubernetesService", id, { spec: { ports: [{ port: 80, nodePort: 30_080 }], ...spec } });
    const copy = service("evil/copy", { externalIPs: ["10.96.0.5"], ports: [{ port: 80 }] });
    const job = pod("shop/job-1", undefined, { node: "b", created: 1 });
    const thief = pod("evil/thief-1", "10.0.2.8", { node: "b", unconfirmed: "true" });
    const rig = await start(0, WEB.update, thief.update, service("shop/db", { clusterIP: "10.96.0.5" }), copy);
    rig.at(1, job.update).at(7, { ...job.deleted, finalAddresses: ["10.0.2.7"] });
    rig.at(8, { ...thief.deleted, finalAddresses: ["10.0.1.2", "203.0.113.1"] });
    const addresses = ["192.168.0.2", "10.0.2.7", "10.0.2.8", "203.0.113.1", "10.0.1.2"];
    const via = [
      { address: "10.96.0.5", port: 80 },
      { address: "192.168.0.1", port: 30_080 },
    ];
    const calls = addresses.map((address, i) => flow(WEB.own, { address }, 3, via[i] && { service: via[i] }));
    await rig.at(10).upload("a", calls);
    const peers = ["203.0.113.1", "?", "node:b", "shop/job", "shop/web"];
    assert.deepEqual(
      await rig.settle(),
      peers.map((peer) => `shop/web > ${peer}:80 1/1`),
    );
    assert.deepEqual(
      (await rig.query()).flows.flatMap(({ service }) => service?.name ?? []),
      ["shop/db", "shop/db"],
    );
  });

  it("after an outage, a peer is named only on evidence, whichever node uploads first", async (start) => {
    await (await start(0, WEB.update, DB.update)).at(100).commit();
    const ghost = pod("shop/ghost-1", "10.0.2.2", { node: "b" });
    const heir = pod("shop/heir-1", "10.0.2.2", { node: "b", created: 500 });
    const rig = await start(700, heir.update);
    const seconds = [50, 200, 200.3, 600];
    await rig.upload(
      "a",
      seconds.map((second, port) => flow(WEB.own, DB.far, second, { port })),
    );
    const served = [DB, DB, ghost, heir].map(({ own }, port) => flow(WEB.far, own, seconds[port] ?? 0, { port }));
    await rig.at(705).upload("b", served);
    const both = (text: string) => [`shop/web > ${text}`, `shop/web > ${text}`];
    assert.deepEqual(await rig.settle(), [
      "shop/web > ?:2 1/1",
      ...both("shop/db:0 1/1"),
      ...both("shop/db:1 1/1"),
      "shop/web > shop/ghost:2 1/1 unverified",
      ...both("shop/heir:3 1/1"),
    ]);
  });

  it("an install beside young pods records no unknown peer from before the manager started", async (start) => {
    const young = pod("shop/young-1", "10.0.2.9", { node: "b", created: -30 });
    const rig = await start(0, WEB.update, young.update);
    await rig.commit();
    const flows = [flow(WEB.own, young.far, -10, { port: 1 }), flow(WEB.own, young.far, 5, { firstMs: ms(-10) })];
    await rig.at(10).upload("a", flows);
    assert.deepEqual(await rig.settle(), ["shop/web > shop/young:80 1/1"]);
  });

  it("a total that spans two workloads' use of an address has an unknown peer", async (start) => {
    const heir = pod("shop/heir-1", DB.far.address, { node: "b", created: 102 });
    const rig = await start(0, WEB.update, DB.update);
    rig.at(100, DB.deleted).at(102, heir.update);
    const total = (port: number, from: number, to: number) => flow(WEB.own, DB.far, to, { port, firstMs: ms(from) });
    // The agent ends a total at an address notice, which can arrive 10 s after the change.
    await rig.at(130).upload("a", [total(1, 80, 90), total(2, 90, 110), total(3, 99.9, 102.1), total(4, 112, 120)]);
    assert.deepEqual(await rig.settle(), [
      "shop/web > ?:2 1/1",
      "shop/web > ?:3 1/1",
      "shop/web > shop/db:1 1/1",
      "shop/web > shop/heir:4 1/1",
    ]);
  });

  it("a frozen manager does not claim to have watched", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig.at(10).commit();
    await rig
      .thaw(600)
      .at(600, DB.deleted)
      .at(610)
      .upload("a", [flow(WEB.own, DB.far, 300)]);
    assert.deepEqual(await rig.settle(), ["shop/web > ?:80 1/1"]);
  });

  it("a node's flows count only for the pods that were scheduled to it, and not for mirror pods", async (start) => {
    const own = pod("shop/cache-1", "10.0.1.3", { node: "a1" });
    const mirror = pod("shop/db-2", "10.0.1.4", { node: "a1", isMirror: true });
    const rig = await start(0, WEB.update, own.update, mirror.update);
    const forged = { ...own.own, peer: { ...own.own.peer, name: "db", labels: { app: "db" } } } as typeof own.own;
    const ends = [forged, mirror.own, WEB.own, WEB.far, pod("shop/db-9", "10.0.1.9").own];
    const flows = ends.map((end, port) => flow({ address: "203.0.113.1" }, end, 5, { port }));
    // Backdating a flow must not make it look like one of an outage.
    const backdated = [
      flow({ address: "203.0.113.1" }, WEB.own, -5, { port: 5 }),
      flow({ address: "203.0.113.1" }, pod("shop/db-9", "10.0.1.9").own, 5, { port: 6, firstMs: 1 }),
      flow({ address: "203.0.113.1" }, pod("shop/db-9", "10.0.1.9").own, -500, { port: 7 }),
    ];
    await rig.at(20).upload("a1", [...flows, ...backdated]);
    await rig.upload("a", [flow(mirror.far, WEB.own, 5)]);
    const refused = [1, 2, 3, 4, 5, 6, 7].map((port) => `203.0.113.1 > ?:${port} 1/1 unverified`);
    assert.deepEqual(await rig.settle(), [...refused, "203.0.113.1 > shop/cache:0 1/1", "? > shop/web:80 1/1"]);
    assert.deepEqual((await rig.query({ workload: "cache" })).flows[0]?.destination.labels, { app: "cache" });

    // Without node identity, a node's word is taken, but a mirror pod still stands for no workload.
    await rig.upload("a1", [flows[1], flows[4]] as typeof flows, { isAuthenticated: false });
    assert.deepEqual(await rig.settle({ workload: "db" }), ["203.0.113.1 > shop/db:4 1/1"]);
    assert.ok(lines(await rig.query({})).includes("203.0.113.1 > ?:1 2/2 unverified"));
  });

  it("a flow whose own end is an outside or an unused address is unverified", async (start) => {
    const rig = await start(0, WEB.update);
    const forged = ["203.0.113.66", "10.0.1.77"].map((address) =>
      flow({ address }, WEB.far, 5, { direction: "egress" }),
    );
    await rig.at(20).upload("b", forged);
    assert.deepEqual(await rig.settle(), [
      "203.0.113.66 > shop/web:80 1/1 unverified",
      "? > shop/web:80 1/1 unverified",
    ]);
  });

  it("few outside clients stay exact, and many are summed by networks that hold no pod", async (start) => {
    const rig = await start(0, WEB.update);
    const visit = (port: number, address: string) => flow({ address }, WEB.own, 5, { port });
    const few = range(20).map((i) => visit(1, `198.18.0.${i}`));
    const many = range(2000).map((i) => visit(2, `198.18.${i >> 5}.${i & 31}`));
    const neighbors = range(40).map((i) => visit(3, `10.0.9.${i}`));
    await rig.at(30).upload("a", [...few, ...many.slice(0, 900), ...neighbors]);
    await rig.upload("a", many.slice(900));
    const { flows } = await rig.query();
    const at = (port: number) => flows.filter((each) => each.port === port);
    assert.deepEqual(
      [1, 2, 3].map((port) => at(port).length),
      [20, 65, 40],
    );
    assert.equal(
      at(2).reduce((sum, { count }) => sum + count, 0),
      2000,
    );
    assert.ok(at(2).some(({ source }) => source.name === "198.18.32.0/19"));
  });

  it("a scan evicts only its own flows, hides none from a query, and costs no coverage", async (start) => {
    const [scanner, client] = [
      pod("evil/scan-1", "10.0.2.5", { node: "b" }),
      pod("evil/app-1", "10.0.2.6", { node: "b" }),
    ];
    const rig = await start(0, WEB.update, DB.update, scanner.update, client.update);
    const old = [flow(DB.far, WEB.own, 1), ...[DB, client].map(({ far }) => flow(far, WEB.own, 1, { answered: 0 }))];
    await rig.at(10).upload("a", old);
    await rig.upload("b", []);
    await rig.upload(
      "a",
      range(2600).map((port) => flow(scanner.far, WEB.own, 5 + port / 1000, { port, answered: 0 })),
    );
    const record = await rig.query({ namespaces: ["shop"] });
    const kept = ["evil/app > shop/web:80 0/1", "shop/db > shop/web:80 0/1", "shop/db > shop/web:80 1/1"];
    assert.deepEqual(
      lines(record).filter((line) => !line.includes("scan")),
      kept,
    );
    assert.ok(record.flows.length <= 2502);
    assert.deepEqual(
      record.gaps.map(({ kind, namespace }) => [kind, namespace]),
      [["over-limit", "shop"]],
    );
    assert.deepEqual(await rig.coverage("shop"), [20, 20]);
    const cut = await rig.query({ limit: 5 });
    assert.deepEqual(
      lines(cut).filter((line) => line.startsWith("shop")),
      kept.slice(1),
    );
    assert.ok(cut.gaps.some(({ kind }) => kind === "truncated"));
    assert.deepEqual((await rig.query({ namespaces: ["evil"] }, new Set(["evil"]))).flows, []);
  });

  it("coverage counts what no node uploaded, but neither a filled outage nor the latest seconds", async (start) => {
    const pods = [WEB.update, DB.update, pod("blog/app-1", "10.0.3.2", { node: "c" }).update];
    const first = await start(0, ...pods);
    for (const node of ["a", "b"]) await first.at(100).upload(node, []);
    assert.deepEqual(await first.at(130).coverage("shop"), [200, 200]);
    assert.deepEqual(await first.coverage("blog"), [0, 130]);

    const rig = await start(1000, ...pods);
    const gap = { kind: "lost-events", fromMs: ms(500), toMs: ms(510), message: "" } as const;
    const gaps = [
      gap,
      { ...gap, kind: "partial", toMs: ms(900) },
      { ...gap, kind: "over-limit", namespace: "x" },
    ] as const;
    await rig.upload("a", [], { fromMs: ms(100), gaps });
    assert.deepEqual(await rig.coverage("shop"), [990 + 100, 2000]);
    await rig.upload("b", [], { fromMs: ms(700) });
    await rig.upload("hostile", [], { fromMs: 1, gaps: [{ ...gap, namespace: "shop", fromMs: 1 }] });
    assert.deepEqual(await rig.coverage("shop"), [990 + 400, 2000]);
    assert.deepEqual(await rig.coverage("shop", { sinceMs: ms(800) }), [400, 400]);
    const record = await rig.query({ namespaces: ["shop"] });
    assert.equal(record.fromMs, ms(0));
    const causes = record.gaps.map(({ node, kind }) => `${node} ${kind}`);
    assert.deepEqual(causes, ["b not-recording", "a lost-events", "a partial"]);
  });

  it("while nothing can be written, a namespace without known pods is unobserved", async (start) => {
    const rig = await start(0, WEB.update);
    await rig.at(100).upload("a", []);
    assert.deepEqual(await rig.at(150).coverage("blog"), [0, 0]);
    rig.at(200, pod("blog/app-1", "10.0.1.3", { created: 200 }).update).at(1100);
    assert.deepEqual(await rig.coverage("blog"), [0, 1000]);
    assert.deepEqual(await rig.coverage("shop"), [100, 1100]);
  });

  it("a week without the manager is unobserved in a namespace whose pods and nodes may have left no trace", async (start) => {
    const namespace = (name: string, day: number) => createdNamespace(name, day * DAY_SECS);
    const old = [WEB.update, namespace("shop", -1), namespace("jobs", -1)];
    await (await start(0, ...old)).at(2).upload("a", []);
    const week = 7 * DAY_SECS;
    const rig = await start(week, ...old, namespace("young", 6));
    await rig.upload("a", []);
    assert.deepEqual(await rig.coverage("jobs"), [0, week]);
    assert.deepEqual(await rig.coverage("young"), [0, DAY_SECS]);
    assert.deepEqual(await rig.coverage("shop"), [week, week], "the pod's node has filled the outage");
    assert.match((await rig.query({ namespaces: ["jobs"] })).gaps[0]?.message ?? "", /manager was away/);

    const restarted = await start(week + 3600, ...old);
    assert.deepEqual(await restarted.coverage("jobs", { sinceMs: ms(week) }), [0, 0], "a short outage is no loss");
  });

  it("a lost week outlasts its pods and node, and flows expire after 30 days", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig.at(3600).upload("b", [flow(WEB.far, DB.own, 5)]);
    const advance = async (day: number): Promise<void> => {
      await rig.at(day * DAY_SECS).upload("a", []);
      await rig.cleanUp();
    };
    for (const day of range(11)) {
      await advance(day + 1);
      if (day + 1 === 7) rig.at(7 * DAY_SECS, DB.deleted);
    }
    assert.deepEqual(await rig.coverage("shop"), [11 * DAY_SECS + 3600, 18 * DAY_SECS]);
    assert.deepEqual(await rig.coverage("shop", { sinceMs: ms(6 * DAY_SECS) }), [5 * DAY_SECS, 6 * DAY_SECS]);
    assert.deepEqual((await rig.query()).flows[0]?.destination.labels, { app: "db" });
    for (const day of range(20)) await advance(day + 12);
    assert.deepEqual(lines(await rig.thaw(DAY_SECS).query()), []);
  });
}
