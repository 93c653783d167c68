import { createMetrics, silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import { createPipelineMetrics } from "../pipeline/pipeline-metrics.ts";
import { Pipeline, type PipelineOptions } from "../pipeline/pipeline.ts";

const METRICS = createPipelineMetrics(createMetrics(), () => [])("felix");

/** Creates a felix pipeline without a syncer. Feed it through `consumer.callbacks`. */
export function testPipeline(overrides: Partial<PipelineOptions> = {}): Pipeline {
  return new Pipeline({
    type: "felix",
    clock: new ManualClock(1_000_000),
    logger: silentLogger,
    metrics: METRICS,
    epoch: "e",
    yieldToEventLoop: () => Promise.resolve(),
    maxBatch: 100,
    maxMessageKVs: 100,
    ...overrides,
  });
}
