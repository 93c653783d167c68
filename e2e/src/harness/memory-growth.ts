/** Memory usage of a process after a full garbage collection, in bytes. */
export interface MemorySample {
  /** V8 heap plus external memory, such as buffers. */
  readonly heapBytes: number;
  /** Resident set size. */
  readonly rssBytes: number;
}

/** Heap growth that is not considered a leak, to allow for cache warm-up and fragmentation. */
const HEAP_SLACK = { share: 0.1, bytes: 8 << 20 };
/**
 * RSS growth that is not considered a leak. It exceeds the allowance for the heap because the allocator retains memory
 * after peaks, such as a full relist.
 */
const RSS_SLACK = { share: 0.25, bytes: 48 << 20 };

/**
 * Returns a description of memory growth, or undefined if usage is flat. Compares the medians of the first and last
 * thirds of the samples, tolerating 10% plus 8 MiB for the heap and 25% plus 48 MiB for the resident set.
 *
 * @param samples At least two samples in time order, each taken while idle with about the same amount of data.
 */
export function memoryGrowth(samples: readonly MemorySample[]): string | undefined {
  const third = Math.max(1, Math.floor(samples.length / 3));
  for (const [field, slack] of [
    ["heapBytes", HEAP_SLACK],
    ["rssBytes", RSS_SLACK],
  ] as const) {
    const first = median(samples.slice(0, third).map((sample) => sample[field]));
    const last = median(samples.slice(-third).map((sample) => sample[field]));
    if (last > first * (1 + slack.share) + slack.bytes) return `${field} grew from ${first} to ${last}`;
  }
  return undefined;
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}
