import assert from "node:assert/strict";
import { test } from "node:test";
import { DatastoreError, type StoredResource } from "@bulrush/datastore";
import { removeDeadline } from "./confirm.ts";

function version(revision: string, podSelector: object, status: string): StoredResource {
  const annotations = { "bulrush.io/confirm-by": "2100-01-01T00:00:00Z", "bulrush.io/status": status };
  const metadata = { name: "web", namespace: "shop", annotations };
  return {
    revision,
    resource: { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector } },
  };
}

test("confirms a policy whose status was written since it was read, but not one whose spec was", async () => {
  const confirmOver = (current: StoredResource): Promise<string> => {
    const update = async (_: unknown, revision: string): Promise<StoredResource> => {
      if (revision !== current.revision) throw new DatastoreError("conflict", { code: "DATASTORE_CONFLICT" });
      return current;
    };
    return removeDeadline({ get: async () => current, update }, version("1", {}, "old"), new AbortController().signal);
  };
  await confirmOver(version("2", {}, "new"));
  await assert.rejects(confirmOver(version("2", { matchLabels: { a: "b" } }, "old")), /just changed/);
});
