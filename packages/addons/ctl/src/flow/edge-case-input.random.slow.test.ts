/**
 * Checks that any endpoints, policies and settings render to a ruleset that nftables accepts. One rejected field would
 * fail the whole transaction and leave the host with stale rules or none.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { dataplaneConfig, renderRuleset } from "@bulrush/dataplane";
import { convertResources } from "@bulrush/convert";
import { planTable, Transaction } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { IS_LONG, SEED } from "@bulrush/testkit";
import { StreamedHost } from "../input/streamed-host.ts";
import { edgeCaseHost } from "../testing/edge-case-host.ts";
import { EDGE_CASE_SETTINGS } from "../testing/edge-case-values.ts";

const ITERATIONS = IS_LONG ? 2000 : 30;

function randomSettings(random: () => number): Map<string, string> {
  const settings = new Map<string, string>();
  for (const [name, values] of Object.entries(EDGE_CASE_SETTINGS))
    if (random() < 0.3) settings.set(name, values[Math.floor(random() * values.length)] ?? "");
  return settings;
}

/** Programs a random host into a fake nftables and returns the number of operations in the transaction. */
function program(random: () => number): number {
  const resources = edgeCaseHost(random).map((resource) => ({ resource, source: { file: "", document: 1, line: 1 } }));
  const { updates } = convertResources(resources);
  const streamed = new StreamedHost("host");
  streamed.onUpdates(updates);
  const sent = streamed.setInSync().filter((message) => message.msg !== "DatastoreNotReady");
  const transaction = new Transaction();
  for (const table of renderRuleset(
    sent,
    dataplaneConfig(loadFelixConfig({ layers: [{ name: "test", values: randomSettings(random) }] }).values),
  ))
    planTable(table, undefined, transaction);
  new FakeNft().run(transaction);
  return transaction.operations.length;
}

test("nftables accepts the ruleset for edge-case endpoints, policies and settings", () => {
  let maxOperations = 0;
  for (let i = 0; i < ITERATIONS; i++)
    try {
      maxOperations = Math.max(maxOperations, program(seededRandom(SEED * ITERATIONS + i)));
    } catch (error) {
      throw new Error(`Iteration ${i} failed with seed ${SEED}`, { cause: error });
    }
  assert.ok(maxOperations > 500, "expected at least one large ruleset");
});
