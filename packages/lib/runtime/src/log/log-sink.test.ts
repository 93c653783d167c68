import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { tempDirectory } from "@bulrush/testkit";
import { LogSink } from "./log-sink.ts";

test("a full disk does not block write, flush, close or process exit", () => {
  const url = new URL("./log-sink.ts", import.meta.url).href;
  const code = `
    import { openSync } from "node:fs";
    import { LogSink } from ${JSON.stringify(url)};
    for (const isAsync of [false, true]) {
      const open = () => new LogSink({ fd: openSync("/dev/full", "a"), isAsync });
      const closed = open();
      closed.write("a line\\n");
      closed.flush();
      closed.close();
      open().write("a line\\n");
    }
    console.log("done");`;
  const args = ["--conditions=bulrush-source", "--input-type=module", "-e", code];
  const { status, stdout } = spawnSync(process.execPath, args, { encoding: "utf8", timeout: 300_000 });
  assert.deepEqual({ status, stdout }, { status: 0, stdout: "done\n" });
});

test("drops lines once 1 MiB is buffered", () => {
  const sink = new LogSink({ fd: openSync("/dev/full", "a"), isAsync: false });
  const line = `${"x".repeat(65_535)}\n`;
  for (let n = 0; n < 20; n++) sink.write(line);
  assert.equal(sink.dropped, 4);
  sink.close();
});

test("drains a full buffer when a reader reconnects", { timeout: 300_000 }, async () => {
  const directory = tempDirectory();
  const path = join(directory, "pipe");
  execFileSync("mkfifo", [path]);
  const open = (flags: number): number => openSync(path, flags | constants.O_NONBLOCK);
  const firstReader = open(constants.O_RDONLY);
  const sink = new LogSink({ fd: open(constants.O_WRONLY), isAsync: true });
  // Closing the only reader makes writes fail with EPIPE.
  closeSync(firstReader);
  const line = `${"x".repeat(65_535)}\n`;
  while (sink.dropped === 0) {
    sink.write(line);
    await setImmediate();
  }
  const reader = open(constants.O_RDONLY);
  try {
    const chunk = Buffer.alloc(line.length);
    let received = 0;
    while (received === 0) {
      sink.write(line);
      await setImmediate();
      try {
        received = readSync(reader, chunk);
      } catch (error) {
        assert.equal((error as NodeJS.ErrnoException).code, "EAGAIN");
      }
    }
    assert.equal(chunk.toString("latin1", 0, received), line.slice(0, received));
  } finally {
    sink.close();
    closeSync(reader);
  }
});

test("delivers all lines in order to a slow reader", async () => {
  const directory = tempDirectory();
  const path = join(directory, "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const sink = new LogSink({ fd: openSync(path, constants.O_WRONLY | constants.O_NONBLOCK), isAsync: true });
  try {
    const lines = Array.from({ length: 3000 }, (_, n) => `${n} ${"x".repeat(90)}\n`);
    for (const line of lines) sink.write(line);
    const expected = lines.join("");
    const chunk = Buffer.alloc(4096);
    let received = "";
    while (received.length < expected.length) {
      await setImmediate();
      try {
        received += chunk.toString("latin1", 0, readSync(reader, chunk));
      } catch (error) {
        assert.equal((error as NodeJS.ErrnoException).code, "EAGAIN");
      }
    }
    assert.ok(received === expected);
    assert.equal(sink.dropped, 0);
  } finally {
    sink.close();
    closeSync(reader);
  }
});
