/**
 * Runs random datastore histories through Typha's pipeline, frames, the client's session and dedupe buffer, and the
 * calculation graph. The oracle is a graph that receives the unfiltered history one update at a time.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  DEFAULT_CALC_CONFIG,
  GraphHarness,
  type KV,
  policy,
  profileRules,
  slice,
  tier,
  update,
  workload,
} from "@bulrush/calc/testing";
import { type EndpointSliceResource, OVER_BUDGET_LABEL, readKV, type Rule, type Update } from "@bulrush/model";
import { decodeServerMessage, type Hello, PROTOCOL_VERSION, type ServerMessage } from "@bulrush/proto";
import { AckTracker, DedupeBuffer, Session, type SessionStream } from "@bulrush/sync-client/testing";
import fc from "fast-check";
import { openingFor, shouldWait } from "../server/opening.ts";
import { StreamCursor } from "../server/stream-cursor.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { splitFrames } from "../testing/fake-transport.ts";
import type { Pipeline } from "./pipeline.ts";

const SEED = Number(process.env["BULRUSH_SEED"] ?? 1);
const RUNS = process.env["BULRUSH_LONG_TESTS"] === "1" ? 10_000 : 400;
/** A limit that the generated slices often exceed. */
const CONFIG = { limits: { ...DEFAULT_CALC_CONFIG.limits, serviceMembers: 4 } };
const BASE = [tier("default"), workload("pod", { profile_ids: ["profile"] })].map(({ key, value }) =>
  update(key, value),
);

const service = fc.constantFrom("a", "b", "c");
const rule = fc
  .tuple(fc.constantFrom("allow", "deny"), fc.constantFrom("src", "dst"), service)
  .map(([action, side, name]) => ({ action, [`${side}_service`]: name, [`${side}_service_ns`]: "default" }) as Rule);
const rules = fc.array(rule, { maxLength: 2 });
const addresses = fc.subarray(["10.0.0.1", "10.0.0.2", "10.0.0.3"], { minLength: 1 });
const sliceName = fc.constantFrom("s1", "s2", "s3", "s4");

function overBudget({ key, value }: KV): KV {
  const { apiVersion, kind, metadata } = value as EndpointSliceResource;
  const labels = { ...metadata.labels, [OVER_BUDGET_LABEL]: "contents" };
  return { key, value: { apiVersion, kind, metadata: { ...metadata, labels } } };
}

const kv: fc.Arbitrary<KV> = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(sliceName, service, addresses).map((fields) => slice(...fields)) },
  { weight: 1, arbitrary: fc.tuple(sliceName, service).map(([name, owner]) => overBudget(slice(name, owner, []))) },
  {
    weight: 4,
    arbitrary: fc
      .tuple(
        fc.constantFrom("GlobalNetworkPolicy", "NetworkPolicy", "StagedGlobalNetworkPolicy"),
        fc.constantFrom("all()", "all()", "has(remote)"),
        rules,
        rules,
      )
      .map(([kind, selector, inbound_rules, outbound_rules]) =>
        policy("p", { selector, inbound_rules, outbound_rules }, kind, kind === "NetworkPolicy" ? "default" : ""),
      ),
  },
  { weight: 1, arbitrary: rules.map((inbound) => profileRules("profile", inbound)) },
);
const write = fc.tuple(kv, fc.nat(3)).map(([{ key, value }, n]) => update(key, n === 3 ? undefined : value));

const writes = fc.array(write, { minLength: 1, maxLength: 4 });
const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ type: fc.constant("write"), updates: writes }) },
  { weight: 5, arbitrary: fc.record({ type: fc.constant("receive"), count: fc.integer({ min: 1, max: 12 }) }) },
  { weight: 5, arbitrary: fc.record({ type: fc.constant("take"), count: fc.integer({ min: 1, max: 4 }) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constantFrom("reconnect", "restart Typha", "restart agent") }) },
);

/** An agent without sockets. It flushes its graph after every batch, and passes the result to `check`. */
class Agent {
  readonly harness = new GraphHarness(undefined, CONFIG);
  readonly contents = new Map<string, unknown>();
  readonly #check: (state: unknown) => void;
  #stream = newStream();
  #connection:
    | { readonly session: Session; readonly cursor: StreamCursor; readonly inFlight: ServerMessage[] }
    | undefined;
  #isEnforcing = false;

  constructor(check: (state: unknown) => void) {
    this.#check = check;
  }

