import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type NetConnectOpts, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { localUserCheck } from "./local-users.ts";
import { serverPortAccess } from "./server-port.ts";

const IS_ROOT = process.getuid?.() === 0;
/** Root runs the other user's client as nobody. Anyone else is the other user of a server that claims to be root's. */
const OTHER = IS_ROOT ? 65_534 : (process.getuid?.() ?? 0);

async function listen(t: TestContext) {
  const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const accept = async (): Promise<Socket> => {
    const [socket] = (await once(server, "connection")) as [Socket];
    t.after(() => socket.destroy());
    return socket.on("error", () => {});
  };
  const dial = (options: Partial<NetConnectOpts> = {}): Socket => {
    const client = connect({ host: "127.0.0.1", port, ...options }).on("error", () => {});
    t.after(() => client.destroy());
    return client;
  };
  const { port } = server.address() as AddressInfo;
  /** bash keeps the connection open until its input ends. */
  const dialAsOther = () => {
    const script = `exec 3<>/dev/tcp/127.0.0.1/${port}; read`;
    const child = spawn("bash", ["--norc", "-c", script], { cwd: "/", ...(IS_ROOT && { uid: OTHER }) });
    t.after(() => child.kill());
    return child;
  };
  return { server, accept, dial, dialAsOther };
}

test("the server's own user is served, from any loopback address", async (t) => {
  const { accept, dial } = await listen(t);
  const check = localUserCheck();
  for (const options of [{}, { localAddress: "127.0.0.9" }]) {
    dial(options);
    assert.equal(await check(await accept()), undefined);
  }
});

test("simultaneous connections are all identified", async (t) => {
  const { server, dial } = await listen(t);
  const check = localUserCheck();
  const results: Promise<string | undefined>[] = [];
  const { promise: allAccepted, resolve } = Promise.withResolvers<void>();
  server.on("connection", (socket: Socket) => {
    t.after(() => socket.destroy());
    if (results.push(check(socket.on("error", () => {}))) === 200) resolve();
  });
  for (let i = 0; i < 200; i++) dial();
  await allAccepted;
  assert.deepEqual(new Set(await Promise.all(results)), new Set([undefined]));
});

test("another user is refused, unless the server runs as that user", async (t) => {
  const { accept, dialAsOther } = await listen(t);
  dialAsOther();
  const socket = await accept();
  assert.match((await localUserCheck(0)(socket)) ?? "", new RegExp(`not user ${OTHER}\\..*sudo`));
  assert.equal(await localUserCheck(OTHER)(socket), undefined);
});

test("a client that has closed its socket does not pass for root", async (t) => {
  const { accept, dialAsOther } = await listen(t);
  const child = dialAsOther();
  const socket = await accept();
  child.stdin.end();
  await once(child, "exit");
  assert.match((await localUserCheck(0)(socket)) ?? "", /^Cannot identify/);
});

for (const [ServerHost, ServerKeyFile, host, isChecked] of [
  ["auto", "", "127.0.0.1", true],
  ["auto", "/tls.key", "", false],
  ["127.0.0.1", "", "127.0.0.1", true],
  ["127.0.0.1", "/tls.key", "127.0.0.1", false],
  ["0.0.0.0", "", "0.0.0.0", false],
] as const)
  test(`ServerHost ${ServerHost} ${ServerKeyFile ? "with" : "without"} TLS listens on "${host}"`, () => {
    const checkLocalUser = localUserCheck();
    assert.deepEqual(serverPortAccess({ ServerHost, ServerKeyFile }, { checkLocalUser }, silentLogger), {
      host,
      checkLocalUser: isChecked ? checkLocalUser : undefined,
    });
  });
