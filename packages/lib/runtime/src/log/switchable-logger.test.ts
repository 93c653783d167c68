import assert from "node:assert/strict";
import { test } from "node:test";
import { recordingLogger } from "@bulrush/testkit";
import { switchableLogger } from "./switchable-logger.ts";

test("switchableLogger() redirects itself and its existing children to the new logger", () => {
  const early = recordingLogger();
  const late = recordingLogger();
  const logger = switchableLogger(early);
  const child = logger.child({ part: "a" }).child({ peer: "b" });
  logger.info("One");
  child.warn("Two");
  logger.switchTo(late);
  logger.info("Three");
  child.warn("Four", { x: 1 });
  assert.deepEqual(
    early.records.map(({ message }) => message),
    ["One", "Two"],
  );
  assert.deepEqual(
    late.records.map(({ message, fields }) => [message, fields]),
    [
      ["Three", {}],
      ["Four", { part: "a", peer: "b", x: 1 }],
    ],
  );
});
