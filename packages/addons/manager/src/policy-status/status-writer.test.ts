import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "@bulrush/base";
import type { PolicyVersion, Rollout } from "@bulrush/proto/admin";
import { testReport } from "@bulrush/proto/testing";
import { type PolicyObject, StatusWriter, TICK_MS } from "./status-writer.ts";

type Agent = Rollout["agents"][number];

/** One Typha, its agents and the API server's objects, in simulated time. Revisions double as sequence numbers. */
class Cluster {
  readonly nodes: string[];
  /** The agents that differ from one that has applied everything. Null stands for no connection. */
  readonly agents = new Map<string, Partial<Agent> | null>();
  readonly policies = new Map<string, PolicyObject>();
  writes: { name: string; message: string; atMs: number }[] = [];
  checks = 0;
  requests = 0;
  nowMs = 0;
  revision = 0;
  isTyphaUp = true;
  denial: string | undefined;
  warn: (error: unknown) => void = assert.ifError;
  writer = this.restart();
  readonly #versions = new Map<string, PolicyVersion>();

  constructor(nodes: number) {
    this.nodes = Array.from({ length: nodes }, (_, i) => `n${i}`);
  }

  /** Starts a writer that finds the stored statuses. */
  restart(): StatusWriter {
    const clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs, after: () => assert.fail("No timers") };
    this.writer = new StatusWriter({
      clock,
      warn: (error) => this.warn(error),
      report: (denial) => {
        this.denial = denial;
      },
      observe: async (paths) => [this.#rollout(paths)],
    });
    this.writer.replace("NetworkPolicy", [...this.policies.values()], true);
    return this.writer;
  }

  apply(id: string, version: Partial<PolicyVersion> = {}, fields: Partial<PolicyObject> = {}): void {
    const [name, revision] = [`NetworkPolicy ${id}`, String(++this.revision)];
    const policy: PolicyObject = {
      kind: "NetworkPolicy",
      namespace: id.split("/")[0] ?? "",
      name,
      path: id,
      uid: id,
      generation: (this.policies.get(id)?.generation ?? 0) + 1,
      revision,
      version: revision,
      hasDeadline: version.rollback !== undefined,
      expires: true,
      mayHaveExpired: false,
      stored: undefined,
      write: async ({ message }) => {
        this.writes.push({ name: id, message, atMs: this.nowMs });
        this.policies.set(id, { ...policy, stored: { message, atMs: this.nowMs } });
      },
      ...fields,
    };
    this.policies.set(id, policy);
    this.#versions.set(id, { revision, sequence: this.revision, ...version });
    this.writer.set(policy);
  }

