import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { type Scenario, skipReason } from "../scenario.ts";
import { REPOSITORY } from "../../harness/paths.ts";

/** Registers a test that runs `npm run e2e -- NAME --quick`. The full form needs the machine to itself. */
export function scenarioTest(scenario: Scenario): void {
  void test(`${scenario.name}: ${scenario.summary}`, { skip: skipReason(scenario) }, async (context) => {
    const args = [
      "--conditions=bulrush-source",
      join(REPOSITORY, "e2e/src/scenarios/main.ts"),
      scenario.name,
      "--quick",
    ];
    const { stdout } = await execa(process.execPath, args, { cancelSignal: context.signal });
    const result = stdout.split("\n").at(-1) ?? "";
    assert.partialDeepStrictEqual(JSON.parse(result), { scenario: scenario.name, passed: true });
    context.diagnostic(result);
  });
}
