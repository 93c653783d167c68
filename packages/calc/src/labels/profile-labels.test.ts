import assert from "node:assert/strict";
import { test } from "node:test";
import { makeLabelSet, NO_LABELS } from "./label-set.ts";
import { ProfileLabelIndex } from "./profile-labels.ts";

const labels = (value: string) => makeLabelSet(new Map([["a", value]]));

test("set() reports whether a profile was added, changed or removed", () => {
  const profiles = new ProfileLabelIndex();
  assert.equal(profiles.set("p", undefined), false);
  assert.equal(profiles.set("p", NO_LABELS), true);
  assert.equal(profiles.size, 1);
  assert.equal(profiles.set("p", NO_LABELS), false);
  assert.equal(profiles.set("p", labels("1")), true);
  assert.equal(profiles.set("p", labels("1")), false);
  assert.deepEqual(profiles.get("p"), labels("1"));
  assert.equal(profiles.set("p", undefined), true);
  assert.equal(profiles.size, 0);
  assert.deepEqual(profiles.get("p"), NO_LABELS);
});
