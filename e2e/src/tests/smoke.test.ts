import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithoutNamespaces } from "@bulrush/testkit";
import { checkSample, runDemo, lastFlows } from "../demo/testing.ts";

test("the manager records real packets, and two agents enforce the draft", { skip: skipWithoutNamespaces() }, () => {
  const { status, stdout, stderr } = runDemo("--once", "-o", "json");
  assert.equal(status, 0, stderr);
  checkSample(lastFlows(stdout));
});
