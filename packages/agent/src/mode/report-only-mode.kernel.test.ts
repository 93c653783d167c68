import assert from "node:assert/strict";
import { test } from "node:test";
import { openNftConnection } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { EXIT_RESTART } from "../agent.ts";
import { agentRig, readyFlag } from "../testing/agent-rig.ts";
import { reportOnlyMode } from "./report-only-mode.ts";

kernelTests(import.meta.filename, () => {
  test("writes nothing and restarts the agent if the kernel has every feature after all", async (t) => {
    const nft = openNftConnection();
    t.after(() => nft.close());
    const generation = nft.generation();
    const { startDataplane } = reportOnlyMode({ Ipv6Support: true })();
    const rig = agentRig({}, startDataplane);
    t.after(() => rig.agent.stop());
    await rig.sync([readyFlag()]);
    await waitFor("the agent asks to exit", async () => {
      await rig.clock.advance(10);
      return rig.requests.length > 0;
    });
    assert.deepEqual(rig.requests, [{ reason: "kernel features changed", exitCode: EXIT_RESTART }]);
    assert.deepEqual([nft.generation(), nft.tables()], [generation, []]);
  });
});
