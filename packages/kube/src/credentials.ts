import { readFile } from "node:fs/promises";
import type { OutgoingHttpHeaders } from "node:http";
import type { RequestOptions } from "node:https";

/** The address, TLS material and headers of one request. */
export interface Credentials
  extends Pick<RequestOptions, "agent" | "auth" | "ca" | "cert" | "key" | "rejectUnauthorized" | "servername"> {
  /** The API server's URL, which may have a path prefix. */
  readonly server: string;
  /** The URL of the proxy that `agent` connects to. */
  readonly proxyUrl?: string;
  readonly headers: OutgoingHttpHeaders;
}

export interface CredentialSource {
  /** Returns the current credentials. Called for every request, because tokens and certificates rotate. */
  current(): Promise<Credentials>;
  /** Discards cached credentials after a 401 response. Must not throw. */
  invalidate?(): void;
}

/**
 * Returns a function that reads a rotating token file. As in client-go, the previously read token stays in use while
 * the file is missing or empty.
 */
export function tokenFileReader(path: string, initialToken = ""): () => Promise<string> {
  let token = initialToken;
  return async () => {
    try {
      const text = (await readFile(path, "utf8")).trim();
      if (text === "") throw new Error(`the token file ${path} is empty`);
      token = text;
    } catch (error) {
      if (token === "") throw error;
    }
    return token;
  };
}
