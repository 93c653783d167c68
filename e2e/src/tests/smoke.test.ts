import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithoutNamespaces } from "@bulrush/testkit";
import { checkSample, DEMO_TIMEOUT_MS, runDemo, lastFlows } from "../demo/testing.ts";

const options = { skip: skipWithoutNamespaces(), timeout: DEMO_TIMEOUT_MS };

test("the manager records real packets, and two agents enforce the draft", options, () => {
  const { status, stdout, stderr } = runDemo("--once", "-o", "json");
  assert.equal(status, 0, stderr);
  checkSample(lastFlows(stdout));
});
