/**
 * Selects a proxy as kubectl does (https://pkg.go.dev/golang.org/x/net/http/httpproxy). Node.js and the npm libraries
 * for this ignore CIDRs in NO_PROXY, which is how the guides of minikube and kubeadm exempt a cluster.
 */
import { BlockList, isIP } from "node:net";

type Env = Readonly<Record<string, string | undefined>>;

const LOOPBACK = ["127.0.0.0/8", "::1"];

/** Returns the URL of the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY select for `server`, if any. */
export function environmentProxy(server: string, env: Env): string | undefined {
  const url = new URL(server);
  const isSecure = url.protocol === "https:";
  const proxy = variable(env, isSecure ? "HTTPS_PROXY" : "HTTP_PROXY");
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  if (proxy === "" || host === "localhost") return undefined;
  const port = url.port || (isSecure ? "443" : "80");
  const exemptions = [...LOOPBACK, ...variable(env, "NO_PROXY").toLowerCase().split(",")];
  if (exemptions.some((entry) => isExempt(host, port, entry.trim()))) return undefined;
  return proxy.includes("://") ? proxy : `http://${proxy}`;
}

function variable(env: Env, name: string): string {
  return env[name] || env[name.toLowerCase()] || "";
}

function isExempt(host: string, port: string, entry: string): boolean {
  if (entry === "*") return true;
  const cidr = /^(.+)\/(\d+)$/.exec(entry);
  if (cidr !== null) return isInSubnet(host, cidr[1] ?? "", Number(cidr[2]));
  const withPort = /^\[(.+)\]:(\d+)$/.exec(entry) ?? /^([^:]+):(\d+)$/.exec(entry);
  const [, name = entry, entryPort = port] = withPort ?? [];
  if (name === "" || entryPort !== port) return false;
  if (isIP(name) !== 0) return isInSubnet(host, name, addressBits(name));
  if (isIP(host) !== 0) return false;
  // "example.com" matches that domain and its subdomains. ".example.com" and "*.example.com" match only subdomains.
  const domain = name.replace(/^\*\./, ".");
  return domain.startsWith(".") ? host.endsWith(domain) : host === domain || host.endsWith(`.${domain}`);
}

function isInSubnet(host: string, network: string, prefixLength: number): boolean {
  const version = isIP(network);
  if (version === 0 || isIP(host) !== version || prefixLength > addressBits(network)) return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const subnets = new BlockList();
  subnets.addSubnet(network, prefixLength, family);
  return subnets.check(host, family);
}

function addressBits(address: string): number {
  return isIP(address) === 4 ? 32 : 128;
}
