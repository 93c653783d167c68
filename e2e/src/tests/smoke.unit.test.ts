import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithoutNamespaces } from "@bulrush/testkit";
import { checkFanOut, checkSample, DEMO_TIMEOUT_MS, runDemo, lastFlows } from "../demo/testing.ts";

const options = { skip: skipWithoutNamespaces(), timeout: DEMO_TIMEOUT_MS };

test(
  "the demo survives the loss of a Typha, records real packets, and enforces the draft on two nodes",
  options,
  () => {
    const { status, stdout, stderr } = runDemo("--once", "-o", "json");
    assert.equal(status, 0, stderr);
    checkFanOut(stderr);
    assert.match(stderr, /([1-9]\d*) of \1 denied probes stayed denied/);
    checkSample(lastFlows(stdout));
  },
);
