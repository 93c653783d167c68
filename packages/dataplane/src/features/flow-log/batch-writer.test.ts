import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { SEED } from "@bulrush/testkit";
import fc from "fast-check";
import { FlowBatchReader, type ObservedFlow } from "../../api/flow-record.ts";
import { workload } from "../../testing/messages.ts";
import { BatchWriter } from "./batch-writer.ts";
import { ALLOWED, type Tally, type TallyPart } from "./tally.ts";

const PODS = ["a", "b"].map((name) => ({ workload: workload(name), addresses: [], namespace: "default" }));
const VERDICTS = [undefined, { decision: { ...ALLOWED, rule: 1 } }];

function tallyOf(port: number, fields: Partial<Tally> = {}): Tally {
  // From port 53 to an ephemeral port, UDP has no answers.
  const original = { source: "10.0.0.1", destination: "10.0.0.2", sourcePort: 53, destinationPort: port };
  const reply = { source: "10.0.0.2", destination: "10.0.0.1", sourcePort: port, destinationPort: 53 };
  return {
    key: String(port),
    flow: { family: 4, protocol: 17, original, reply, status: 0, mark: 0, zone: 0 },
    direction: "egress",
    origin: "event",
    pod: undefined,
    peer: undefined,
    isWaiting: false,
    isRecurring: true,
    verdicts: undefined,
    loggedBy: undefined,
    count: 1,
    answered: 1,
    firstMs: 1_900_000_000_000,
    lastMs: 1_900_000_000_250,
    ...fields,
  };
}

/** Returns a function that passes reports through a writer and a reader as one batch. */
function connect() {
  const writer = new BatchWriter((address) => address === "10.0.0.2");
  const reader = new FlowBatchReader((flow) => flow);
  const transfer = (reports: readonly (readonly [Tally, TallyPart])[]) => {
    for (const [tally, part] of reports) writer.add(tally, part);
    const batch = structuredClone(must(writer.take([]), "a batch"));
    const flows: ObservedFlow[] = [];
    reader.read(batch, (flow, counts) => flows.push({ ...flow, ...counts }));
    return { flows: flows.map((flow) => JSON.stringify(flow)).sort(), whole: batch.flows.length };
  };
  return { writer, transfer };
}

test("a reader gets the same flows from repeats as from whole flows", () => {
  const report = fc.record({
    port: fc.constantFrom(80, 40_000),
    fields: fc.record({
      pod: fc.constantFrom(...PODS),
      peer: fc.constantFrom(undefined, PODS[0]),
      verdicts: fc.constantFrom(...VERDICTS),
      loggedBy: fc.constantFrom(undefined, "audit"),
      firstMs: fc.integer({ min: 1_800_000_000_000, max: 1_900_000_000_000 }),
    }),
    part: fc.record(
      { count: fc.nat(), answered: fc.nat(), domain: fc.constant("a.test"), resolver: fc.constant("10.96.0.10") },
      { requiredKeys: ["count", "answered"] },
    ),
  });
  const batch = fc.record({ forgets: fc.boolean(), reports: fc.array(report, { minLength: 20, maxLength: 40 }) });
  const property = fc.property(fc.array(batch), (batches) => {
    const [short, whole] = [connect(), connect()];
    for (const { forgets, reports } of batches) {
      const all = (isRecurring: boolean) =>
        reports.map(({ fields, part, port }) => [tallyOf(port, { ...fields, isRecurring }), part] as const);
      if (forgets) short.writer.forget();
      assert.deepEqual(short.transfer(all(true)).flows, whole.transfer(all(false)).flows);
    }
  });
  fc.assert(property, { seed: SEED, numRuns: 20 });
});

test("the flows beyond the last ID are reported whole", () => {
  const { transfer } = connect();
  const reports = Array.from({ length: 4100 }, (_, port) => [tallyOf(port), { count: port, answered: 0 }] as const);
  const [first, second] = [transfer(reports), transfer(reports)];
  assert.deepEqual([first.whole, second.whole], [4100, 4]);
  assert.deepEqual(second.flows, first.flows);
});
