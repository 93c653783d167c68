import assert from "node:assert/strict";
import { it } from "node:test";
import { openNftConnection } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import type { DataplaneHandle, DataplaneWorkerOptions } from "../api/handle.ts";
import type { DataplaneStatus, FromDataplane } from "../api/status.ts";
import { testConfig } from "../testing/config.ts";
import { IN_SYNC, ipSetDelta, policy, policyId, rule, tier, workload } from "../testing/messages.ts";
import { startDataplaneWorker } from "./start-worker.ts";

const P = policyId("np/default/p");
const INITIAL_MESSAGES = [policy(P, [rule("allow")]), workload("a", { tiers: [tier("default", [P])] }), IN_SYNC];

kernelTests(import.meta.filename, () => {
  const statuses: DataplaneStatus[] = [];
  const messages: FromDataplane[] = [];
  const fatal: Error[] = [];
  let onApplied: (sequence: number) => void = () => undefined;

  const start = (options: Partial<DataplaneWorkerOptions> = {}): Promise<DataplaneHandle> =>
    startDataplaneWorker(
      { config: testConfig(), seed: 1, ...options },
      {
        onStatus: (status) => statuses.push(status),
        onApplied: (sequence) => onApplied(sequence),
        onMessage: (message) => messages.push(message),
        onFatal: (error) => fatal.push(error),
      },
    );

  it("startDataplaneWorker() programs the kernel, acknowledges marks and leaves the rules in place on stop()", async () => {
    const dataplane = await start();
    const applied = new Promise<number>((resolve) => (onApplied = resolve));
    await dataplane.send(INITIAL_MESSAGES);
    dataplane.mark(42);
    assert.equal(await applied, 42);
    assert.ok(((await dataplane.cpuTimeMs?.()) ?? 0) > 0);
    assert.ok(messages.some(({ msg }) => msg === "DataplaneInSync"));
    const nft = openNftConnection();
    assert.ok(nft.readTable("ip", "calico")?.chains.has("filter-cali-tw-calia"));
    await dataplane.stop();
    assert.equal(statuses.at(-1)?.phase, "stopped");
    assert.notEqual(nft.readTable("ip6", "calico"), undefined);
    nft.close();
    assert.deepEqual(fatal, []);
    await dataplane.send([ipSetDelta("s:x", [])]);
  });

  it("startDataplaneWorker() acknowledges a mark at once only if the kernel has every earlier message", async (t) => {
    const dataplane = await start();
    t.after(() => dataplane.stop());
    const applied: number[] = [];
    onApplied = (sequence) => applied.push(sequence);
    await dataplane.send(INITIAL_MESSAGES);
    dataplane.mark(1);
    await waitFor("the first mark is applied", () => applied.includes(1));
    dataplane.mark(2);
    assert.deepEqual(applied, [1, 2]);

    void dataplane.send([workload("b", { tiers: [tier("default", [P])] })]);
    dataplane.mark(3);
    assert.deepEqual(applied, [1, 2]);
    await waitFor("the third mark is applied", () => applied.includes(3));
    const nft = openNftConnection();
    t.after(() => nft.close());
    assert.ok(nft.readTable("ip", "calico")?.chains.has("filter-cali-tw-calib"));
  });

  it("startDataplaneWorker() reports a fatal loop error, after which send() still resolves", async (t) => {
    const dataplane = await start();
    t.after(() => dataplane.stop());
    // A null message simulates a bug in the sender, which the dataplane cannot attribute to one policy.
    await dataplane.send([...INITIAL_MESSAGES, null as never]);
    await waitFor("the worker reports a fatal error", () => fatal.length > 0);
    assert.match(fatal[0]?.message ?? "", /null/);
    await dataplane.send(INITIAL_MESSAGES);
  });
});
