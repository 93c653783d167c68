import assert from "node:assert/strict";
import { test } from "node:test";
import { matchesDomain } from "./domain-name.ts";

// The first four patterns are the examples of Calico Enterprise's documentation.
const CASES: readonly [pattern: string, matching: string[], others: string[]][] = [
  ["google.com", ["google.com"], ["www.google.com", "mygoogle.com"]],
  ["*.google.com", ["www.google.com", "www.ipv6.google.com"], ["google.com", "mygoogle.com", "www.google.com.evil"]],
  ["www.*.com", ["www.sun.com", "www.a.b.com"], ["www.com", "wwww.sun.com", "www.sun.comb"]],
  ["update.*.mycompany.com", ["update.tools.mycompany.com"], ["update.mycompany.com"]],
  ["example.*", ["example.com", "example.co.uk"], ["example", "www.example.com"]],
  ["a.*.a", ["a.a.a"], ["a.a", "a"]],
  // A pattern as the name stands for all of its names.
  ["*.com", ["*.com", "*.example.com", "www.*.com"], ["www.*"]],
];

for (const [pattern, matching, others] of CASES)
  test(`${pattern} matches ${matching.join(" and ")}`, () => {
    const found = [...matching, ...others].filter((name) => matchesDomain(["other.test", pattern], name));
    assert.deepEqual(found, matching);
  });
