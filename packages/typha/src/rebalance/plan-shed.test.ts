import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { seededRandom } from "@bulrush/base";
import { type KnownPeer, pickTargets, planShed, type ShedInputs, type ShedPlan } from "./plan-shed.ts";

function peer(address: string, streams: number, limit = 400): KnownPeer {
  return typedPeer(address, { felix: streams }, limit);
}

function typedPeer(address: string, types: Readonly<Record<string, number>>, limit = 400): KnownPeer {
  const streams = Object.values(types).reduce((sum, count) => sum + count, 0);
  return { address, streams, types: new Map(Object.entries(types)), limit };
}

function plan({ own = 100, ...overrides }: Partial<ShedInputs>): ShedPlan {
  const ownTypes = new Map([["felix", own]]);
  return planShed({ own, ownTypes, limit: 400, peers: [], rebalanceBelowLimit: true, rounding: 0, ...overrides });
}

const rows: readonly [title: string, inputs: Partial<ShedInputs>, want: "idle" | "stuck" | "limit" | "imbalance"][] = [
  ["no peers", {}, "idle"],
  ["no peers, over the limit", { own: 500 }, "stuck"],
  ["all replicas over the limit", { own: 412, limit: 408, peers: [peer("a", 410, 408), peer("b", 411, 408)] }, "stuck"],
  [
    "excess streams and a peer with capacity",
    { own: 412, limit: 408, peers: [peer("a", 410, 408), peer("b", 400, 408)] },
    "limit",
  ],
  ["excess streams and a peer exactly at its limit", { own: 500, peers: [peer("a", 400)] }, "stuck"],
  ["excess streams and a peer with only one stream fewer", { own: 401, peers: [peer("a", 400, 500)] }, "stuck"],
  [
    "excess streams and rebalanceBelowLimit off",
    { own: 401, peers: [peer("a", 0)], rebalanceBelowLimit: false },
    "limit",
  ],
  ["an empty peer, below the limit", { peers: [peer("a", 0)] }, "imbalance"],
  ["an empty peer and rebalanceBelowLimit off", { peers: [peer("a", 0)], rebalanceBelowLimit: false }, "idle"],
  ["an empty peer without capacity", { peers: [peer("a", 0, 0)] }, "idle"],
  ["a peer with one stream fewer", { peers: [peer("a", 99)] }, "idle"],
  ["an imbalance within the tolerance", { peers: [peer("a", 96)] }, "idle"],
  ["an imbalance just above the tolerance", { peers: [peer("a", 94)] }, "imbalance"],
  ["one new peer among loaded peers", { peers: [peer("a", 100), peer("b", 100), peer("c", 0)] }, "imbalance"],
  ["a load below the mean", { own: 90, peers: [peer("a", 200), peer("b", 10)] }, "idle"],
  ["few streams: 3 and 1", { own: 3, peers: [peer("a", 1)] }, "imbalance"],
  ["few streams: 2 and 1", { own: 2, peers: [peer("a", 1)] }, "idle"],
];
for (const [title, inputs, want] of rows) {
  test(`planShed() with ${title}: ${want}`, () => {
    const result = plan(inputs);
    assert.equal(result.type === "shed" ? result.reason : result.stuck ? "stuck" : "idle", want);
  });
}

test("planShed() sheds the excess over the mean to peers below the mean, weighted by their deficit", () => {
  const result = plan({ own: 130, peers: [peer("a", 100), peer("b", 90), peer("c", 40)] });
  assert.deepEqual(result, {
    type: "shed",
    reason: "imbalance",
    syncer: "felix",
    surplus: 40,
    targets: [{ address: "c", weight: 50 }],
  });
});

