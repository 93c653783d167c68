import { totalmem } from "node:os";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/**
 * Keeps V8's young generation at its initial size (1 MiB). By default it grows to tens of MiB during the initial
 * datastore sync, and that memory is never released. Call this function at startup.
 */
export function keepNurserySmall(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
}

/**
 * Limits heap growth between garbage collections to `percent` of the live size, in all threads. By default V8 lets a
 * heap more than double. A lower limit saves memory but costs CPU while the heap grows.
 */
export function growHeapBy(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

/**
 * Runs a full garbage collection of this thread's heap in a separate task. Call it after releasing a lot of memory in a
 * thread that then goes idle, where no allocation would trigger a collection. V8 returns the freed pages to the
 * operating system a few seconds later.
 */
export async function collectGarbage(): Promise<void> {
  collector ??= exposeGc();
  await collector({ type: "major", execution: "async" });
}

type Collector = (options: { readonly type: "major"; readonly execution: "async" }) => Promise<void>;

let collector: Collector | undefined;

/**
 * Returns V8's `gc` function, which exists only in contexts created while `--expose-gc` is set. The flag is
 * process-wide, so clearing it again could race with another thread.
 */
function exposeGc(): Collector {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Collector;
}

/**
 * Returns the heap limit for a worker thread: a third of the cgroup's memory limit, or undefined if there is none.
 * Node.js gives every thread half of that limit, so two threads would leave nothing for buffers and code.
 */
export function workerHeapMiB(): number | undefined {
  const limit = process.constrainedMemory();
  return limit > 0 && limit < totalmem() ? Math.floor(limit / 3 / 2 ** 20) : undefined;
}
