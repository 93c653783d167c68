import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, before, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../testing/kernel-dataplane.ts";
import { KernelLab } from "../testing/kernel-lab.ts";
import { IN_SYNC } from "../testing/messages.ts";
import { transcriptInput } from "../testing/transcript.ts";

const FOLDER = new URL("../../testdata/render/", import.meta.url);

/** Defines one restart test per golden transcript. The transcripts cover every kind of rule, set, map and table. */
function defineTests(): void {
  let lab: KernelLab;

  before(() => {
    lab = new KernelLab();
    // Create the pod interfaces that the transcripts refer to.
    for (const [i, name] of ["a", "b", "c"].entries()) lab.addPod(name, `10.64.0.${i + 2}`);
  });
  after(() => lab.close());

  const run = async (
    settings: Readonly<Record<string, string>>,
    messages: readonly ToDataplane[],
  ): Promise<KernelDataplane> => {
    const dataplane = startKernelDataplane(settings);
    await dataplane.send(...messages, IN_SYNC);
    await waitFor("the dataplane is in sync", () => dataplane.status()?.phase === "in-sync");
    return dataplane;
  };
  const counters = (dataplane: KernelDataplane): readonly number[] => {
    const { drift, nftTransactions, routeWrites } = dataplane.status()?.counters ?? assert.fail();
    return [nftTransactions, routeWrites, ...Object.values(drift)];
  };

  for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".txt"))) {
    const transcript = readFileSync(new URL(file, FOLDER), "utf8");
    const skip = transcript.includes("dscp set") && skipWithoutDscp();
    it(`a restart only renews the verdict cache with the rules of ${file}`, { skip }, async (t) => {
      const { messages, settings } = transcriptInput(transcript);
      const rawSettings = Object.fromEntries(settings);
      const first = await run(rawSettings, messages);
      const written = counters(first);
      const generation = first.kernel.nft.generation();
      await first.stop();
      const second = await run(rawSettings, messages);
      t.after(() => second.stop());
      assert.ok((written[0] ?? 0) > 0);
      const renewals = second.kernel.nft.readTable("ip", "calico")?.sets.has("conn-allowed") ? 1 : 0;
      const [transactions, ...others] = counters(second);
      assert.deepEqual([transactions, new Set(others)], [renewals, new Set([0])]);
      assert.equal(second.kernel.nft.generation(), generation + renewals);
    });
  }
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
