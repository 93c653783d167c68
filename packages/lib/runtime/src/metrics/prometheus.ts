import {
  Counter as PromCounter,
  Gauge as PromGauge,
  Histogram as PromHistogram,
  Registry,
  Summary as PromSummary,
} from "prom-client";
import { assert } from "@bulrush/base";
import type { MetricFamily, LabeledOptions, MetricOptions, Metrics, Sample } from "./metrics.ts";

/** Summaries compute quantiles over a sliding 10-minute window that advances every 2 minutes. */
const SUMMARY = { percentiles: [0.5, 0.9, 0.99], maxAgeSeconds: 600, ageBuckets: 5, pruneAgedBuckets: false };

/** Creates an independent metrics registry backed by prom-client. */
export function createMetrics(): Metrics {
  const registry = new Registry();
  const common = (options: MetricOptions) => {
    assert(registry.getSingleMetric(options.name) === undefined, () => `Metric ${options.name} is already registered`);
    return { name: options.name, help: options.help, registers: [registry] };
  };
  const labeled = <L extends string>(options: LabeledOptions<L>) => ({
    ...common(options),
    labelNames: [...options.labels],
  });

  const metrics: Metrics = {
    counter: (options) => new PromCounter(common(options)),
    counterFamily: (options) => family(new PromCounter(labeled(options))),
    counterFrom: (options, read) => metrics.counterFamilyFrom({ ...options, labels: [] }, () => [[{}, read()]]),
    gauge: (options) => new PromGauge(common(options)),
    gaugeFrom: (options, read) => metrics.gaugeFamilyFrom({ ...options, labels: [] }, () => [[{}, read()]]),
    gaugeFamily: (options) => family(new PromGauge(labeled(options))),
    counterFamilyFrom<L extends string>(options: LabeledOptions<L>, read: () => Iterable<Sample<L>>) {
      const metric: PromCounter<L> = new PromCounter<L>({
        ...labeled(options),
        collect: () => {
          metric.reset();
          for (const [labels, value] of read()) metric.labels(labels).inc(value);
        },
      });
    },
    gaugeFamilyFrom<L extends string>(options: LabeledOptions<L>, read: () => Iterable<Sample<L>>) {
      const metric: PromGauge<L> = new PromGauge<L>({
        ...labeled(options),
        collect: () => {
          metric.reset();
          for (const [labels, value] of read()) metric.labels(labels).set(value);
        },
      });
    },
    summary: (options) => new PromSummary({ ...common(options), ...SUMMARY }),
    summaryFamily: (options) => family(new PromSummary({ ...labeled(options), ...SUMMARY })),
    histogramFamily: (options) => family(new PromHistogram({ ...labeled(options), buckets: [...options.buckets] })),
    text: () => registry.metrics(),
  };
  return metrics;
}

function family<Child, L extends string>(metric: {
  labels(values: Partial<Record<L, string>>): Child;
}): MetricFamily<Child, L> {
  return { with: (labels) => metric.labels(labels) };
}
