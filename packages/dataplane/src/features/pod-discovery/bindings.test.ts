import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Binding, bindEndpoints, type BindRequest, REUSE_DELAY_MS } from "./bindings.ts";

function request(address: string, veths: readonly number[], fields: Partial<BindRequest> = {}): BindRequest {
  const candidates = veths.map((index) => ({ index, name: `veth${index}`, attachment: { kind: "routed" } }) as const);
  return { addresses: [address], candidates, mayBeStale: false, previous: { state: "missing" }, ...fields };
}

const STALE = { mayBeStale: true, previous: { state: "detached" } } as const;

const CASES: readonly (readonly [title: string, requests: BindRequest[], expected: string[]])[] = [
  ["binds the only veth with the address", [request("a", [1])], ["veth1"]],
  ["leaves an endpoint without a veth missing", [request("a", [])], ["missing"]],
  ["binds neither of two veths with one address", [request("a", [1, 2])], ["conflict"]],
  ["binds neither of two endpoints with one address", [request("a", [1]), request("a", [1])], ["conflict", "conflict"]],
  ["binds neither of two endpoints on one veth", [request("a", [1]), request("b", [1])], ["conflict", "conflict"]],
  ["does not bind an address that is already bound", [request("taken", [1])], ["conflict"]],
  ["prefers a current endpoint to a stale one", [request("a", [1], STALE), request("a", [1])], ["detached", "veth1"]],
  ["ignores a neighbor's address on another pod's veth", [request("a", [1, 2]), request("b", [2])], ["veth1", "veth2"]],
];

describe("bindEndpoints()", () => {
  for (const [title, requests, expected] of CASES)
    it(`${title}, in any order`, () => {
      for (const ordered of [requests, requests.toReversed()]) {
        const result = bindEndpoints(ordered, new Set(["taken"]), 0);
        const bindings = requests.map((bindRequest) => result.get(bindRequest));
        assert.deepEqual(
          bindings.map((binding) => (binding?.state === "bound" ? binding.veth.name : binding?.state)),
          expected,
        );
      }
    });

  it("binds a stale endpoint only after the same veth has had its address for the whole delay", () => {
    let previous: Binding = STALE.previous;
    const stateAt = (nowMs: number, veth: number): string => {
      [previous = previous] = bindEndpoints([request("a", [veth], { ...STALE, previous })], new Set(), nowMs).values();
      return previous.state;
    };
    assert.equal(stateAt(0, 1), "delayed");
    assert.equal(stateAt(1000, 2), "delayed");
    assert.equal(stateAt(999 + REUSE_DELAY_MS, 2), "delayed");
    assert.equal(stateAt(1000 + REUSE_DELAY_MS, 2), "bound");
  });
});
