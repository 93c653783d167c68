/** Measures the longest event loop iteration, during which no socket is served and no timer fires. */
export class EventLoopMonitor {
  #running = false;
  #wallMs = 0;
  #cpuMs = 0;

  /** Starts measuring. A callback runs in every iteration, so the event loop never idles. */
  start(): void {
    this.#running = true;
    this.#wallMs = 0;
    this.#cpuMs = 0;
    this.#sample(performance.now(), process.cpuUsage());
  }

  /** Stops measuring and returns the maximum wall time and process CPU time of one event loop iteration. */
  stop(): { readonly wallMs: number; readonly cpuMs: number } {
    this.#running = false;
    return { wallMs: this.#wallMs, cpuMs: this.#cpuMs };
  }

  #sample(sinceMs: number, since: NodeJS.CpuUsage): void {
    setImmediate(() => {
      const nowMs = performance.now();
      const { user, system } = process.cpuUsage(since);
      this.#wallMs = Math.max(this.#wallMs, nowMs - sinceMs);
      this.#cpuMs = Math.max(this.#cpuMs, (user + system) / 1000);
      if (this.#running) this.#sample(nowMs, process.cpuUsage());
    });
  }
}
