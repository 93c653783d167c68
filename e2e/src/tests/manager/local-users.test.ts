/** Typha and the manager without TLS, as the packages configure them, against another user of their host. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { LAUNCHERS } from "../../harness/launcher.ts";
import { calico } from "../../harness/resources.ts";

const NOBODY = 65_534;
const UPGRADE = [
  "Connection: Upgrade",
  "Upgrade: websocket",
  "Sec-WebSocket-Version: 13",
  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
  "Sec-WebSocket-Protocol: bulrush.sync.v1",
];

/** Sends a request as a user, and returns what arrives until the server closes. */
async function requestAs(uid: number, port: number, line: string, headers = ["Connection: close"]): Promise<string> {
  const request = [`${line} HTTP/1.1`, "Host: localhost", ...headers, "", ""].join("\r\n");
  const script = `exec 3<>/dev/tcp/127.0.0.1/${port} && printf %s "$0" >&3 && timeout 20 cat <&3`;
  const child = spawn("bash", ["--norc", "-c", script, request], {
    cwd: "/",
    uid,
    stdio: ["ignore", "pipe", "ignore"],
  });
  return (await buffer(child.stdout)).toString("latin1");
}

const skip = process.getuid?.() !== 0 && "only root can act as another user";

test("only root reads policy and flows from the loopback ports", { skip }, async (t) => {
  const [directory, state] = [tempDirectory(), tempDirectory()];
  const [sync = 0, admin = 0, uploads = 0, api = 0] = await freePorts(4);
  writeFileSync(
    join(directory, "set.json"),
    JSON.stringify(calico("GlobalNetworkSet", "a", { nets: ["192.0.2.7/32"] })),
  );
  const env = {
    BULRUSH_DATASTORE_DIR: directory,
    TYPHA_ADMINAUTHENTICATION: "",
    TYPHA_SERVERPORT: String(sync),
    TYPHA_ADMINPORT: String(admin),
    MANAGER_ADMINAUTHENTICATION: "",
    MANAGER_SERVERPORT: String(uploads),
    MANAGER_ADMINPORT: String(api),
    MANAGER_STATEDIR: state,
  };
  for (const name of ["bulrush-typha", "bulrush-manager"] as const) {
    const program = LAUNCHERS[name]({ env, logFile: join(state, `${name}.log`) });
    t.after(() => program.stop("SIGKILL"));
  }

  for (const [port, line, status] of [
    [admin, "GET /api/v1/status", 200],
    [sync, "GET /api/v1/fleet", 200],
    [api, "GET /api/v1/snapshot/felix", 200],
    [api, "POST /api/v1/flows", 400],
    [uploads, "POST /v2/flows", 400],
  ] as const) {
    await waitFor(line, async () => assert.match(await requestAs(0, port, line), new RegExp(`^HTTP/1.1 ${status}`)));
    assert.match(await requestAs(NOBODY, port, line), /^HTTP\/1.1 403[^]*not user 65534/);
  }
  // The server speaks first only to refuse a stream.
  assert.match(await requestAs(NOBODY, sync, "GET /v1/sync", UPGRADE), /^HTTP\/1.1 101[^]*not user 65534/);
});
