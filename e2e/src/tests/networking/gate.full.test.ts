/** Runs the gate's executable. Results and error codes follow sections 2 and 5 of the CNI specification. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, describe, test } from "node:test";
import { skipWithoutNamespaces, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { buildCniPlugins, skipWithoutCniPlugins } from "../../harness/cni-plugins.ts";

const skip = skipWithoutCniPlugins() || skipWithoutNamespaces();
const plugins = skip ? "" : await buildCniPlugins();
const POD = "K8S_POD_NAMESPACE=shop;K8S_POD_NAME=web";

const prevResult = {
  cniVersion: "1.1.0",
  interfaces: [{ name: 'a "}], \\', sandbox: "/run/netns/é" }],
  ips: [{ address: "fd00::2/64", interface: 0 }],
  unknownField: [1],
};
const CONFIG = { cniVersion: "1.1.0", name: "net", type: "bulrush-gate", gateFile: "/gate", prevResult };

describe("the gate on a host that has no shell and no libraries", { skip, timeout: 120_000 }, () => {
  let root: string;
  beforeEach(() => {
    root = tempDirectory();
    mkdirSync(join(root, "proc"));
    cpSync(join(plugins, "bulrush-gate"), join(root, "bulrush-gate"));
  });

  /** Returns the exit code and the parsed output of the gate, run in a root directory that has only it and /proc. */
  async function run(command: string, config: object | string = CONFIG): Promise<[unknown, Record<string, unknown>?]> {
    const { exitCode, stderr, stdout } = await execa({
      env: {
        CNI_COMMAND: command,
        CNI_CONTAINERID: "a",
        CNI_NETNS: "/netns",
        CNI_IFNAME: "eth0",
        CNI_PATH: "/",
        CNI_ARGS: POD,
      },
      input: typeof config === "string" ? config : JSON.stringify(config),
      reject: false,
    })`unshare --map-root-user --pid --kill-child --root=${root} --mount-proc /bulrush-gate`;
    assert.equal(stderr, "");
    return stdout === "" ? [exitCode] : [exitCode, JSON.parse(stdout)];
  }
  async function assertFails(code: number, command: string, config?: object | string): Promise<void> {
    const [exitCode, error] = await run(command, config);
    assert.deepEqual([exitCode, error?.["code"], typeof error?.["msg"]], [1, code, "string"]);
  }
  const open = (): void => writeFileSync(join(root, "gate"), "");
  const wasCalled = (): boolean => existsSync(join(root, "gate.called"));

  test("ADD passes the previous result through an open gate in every version of the specification", async () => {
    open();
    for (const cniVersion of ["", "0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"])
      assert.deepEqual(await run("ADD", { ...CONFIG, cniVersion }), [0, prevResult]);
    assert.deepEqual(await run("STATUS"), [0]);
  });

  test("is closed without a gate file", async () => {
    await assertFails(50, "STATUS");
  });

  /** Plays an agent whose socket outlives it. */
  async function listen(answer: (request: string) => string) {
    const server = createServer((socket) => socket.once("data", (request) => socket.end(answer(String(request)))));
    await once(server.listen(join(root, "socket")), "listening");
    renameSync(join(root, "socket"), join(root, "gate.sock"));
    return server;
  }

  test("ADD waits until the agent admits the pod, and otherwise fails with the agent's reason", async (t) => {
    open();
    const answers = ["Not yet", "Not yet", "ok"];
    const server = await listen((request) => (request === `${POD}\n` && answers.shift()) || "Typha is down");
    t.after(() => server.close());
    assert.deepEqual(await run("ADD"), [0, prevResult]);
    assert.partialDeepStrictEqual(await run("ADD"), [1, { code: 11, msg: "Typha is down" }]);
    assert.deepEqual([await run("STATUS"), existsSync(join(root, "gate.refused"))], [[0], false]);
  });

  test("ADD fails while the agent is not running, but STATUS does not, and root can open the gate", async () => {
    open();
    (await listen(() => "ok")).close();
    const [exitCode, error] = await run("ADD");
    assert.deepEqual([exitCode, error?.["code"], existsSync(join(root, "gate.refused"))], [1, 11, true]);
    assert.match(String(error?.["msg"]), /bulrush-agent is not running.*bulrush-gate open \/gate$/);
    assert.deepEqual(await run("STATUS"), [0]);
    rmSync(join(root, "gate"));
    await execa`${join(root, "bulrush-gate")} open ${join(root, "gate")}`;
    assert.deepEqual([await run("ADD"), existsSync(join(root, "gate.refused"))], [[0, prevResult], false]);
  });

  test("ADD waits for the gate, and asks for a retry if it stays closed", async () => {
    await assertFails(11, "ADD");
    rmSync(join(root, "gate.called"));
    const waiting = run("ADD");
    await waitFor(wasCalled);
    open();
    assert.deepEqual(await waiting, [0, prevResult]);
  });

  test("DEL, CHECK, GC and VERSION succeed while the gate is closed, and DEL records the call", async () => {
    for (const command of ["DEL", "CHECK", "GC"]) assert.deepEqual(await run(command), [0]);
    assert.ok(wasCalled());
    assert.match(String((await run("VERSION"))[1]?.["supportedVersions"]), /0\.3\.1,0\.4\.0,1\.0\.0,1\.1\.0/);
  });

  test("DEL succeeds with any configuration", async () => {
    for (const config of ["", "{", { ...CONFIG, cniVersion: "9.0.0" }, { ...CONFIG, gateFile: 1 }])
      assert.deepEqual(await run("DEL", config), [0]);
  });

  test("rejects a configuration without gateFile, except in DEL", async () => {
    const config = { ...CONFIG, gateFile: undefined };
    assert.deepEqual(await run("DEL", config), [0]);
    for (const command of ["ADD", "STATUS"]) await assertFails(7, command, config);
  });

  test("rejects an unknown command, invalid JSON and an ADD without a previous result", async () => {
    await assertFails(4, "LIST");
    await assertFails(6, "ADD", '{"prevResult":{"a":"\\');
    for (const missing of [undefined, null]) await assertFails(7, "ADD", { ...CONFIG, prevResult: missing });
  });
});
