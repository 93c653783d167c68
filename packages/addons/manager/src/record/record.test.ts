import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { flow, ms, pod, RecordRig } from "../testing/record-rig.ts";
import { recordSuite } from "../testing/record-suite.ts";
import type { GapRow } from "./storage/schema.ts";
import { toGapRow, withGap } from "./write/gaps.ts";

const sqlite = () => ({ url: "", file: join(tempDirectory(), "flows.db") });

recordSuite(sqlite);

test("a corrupt file is set aside, and its period counts as lost", async (t) => {
  const location = sqlite();
  const web = pod("shop/web-1", "10.0.1.2", { created: -1000 });
  writeFileSync(location.file, "damage".repeat(1000));
  const rig = new RecordRig(location, 0, [web.update]);
  t.after(() => rig.writer.close());
  await assert.rejects(rig.commit(), /not a database/);
  assert.equal((await rig.commit()).replacedMs, ms(0));
  await rig.at(10).upload("a", [flow(web.own, { address: "203.0.113.1" }, 5)]);
  assert.deepEqual(await rig.coverage("shop", { sinceMs: ms(-1000) }), [10, 1010]);
  assert.notEqual((await rig.query()).lostFromMs, undefined);
  const { fromMs, flows, gaps } = await rig.query({ namespaces: ["shop"], sinceMs: ms(-1000) });
  assert.deepEqual([fromMs, flows.length, gaps.map(({ kind }) => kind)], [ms(0), 1, ["storage"]]);
  assert.ok(existsSync(`${location.file}.corrupt`));
});

test("a node's gaps stay few, and forget no lost time", () => {
  let gaps: GapRow[] = [];
  for (let i = 0; i < 2000; i++) {
    const period = { fromMs: 60_000 * i, toMs: 60_000 * i + 1000 };
    gaps = withGap(
      gaps,
      toGapRow({ node: "a", kind: "lost-events", namespace: `n${i % 300}`, message: "", ...period }),
    );
  }
  assert.ok(gaps.length <= 100);
  assert.equal(
    gaps.reduce((sum, { lost_ms }) => sum + lost_ms, 0),
    2_000_000,
  );
});
