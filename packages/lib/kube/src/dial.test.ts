import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { Dialer } from "./dial.ts";

/** A dialer whose sockets get no answer until the test gives one. */
function start() {
  const [clock, abort] = [new ManualClock(), new AbortController()];
  const sockets: Socket[] = [];
  const dialer = new Dialer(clock, () => {
    const socket = new Socket();
    sockets.push(socket);
    queueMicrotask(() => socket.emit("connectionAttempt"));
    return socket;
  });
  const dial = (): Promise<Socket> => dialer.dial({ host: "10.96.0.1", port: 443 }, abort.signal);
  const pending = (): number[] => sockets.flatMap((socket, i) => (socket.destroyed ? [] : i));
  const wait = async (seconds: number): Promise<void> => {
    for (let i = 0; i <= seconds; i++) await clock.advance(i === 0 ? 0 : 1000);
  };
  return { abort, clock, dial, pending, sockets, wait };
}

test("before the first success, a new socket follows every second, and two are pending at most", async () => {
  const { clock, dial, pending, sockets, wait } = start();
  const dialed = dial();
  await wait(30);
  assert.deepEqual(pending(), [0, 30]);
  sockets[30]?.emit("connect");
  assert.equal(await dialed, sockets[30]);
  assert.deepEqual([pending(), clock.pending], [[30], 0]);
});

test("a path whose round trip takes several seconds connects with the first socket", async () => {
  const { dial, pending, sockets, wait } = start();
  const dialed = dial();
  await wait(5);
  sockets[0]?.emit("connect");
  await dialed;
  assert.deepEqual(pending(), [0]);
});

test("after a success, the sockets come less often, and an abort closes them", async () => {
  const { abort, clock, dial, pending, sockets, wait } = start();
  const first = dial();
  sockets[0]?.emit("connect");
  await first;
  const dialed = dial();
  await wait(30);
  assert.equal(sockets.length, 1 + [0, 1, 3, 7, 15, 23].length);
  abort.abort(new Error("stopped"));
  await assert.rejects(dialed, /stopped/);
  assert.deepEqual([pending(), clock.pending], [[0], 0]);
});

test("a refusal ends the attempt at once", async () => {
  const { dial, pending, sockets, wait } = start();
  const dialed = dial();
  await wait(1);
  sockets[1]?.emit("error", new Error("ECONNREFUSED"));
  await assert.rejects(dialed, /ECONNREFUSED/);
  assert.deepEqual(pending(), []);
});
