import assert from "node:assert/strict";
import { registerHooks } from "node:module";
import { test } from "node:test";

const CALCULATION_GRAPH = /^(?:@bulrush\/(?:calc|verdict)$|protobufjs)/;

test("the dataplane thread does not load the calculation graph", async () => {
  const loaded: string[] = [];
  registerHooks({
    resolve(specifier, context, next) {
      if (CALCULATION_GRAPH.test(specifier)) loaded.push(`${specifier} from ${context.parentURL ?? ""}`);
      return next(specifier, context);
    },
  });
  await import("../loop/dataplane.ts");
  assert.equal(loaded.join("\n"), "");

  await import("@bulrush/verdict");
  assert.notEqual(loaded.length, 0, "the hook detects the calculation graph");
});
