import { CONSOLE_TOKEN_KEY as KEY } from "@bulrush/proto/admin";

/** Keeps the admin API token until the tab closes. A cookie would also be sent to every other port of localhost. */
export function saveToken(token: string): void {
  sessionStorage.setItem(KEY, token);
}

/** Returns the headers that authenticate a request to the admin API. */
export function authHeaders(): Record<string, string> {
  const token = sessionStorage.getItem(KEY);
  return token === null ? {} : { authorization: `Bearer ${token}` };
}
