import assert from "node:assert/strict";
import { test } from "node:test";
import { readArguments } from "./load-arguments.ts";
import { splitPlan } from "./load-plan.ts";

const SERVER = ["--server", "127.0.0.1:5473"] as const;

test("parses numeric, server and TLS options", () => {
  const args = readArguments([
    ...SERVER,
    ..."--server [::1]:5474 --clients 7 --flood 2 --storm-every 0.5 --processes 3".split(" "),
    ..."--ca a --cert b --key c --server-uri spiffe://x --json".split(" "),
  ]);
  assert.ok(args !== undefined);
  const { plan } = args;
  assert.deepEqual(plan.servers, [
    { host: "127.0.0.1", port: 5473 },
    { host: "::1", port: 5474 },
  ]);
  assert.deepEqual([plan.light, plan.bad.flood, plan.bad.garbage, plan.stormEveryMs], [7, 2, 0, 500]);
  assert.deepEqual([args.processes, args.isJSON, plan.tls.serverURISAN], [3, true, "spiffe://x"]);
});

test("returns undefined for -h", () => {
  assert.equal(readArguments(["-h"]), undefined);
});

const invalidCases: readonly [argv: readonly string[], message: RegExp][] = [
  [[], /--server HOST:PORT is required/],
  [["--server", "x"], /"x" is not host:port/],
  [[...SERVER, "--clients", "many"], /--clients is 'many', expected an integer of at least 0/],
  [[...SERVER, "--clients", "-1"], /--clients/],
  [[...SERVER, "--processes", "0"], /--processes is '0', expected an integer of at least 1/],
  [[...SERVER, "--seconds", "soon"], /--seconds is 'soon', expected seconds/],
  [[...SERVER, "--syncer", "gossip"], /--syncer is 'gossip', expected one of felix, bgp/],
  [
    [...SERVER, "--ca", "ca.crt"],
    /Incomplete TLS configuration: missing certificate file, key file, server common name or URI/,
  ],
  [[...SERVER, "--no-such"], /no-such/],
];
for (const [argv, message] of invalidCases) {
  test(`rejects ${argv.join(" ") || "an empty command line"}`, () => {
    assert.throws(() => readArguments(argv), message);
  });
}

test("splitPlan() divides each client type evenly and assigns unique name prefixes", () => {
  const args = readArguments([...SERVER, "--clients", "11", "--verifying", "2", "--garbage", "5", "--storm", "4"]);
  assert.ok(args !== undefined);
  const parts = splitPlan(args.plan, 3);
  assert.deepEqual(
    parts.map(({ light }) => light).toSorted((a, b) => a - b),
    [3, 4, 4],
  );
  assert.deepEqual(
    parts.map(({ verifying }) => verifying).toSorted((a, b) => a - b),
    [0, 1, 1],
  );
  assert.deepEqual(
    parts.map(({ bad: { garbage } }) => garbage).toSorted((a, b) => a - b),
    [1, 2, 2],
  );
  assert.deepEqual(
    parts.map(({ storm }) => storm).toSorted((a, b) => a - b),
    [1, 1, 2],
  );
  assert.equal(new Set(parts.map(({ namePrefix }) => namePrefix)).size, 3);
});
