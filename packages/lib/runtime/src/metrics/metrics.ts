/** A Prometheus counter, which only increases. */
export interface Counter {
  /** Increments the counter. `by` defaults to 1 and must not be negative. */
  inc(by?: number): void;
}

/** A Prometheus gauge, which can increase and decrease. Starts at 0. */
export interface Gauge {
  set(value: number): void;
  /** Adds to the gauge. `by` defaults to 1 and may be negative. */
  inc(by?: number): void;
}

/** A summary (quantiles over the last 10 minutes) or a histogram (buckets). Times are in seconds. */
export interface Observer {
  observe(value: number): void;
}

/** A labeled metric, with one child series per combination of label values. Cache the child on hot paths. */
export interface MetricFamily<Child, Label extends string> {
  /** Returns the series with these label values, creating it if needed. All labels are required. */
  with(labels: Readonly<Record<Label, string>>): Child;
}

/** The name and help text of a metric. */
export interface MetricOptions {
  /** Prometheus metric name: `typha_*` or `felix_*` for Calico's metrics, and `bulrush_*` for new metrics. */
  readonly name: string;
  readonly help: string;
}

/** Options of a labeled metric. Keep cardinality low, because each combination of label values is a series. */
export interface LabeledOptions<Label extends string> extends MetricOptions {
  readonly labels: readonly Label[];
}

export interface BucketOptions {
  /** Ascending upper bounds of the histogram buckets, in the metric's unit. */
  readonly buckets: readonly number[];
}

/** The label values and current value of one series. */
export type Sample<Label extends string> = readonly [labels: Readonly<Record<Label, string>>, value: number];

/**
 * The metrics registry of a process. Registering a name twice throws an assertion error. The registry is passed as an
 * argument, so that each test can have its own.
 */
export interface Metrics {
  counter(options: MetricOptions): Counter;
  counterFamily<L extends string>(options: LabeledOptions<L>): MetricFamily<Counter, L>;
  /** Registers a counter that calls `read` on each scrape. `read` must be fast, never decrease and never throw. */
  counterFrom(options: MetricOptions, read: () => number): void;
  gauge(options: MetricOptions): Gauge;
  /** Registers a gauge that calls `read` on each scrape. `read` must be fast and never throw. */
  gaugeFrom(options: MetricOptions, read: () => number): void;
  gaugeFamily<L extends string>(options: LabeledOptions<L>): MetricFamily<Gauge, L>;
  /** Registers a labeled counter whose series are all returned by `read` on each scrape. */
  counterFamilyFrom<L extends string>(options: LabeledOptions<L>, read: () => Iterable<Sample<L>>): void;
  gaugeFamilyFrom<L extends string>(options: LabeledOptions<L>, read: () => Iterable<Sample<L>>): void;
  /** Registers a summary with the quantiles 0.5, 0.9 and 0.99 over the last 10 minutes. */
  summary(options: MetricOptions): Observer;
  summaryFamily<L extends string>(options: LabeledOptions<L>): MetricFamily<Observer, L>;
  /** Registers a labeled histogram whose buckets accumulate from process start. */
  histogramFamily<L extends string>(options: LabeledOptions<L> & BucketOptions): MetricFamily<Observer, L>;
  /** Makes each scrape wait for `prepare`, which must settle well within a scrape's timeout and never reject. */
  beforeScrape(prepare: () => Promise<void>): void;
  /** Returns all metrics in the Prometheus text format. */
  text(): Promise<string>;
}