const typeCases: readonly [
  title: string,
  own: Readonly<Record<string, number>>,
  peers: readonly KnownPeer[],
  want: string | undefined,
][] = [
  [
    "sheds felix streams to an equally loaded peer with only bgp streams",
    { felix: 100 },
    [typedPeer("a", { bgp: 100 })],
    "felix of 50 to a",
  ],
  [
    "sheds bgp streams to an equally loaded peer with only felix streams",
    { bgp: 100 },
    [typedPeer("a", { felix: 100 })],
    "bgp of 50 to a",
  ],
  [
    "picks the type with the largest surplus",
    { felix: 60, bgp: 90 },
    [typedPeer("a", { felix: 40, bgp: 10 })],
    "bgp of 40 to a",
  ],
  [
    "skips a full peer even if it has the fewest streams of the type",
    { felix: 60 },
    [typedPeer("full", { felix: 10, bgp: 50 }, 60), typedPeer("open", { felix: 35, bgp: 10 })],
    "felix of 5 to open",
  ],
  [
    "sheds with one extra stream of each type",
    { felix: 3, bgp: 3, "node-status": 3 },
    [typedPeer("a", { felix: 2, bgp: 2, "node-status": 2 })],
    "felix of 2 to a",
  ],
  [
    "evens out the totals with a type of which the peer has fewer",
    { felix: 5, bgp: 5, "node-status": 5, "tunnel-ip-allocation": 5 },
    [typedPeer("a", { felix: 5, bgp: 5, "node-status": 4, "tunnel-ip-allocation": 4 })],
    "node-status of 1 to a",
  ],
  ["tolerates one extra stream of one type", { felix: 3, bgp: 3 }, [typedPeer("a", { felix: 2, bgp: 3 })], undefined],
];
for (const [title, own, peers, want] of typeCases) {
  test(`planShed() ${title}`, () => {
    const ownTypes = new Map(Object.entries(own));
    const result = plan({ own: [...ownTypes.values()].reduce((sum, count) => sum + count, 0), ownTypes, peers });
    const actual =
      result.type === "idle"
        ? undefined
        : `${result.syncer ?? "any"} of ${result.surplus} to ${result.targets.map(({ address }) => address).join()}`;
    assert.equal(actual, want);
  });
}

test("planShed() sheds the type furthest above its mean when over the limit", () => {
  const ownTypes = new Map(Object.entries({ felix: 50, bgp: 70 }));
  const result = plan({ own: 120, ownTypes, limit: 100, peers: [typedPeer("a", { felix: 10, bgp: 60 }, 100)] });
  assert.deepEqual(result, {
    type: "shed",
    reason: "limit",
    syncer: "felix",
    surplus: 20,
    targets: [{ address: "a", weight: 25 }],
  });
});

test("planShed() sheds only to peers with capacity and at least two streams fewer", () => {
  const counts = fc.dictionary(fc.constantFrom("felix", "bgp"), fc.nat(250), { noNullPrototype: true });
  const peers = fc.array(
    fc.tuple(fc.string(), counts, fc.nat(500)).map((args) => typedPeer(...args)),
    { maxLength: 6 },
  );
  fc.assert(
    fc.property(counts, fc.nat(500), peers, fc.boolean(), (types, limit, known, rebalanceBelowLimit) => {
      const ownTypes = new Map(Object.entries(types));
      const own = [...ownTypes.values()].reduce((sum, count) => sum + count, 0);
      const result = planShed({ own, ownTypes, limit, peers: known, rebalanceBelowLimit, rounding: 0 });
      if (result.type === "idle") return;
      assert.ok(result.surplus >= 1);
      assert.ok(result.targets.length > 0);
      for (const { address, weight } of result.targets) {
        assert.ok(weight > 0);
        const { syncer } = result;
        const hasFewer = (candidate: KnownPeer): boolean => {
          const ofType = syncer === undefined ? 0 : (ownTypes.get(syncer) ?? 0) - (candidate.types.get(syncer) ?? 0);
          return own - candidate.streams >= 2 || ofType >= 2;
        };
        assert.ok(
          known.some(
            (candidate) => candidate.address === address && candidate.streams < candidate.limit && hasFewer(candidate),
          ),
        );
      }
    }),
  );
});

test("pickTargets() picks targets by weight without repetition", () => {
  const random = seededRandom(7);
  const targets = [
    { address: "light", weight: 1 },
    { address: "heavy", weight: 9 },
  ];
  const first = Array.from({ length: 2000 }, () => pickTargets(targets, 1, random)[0]);
  const heavy = first.filter((address) => address === "heavy").length;
  assert.ok(heavy > 1700 && heavy < 1900, `${heavy} of 2,000`);
  assert.deepEqual([...pickTargets(targets, 5, random)].toSorted(), ["heavy", "light"]);
  assert.deepEqual(pickTargets([], 5, random), []);
});
