import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { matchesDomain } from "@bulrush/model";
import { type Answer, encode } from "dns-packet";
import { testConfig } from "../../testing/config.ts";
import { Inspector } from "./inspector.ts";
import { DomainScope } from "./scope.ts";

const CONFIG = testConfig();
const POD = { key: "k", name: "a/b", addresses: ["10.0.0.1"], lists: new Set(["list"]) };
const ALLOWED = "api.example.com";
const UNMATCHED = "db.shop.svc.cluster.local";

const record = (name: string, data: string): Answer => ({ type: "A", name, data, ttl: 60 });

/** A queued packet. It has no verdict while it is held. */
interface Sent {
  verdict?: string;
}

/** An inspector for one pod that may reach {@link ALLOWED}. */
class Rig {
  nowMs = 0;
  /** The time that passes whenever the inspector reads the clock. */
  stepMs = 0;
  /** The lifetime of each address that was written. */
  readonly opened = new Map<string, number>();
  readonly inspector = new Inspector(
    CONFIG,
    { ...systemClock(), monotonicMs: () => (this.nowMs += this.stepMs) },
    { write: (element, lifetimeMs) => void this.opened.set(element.split(" ")[2] ?? "", lifetimeMs) },
    () => {},
  );

  constructor() {
    this.inspector.update({ pods: [POD], lists: [{ id: "list", patterns: [ALLOWED] }], targets: new Map() });
  }

  query(name: string, id = 1): Sent {
    return this.#send(encode({ type: "query", id, questions: [{ name, type: "A" }] }), true);
  }

  reply(name: string, answers: Answer[], id = 1): Sent {
    return this.#send(encode({ type: "response", id, questions: [{ name, type: "A" }], answers }), false);
  }

  #send(message: Buffer, isQuery: boolean): Sent {
    const ends = isQuery ? "0a000001 0a60000a 03e7 0035" : "0a60000a 0a000001 0035 03e7";
    const headers = Buffer.from(`45000000 00000000 40110000 ${ends} 00000000`.replaceAll(" ", ""), "hex");
    const bytes = Buffer.concat([headers, message]);
    bytes.writeUInt16BE(bytes.length, 2);
    bytes.writeUInt16BE(bytes.length - 20, 24);
    const sent: Sent = {};
    const setVerdict = (verdict: string): void => {
      assert.equal(sent.verdict, undefined);
      sent.verdict = verdict;
    };
    this.inspector.onPacket({ bytes, mark: CONFIG.marks.scratch0, isPrerouting: isQuery, inputDevice: 0, setVerdict });
    return sent;
  }
}

test("a lookup that no rule matches is released before its inspection, and is still reported", () => {
  const rig = new Rig();
  assert.equal(rig.query(UNMATCHED).verdict, "accept");
  for (const address of ["192.0.2.1", "192.0.2.2"])
    assert.equal(rig.reply(UNMATCHED, [record(UNMATCHED, address)]).verdict, "accept");
  rig.inspector.drain();
  const { observations, replies } = rig.inspector.takeReport();
  assert.deepEqual(replies, { "name-not-allowed": 1, unsolicited: 1 });
  assert.deepEqual(
    observations.map(({ address, written }) => [address, written]),
    [["192.0.2.1", []]],
  );
});

test("late replies open nothing and are counted, while an allowed name and its alias are inspected", () => {
  const rig = new Rig();
  const nearMiss = `x${ALLOWED}`;
  const lookups = 5000;
  rig.query("alias.test");
  rig.query(ALLOWED);
  for (let id = 0; id < lookups; id++) {
    rig.query(nearMiss, id);
    const answers = [record(nearMiss, "192.0.2.9"), record(ALLOWED, "192.0.2.9")];
    assert.equal(rig.reply(nearMiss, answers, id).verdict, "accept");
  }
  const alias: Answer = { type: "CNAME", name: "alias.test", data: ALLOWED.toUpperCase(), ttl: 60 };
  const held = [
    rig.reply(ALLOWED, [record(ALLOWED, "192.0.2.1")]),
    rig.reply("alias.test", [record(ALLOWED, "192.0.2.2"), alias]),
    rig.reply("alias.test", [record(ALLOWED, "192.0.2.8"), alias], 2),
  ];
  assert.deepEqual(held, [{}, {}, {}]);
  rig.nowMs = 1000;
  rig.stepMs = 1;
  rig.inspector.drain();
  assert.ok(held.every(({ verdict }) => verdict === "accept"));
  assert.deepEqual(Object.fromEntries(rig.opened), { "192.0.2.1": 360_000, "192.0.2.2": 360_000 });
  const { dropped, replies } = rig.inspector.takeReport();
  assert.deepEqual([dropped, replies], [0, { opened: 2, unsolicited: 1, "name-not-allowed": 1, late: lookups - 1 }]);
});

test("unanswered queries for other names do not displace the query for an allowed name", () => {
  const rig = new Rig();
  rig.query(ALLOWED);
  rig.inspector.drain();
  for (let id = 0; id < 2000; id++) rig.query(UNMATCHED, id);
  rig.reply(ALLOWED, [record(ALLOWED, "192.0.2.1")]);
  rig.inspector.drain();
  assert.ok(rig.opened.has("192.0.2.1"));
});

test("an overdue query is dropped only from a long backlog, and an overdue reply is inspected", () => {
  const rig = new Rig();
  rig.query(ALLOWED);
  rig.nowMs = 3000;
  rig.inspector.drain();
  const sent = [rig.query(ALLOWED, 2), rig.reply(ALLOWED, [record(ALLOWED, "192.0.2.1")])];
  rig.nowMs += 1;
  sent.push(rig.query(ALLOWED, 3));
  for (let id = 4; id < 200; id++) rig.query(ALLOWED, id);
  rig.nowMs += 2000;
  rig.inspector.drain();
  assert.deepEqual(
    sent.map(({ verdict }) => verdict),
    ["drop", "accept", "accept"],
  );
  assert.partialDeepStrictEqual(rig.inspector.takeReport(), { dropped: 1, replies: { opened: 1 } });
});

test("screening misses no name that a pattern matches, and ignores the rules of other pods", () => {
  const names = ["a", "a.b", "b.a", "a.a.b", "a.b.c", "a.x.y.c", `${"a.".repeat(30)}b`];
  for (const pattern of ["a", "a.b", "*.b", "*.a.b", "a.*.c", "a.*"]) {
    const scope = new DomainScope([]);
    scope.update({ lists: [{ id: "list", patterns: [pattern] }], targets: new Map() });
    const matching = names.filter((name) => matchesDomain([pattern], name));
    assert.notEqual(matching.length, 0);
    for (const name of matching) assert.ok(scope.mayMatch(POD, name), `${pattern} matches ${name}`);
    assert.equal(scope.mayMatch({ ...POD, lists: new Set(["other"]) }, matching[0] ?? ""), false);
  }
});

test("repeated lookups of a large Service leave a pod's limit for new addresses", () => {
  const rig = new Rig();
  const backends = Array.from({ length: 1000 }, (_, n) => `10.1.${n >> 8}.${n & 255}`);
  rig.inspector.update({ targets: new Map([["192.0.2.1", { kind: "service", backends }]]) });
  for (let n = 2; n < 60; n++, rig.nowMs += 1100)
    for (const address of ["192.0.2.1", `192.0.2.${n}`]) {
      rig.query(ALLOWED);
      rig.reply(ALLOWED, [record(ALLOWED, address)]);
      rig.inspector.drain();
      assert.deepEqual(rig.inspector.takeReport().replies, { opened: 1 });
    }
});
