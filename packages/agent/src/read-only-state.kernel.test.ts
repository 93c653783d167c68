import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { kernelTests, tempDirectory } from "@bulrush/testkit";
import { agentRig, readyFlag } from "./testing/agent-rig.ts";

kernelTests(import.meta.filename, () => {
  for (const [mode, hasRules, isRestored] of [
    ["rw", true, true],
    ["ro", true, false],
    ["ro", false, true],
  ] as const) {
    const outcome = isRestored ? "restores" : "ignores";
    test(`an agent ${outcome} state that is mounted ${mode} if the kernel has ${hasRules ? "" : "no "}rules`, async (t) => {
      const stateDirectory = tempDirectory();
      execFileSync("mount", ["-t", "tmpfs", "none", stateDirectory]);
      t.after(() => execFileSync("umount", ["--lazy", stateDirectory]));
      const first = agentRig({}, undefined, { stateDirectory });
      await first.started;
      await first.sync([readyFlag()]);
      await first.agent.stop();
      execFileSync("mount", ["-o", `remount,bind,${mode}`, stateDirectory]);

      const second = agentRig({}, undefined, { stateDirectory, hasRules: () => hasRules });
      await second.started;
      await second.agent.stop();
      assert.equal(second.restored !== undefined, isRestored);
    });
  }
});
