import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { applyResource, type DatastoreWriter, openDatastoreWriter } from "@bulrush/datastore";
import type { Resource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { migrate, type MigrationOptions } from "./migration.ts";

const V3 = "projectcalico.org/v3";
const { signal } = new AbortController();

function policy(name: string): Resource {
  const spec = { tier: "default", selector: "all()", types: ["Ingress"], ingress: [{ action: "Deny" }] };
  return { apiVersion: V3, kind: "GlobalNetworkPolicy", metadata: { name }, spec } as unknown as Resource;
}

function openDirectory(): Promise<DatastoreWriter> {
  const directory = tempDirectory();
  return openDatastoreWriter({ type: "file", directory }, { clock: systemClock({ keepAlive: true }) });
}

async function policyNames(writer: DatastoreWriter): Promise<string[]> {
  const names: string[] = [];
  for await (const page of writer.list({ apiVersion: V3, kind: "GlobalNetworkPolicy" }, signal))
    for (const { resource } of page) names.push(resource.metadata.name);
  return names;
}

/** Wraps a datastore writer to run `work` just before the migration lock is written, simulating a concurrent client. */
function withWriteBeforeLock(writer: DatastoreWriter, work: () => Promise<unknown>): DatastoreWriter {
  let isDone = false;
  const once = async ({ kind }: Resource): Promise<void> => {
    if (isDone || kind !== "ClusterInformation") return;
    isDone = true;
    await work();
  };
  return {
    type: writer.type,
    get: (id, stop) => writer.get(id, stop),
    list: (request, stop) => writer.list(request, stop),
    delete: (id, revision, stop) => writer.delete(id, revision, stop),
    close: () => writer.close(),
    create: async (resource, stop) => {
      await once(resource);
      return writer.create(resource, stop);
    },
    update: async (resource, revision, stop) => {
      await once(resource);
      return writer.update(resource, revision, stop);
    },
  };
}

function options(source: DatastoreWriter, target: DatastoreWriter): MigrationOptions {
  const choices = { merge: false, skipUnsupported: false, unlockSource: false };
  const onProgress = (): Promise<void> => Promise.resolve();
  const fixed = { sourceName: "from", targetName: "to", newId: () => "id", nowMs: 0 };
  return { source, target, signal, ...choices, ...fixed, onProgress };
}

test("copies a resource that is written between the preflight check and the lock", async () => {
  const [source, target] = [await openDirectory(), await openDirectory()];
  await applyResource(source, policy("first"), signal);
  const raced = withWriteBeforeLock(source, async () => {
    await applyResource(source, policy("late"), signal);
  });
  const { copied } = await migrate(options(raced, target));
  assert.equal(copied["globalnetworkpolicies"], 2);
  assert.deepEqual(await policyNames(target), ["first", "late"]);
});

test("fails and leaves both datastores locked if an invalid resource is written just before the lock", async () => {
  const [source, target] = [await openDirectory(), await openDirectory()];
  const bad = policy("late");
  const raced = withWriteBeforeLock(source, () =>
    source.create({ ...bad, spec: { ...(bad.spec as object), selector: "((" } } as Resource, signal),
  );
  await assert.rejects(
    migrate(options(raced, target)),
    /invalid resources; both datastores stay locked: rerun this command/,
  );
  assert.deepEqual(await policyNames(target), []);
  for (const writer of [source, target]) {
    const id = { apiVersion: V3, kind: "ClusterInformation", namespace: "", name: "default" };
    const { spec } = (await writer.get(id, signal))?.resource ?? assert.fail();
    assert.equal((spec as { datastoreReady?: boolean }).datastoreReady, false);
  }
});
