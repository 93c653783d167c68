import assert from "node:assert/strict";
import { globSync, readFileSync, statSync } from "node:fs";
import { pushAll } from "@bulrush/base";
import { flow, lines, ms, pod, type RecordRig, resource } from "./record-rig.ts";
import { DB, DENY, range, type RecordTest, WEB } from "./record-test.ts";
import { storedSamplesSuite } from "./stored-samples-suite.ts";

const LIMIT_BYTES = 6 * 1024 * 1024;
const GUEST = pod("guest/app-1", "10.0.1.9");

function largeLabels(seed: number): Record<string, string> {
  return Object.fromEntries(range(38).map((i) => [`${i}`.padStart(126, "k"), `${seed}`.padStart(63, "v")]));
}

/** Each writes a few hundred kilobytes in a round. */
const FLOODS: Record<string, (rig: RecordRig, round: number) => Promise<unknown>> = {
  flows(rig, round) {
    const flows = range(100).map((i) =>
      flow(GUEST.own, GUEST.far, 10 * round + 5, { port: 100 * round + i, loggedBy: "p".repeat(2000) }),
    );
    return rig.upload("a", flows);
  },
  labels(rig, round) {
    const versions = range(30).map(
      (i) => pod("guest/app-1", "10.0.1.9", { labels: largeLabels(30 * round + i) }).update,
    );
    return rig.at(0, ...versions).commit();
  },
  "flows that its node says come from another namespace"(rig, round) {
    const fields = range(100).map((i) => ({ port: 100 * round + i, loggedBy: "p".repeat(2000) }));
    const flows = fields.map((each) => flow(WEB.far, GUEST.own, 10 * round + 5, each));
    return rig.upload("a", flows);
  },
  "Services that stay"(rig, round) {
    const spec = { ports: range(4096).map((port) => ({ port })) };
    return rig.at(0, ...range(6).map((i) => resource("KubernetesService", `guest/s${round}-${i}`, { spec }))).commit();
  },
  "Service addresses"(rig, round) {
    const ports = range(256).map((port) => ({ port }));
    const specs = range(10).map((i) => ({ ports, externalIPs: range(256).map((host) => `11.${round}.${i}.${host}`) }));
    return rig.at(0, ...specs.map((spec) => resource("KubernetesService", "guest/s", { spec }))).commit();
  },
};

/** Registers the tests of the record's size and of its format. */
export function storageSuite(it: RecordTest): void {
  for (const [subject, flood] of Object.entries(FLOODS))
    it(
      `a namespace that floods the record with ${subject} stays within the limit, and evicts only its own data`,
      async (start, { file }) => {
        const rig = await start(0, WEB.update, DB.update, GUEST.update);
        await rig.at(10).upload("a", [flow(WEB.own, DB.far, 1)]);
        await rig.at(10, DB.deleted).upload("b", []);
        for (const round of range(32)) {
          await flood(rig.at(10 * round + 10), round);
          const files = file === "" ? [] : globSync(`${file}*`);
          assert.ok(files.reduce((bytes, path) => bytes + statSync(path).size, 0) < LIMIT_BYTES);
        }
        await rig.at(700).upload("a", []);
        const shop = await rig.query({ namespaces: ["shop"], workload: "db" });
        assert.deepEqual([shop.flows[0]?.destination.labels, shop.gaps], [{ app: "db" }, []]);
        assert.match((await rig.query({ namespaces: ["guest"] })).gaps[0]?.message ?? "", /record was full/);
        if (!subject.startsWith("flows")) return;
        const [observed = 0, running = 0] = await rig.coverage("guest");
        assert.ok(observed < running, "evicted flows are a gap");
      },
      { limitBytes: LIMIT_BYTES },
    );

  it("large labels truncate only their own namespace's part of an answer", async (start) => {
    const roles = range(9).map((i) => pod(`guest/app-${i}`, `10.0.1.1${i}`, { labels: largeLabels(i) }));
    const rig = await start(0, WEB.update, DB.update, ...roles.map(({ update }) => update));
    await rig.at(10).upload("a", [flow(WEB.own, DB.far, 1)]);
    const flows = roles.flatMap(({ own, far }) => range(600).map((port) => flow(own, far, 5, { port })));
    await rig.upload("a", flows);
    const record = await rig.query();
    const truncated = record.gaps.filter(({ kind }) => kind === "truncated").map(({ namespace }) => namespace);
    assert.deepEqual([truncated, lines(record).at(-1)], [["guest"], "shop/web > shop/db:80 1/1"]);
  });

  it("the statements in the reference give their described results", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const denied = flow(WEB.far, DB.own, 5, { port: 22, count: 7, answered: 0, decision: DENY });
    await rig.at(10).upload("b", [denied, flow(WEB.far, DB.own, 5, { count: 600, answered: 600 })]);
    const page = readFileSync(new URL("../../../../../docs/reference/flow-database.md", import.meta.url), "utf8");
    const rows: object[] = [];
    for (const [, statement = ""] of page.matchAll(/```sql\n([^`]*)/g)) pushAll(rows, await rig.sql<object>(statement));
    assert.deepEqual(rows.map(Object.values), [
      ["shop", "web", "db", 22, 7],
      [ms(0), 2],
    ]);
  });

  it("a new database lists the migrations that release 0.2.0 requires after a rollback", async (start) => {
    const rig = await start(0);
    const rows = await rig.sql<{ name: string }>("SELECT name FROM kysely_migration ORDER BY name");
    assert.deepEqual(
      rows.map(({ name }) => name),
      ["001", "002"],
    );
  });

  storedSamplesSuite(it);
}
