import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { messageOf } from "@bulrush/base";
import { type TLSMaterial, tlsFromParameters, tlsOptions } from "@bulrush/sync-client";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { TLS_OPTIONS, tlsParameters } from "../tls/tls-options.ts";

/** Command-line options for connecting to Typha's admin API. */
export const ADMIN_OPTIONS: readonly OptionSpec[] = [
  {
    name: "admin",
    value: "URL",
    doc: "URL of a Typha admin API. Repeat for each replica. https requires the TLS options. Default: http://localhost:9097.",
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
  return urls.map((url) => adminClient(url, tls));
}

function adminClient(text: string, tls: TLSMaterial | undefined): AdminClient {
  if (!/^https?:\/\//.test(text) || !URL.canParse(text)) throw usageError(`--admin ${text} is not an http(s) URL`);
  const url = text.replace(/\/+$/, "");
  if (url.startsWith("https:") && tls === undefined)
    throw usageError(`${url} needs --ca-file, --cert-file and --key-file`);
  const call = async (method: "GET" | "POST", path: string, body: unknown): Promise<unknown> => {
    try {
      return JSON.parse(await send(`${url}${path}`, method, body, tls)) as unknown;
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

async function send(url: string, method: string, body: unknown, tls: TLSMaterial | undefined): Promise<string> {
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
  if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode ?? 0}: ${text.slice(0, 500)}`);
  return text;
}
