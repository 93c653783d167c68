import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ReadBackPacer } from "./read-back-pacer.ts";

describe("ReadBackPacer", () => {
  it("allows the first read-back immediately and the next after 100 ms", () => {
    const pacer = new ReadBackPacer();
    assert.equal(pacer.waitMs(0), 0);
    pacer.record({ cpuMs: 400, endMs: 400 });
    assert.equal(pacer.waitMs(400), 100);
    assert.equal(pacer.waitMs(450), 50);
    assert.equal(pacer.waitMs(500), 0);
    assert.equal(pacer.waitMs(10_000), 0);
  });

  it("allows a burst of slow read-backs and then delays the next", () => {
    const pacer = new ReadBackPacer();
    pacer.record({ cpuMs: 1_000, endMs: 1_000 });
    pacer.record({ cpuMs: 1_000, endMs: 2_100 });
    assert.equal(pacer.waitMs(2_100), 100);
    pacer.record({ cpuMs: 1_000, endMs: 3_200 });
    // The three kernel reads took 3 s in total, and the pacer deducts 10 ms for the idle time between them. The
    // remaining 2.99 s exceeds the 2 s burst allowance by 0.99 s.
    assert.equal(pacer.waitMs(3_200), 19_800);
    assert.equal(pacer.waitMs(23_000), 0);
  });

  it("does not charge a starved thread for the time that it waited for a CPU", () => {
    const pacer = new ReadBackPacer();
    for (let endMs = 5_000; endMs <= 500_000; endMs += 5_000) {
      pacer.record({ cpuMs: 100, endMs });
      assert.equal(pacer.waitMs(endMs), 100);
    }
  });

  it("restores the allowance after an idle period", () => {
    const pacer = new ReadBackPacer();
    pacer.record({ cpuMs: 10_000, endMs: 10_000 });
    assert.equal(pacer.waitMs(10_000), 160_000);
    pacer.record({ cpuMs: 1_000, endMs: 211_000 });
    assert.equal(pacer.waitMs(211_000), 100);
  });

  it("limits read-backs to 5% of the time in the long run", () => {
    const pacer = new ReadBackPacer();
    let nowMs = 0;
    let readMs = 0;
    for (let i = 0; i < 1000; i++) {
      nowMs += pacer.waitMs(nowMs);
      const costMs = 1 + ((i * 7919) % 500);
      pacer.record({ cpuMs: costMs, endMs: nowMs + costMs });
      nowMs += costMs;
      readMs += costMs;
    }
    assert.ok(readMs - 2_500 <= nowMs / 20, `${readMs} ms of ${nowMs}`);
  });
});
