import assert from "node:assert/strict";
import { test } from "node:test";
import { DatastoreError } from "@bulrush/datastore";
import { formatKey, type Key, uidHash, UNCONFIRMED_ADDRESSES_ANNOTATION, type Value } from "@bulrush/model";
import type { Sandbox } from "@bulrush/proto";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { AddressPublisher, FORBIDDEN_RETRY_MS } from "./address-publisher.ts";

const SANDBOX: Sandbox = {
  workload: "shop/web",
  uid: "u1",
  interface: "veth1",
  mac: "",
  addresses: ["10.0.0.5"],
  isMirrorPodDue: false,
};
const SET = "web u1 10.0.0.5";
const REMOVE = "web u1 ";

/** A publisher on a node that has no pod CIDRs. Each step returns the writes that it caused. */
class Rig {
  readonly clock = new ManualClock();
  readonly logger = recordingLogger();
  readonly missing: string[] = [];
  failure: ConstructorParameters<typeof DatastoreError>[1]["code"] | undefined;
  /** The API server's answer about the permission, or undefined if it gives none. */
  isPermitted: boolean | undefined = false;
  /** The values of `canPublish` that the publisher has announced. */
  readonly abilities: boolean[] = [];
  /** The revisions that the publisher is waiting for. */
  readonly expected = new Set<bigint | undefined>();
  readonly #writes: string[] = [];
  readonly #publisher: AddressPublisher = new AddressPublisher({
    hostname: "oak",
    clock: this.clock,
    random: () => 0,
    logger: this.logger,
    expectPod: (revision) => {
      this.expected.add(revision);
      return () => void this.expected.delete(revision);
    },
    onMissing: ({ uid }) => this.missing.push(uid),
    onAbilityChange: () => this.abilities.push(this.#publisher.canPublish),
    isPermitted: () =>
      this.isPermitted === undefined ? Promise.reject(new Error("timeout")) : Promise.resolve(this.isPermitted),
    write: ({ name, uid }, addresses) => {
      this.#writes.push(`${name} ${uid} ${addresses.join()}`);
      return this.failure ? Promise.reject(new DatastoreError("no", { code: this.failure })) : Promise.resolve("41");
    },
  });

  constructor() {
    this.#publisher.onInSync();
  }

  sandboxes(...sandboxes: Sandbox[]): Promise<string[]> {
    this.#publisher.setSandboxes(sandboxes);
    return this.wait(0);
  }

  /** Streams the pod with its address in the given place, or removes it. */
  stream(source: "nowhere" | "annotation" | "status" | "deleted", uid = "u1"): Promise<string[]> {
    const marker = source === "annotation" ? "early" : "true";
    const endpoint = {
      state: "active",
      name: "cali1",
      uid_hash: uidHash(uid),
      profile_ids: [],
      labels: new Map(),
      ipv4_nets: source === "nowhere" ? [] : ["10.0.0.5/32"],
      ipv6_nets: [],
      annotations: new Map(source === "status" ? [] : [[UNCONFIRMED_ADDRESSES_ANNOTATION, marker]]),
    };
    const key = { hostname: "oak", orchestrator: "k8s", workload: "shop/web", endpoint: "eth0" };
    this.#update({ type: "WorkloadEndpoint", ...key }, source === "deleted" ? undefined : endpoint);
    return this.wait(0);
  }

  /** Restarts the source, whose new snapshot has no pod. */
  restartSource(): void {
    this.#publisher.onReset();
    this.#publisher.onInSync();
  }

  async wait(ms: number): Promise<string[]> {
    await this.clock.advance(ms);
    return this.#writes.splice(0);
  }

  #update(key: Key, value: Value | undefined): void {
    this.#publisher.onUpdates([{ key, path: formatKey(key), value, revision: "", type: "updated" }]);
  }
}

test("writes a new pod's address once, and removes it once the status has it", async () => {
  const rig = new Rig();
  assert.deepEqual(await rig.sandboxes(SANDBOX), [SET]);
  assert.deepEqual(await rig.stream("nowhere"), []);
  assert.deepEqual(await rig.stream("annotation"), []);
  assert.deepEqual(await rig.stream("status"), [REMOVE]);
  assert.deepEqual([...(await rig.sandboxes()), ...(await rig.stream("deleted"))], []);
});

