import { useEffect, useState } from "preact/hooks";
import { fetchJson } from "./fetch-api.ts";
import { authHeaders } from "./token.ts";

/** The last successful result of a repeated request, and the error if the latest request failed. */
export interface Polled<T> {
  readonly value: T | undefined;
  readonly error: string | undefined;
  /** The HTTP status with which the latest request failed, if it got a response. */
  readonly cause?: unknown;
  /** When `value` was received, in Unix milliseconds. */
  readonly atMs?: number | undefined;
}

/** Returns the value, unless a later request has failed or is overdue. */
export function currentValue<T>({ value, error }: Polled<T>): T | undefined {
  return error === undefined ? value : undefined;
}

/** A response is overdue after this time, or after twice the time that the last one took if that is longer. */
const OVERDUE_MS = 5000;

const LOADING = { value: undefined, error: undefined };

/** Polls `url` every two to ten seconds, unless it is undefined. An overdue response is an error until it arrives. */
export function usePolled<T>(url: string | undefined): Polled<T> {
  return useRepeated(
    url,
    [2000, 10_000],
    (signal) => fetchJson<T>(url ?? "", { headers: authHeaders(), signal }),
    OVERDUE_MS,
  );
}

/**
 * Repeats a request while the tab is visible, and at once when it becomes visible again. The pause is ten times the
 * duration of the request, within the given bounds, so that a large cluster is queried less often.
 *
 * @param key Identifies the request. The result of another key is never returned. If undefined, nothing is requested.
 * @param overdueMs If set, the last result stops being current when the next takes this long.
 */
export function useRepeated<T>(
  key: string | undefined,
  [minPauseMs, maxPauseMs]: readonly [number, number],
  request: (signal: AbortSignal, last: T | undefined) => Promise<T>,
  overdueMs?: number,
): Polled<T> {
  const [polled, setPolled] = useState<Polled<T> & { readonly key?: string }>(LOADING);
  useEffect(() => {
    setPolled(LOADING);
    if (key === undefined) return;
    const abort = new AbortController();
    const { signal } = abort;
    let timer = 0;
    let value: T | undefined;
    let atMs: number | undefined;
    let lastDurationMs = 0;
    const markOverdue = (): void =>
      setPolled((last) => (currentValue(last) === undefined ? last : { ...last, error: "The response is overdue" }));
    const poll = async (): Promise<void> => {
      if (document.hidden)
        return document.addEventListener("visibilitychange", () => void poll(), { once: true, signal });
      const startMs = performance.now();
      if (overdueMs !== undefined) timer = window.setTimeout(markOverdue, Math.max(overdueMs, 2 * lastDurationMs));
      let failure: Error | undefined;
      try {
        value = await request(signal, value);
        atMs = Date.now();
        lastDurationMs = performance.now() - startMs;
      } catch (error) {
        failure = error as Error;
      }
      if (signal.aborted) return;
      window.clearTimeout(timer);
      setPolled({ key, value, atMs, error: failure?.message, cause: failure?.cause });
      const pauseMs = Math.min(maxPauseMs, Math.max(minPauseMs, 10 * (performance.now() - startMs)));
      timer = window.setTimeout(() => void poll(), pauseMs);
    };
    void poll();
    return () => {
      abort.abort();
      window.clearTimeout(timer);
    };
  }, [key]);
  return polled.key === key ? polled : LOADING;
}
