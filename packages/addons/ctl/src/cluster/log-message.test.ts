import assert from "node:assert/strict";
import { test } from "node:test";
import { lastLogMessage } from "./log-message.ts";

const INFO = JSON.stringify({ level: "info", msg: "Starting" });

for (const [title, line, expected] of [
  ["the text of a crash", "Error: listen EADDRINUSE", "Error: listen EADDRINUSE"],
  [
    "a warning with its error",
    JSON.stringify({ level: "warn", msg: "Failed to list", error: { message: "403 Forbidden" } }),
    "Failed to list: 403 Forbidden",
  ],
  [
    "each invalid setting",
    JSON.stringify({ level: "error", msg: "Invalid settings", problems: ["Peers: no port", "CAFile: missing"] }),
    "Invalid settings: Peers: no port; CAFile: missing",
  ],
  ["nothing from a log without warnings", INFO, undefined],
] as const)
  test(`lastLogMessage() returns ${title}`, () => {
    assert.equal(lastLogMessage([INFO, line, INFO].join("\n")), expected);
  });
