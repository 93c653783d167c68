import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { openNftConnection, Transaction } from "@bulrush/nftables";
import { kernelTests, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { EXIT_RESTART } from "../config/settings-reloader.ts";
import { readLocalSettings } from "../config/local-settings.ts";
import { agentRig, readyFlag } from "../testing/agent-rig.ts";
import { enterEnforcingMode } from "./enforcing-mode.ts";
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

  test("blocks no pod at startup on a new host whose kernel lacks a required feature", (t) => {
    const nft = openNftConnection();
    t.after(() => nft.close());
    const logger = recordingLogger();
    const env = { FELIX_FELIXHOSTNAME: "h", FELIX_STATEDIR: tempDirectory() };
    const local = readLocalSettings({ env, configFile: "/dev/null" });
    // The kernel answers ENOENT for a rule in a missing chain, as it does for a missing expression.
    const addRule: Transaction["addRule"] = function (this: Transaction, table, chain, rule) {
      const isRefused = rule.statements.some(({ kind }) => kind === "notrack");
      return this.push({ kind: "add-rule", table, chain: isRefused ? "missing" : chain, rule });
    };
    const smallerKernel = t.mock.method(Transaction.prototype, "addRule", addRule);
    enterEnforcingMode(local, logger);
    assert.deepEqual([nft.tables(), readdirSync(env.FELIX_STATEDIR)], [[], []]);

    smallerKernel.mock.restore();
    enterEnforcingMode(local, logger);
    assert.notDeepEqual(nft.tables(), []);
  });
});
