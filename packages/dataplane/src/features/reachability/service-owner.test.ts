import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hashOf, ownerOf } from "./service-owner.ts";

const HOSTS = Array.from({ length: 10 }, (_, i) => `host-${i}`);
const ADDRESSES = Array.from({ length: 1000 }, (_, i) => `192.0.${i >> 8}.${i & 255}`);
const hashed = (hosts: readonly string[]): [string, number][] => hosts.map((host) => [host, hashOf(host)]);

describe("ownerOf()", () => {
  it("returns undefined for no hosts, and the host itself for one", () => {
    assert.equal(ownerOf("192.0.2.1", []), undefined);
    assert.equal(ownerOf("192.0.2.1", hashed(["oak"])), "oak");
  });

  it("does not depend on the order of the hosts", () => {
    for (const address of ADDRESSES)
      assert.equal(ownerOf(address, hashed(HOSTS)), ownerOf(address, hashed(HOSTS.toReversed())));
  });

  it("distributes addresses about evenly", () => {
    const shares = new Map<string, number>();
    for (const address of ADDRESSES) {
      const owner = ownerOf(address, hashed(HOSTS)) ?? "";
      shares.set(owner, (shares.get(owner) ?? 0) + 1);
    }
    // Each host should own about 100 Service addresses. The tolerance of 47 is five standard deviations.
    for (const host of HOSTS) assert.ok(Math.abs((shares.get(host) ?? 0) - 100) < 47, `${host} ${shares.get(host)}`);
  });

  it("reassigns only the addresses of a removed host", () => {
    const rest = HOSTS.slice(1);
    for (const address of ADDRESSES) {
      const before = ownerOf(address, hashed(HOSTS));
      if (before !== "host-0") assert.equal(ownerOf(address, hashed(rest)), before);
    }
  });

  it("breaks a hash tie in favor of the name that sorts last", () => {
    const same = [
      ["elm", 7],
      ["oak", 7],
    ] as const;
    assert.equal(ownerOf("192.0.2.1", same), "oak");
    assert.equal(ownerOf("192.0.2.1", same.toReversed()), "oak");
  });
});
