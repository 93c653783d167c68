import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { messageOf } from "@bulrush/base";
import { type TLSMaterial, tlsFromParameters, tlsOptions } from "@bulrush/sync-client";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { TLS_OPTIONS, tlsParameters } from "../tls/tls-options.ts";
import { adminToken } from "./admin-token.ts";

/** Command-line options for connecting to Typha's admin API. */
export const ADMIN_OPTIONS: readonly OptionSpec[] = [
  {
    name: "admin",
    value: "URL",
    doc: "URL of a Typha admin API. Repeat for each replica. https requires the TLS options. Default: http://localhost:9097.",
  },
  {
    name: "token-file",
    value: "FILE",
    doc: "Bearer token for the admin API. Default: BULRUSH_ADMIN_TOKEN_FILE, or a token of ServiceAccount bulrush-viewer, requested with your kubeconfig.",
  },
  ...TLS_OPTIONS,
];

const DEFAULT_URL = "http://localhost:9097";
const TIMEOUT_MS = 10_000;
const MAX_RESPONSE_BYTES = 256 * 1024 * 1024;

/** A JSON client for one Typha's admin API. Failed requests throw CTL_INPUT with the URL in the message. */
export interface AdminClient {
  readonly url: string;
  get<T>(path: string): Promise<T>;
  post<T>(path: string, body: unknown): Promise<T>;
}

/** Creates a client for each --admin URL. Throws CTL_USAGE for an invalid URL or for https without TLS settings. */
export async function adminClients(args: Arguments, io: CommandIo): Promise<readonly AdminClient[]> {
  const urls = args.all("admin").length === 0 ? [DEFAULT_URL] : args.all("admin");
  const tls = urls.some((url) => url.startsWith("https:"))
    ? await tlsFromParameters(tlsParameters(args, io))?.()
    : undefined;
  return urls.map((url) => adminClient(url, tls, (challenge) => adminToken(args, io, challenge)));
}

function adminClient(
  text: string,
  tls: TLSMaterial | undefined,
  getToken: (challenge: string) => Promise<string>,
): AdminClient {
  if (!/^https?:\/\//.test(text) || !URL.canParse(text)) throw usageError(`--admin ${text} is not an http(s) URL`);
  const url = text.replace(/\/+$/, "");
  if (url.startsWith("https:") && tls === undefined)
    throw usageError(`${url} needs --ca-file, --cert-file and --key-file`);
  let token: string | undefined;
  const call = async (method: "GET" | "POST", path: string, body: unknown): Promise<unknown> => {
    try {
      let response = await send(`${url}${path}`, method, body, tls, token);
      if (response.status === 401) {
        token = await getToken(response.challenge);
        response = await send(`${url}${path}`, method, body, tls, token);
      }
      if (response.status !== 200) throw new Error(`HTTP ${response.status}: ${response.text.slice(0, 500)}`);
      return JSON.parse(response.text) as unknown;
    } catch (error) {
      const isRefused = error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
      const hint = isRefused
        ? ". Typha is not listening at this address. Set --admin, or run kubectl -n kube-system port-forward deployment/calico-typha 9097"
        : "";
      throw inputError(`Admin API request failed: ${method} ${url}${path}: ${messageOf(error)}${hint}`, error);
    }
  };
  return {
    url,
    get: async <T>(path: string) => (await call("GET", path, undefined)) as T,
    post: async <T>(path: string, body: unknown) => (await call("POST", path, body)) as T,
  };
}

async function send(
  url: string,
  method: string,
  body: unknown,
  tls: TLSMaterial | undefined,
  token: string | undefined,
): Promise<{ status: number; challenge: string; text: string }> {
  const payload = body === undefined ? undefined : JSON.stringify(body);
  const options: RequestOptions = {
    method,
    agent: false,
    timeout: TIMEOUT_MS,
    headers:
      payload === undefined ? {} : { "content-type": "application/json", "content-length": Buffer.byteLength(payload) },
  };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request =
      tls === undefined ? httpRequest(url, options) : httpsRequest(url, { ...options, ...tlsOptions(tls) });
    if (token !== undefined) request.setHeader("authorization", `Bearer ${token}`);
    request.on("timeout", () => request.destroy(new Error(`no response within ${TIMEOUT_MS / 1000} s`)));
    request.on("response", resolve);
    request.on("error", reject);
    request.end(payload);
  });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    if ((bytes += chunk.length) > MAX_RESPONSE_BYTES) throw new Error("the response exceeds the size limit");
  }
  const text = Buffer.concat(chunks).toString("utf8");
  return { status: response.statusCode ?? 0, challenge: response.headers["www-authenticate"] ?? "", text };
}