test("removes the address of a pod that finishes before its status has one", async () => {
  const rig = new Rig();
  await rig.stream("nowhere");
  assert.deepEqual(await rig.sandboxes(SANDBOX), [SET]);
  assert.deepEqual([...(await rig.sandboxes()), ...(await rig.stream("deleted"))], [REMOVE]);
});

test("writes nothing for a pod that was running before", async () => {
  const rig = new Rig();
  await rig.stream("status");
  assert.deepEqual(await rig.sandboxes(SANDBOX), []);
});

test("removes an address that no sandbox has, such as one from before a reboot or from a tenant", async () => {
  const rig = new Rig();
  await rig.sandboxes();
  assert.deepEqual(await rig.stream("annotation"), ["web  "]);
});

test("does not write the address of an earlier pod with the same name", async () => {
  const rig = new Rig();
  await rig.stream("nowhere", "u2");
  assert.deepEqual(await rig.sandboxes(SANDBOX), []);
});

test("reports a pod that the API server does not have, and writes it if it appears", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_NOT_FOUND";
  assert.deepEqual(await rig.sandboxes(SANDBOX), [SET]);
  assert.deepEqual(rig.missing, ["u1"]);
  assert.deepEqual(await rig.wait(60_000), []);
  rig.failure = undefined;
  assert.deepEqual(await rig.stream("nowhere"), [SET]);
});

test("retries a failed write", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_FAILED";
  assert.deepEqual(await rig.sandboxes(SANDBOX), [SET]);
  rig.failure = undefined;
  assert.deepEqual(await rig.wait(1000), [SET]);
});

test("seldom asks again without the permission, and logs that once", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_UNAUTHORIZED";
  await rig.sandboxes(SANDBOX);
  await rig.wait(1000);
  assert.deepEqual(await rig.wait(FORBIDDEN_RETRY_MS), [SET]);
  assert.deepEqual(
    rig.logger.records.map(({ level }) => level),
    ["info"],
  );
});

test("reports that it cannot publish only while no pod could be written", async () => {
  for (const [failure, isPermitted, expected] of [
    ["DATASTORE_UNAUTHORIZED", false, [false, true]],
    ["DATASTORE_BAD_CONFIG", undefined, [false, true]],
    ["DATASTORE_UNAUTHORIZED", true, []],
    ["DATASTORE_UNAUTHORIZED", undefined, []],
    ["DATASTORE_FAILED", false, []],
  ] as const) {
    const rig = new Rig();
    rig.failure = failure;
    rig.isPermitted = isPermitted;
    await rig.sandboxes(SANDBOX);
    rig.failure = undefined;
    assert.deepEqual(await rig.wait(FORBIDDEN_RETRY_MS), [SET]);
    assert.deepEqual(rig.abilities, expected, `${failure}, ${isPermitted}`);
  }
});

test("writes other pods while one is refused", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_UNAUTHORIZED";
  await rig.sandboxes(SANDBOX);
  const other = { ...SANDBOX, workload: "shop/db", uid: "u2", addresses: ["10.0.0.6"] };
  assert.deepEqual(await rig.sandboxes(SANDBOX, other), ["db u2 10.0.0.6"]);
});

test("writes the address of a pod whose predecessor was deleted while the source restarted", async () => {
  const rig = new Rig();
  await rig.stream("status", "u0");
  rig.restartSource();
  assert.deepEqual(await rig.sandboxes(SANDBOX), [SET]);
});

for (const [event, end] of [
  ["the stream has the address", (rig: Rig) => rig.stream("annotation")],
  ["the sandbox is gone", (rig: Rig) => rig.sandboxes()],
] as const)
  test(`expects the revision of its write until ${event}`, async () => {
    const rig = new Rig();
    await rig.sandboxes(SANDBOX);
    await rig.stream("nowhere");
    assert.deepEqual([...rig.expected], [41n]);
    await end(rig);
    assert.deepEqual([...rig.expected], []);
  });

test("expects nothing from the stream while the API server fails the write", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_FAILED";
  await rig.sandboxes(SANDBOX);
  assert.deepEqual([...rig.expected], []);
});

test("expects only the endpoint of a pod whose address it may not publish", async () => {
  const rig = new Rig();
  rig.failure = "DATASTORE_UNAUTHORIZED";
  await rig.sandboxes(SANDBOX);
  assert.deepEqual([...rig.expected], [undefined]);
  await rig.stream("nowhere");
  assert.deepEqual([...rig.expected], []);
});
