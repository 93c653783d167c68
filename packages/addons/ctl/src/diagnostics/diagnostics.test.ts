import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";

test("diagnostics writes a private archive without secrets, and records a Typha that does not respond", async (t) => {
  const settings = {
    apiVersion: "projectcalico.org/v3",
    kind: "FelixConfiguration",
    metadata: { name: "default", annotations: { "example.com/token": "planted-1", note: "https://me:planted-2@host" } },
    spec: { vxlanPort: 8472 },
  };
  const typha = await runTypha(t, { "settings.json": JSON.stringify(settings) });
  const file = join(tempDirectory(), "bundle.tar.gz");
  const argv = ["diagnostics", file, "--admin", typha.admin, "--admin", "http://127.0.0.1:1"];
  const { code, out, err } = await runCli(argv, "", { BULRUSH_DATASTORE_DIR: typha.directory });
  assert.equal(code, 0, err);
  assert.match(out, /3 could not be collected/);
  assert.match(err, /^\[1\/9\] status\.json$/m);
  assert.equal(statSync(file).mode & 0o777, 0o600);

  const read = (pattern: string): string =>
    execFileSync("tar", ["-xzOf", file, "--wildcards", pattern], { encoding: "utf8" });
  assert.match(read("*/status.json"), /"name": "typha-1"/);
  assert.match(read("*/settings.json"), /"vxlanPort": 8472/);
  assert.match(read("*/summary.json"), /ECONNREFUSED/);
  assert.doesNotMatch(read("*"), /planted/);

  const again = await runCli(argv);
  assert.deepEqual([again.code, /EEXIST/.test(again.err), statSync(file).size > 0], [1, true, true]);
});
