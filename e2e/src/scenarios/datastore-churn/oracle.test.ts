import assert from "node:assert/strict";
import { test } from "node:test";
import { ChurnOracle, type ObservedUpdate } from "./oracle.ts";

type UpdateTuple = readonly [type: ObservedUpdate["type"], path: string, mark?: number];

/** Creates a consistency checker for one in-sync syncer, and a function that passes updates to the checker. */
function createOracle(): { readonly oracle: ChurnOracle; readonly emit: (...updates: UpdateTuple[]) => void } {
  const oracle = new ChurnOracle(["s"]);
  oracle.onStatus(0, "wait-for-ready");
  oracle.onStatus(0, "resync");
  oracle.onStatus(0, "in-sync");
  const emit = (...updates: UpdateTuple[]): void => {
    for (const [type, path, mark] of updates)
      oracle.onUpdate(0, { type, path, mark, hash: type === "deleted" ? undefined : `hash of ${mark ?? "nothing"}` });
  };
  return { oracle, emit };
}

/**
 * Test cases: the writes to key "a" in order, the updates that the syncer emits, and the expected violation, if any.
 */
const CASES: readonly [
  title: string,
  writes: readonly (number | "deleted")[],
  emitted: readonly UpdateTuple[],
  violation?: RegExp,
][] = [
  [
    "an update for every write",
    [1, 2, "deleted", 3],
    [
      ["new", "a", 1],
      ["updated", "a", 2],
      ["deleted", "a"],
      ["new", "a", 3],
    ],
  ],
  [
    "coalesced updates",
    [1, 2, "deleted", 3, 4],
    [
      ["new", "a", 1],
      ["updated", "a", 4],
    ],
  ],
  [
    "a skipped deletion and re-creation",
    [1, "deleted", 2, "deleted"],
    [
      ["new", "a", 1],
      ["deleted", "a"],
    ],
  ],
  [
    "a duplicate update",
    [1],
    [
      ["new", "a", 1],
      ["updated", "a", 1],
    ],
  ],
  [
    "values without marks",
    [1, "deleted", 2],
    [
      ["new", "a"],
      ["deleted", "a"],
      ["new", "a"],
      ["updated", "a"],
    ],
  ],
  [
    "a spurious delete",
    [1, 2],
    [
      ["new", "a", 1],
      ["deleted", "a"],
    ],
    /deleted a, which still exists/,
  ],
  [
    "a deletion of a re-created key",
    [1, "deleted", 2],
    [
      ["new", "a", 2],
      ["deleted", "a"],
    ],
    /deleted a, which still exists/,
  ],
  [
    "two deletions for a single delete",
    [1, "deleted", 2],
    [
      ["new", "a", 1],
      ["deleted", "a"],
      ["new", "a", 2],
      ["deleted", "a"],
    ],
    /deleted a, which still exists/,
  ],
  [
    "a spurious delete of a value without a mark",
    [1],
    [
      ["new", "a"],
      ["deleted", "a"],
    ],
    /deleted a, which still exists/,
  ],
  [
    "an old state after a newer one",
    [1, 2],
    [
      ["new", "a", 2],
      ["updated", "a", 1],
    ],
    /emitted a stale value: a 1/,
  ],
  [
    "a state from before a delete",
    [1, "deleted", 2],
    [
      ["new", "a", 1],
      ["deleted", "a"],
      ["new", "a", 1],
    ],
    /stale value/,
  ],
  ["a value that was never written", [1], [["new", "a", 7]], /a value that was never written: a 7/],
  ["a deletion of a key that was never emitted", [1, "deleted"], [["deleted", "a"]], /which it never emitted/],
  ["an incorrect update type", [1], [["updated", "a", 1]], /emitted a as updated, expected new/],
  [
    "a spurious delete of a built-in object",
    [],
    [
      ["new", "b", 0],
      ["deleted", "b"],
    ],
    /b, which still exists/,
  ],
];
for (const [title, writes, emitted, violation] of CASES) {
  test(`ChurnOracle ${violation === undefined ? "accepts" : "rejects"} ${title}`, () => {
    const { oracle, emit } = createOracle();
    for (const step of writes) {
      if (step === "deleted") oracle.recordDelete(["a"]);
      else oracle.recordWrite(["a"], step);
    }
    emit(...emitted);
    if (violation === undefined) assert.deepEqual(oracle.violations, []);
    else assert.match(oracle.violations.join("\n"), violation);
  });
}

test("ChurnOracle accepts a deletion once the delete request has started", () => {
  const { oracle, emit } = createOracle();
  oracle.recordWrite(["a"], 1);
  emit(["new", "a", 1]);
  oracle.recordDelete(["a"]);
  emit(["deleted", "a"]);
  assert.deepEqual(oracle.violations, []);
});

test("ChurnOracle.differences() reports stale, missing and unexpected keys", () => {
  const { oracle, emit } = createOracle();
  oracle.recordWrite(["a", "b", "c", "d"], 1);
  emit(["new", "a", 1], ["new", "b", 1], ["new", "d", 1]);
  const expected = new Map([
    ["a", "hash of 1"],
    ["b", "hash of 2"],
    ["c", "hash of 1"],
  ]);
  assert.deepEqual(oracle.differences(0, expected), ["stale: b", "missing: c", "unexpected: d"]);
});

test("ChurnOracle rejects updates during wait-for-ready and invalid status transitions", () => {
  const oracle = new ChurnOracle(["s"]);
  oracle.onStatus(0, "wait-for-ready");
  oracle.onUpdate(0, { type: "new", path: "b", hash: "h", mark: undefined });
  oracle.onStatus(0, "wait-for-ready");
  const other = new ChurnOracle(["t"]);
  other.onStatus(0, "in-sync");
  assert.deepEqual(
    [...oracle.violations, ...other.violations],
    [
      "s emitted b while its status was wait-for-ready",
      "s reported status wait-for-ready twice",
      "t started with status in-sync",
    ],
  );
});
