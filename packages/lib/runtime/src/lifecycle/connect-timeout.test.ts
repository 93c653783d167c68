import assert from "node:assert/strict";
import { getDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import { test } from "node:test";
import { extendConnectTimeout } from "./connect-timeout.ts";

test("extendConnectTimeout() leaves time to retransmit a lost SYN", () => {
  extendConnectTimeout();
  assert.ok(getDefaultAutoSelectFamilyAttemptTimeout() > 1000);
});
