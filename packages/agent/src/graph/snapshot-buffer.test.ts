import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Update, type WorkloadEndpoint } from "@bulrush/model";
import { SnapshotBuffer } from "./snapshot-buffer.ts";

function kv(name: string, value: string | undefined): Update {
  const key = { type: "GlobalConfig", name } as const;
  return { key, path: formatKey(key), value, revision: "", type: "new" };
}

test("SnapshotBuffer keeps the newest value of each existing key and drains in batches", () => {
  const buffer = new SnapshotBuffer();
  buffer.add([kv("a", "1"), kv("b", "1"), kv("c", "1")]);
  buffer.add([kv("a", "2"), kv("b", undefined), kv("d", "1")]);
  assert.equal(buffer.size, 3);
  const slices = [...buffer.drain(2)].map((slice) =>
    slice.map(({ path, value }) => `${path}=${JSON.stringify(value)}`),
  );
  assert.deepEqual(slices, [['/calico/v1/config/a="2"', '/calico/v1/config/c="1"'], ['/calico/v1/config/d="1"']]);
  assert.equal(buffer.size, 0);
});

test("SnapshotBuffer shares the equal fields of a controller's pods and keeps the fields that differ", () => {
  const pod = (workload: string, version: string): Update => {
    const key = { type: "WorkloadEndpoint", hostname: "a", orchestrator: "k8s", workload, endpoint: "eth0" } as const;
    const labels = new Map([["version", version]]);
    const value = { state: "active", name: workload, generate_name: "web-", profile_ids: ["kns.shop"], labels };
    return { key, path: formatKey(key), value: value as unknown as WorkloadEndpoint, revision: "", type: "new" };
  };
  const pods = (): Update[] => [pod("a", "1"), pod("b", "1"), pod("c", "2")];
  const buffer = new SnapshotBuffer();
  buffer.add(pods());
  assert.deepEqual([...buffer.values()], pods());
  const [a, b, c] = Array.from(buffer.values(), ({ value }) => value as WorkloadEndpoint);
  assert.equal(a?.labels, b?.labels);
  assert.equal(a?.profile_ids, c?.profile_ids);
});
