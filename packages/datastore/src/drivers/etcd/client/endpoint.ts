import { joinHostPort } from "@bulrush/base";

/** The address of an etcd cluster member. */
export interface EtcdEndpoint {
  readonly host: string;
  readonly port: number;
  readonly isSecure: boolean;
}

const DEFAULT_PORT = 2379;

/** Parses `[http[s]://]HOST[:PORT]`. The port defaults to 2379. Returns undefined for invalid input. */
export function parseEndpoint(text: string, isSecureByDefault: boolean): EtcdEndpoint | undefined {
  const scheme = /^([a-z]+):\/\//i.exec(text)?.[1]?.toLowerCase();
  if (scheme !== undefined && scheme !== "http" && scheme !== "https") return undefined;
  const rest = scheme === undefined ? text : text.slice(scheme.length + "://".length);
  // Parse with a custom scheme, because URL drops the default ports of http and https.
  const url = /^[^\s/?#@]+\/?$/.test(rest) ? URL.parse(`etcd://${rest}`) : null;
  if (url === null || url.hostname === "") return undefined;
  return {
    host: url.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: url.port === "" ? DEFAULT_PORT : Number(url.port),
    isSecure: scheme === undefined ? isSecureByDefault : scheme === "https",
  };
}

/** Formats an endpoint as `http[s]://HOST:PORT`. */
export function formatEndpoint({ host, port, isSecure }: EtcdEndpoint): string {
  return `${isSecure ? "https" : "http"}://${joinHostPort(host, port)}`;
}