  /** Replaces the sync client, as when the agent restarts from its saved state. */
  restart(): void {
    if (!this.#isEnforcing) return;
    this.#stream = newStream();
    for (const [path, value] of this.contents) this.#stream.buffer.restore(path, value);
  }

  async connect({ cache }: Pipeline): Promise<void> {
    const sent: Hello[] = [];
    const ignore = (): void => {};
    const session = new Session({
      stream: this.#stream,
      syncer: "felix",
      hostname: "h",
      info: "i",
      clientId: "c",
      send: (message) => void (message.type === "hello" && sent.push(message)),
      onBeforeWelcome: ignore,
      onWelcome: ignore,
      onSnapshotEnd: ignore,
      onDelta: ignore,
      onPing: ignore,
      onGoodbye: ignore,
    });
    session.start();
    const hello = sent[0] as Hello;
    this.#connection = undefined;
    if (shouldWait(hello, cache, () => false)) return;
    const { resume, buckets, crumb, frames } = await openingFor(hello, cache);
    const { epoch, syncer, head } = cache;
    const names = { connectionId: "k", serverName: "t", version: PROTOCOL_VERSION };
    session.onMessage({
      type: "welcome",
      ...names,
      epoch,
      syncer,
      resume,
      sequence: crumb.sequence,
      ...(buckets && { buckets }),
    });
    this.#connection = { session, cursor: new StreamCursor(frames, crumb, head.sequence), inFlight: [] };
  }

  get isConnected(): boolean {
    return this.#connection !== undefined;
  }

  receive(count: number): void {
    if (this.#connection === undefined) return;
    const { session, cursor, inFlight } = this.#connection;
    while (!cursor.atHead)
      inFlight.push(...[...splitFrames(Buffer.concat(cursor.read()))].map((frame) => decodeServerMessage(frame)));
    for (const message of inFlight.splice(0, count)) session.onMessage(message);
  }

  /** Takes up to `count` steps with the smallest batch size, so that every possible intermediate state is flushed. */
  take(count: number): void {
    for (let i = 0; i < count; i++) {
      const next = this.#stream.buffer.take(1);
      if (next === undefined) return;
      if (next.type === "updates") {
        this.harness.graph.onUpdates(
          next.updates.map((item) => ({ ...item, ...readKV(item.path, item.value) }) as Update),
        );
        for (const { path, value } of next.updates)
          if (value === undefined) this.contents.delete(path);
          else this.contents.set(path, value);
      } else if (next.status === "in-sync") {
        this.#isEnforcing = true;
        this.harness.inSync();
      }
      if (!this.#isEnforcing) continue;
      this.harness.flush();
      this.#check(this.harness.normalized);
    }
  }
}

function newStream(): SessionStream {
  return {
    buffer: new DedupeBuffer(),
    acks: new AckTracker(),
    position: undefined,
    needsFullSnapshot: false,
    newestRevision: undefined,
  };
}

test("every state that an agent flushes is a state of the unfiltered stream, in order, and the last states match", async (t) => {
  t.diagnostic(`seed ${SEED}`);
  const history = fc.array(step, { maxLength: 60, size: "max" });
  await fc.assert(
    fc.asyncProperty(fc.array(write, { maxLength: 8 }), history, async (initial, steps) => {
      const datastore = new Map<string, Update>();
      const oracle = new GraphHarness(undefined, CONFIG);
      oracle.inSync();
      const states: unknown[] = [];
      const record = (updates: readonly Update[]): void => {
        for (const change of updates) {
          if (change.value === undefined) datastore.delete(change.path);
          else datastore.set(change.path, change);
          oracle.graph.onUpdates([change]);
          oracle.flush();
          states.push(oracle.normalized);
        }
      };
      record([...BASE, ...initial]);

      let position = states.length - 1;
      const agent = new Agent((state) => {
        position = states.findIndex((other, i) => i >= position && isDeepStrictEqual(other, state));
        assert.notEqual(position, -1, `The unfiltered stream does not reach this state: ${JSON.stringify(state)}`);
      });
      let epoch = 0;
      const startTypha = async (): Promise<Pipeline> => {
        const next = testPipeline({ epoch: `e${epoch++}`, maxBatch: 3 });
        const { callbacks } = next.consumer;
        // The agent dials during the initial sync, when policies may have been listed without their slices.
        await callbacks.onStatusUpdated("resync");
        await agent.connect(next);
        for (const change of datastore.values()) {
          await callbacks.onUpdates([change]);
          next.stream.revisionState?.();
          agent.receive(Infinity);
        }
        await callbacks.onStatusUpdated("in-sync");
        next.stream.revisionState?.();
        if (!agent.isConnected) await agent.connect(next);
        return next;
      };
      let typha = await startTypha();

      for (const action of steps) {
        if (action.type === "write") {
          record(action.updates);
          await typha.consumer.callbacks.onUpdates(action.updates);
          typha.stream.revisionState?.();
        } else if (action.type === "receive") agent.receive(action.count);
        else if (action.type === "take") agent.take(action.count);
        else if (action.type === "restart Typha") typha = await startTypha();
        else {
          if (action.type === "restart agent") agent.restart();
          await agent.connect(typha);
        }
      }
      agent.receive(Infinity);
      agent.take(Infinity);
      assert.deepEqual(agent.harness.normalized, states.at(-1));

      // The stream does not depend on history: a new Typha has the same keys as this one.
      const keys = [...agent.contents.keys()].sort();
      assert.deepEqual(
        keys,
        (await startTypha()).cache.head.snapshot
          .kvs()
          .map(({ path }) => path)
          .sort(),
      );
    }),
    { seed: SEED, numRuns: RUNS },
  );
});
