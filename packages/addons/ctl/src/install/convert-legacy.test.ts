import assert from "node:assert/strict";
import { test } from "node:test";
import type { DatastoreWriter } from "@bulrush/datastore";
import { convertLegacyData } from "./convert-legacy.ts";

test("convertLegacyData() refuses etcd data with advice", async (t) => {
  const readOnly: Partial<DatastoreWriter> = {
    type: "etcdv3",
    get: () => Promise.resolve(undefined),
    legacyVersion: () => Promise.resolve("v2.6.12"),
  };
  await assert.rejects(convertLegacyData(readOnly as DatastoreWriter, t.signal).next(), /upgrade from 2\.6 to 3\.x/);
});
