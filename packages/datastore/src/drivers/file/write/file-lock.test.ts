import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { tempDirectory } from "@bulrush/testkit";
import { acquireLock, LOCK_NAME, removeTemporaryFiles } from "./file-lock.ts";
import { type LockOwner, currentOwner } from "./lock-owner.ts";

const root = tempDirectory();
const clock = systemClock({ keepAlive: true });

function directory(): string {
  return mkdtempSync(join(root, "d"));
}

const localOwner = currentOwner("somebody");
/** A PID that cannot exist, because Linux's PID_MAX_LIMIT is 4,194,304. */
const NO_PID = 4_194_305;

const rows: readonly [title: string, owner: Partial<LockOwner> | string, ageMs: number, isStale: boolean][] = [
  ["waits for a running process", {}, 0, false],
  ["waits for a running process regardless of the lock's age", {}, 3_600_000, false],
  ["breaks the lock of a dead process", { pid: NO_PID, startTime: "1" }, 0, true],
  ["breaks a lock whose PID has been reused", { startTime: "1" }, 0, true],
  ["breaks a lock from a previous boot", { bootId: "another" }, 0, true],
  ["waits for another machine", { host: "elsewhere", pid: NO_PID }, 0, false],
  ["breaks the lock of another machine after a minute", { host: "elsewhere", pid: NO_PID }, 61_000, true],
  ["waits for another container", { pidNamespace: "pid:[1]", pid: NO_PID }, 0, false],
  ["waits for a malformed lock", "", 0, false],
  ["breaks a malformed lock after a minute", "{", 61_000, true],
];
for (const [title, owner, ageMs, isStale] of rows) {
  test(`acquireLock() ${title}`, async () => {
    const path = directory();
    const file = join(path, LOCK_NAME);
    writeFileSync(file, typeof owner === "string" ? owner : JSON.stringify({ ...localOwner, ...owner }));
    const mtimeSeconds = (Date.now() - ageMs) / 1000;
    utimesSync(file, mtimeSeconds, mtimeSeconds);
    if (isStale) {
      const lock = await acquireLock(path, { clock, timeoutMs: 0 });
      assert.deepEqual([lock.wasAbandoned, await lock.isHeld()], [true, true]);
      await lock.release();
      assert.deepEqual(readdirSync(path), []);
    } else {
      await assert.rejects(acquireLock(path, { clock, timeoutMs: 0 }), {
        code: "DATASTORE_LOCKED",
        message: /\.lock"/,
      });
      assert.deepEqual(readdirSync(path), [LOCK_NAME]);
    }
  });
}

test("acquireLock() grants the lock to one caller at a time", async () => {
  const path = directory();
  let holders = 0;
  let acquisitions = 0;
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      const lock = await acquireLock(path, { clock, timeoutMs: 60_000 });
      holders++;
      assert.equal(holders, 1);
      await new Promise((resolve) => void setImmediate(resolve));
      holders--;
      acquisitions++;
      await lock.release();
    }),
  );
  assert.deepEqual([acquisitions, readdirSync(path)], [8, []]);
});

test("acquireLock() stays exclusive when several callers find the same stale lock", async () => {
  const path = directory();
  writeFileSync(join(path, LOCK_NAME), JSON.stringify({ ...localOwner, bootId: "another" }));
  let holders = 0;
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      const lock = await acquireLock(path, { clock, timeoutMs: 60_000 });
      assert.equal(++holders, 1);
      await new Promise((resolve) => void setImmediate(resolve));
      holders--;
      await lock.release();
    }),
  );
  assert.deepEqual(readdirSync(path), []);
});

test("acquireLock() recovers when a process died while breaking a stale lock", async () => {
  const path = directory();
  const text = JSON.stringify({ ...localOwner, bootId: "another" });
  writeFileSync(join(path, LOCK_NAME), text);
  const name = createHash("sha256").update(text).digest("hex").slice(0, 32);
  writeFileSync(
    join(path, `.bulrush-lock-${name}.tmp`),
    JSON.stringify({ ...localOwner, pid: NO_PID, startTime: "1", token: "taker" }),
  );
  const lock = await acquireLock(path, { clock, timeoutMs: 60_000 });
  assert.deepEqual([lock.wasAbandoned, await lock.isHeld()], [true, true]);
  await lock.release();
  assert.deepEqual(readdirSync(path), []);
});

test("acquireLock() waits while another process is breaking a stale lock", async () => {
  const path = directory();
  const text = JSON.stringify({ ...localOwner, bootId: "another" });
  writeFileSync(join(path, LOCK_NAME), text);
  const name = createHash("sha256").update(text).digest("hex").slice(0, 32);
  const guard = `.bulrush-lock-${name}.tmp`;
  writeFileSync(join(path, guard), JSON.stringify({ ...localOwner, token: "taker" }));
  await assert.rejects(acquireLock(path, { clock, timeoutMs: 0 }), { code: "DATASTORE_LOCKED" });
  assert.deepEqual(readdirSync(path).sort(), [guard, LOCK_NAME]);
});

test("release() does not remove a lock that another process has taken over", async () => {
  const path = directory();
  const lock = await acquireLock(path, { clock, timeoutMs: 0 });
  const other = JSON.stringify({ ...localOwner, token: "other" });
  writeFileSync(join(path, LOCK_NAME), other);
  assert.equal(await lock.isHeld(), false);
  await lock.release();
  assert.equal(readFileSync(join(path, LOCK_NAME), "utf8"), other);
});

test("removeLeftovers() removes a killed writer's temporary files but keeps live lock candidates", async () => {
  const path = directory();
  for (const name of ["a.yaml", ".bulrush-12.tmp", ".bulrush-lock-1.tmp", ".other.tmp"])
    writeFileSync(join(path, name), "x");
  const candidates = { alive: {}, dead: { pid: NO_PID, startTime: "1" }, remote: { host: "elsewhere" } };
  for (const [name, owner] of Object.entries(candidates))
    writeFileSync(join(path, `.bulrush-lock-${name}.tmp`), JSON.stringify({ ...localOwner, ...owner }));
  const waiting = [".bulrush-lock-1.tmp", ".bulrush-lock-alive.tmp", ".bulrush-lock-remote.tmp"];
  await removeTemporaryFiles(path, Date.now());
  assert.deepEqual(readdirSync(path).sort(), [...waiting, ".other.tmp", "a.yaml"]);
  await removeTemporaryFiles(path, Date.now() + 120_000);
  assert.deepEqual(readdirSync(path).sort(), [".bulrush-lock-alive.tmp", ".other.tmp", "a.yaml"]);
});
