/** Time for a JSON request, including its response body, after which it is aborted. */
const JSON_TIMEOUT_MS = 30_000;

/** Calls the manager's API. For an HTTP error status, throws an Error with the server's message and the status as its cause. */
export async function fetchApi(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init).catch((cause: unknown) => {
    throw new Error("Cannot reach the manager", { cause });
  });
  if (response.ok) return response;
  const body: unknown = await response.json().catch(() => undefined);
  const message = (body as { error?: unknown } | undefined)?.error;
  throw new Error(typeof message === "string" ? message : `${url} returned HTTP ${response.status}`, {
    cause: response.status,
  });
}

/** Like {@link fetchApi}, and parses the response. Fails after 30 seconds, so that a hung request cannot stop a poll. */
export async function fetchJson<T>(url: string, init: RequestInit): Promise<T> {
  const timeout = AbortSignal.timeout(JSON_TIMEOUT_MS);
  const response = await fetchApi(url, { ...init, signal: AbortSignal.any([timeout, init.signal ?? timeout]) });
  return (await response.json()) as T;
}
