import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SAVED_FORMS, tempDirectory } from "@bulrush/testkit";
import { loadContext } from "./load.ts";

const KUBECONFIG = `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://example.test"}}]
users: [{name: u, user: {token: secret}}]
`;

function load(contents: string | Uint8Array): unknown {
  const file = join(tempDirectory(), "config");
  writeFileSync(file, contents);
  return loadContext({ kubeconfig: [file] });
}

for (const [form, save] of Object.entries(SAVED_FORMS))
  test(`reads a kubeconfig with ${form}`, () => {
    assert.match(JSON.stringify(load(save(KUBECONFIG))), /"https:\/\/example\.test"/);
  });

test("refuses a kubeconfig with a field behind a hidden line break", () => {
  assert.throws(() => load(`${KUBECONFIG}# Note\u2028kind: Config\n`), /line 5: kubectl reads a hidden line break/);
});
