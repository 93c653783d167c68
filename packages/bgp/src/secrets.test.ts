import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { silentLogger } from "@bulrush/service";
import { ManualClock, tempDirectory } from "@bulrush/testkit";
import { Secrets } from "./secrets.ts";

test("keeps a saved password until a new configuration does without it", async (t) => {
  const file = join(tempDirectory(), "passwords.json");
  writeFileSync(file, JSON.stringify({ "bgp/router": btoa("secret") }));
  const secrets = new Secrets({
    node: "node-1",
    namespace: "kube-system",
    file,
    clock: new ManualClock(),
    random: () => 0,
    logger: silentLogger,
    signal: t.signal,
    kube: () => Promise.reject(new Error("The API server is down")),
    onChange: () => {},
  });
  await secrets.track(() => ({ text: undefined }));
  assert.deepEqual(await secrets.track((password) => ({ text: password("bgp", "router") })), { text: "secret" });
  await secrets.track(() => ({ text: "" }));
  assert.equal(readFileSync(file, "utf8"), "{}");
});
