import assert from "node:assert/strict";
import { test } from "node:test";
import { ExpiredEvents } from "./expired-events.ts";

const EXPIRED = `{"type":"ERROR","object":{"kind":"Status","status":"Failure","reason":"Expired","code":410}}\n`;
const OTHER = `{"type":"ERROR","object":{"kind":"Status","status":"Failure","message":"\\"code\\":4100","code":500}}\n`;
const ADDED = `{"type":"ADDED","object":{"kind":"Pod","metadata":{"name":"x","annotations":{"a":"{\\"type\\":\\"ERROR\\",\\"code\\":410"}}}}\n`;

test("ExpiredEvents counts 410 events regardless of chunk boundaries", () => {
  const body = Buffer.from(`${ADDED}${OTHER}${EXPIRED}${ADDED}${EXPIRED}`);
  for (const size of [1, 2, 7, 16, 100, body.length]) {
    let found = 0;
    const events = new ExpiredEvents(() => found++);
    for (let offset = 0; offset < body.length; offset += size) events.push(body.subarray(offset, offset + size));
    assert.equal(found, 2, `chunk size ${size}`);
  }
});
