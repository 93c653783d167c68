import assert from "node:assert/strict";
import { test } from "node:test";
import { updateOf } from "../testing/updates.ts";
import { InstallTime } from "./install-time.ts";

test("a host has joined later only if the datastore states an earlier install", () => {
  const installTime = new InstallTime();
  assert.equal(installTime.isBefore(Infinity), false);
  installTime.onInput([updateOf({ type: "GlobalConfig", name: "ClusterInformationCreated" }, "1970-01-01T00:00:10Z")]);
  assert.deepEqual(
    [9000, 10_000, 11_000].map((bootMs) => installTime.isBefore(bootMs)),
    [false, false, true],
  );
});
