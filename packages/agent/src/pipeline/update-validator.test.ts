import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { updateOf } from "../testing/updates.ts";
import { UpdateValidator } from "./update-validator.ts";

const KEY = { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" } as const;
const policy = (selector: string) =>
  updateOf(KEY, { tier: "default", selector, inbound_rules: [], outbound_rules: [] });

test("lists a policy as rejected until it is corrected, deleted, or the source restarts", () => {
  let rejected: string[] = [];
  const validator = new UpdateValidator({
    logger: silentLogger,
    onInvalid() {},
    onRejections: (rejections) => void (rejected = rejections.map(({ name }) => name)),
  });
  const repairs = [
    () => validator.validate([policy("all()")]),
    () => validator.validate([updateOf(KEY)]),
    () => validator.onReset(),
  ];
  for (const repair of repairs) {
    validator.validate([policy("all(")]);
    assert.deepEqual(rejected, ["p"]);
    repair();
    validator.validate([]);
    assert.deepEqual(rejected, []);
  }
});
