const ERROR_EVENT = '{"type":"ERROR"';
const CODE_GONE = /"code":410\b/;
const NEWLINE = "\n";

/** Detects 410 Gone errors in a watch response, which has one meta/v1 `WatchEvent` (k8s.io/apimachinery) per line. */
export class ExpiredEvents {
  readonly #onExpired: () => void;
  /** The current incomplete line. Buffering stops once its prefix shows that it is not an ERROR event. */
  #line = "";

  constructor(onExpired: () => void) {
    this.#onExpired = onExpired;
  }

  /** Scans the next chunk of the response body. A chunk may end in the middle of an event. */
  push(chunk: Buffer): void {
    const text = chunk.toString("latin1");
    for (let from = 0; ; ) {
      const end = text.indexOf(NEWLINE, from);
      const piece = text.slice(from, end === -1 ? undefined : end);
      if (this.#line.length < ERROR_EVENT.length || this.#line.startsWith(ERROR_EVENT)) this.#line += piece;
      if (end === -1) return;
      if (this.#line.startsWith(ERROR_EVENT) && CODE_GONE.test(this.#line)) this.#onExpired();
      this.#line = "";
      from = end + 1;
    }
  }
}