  /** Runs the writer and returns the messages that it wrote. */
  async run(durationMs: number, beforeTick = (): void => {}, stepMs = TICK_MS): Promise<string[]> {
    this.writes = [];
    this.checks = 0;
    this.requests = 0;
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs; ) {
      beforeTick();
      this.nowMs += stepMs;
      await this.writer.tick();
    }
    return this.writes.map(({ message }) => message);
  }

  #rollout(paths: readonly string[]): Rollout | undefined {
    this.requests++;
    if (!this.isTyphaUp) return undefined;
    this.checks += paths.length;
    const agents = this.nodes
      .filter((hostname) => this.agents.get(hostname) !== null)
      .map((hostname) => ({ hostname, appliedSequence: this.revision, ...this.agents.get(hostname) }));
    const policies = Object.fromEntries(paths.map((path) => [path, this.#versions.get(path) ?? assert.fail(path)]));
    return { policies, agents, nodes: this.nodes, cursor: "", changed: [] };
  }
}

/** Returns a cluster of 3 nodes whose writer has restarted, and has found `count` enforced policies. */
async function enforced(count: number): Promise<Cluster> {
  const cluster = new Cluster(3);
  const stored = { message: "Enforced on 3 of 3 nodes (generation 1)", atMs: 0 };
  for (let i = 0; i < count; i++) cluster.apply(`ns${i % 500}/p${i}`, {}, { stored });
  cluster.restart();
  assert.deepEqual(await cluster.run(6000), []);
  return cluster;
}

test("writes 3 times while 1,000 nodes acknowledge one by one and the last one is stuck", async () => {
  const cluster = new Cluster(1000);
  for (const node of cluster.nodes) cluster.agents.set(node, { appliedSequence: 0 });
  cluster.apply("shop/web");
  const waiting = cluster.nodes.slice(1);
  const messages = await cluster.run(60_000, () => {
    for (const node of waiting.splice(0, 5)) cluster.agents.delete(node);
  });
  assert.ok((cluster.writes[0]?.atMs ?? Number.NaN) <= 2000);
  cluster.agents.clear();
  assert.deepEqual(
    [...messages.slice(1), ...(await cluster.run(11_000))],
    ["Enforced on 999 of 1000 nodes; lagging: n0 (generation 1)", "Enforced on 1000 of 1000 nodes (generation 1)"],
  );
});

test("with 10,000 policies, a new node, an agent rollout and a restart of either side cause no write", async () => {
  const cluster = await enforced(10_000);
  cluster.nodes.push("new");
  for (const node of cluster.nodes) {
    cluster.agents.set(node, null);
    assert.deepEqual([await cluster.run(30_000), cluster.checks], [[], 0]);
    cluster.agents.delete(node);
  }
  cluster.agents.set("n0", null);
  cluster.restart();
  assert.deepEqual(await cluster.run(12_000), []);
  cluster.isTyphaUp = false;
  assert.deepEqual(await cluster.run(5000, undefined, 1000), []);
  cluster.isTyphaUp = true;
  assert.deepEqual(await cluster.run(12_000), []);
});

test("after a restart, writes a missed change and an old problem, but does not renew an expired Event", async () => {
  const cluster = new Cluster(1);
  const old = { mayHaveExpired: true };
  cluster.apply("a/old", {}, old);
  cluster.apply("a/invalid", { problem: "bad" }, old);
  cluster.apply(
    "a/missed",
    {},
    { generation: 2, stored: { message: "Enforced on 1 of 1 node (generation 1)", atMs: 0 } },
  );
  cluster.restart();
  assert.deepEqual(await cluster.run(30_000), [
    "Rejected: bad (generation 1)",
    "Enforced on 1 of 1 node (generation 2)",
  ]);
});

test("does not trust a status that was copied from another object", async () => {
  const cluster = new Cluster(1);
  cluster.agents.set("n0", null);
  cluster.apply("a/b", {}, { expires: false, stored: { message: "Enforced on 1 of 1 node (generation 1)", atMs: 0 } });
  assert.deepEqual(await cluster.run(2000), ["Enforced on 0 of 1 node; not connected: n0 (generation 1)"]);
});

test("backs off from a controller that removes the status after each write, until the spec changes", async () => {
  const cluster = new Cluster(1);
  const owned = { expires: false, generation: 1, version: "1" };
  const reconcile = (): void => {
    if (cluster.policies.get("a/b")?.stored) cluster.apply("a/b", {}, owned);
  };
  cluster.apply("a/b", {}, owned);
  assert.equal((await cluster.run(1000, reconcile)).length, 2, "the first removal is repaired at once");
  assert.ok((await cluster.run(600_000, reconcile)).length <= 5);
  cluster.apply("a/b", {}, { expires: false });
  assert.deepEqual(await cluster.run(TICK_MS), ["Enforced on 1 of 1 node (generation 2)"]);
});

test("asks Typha every five seconds while all policies are settled, and at once after a change", async () => {
  const cluster = await enforced(1);
  await cluster.run(1000);
  await cluster.run(60_000);
  assert.equal(cluster.requests, 12);
  cluster.apply("new/policy");
  assert.deepEqual(await cluster.run(TICK_MS), ["Enforced on 3 of 3 nodes (generation 1)"]);
});

test("withdraws Enforced while Typha is unreachable, and restores it afterward", async () => {
  const cluster = await enforced(1);
  cluster.isTyphaUp = false;
  assert.deepEqual(await cluster.run(60_000), ["Unknown: Typha cannot be reached (generation 1)"]);
  cluster.isTyphaUp = true;
  assert.deepEqual(await cluster.run(2000), ["Enforced on 3 of 3 nodes (generation 1)"]);
});

test("a truncated report makes the status unknown in the namespaces that it may omit", async () => {
  const cluster = await enforced(12);
  const report = (policies: string[]): Partial<Agent> => {
    const rejected = policies.map((id) => ({ policy: `NetworkPolicy ${id}`, reason: "too large" }));
    return testReport({ rejected, omitted: 1 });
  };
  cluster.agents.set("n1", report(Array.from({ length: 10 }, (_, i) => `ns0/other${i}`)));
  await cluster.run(20_000);
  assert.partialDeepStrictEqual(cluster.writes, [{ name: "ns0/p0" }]);
  assert.equal(cluster.writes.length, 1);
  cluster.agents.set("n1", report(Array.from({ length: 10 }, (_, i) => `ns${i}/p${i}`)));
  assert.deepEqual(
    (await cluster.run(20_000)).map((message) => message.split(":")[0]),
    [...Array<string>(10).fill("Failed closed on n1"), "Unknown", "Unknown"],
  );
});

test("a node's reason does not reveal another namespace or its objects", async () => {
  const cluster = new Cluster(1);
  const rejected = [
    { policy: "NetworkPolicy a/b", reason: "namespace a omits namespace ab, and ab/pay, hr/a and a/db" },
  ];
  cluster.agents.set("n0", testReport({ rejected }));
  cluster.apply("a/b");
  assert.deepEqual(await cluster.run(2000), [
    "Failed closed on n0: namespace a omits namespace (hidden), and (hidden), (hidden) and a/db (generation 1)",
  ]);
});

test("rewrites the Event of a problem before it expires, and no other", async () => {
  const cluster = new Cluster(1);
  cluster.apply("a/valid");
  cluster.apply("a/invalid", { problem: "bad" });
  await cluster.run(1000);
  assert.deepEqual(new Set(await cluster.run(3_000_000, undefined, 10_000)), new Set(["Rejected: bad (generation 1)"]));
});

test("reports an unconfirmed change at its deadline", async () => {
  const cluster = new Cluster(1);
  cluster.apply("a/b", { rollback: { deadlineMs: 300_000, hasPrevious: true } });
  assert.deepEqual(await cluster.run(300_000), [
    "Enforced on 1 of 1 node; reverts at 1970-01-01T00:05:00Z unless confirmed (generation 1)",
    "The policy was not confirmed by 1970-01-01T00:05:00Z, so its previous version is in effect (generation 1)",
  ]);
});

test("a change waits for no backlog, even if more namespaces are busy than one tick can serve", async () => {
  const cluster = new Cluster(1);
  for (let i = 0; i < 3000; i++) cluster.apply(`ns${i % 60}/p${i}`);
  await cluster.run(1000);
  cluster.apply("shop/web");
  await cluster.run(400);
  assert.ok(cluster.writes.some(({ name }) => name === "shop/web"));
});

test("neither a namespace's rewriting nor a backlog in 500 namespaces delays another's status", async () => {
  const cluster = new Cluster(1);
  for (let i = 0; i < 2000; i++) cluster.apply(`ns${i % 500}/p${i}`);
  cluster.restart();
  const rewrite = (): void => {
    for (let i = 0; i < 1500; i++) cluster.apply(`hostile/p${i}`);
  };
  await cluster.run(600, rewrite);
  for (let i = 0; i < 10; i++) cluster.apply(`shop/p${i}`);
  await cluster.run(600, rewrite);
  assert.equal(cluster.writes.filter(({ name }) => name.startsWith("shop/")).length, 10);
  assert.ok(cluster.writes.length <= 60, "at most 100 writes per second");
});

const NO_PERMISSION = 'events "e" is forbidden: User "manager" cannot update resource "events" in API group ""';

test("reports a missing permission until it is granted or the policy is gone", async () => {
  const cluster = new Cluster(1);
  cluster.warn = () => {};
  let isGranted = false;
  const write = () =>
    isGranted ? Promise.resolve() : Promise.reject(new CodedError(NO_PERMISSION, { code: "KUBE_UNAUTHORIZED" }));
  cluster.apply("a/denied", {}, { write });
  cluster.apply("b/written");
  await cluster.run(1000);
  await cluster.run(30_000, () => assert.equal(cluster.denial, NO_PERMISSION));
  isGranted = true;
  await cluster.run(11_000);
  assert.equal(cluster.denial, undefined);

  isGranted = false;
  cluster.apply("a/denied", {}, { write });
  await cluster.run(1000);
  assert.equal(cluster.denial, NO_PERMISSION);
  cluster.writer.replace("NetworkPolicy", [], false);
  await cluster.run(TICK_MS);
  assert.equal(cluster.denial, undefined);
});

test("does not report an object that refuses its write or is gone", async () => {
  for (const [code, message] of [
    [
      "KUBE_UNAUTHORIZED",
      'events "e" is forbidden: unable to create new content in namespace a because it is being terminated',
    ],
    ["KUBE_UNAUTHORIZED", 'events "e" is forbidden: exceeded quota: events'],
    ["KUBE_INVALID", "metadata.annotations: Too long"],
    ["KUBE_NOT_FOUND", 'networkpolicies "b" not found'],
  ] as const) {
    const cluster = new Cluster(1);
    const warnings: unknown[] = [];
    cluster.warn = (error) => void warnings.push(error);
    cluster.apply("a/b", {}, { write: () => Promise.reject(new CodedError(message, { code })) });
    await cluster.run(30_000, () => assert.equal(cluster.denial, undefined));
    assert.ok(warnings.length > 0);
  }
});

test("a namespace whose writes are slow does not delay the status of another", async () => {
  const cluster = new Cluster(1);
  const write = (): Promise<void> => new Promise(() => {});
  for (let i = 0; i < 100; i++) cluster.apply(`slow/large-${i}`, {}, { write });
  await cluster.run(5000);
  cluster.apply("other/web");
  assert.deepEqual(await cluster.run(TICK_MS), ["Enforced on 1 of 1 node (generation 1)"]);
});
