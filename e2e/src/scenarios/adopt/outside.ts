/**
 * The hosts outside the cluster. The control plane, which is the nodes' default gateway, has their addresses and runs
 * the resolver for their names.
 */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { CONTROL_PLANE, type DualStack } from "../../harness/real-cluster/addresses.ts";
import { OUTSIDE_ZONE } from "../../harness/real-cluster/coredns.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { Sandbox } from "../../harness/real-cluster/sandbox.ts";
import { corednsBinary, echoProgram } from "../../harness/real-cluster/tools.ts";

/** None is in the nodes' subnet, which a rule for nodes may allow. A host's name has only its IPv4 address. */
export const EXTERNAL: Readonly<Record<string, DualStack>> = {
  customer: ["198.51.100.2", "2001:db8::2"],
  bank: ["198.51.100.3", "2001:db8::3"],
  backups: ["198.51.100.4", "2001:db8::4"],
  warehouse: ["198.51.100.5", "2001:db8::5"],
  stranger: ["198.51.100.6", "2001:db8::6"],
};
export const EXTERNAL_PORT = 443;
/** The addresses to which hosts move. They are in another network, so that a widened rule does not cover them. */
const MOVED: Readonly<Record<string, string>> = { bank: "203.0.113.3", backups: "203.0.113.4" };

export function domainOf(host: string): string {
  return `${host}.${OUTSIDE_ZONE}`;
}

/** Returns the host that has or had an address or a domain name. */
export function hostOf(text: string): string | undefined {
  return Object.keys(EXTERNAL).find((host) => [...(EXTERNAL[host] ?? []), MOVED[host], domainOf(host)].includes(text));
}

function writeNames(controlPlane: Sandbox, moved: typeof MOVED): void {
  const lines = Object.entries(EXTERNAL).map(([host, [address]]) => `${moved[host] ?? address} ${domainOf(host)}\n`);
  // CoreDNS must not read a half-written file.
  controlPlane.write("hosts.new", lines.join(""));
  renameSync(join(controlPlane.directory, "hosts.new"), join(controlPlane.directory, "hosts"));
}

async function waitForName(controlPlane: Sandbox, host: string, address: string | undefined): Promise<void> {
  const script = `const resolver = new dns.promises.Resolver({ timeout: 1000 });
    resolver.setServers(["${CONTROL_PLANE[0]}"]);
    resolver.resolve4("${domainOf(host)}").then((addresses) => console.log(addresses.join()));`;
  const check = async (): Promise<void> =>
    assert.equal(await controlPlane.run([process.execPath, "-e", script]), address);
  await waitFor(`the address of ${domainOf(host)}`, check, CLUSTER_WAIT);
}

/** Starts the hosts, which all listen on {@link EXTERNAL_PORT} and `otherPort`, and their resolver. */
export async function startOutside(controlPlane: Sandbox, otherPort: number): Promise<void> {
  const addresses = [...Object.values(EXTERNAL).flat(), ...Object.values(MOVED)];
  await controlPlane.shell(addresses.map((address) => `ip address add ${address} dev lo`).join("\n"));
  controlPlane.daemon(await echoProgram(), ["serve", `${EXTERNAL_PORT}`, `${otherPort}`]);
  writeNames(controlPlane, {});
  controlPlane.write("Corefile", `${OUTSIDE_ZONE}:53 {\n hosts hosts {\n ttl 5\n reload 200ms\n }\n}\n`);
  controlPlane.daemon(await corednsBinary(), []);
  await waitForName(controlPlane, "bank", EXTERNAL["bank"]?.[0]);
}

/** Gives the hosts that the shop calls by name new addresses. Their old ones stop answering. */
export async function rotateAddresses(controlPlane: Sandbox): Promise<void> {
  writeNames(controlPlane, MOVED);
  await waitForName(controlPlane, "bank", MOVED["bank"]);
  for (const host of Object.keys(MOVED)) await controlPlane.shell(`ip address delete ${EXTERNAL[host]?.[0]}/32 dev lo`);
}
