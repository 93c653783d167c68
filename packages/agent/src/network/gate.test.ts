import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { GATE_PLUGIN, installGate, openGate } from "./gate.ts";

const dir = tempDirectory();
const plugin = join(dir, GATE_PLUGIN);
const gateFile = join(dir, "it's $open");
await installGate(dir, gateFile);

const prevResult = {
  cniVersion: "1.0.0",
  interfaces: [{ name: 'a "}], \\', sandbox: "/run/netns/* $(id) `id` %s \n é [a-z]" }, { name: "" }],
  ips: [{ address: "fd00::2/64", interface: 1 }],
  dns: {},
};
const config = { args: { prevResult: 1, cniVersion: "x" }, name: "prevResult", prevResult, cniVersion: "1.0.0" };

// Results and error codes follow sections 2 and 5 of the CNI specification.
for (const [shell = "", ...args] of [["/bin/sh"], ["/bin/bash", "--posix"], ["/bin/busybox", "sh"]])
  describe(shell, { timeout: 120_000, skip: !existsSync(shell) && `${shell} is not installed` }, () => {
    /** Runs Bulrush's CNI plugin script with a PATH that contains no programs. */
    function run(
      command: string,
      input = JSON.stringify(config),
    ): { status: number | null; output?: Record<string, unknown> } {
      const env = { CNI_COMMAND: command, PATH: "/nonexistent" };
      const { status, stderr, stdout } = spawnSync(shell, [...args, plugin], { env, input, encoding: "utf8" });
      assert.equal(stderr, "");
      return stdout === "" ? { status } : { status, output: JSON.parse(stdout) };
    }
    function assertFails({ output, status }: ReturnType<typeof run>, code: number): void {
      assert.deepEqual([status, output?.["code"], typeof output?.["msg"]], [1, code, "string"]);
    }
    beforeEach(() => rmSync(gateFile, { force: true }));

    test("ADD passes the previous result through an open gate", async () => {
      await openGate(gateFile);
      for (const input of [JSON.stringify(config), JSON.stringify(config, null, "\t"), JSON.stringify({ prevResult })])
        assert.deepEqual(run("ADD", input), { status: 0, output: prevResult });
      assert.deepEqual(run("STATUS"), { status: 0 });
    });

    test("is closed without a gate file and with one from another boot", () => {
      assertFails(run("STATUS"), 50);
      writeFileSync(gateFile, "3f1c9a52-0000-4000-8000-000000000000\n");
      assertFails(run("STATUS"), 50);
    });

    test("DEL, CHECK, GC and VERSION succeed while the gate is closed", () => {
      for (const command of ["DEL", "CHECK", "GC"]) assert.deepEqual(run(command), { status: 0 });
      const { output, status } = run("VERSION");
      assert.deepEqual([status, output?.["cniVersion"]], [0, "1.0.0"]);
      assert.match(String(output?.["supportedVersions"]), /0\.3\.1,0\.4\.0,1\.0\.0,1\.1\.0/);
    });

    test("rejects an unknown command and an ADD without a previous result", () => {
      assertFails(run("LIST"), 4);
      for (const input of ["", "{}", '{"prevResult":null}', '{"prevResult":{"a":"\\'])
        assertFails(run("ADD", input), 7);
    });
  });

test("ADD waits for the gate, and asks for a retry if it stays closed", { timeout: 60_000 }, async () => {
  const add = async (whileSleeping: string): Promise<[unknown, Record<string, unknown>]> => {
    rmSync(gateFile, { force: true });
    writeFileSync(join(dir, "sleep"), `#!/bin/sh\n${whileSleeping}\n`, { mode: 0o755 });
    const child = spawn(plugin, { env: { CNI_COMMAND: "ADD", PATH: dir, GATE: gateFile } });
    child.stdin.end(JSON.stringify(config));
    const [[status], chunks] = await Promise.all([once(child, "exit"), child.stdout.toArray()]);
    return [status, JSON.parse(Buffer.concat(chunks).toString())];
  };
  assert.deepEqual(await add('/bin/cat /proc/sys/kernel/random/boot_id >"$GATE"'), [0, prevResult]);
  const [status, error] = await add(":");
  assert.deepEqual([status, error["code"]], [1, 11]);
});
