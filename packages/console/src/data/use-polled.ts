import { useEffect, useState } from "preact/hooks";
import { authHeaders } from "./token.ts";

/** The last successful response from a polled URL, and the error if the latest request failed. */
export interface Polled<T> {
  readonly value: T | undefined;
  readonly error: string | undefined;
  /** Whether the latest request failed for lack of an authorized token. */
  readonly needsToken?: boolean;
}

const POLL_INTERVAL_MS = 2000;
const MAX_POLL_INTERVAL_MS = 10_000;

/** Fetches JSON. For an HTTP error status, throws an Error with the server's message and the status as its cause. */
export async function fetchJson<T>(url: string, signal?: AbortSignal): Promise<T> {
  const response = await fetch(url, { headers: authHeaders(), signal: signal ?? null });
  if (response.ok) return (await response.json()) as T;
  const body: unknown = await response.json().catch(() => undefined);
  const message = (body as { error?: unknown } | undefined)?.error;
  throw new Error(typeof message === "string" ? message : `${url} returned HTTP ${response.status}`, {
    cause: response.status,
  });
}

/**
 * Polls `url` while the page is visible: every two seconds, or less often if responses are slow, as they are for a
 * large fleet. Keeps the last successful response after a failure.
 */
export function usePolled<T>(url: string): Polled<T> {
  const [polled, setPolled] = useState<Polled<T>>({ value: undefined, error: undefined });
  useEffect(() => {
    const abort = new AbortController();
    let timer = 0;
    const poll = async (): Promise<void> => {
      const startMs = performance.now();
      try {
        const value = document.hidden ? undefined : await fetchJson<T>(url, abort.signal);
        if (value !== undefined) setPolled({ value, error: undefined });
      } catch (error) {
        if (abort.signal.aborted) return;
        const text = error instanceof TypeError ? "Cannot reach this Typha" : (error as Error).message;
        const { cause } = error as Error;
        setPolled((last) => ({ ...last, error: text, needsToken: cause === 401 || cause === 403 }));
      }
      const delayMs = Math.min(MAX_POLL_INTERVAL_MS, Math.max(POLL_INTERVAL_MS, 10 * (performance.now() - startMs)));
      if (!abort.signal.aborted) timer = window.setTimeout(() => void poll(), delayMs);
    };
    void poll();
    return () => {
      abort.abort();
      window.clearTimeout(timer);
    };
  }, [url]);
  return polled;
}
