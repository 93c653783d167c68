import assert from "node:assert/strict";
import { test } from "node:test";
import { protectionReport, truncateText } from "./problem.ts";

test("truncateText() counts UTF-8 bytes and splits no character", () => {
  const prefixes = [0, 1, 3, 4, 7, 8, 11].map((bytes) => truncateText("a€😀\ud800", bytes));
  assert.deepEqual(prefixes, ["", "a", "a", "a€", "a€", "a€😀", "a€😀\ufffd"]);
});

test("many problems of one kind do not hide another kind", () => {
  const problems = "aaaaaaaab".split("").map((kind) => ({ kind, subject: "", message: "", remedy: "" }));
  assert.ok(protectionReport({ workloads: 8, problems }).problems.some(({ kind }) => kind === "b"));
});
