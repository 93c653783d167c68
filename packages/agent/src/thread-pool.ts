/**
 * Size of the libuv thread pool. Import this module first, because libuv reads the size on first use. Each kernel
 * monitor (routes, nftables, two DNS queues, queue of starting pods) occupies a thread, and the
 * default four are needed for files, DNS and TLS. The launcher in scripts/bundle.ts sets the same size.
 */
const THREADS = "9";

process.env["UV_THREADPOOL_SIZE"] ??= THREADS;

export {};
