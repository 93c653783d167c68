import { decode } from "dns-packet";
import { execaSync } from "execa";
import { DNS_SERVICE, type DnsLab, dnsQuery } from "../../harness/lab/dns-lab.ts";

export const CLIENT = "shop/client";
/** The patterns that the policy has when the lab starts. Every check leaves them allowed. */
export const ALLOWED = ["*.allowed.test"] as const;

/** Checks by title, and the zone file lines that they need. All checks share one lab, so each has its own addresses. */
export interface LabChecks {
  readonly records: readonly string[];
  readonly checks: Readonly<Record<string, (dns: DnsLab) => Promise<void>>>;
}

/** Looks up the A records of each name from the client, and returns all addresses. */
export async function resolveAll(dns: DnsLab, ...names: readonly string[]): Promise<string[]> {
  return (await Promise.all(names.map((name) => dns.resolve(CLIENT, name)))).flat();
}

/** Returns the addresses of the A records in the answer section of a reply. */
export function addressesIn(reply: Buffer): string[] {
  return (decode(reply).answers ?? []).flatMap((answer) => (answer.type === "A" ? answer.data : []));
}

/** Sends the hexadecimal message in argv[1] to the resolver in argv[2], and prints the reply. */
const TCP_CLIENT = `const socket = require("node:net").connect(53, process.argv[2]);
socket.end(Buffer.from(process.argv[1], "hex"));
socket.on("data", (data) => process.stdout.write(data.toString("hex")));`;

export function resolveOverTcp(dns: DnsLab, name: string, server: string = DNS_SERVICE[4]): string[] {
  const query = dnsQuery(name, 7);
  const hex = query.length.toString(16).padStart(4, "0") + query.toString("hex");
  const { stdout } = dns
    .pod(CLIENT)
    .run(() => execaSync(process.execPath, ["-e", TCP_CLIENT, hex, server], { timeout: 60_000 }));
  return addressesIn(Buffer.from(stdout, "hex").subarray(2));
}
