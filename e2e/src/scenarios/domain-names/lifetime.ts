/** Checks how long an address stays open. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { execaSync } from "execa";
import { type DnsLab, SPARE_PORTS } from "../../harness/lab/dns-lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { Connection } from "../revocation/connection.ts";
import { ALLOWED, CLIENT, type LabChecks, resolveAll } from "./lab-checks.ts";

const SAVED_NAMES = join(WORK_DIR, "state-node", "resolutions.json");

export const LIFETIME: LabChecks = {
  records: [
    "stats.allowed 1 A 198.19.5.1",
    "unused.allowed 1 A 198.19.5.2",
    "flushed.allowed A 198.19.5.3",
    "flushed.allowed AAAA 2001:db8:19::5",
    "fresh.allowed A 198.19.5.4",
    "saved.allowed A 198.19.5.5",
    "www.later A 198.19.5.6",
    "www.dropped A 198.19.5.7",
    "down.allowed A 198.19.5.9",
    "brief.allowed 1 A 198.19.5.10",
    "removed A 198.19.5.11",
    "www.widened A 198.19.5.12",
    "a.narrowed A 198.19.5.14",
    "b.narrowed A 198.19.5.14",
    "outage.allowed 5 A 198.19.5.15",
    "overdue.allowed 5 A 198.19.5.16",
  ],
  checks: {
    async "keeps a one-way UDP flow after its TTL, and closes an unused address"(dns) {
      const [stats = ""] = await resolveAll(dns, "stats.allowed.test");
      const [unused = ""] = await resolveAll(dns, "unused.allowed.test");
      assert.ok(dns.isInKernel(unused));
      const server = dns.udpSocket(dns.internet, stats, SPARE_PORTS.end);
      const client = dns.udpSocket(dns.pod(CLIENT));
      const deliver = async (): Promise<void> => {
        client.send("metric", SPARE_PORTS.end, stats);
        await once(server, "message", { signal: AbortSignal.timeout(10_000) });
      };
      await deliver();
      // `unused` was resolved last and has the same TTL.
      await waitFor("the unused address expires", () => !dns.isInKernel(unused), { onRetry: deliver, intervalMs: 100 });
      await dns.expect(CLIENT, [unused], false);
      await deliver();
    },
    async "restores the addresses after another process has flushed the ruleset"(dns) {
      const name = "flushed.allowed.test";
      const addresses = [...(await resolveAll(dns, name)), ...(await dns.resolve(CLIENT, name, "AAAA"))];
      dns.nft("flush ruleset");
      dns.translate();
      await waitFor("the addresses are restored", () => addresses.every((address) => dns.isInKernel(address)));
      await dns.expect(CLIENT, ["198.19.5.4"], false);
      await dns.expect(CLIENT, addresses, true);
      await dns.expect(CLIENT, await resolveAll(dns, "fresh.allowed.test"), true);
    },
    async "matches the saved names against rules that changed while the agent was down"(dns) {
      await dns.apply([...ALLOWED, "*.dropped.test"]);
      const [kept = "", added = "", dropped = ""] = await resolveAll(
        dns,
        "saved.allowed.test",
        "www.later.test",
        "www.dropped.test",
      );
      await dns.lab.agent().stop("SIGTERM");
      dns.write([...ALLOWED, "*.later.test"]);
      dns.lab.startAgent();
      await dns.lab.waitUntilReady();
      await dns.expect(CLIENT, [kept, added], true);
      await dns.expect(CLIENT, [dropped], false);
    },
    async "keeps addresses beyond their TTL without an agent, and the next agent closes them"(dns) {
      const [used = "", unused = ""] = await resolveAll(dns, "outage.allowed.test", "overdue.allowed.test");
      await dns.lab.agent().stop("SIGTERM");
      await waitFor("only the margin is left", () => elementFor(dns, used).expires.startsWith("4m"), {
        intervalMs: 500,
      });
      await dns.expect(CLIENT, [used], true);
      assert.ok(dns.isInKernel(unused));
      dns.lab.startAgent();
      await dns.lab.waitUntilReady();
      await waitFor("the unused address closes", () => !dns.isInKernel(unused), { intervalMs: 200 });
      await dns.expect(CLIENT, [unused], false);
    },
    "ends the connections that no name allows, and keeps those whose address has expired": checkRevocation,
  },
};

/** Returns the key and the remaining time of the element that opens an IPv4 address, as nft prints them. */
function elementFor(dns: DnsLab, address: string): { key: string; expires: string } {
  const pattern = new RegExp(`(0x[^,{]* ${address.replaceAll(".", "\\.")}) [^,]*expires (\\w+)`);
  const [, key, expires] = pattern.exec(dns.nft("list set ip calico cali-dns")) ?? [];
  assert.ok(key !== undefined && expires !== undefined, `no element opens ${address}`);
  return { key, expires };
}

async function checkRevocation(dns: DnsLab): Promise<void> {
  const connections: Connection[] = [];
  const open = async (name: string, address = ""): Promise<Connection> => {
    const port = SPARE_PORTS.start + connections.length;
    const ends = { client: dns.pod(CLIENT), server: dns.internet };
    const connection = await Connection.open({
      name,
      protocol: "tcp",
      ...ends,
      address,
      port,
      clientPort: 30_000 + port,
    });
    connections.push(connection);
    return connection;
  };
  const lookUp = async (name: string): Promise<Connection> => open(name, (await dns.resolve(CLIENT, name))[0]);
  let round = 0;
  /** Waits until `ended` is reset. The same rules judge the connections in `kept`. */
  const expect = async (ended: Connection, kept: readonly Connection[]): Promise<void> => {
    round++;
    await waitFor(`${ended.plan.name} is terminated`, () => {
      ended.send("client", round);
      return ended.isReset;
    });
    for (const connection of kept) {
      connection.send("client", round);
      await waitFor(`${connection.plan.name} is kept`, () => connection.received("server") === round);
    }
  };
  const names = ["*.allowed.test", "removed.test", "www.widened.test", "*.narrowed.test"];
  const unlisted = "198.19.5.13";
  try {
    await dns.apply(names, { networks: [`${unlisted}/32`] });
    const expired = await lookUp("brief.allowed.test");
    const removed = await lookUp("removed.test");
    const widened = await lookUp("www.widened.test");
    const neverResolved = await open("a connection to an address that no name has", unlisted);
    await waitFor("the names are saved", () => readFileSync(SAVED_NAMES, "utf8").includes("www.widened.test"));
    await dns.lab.agent().stop("SIGKILL");
    const whileDown = await resolveAll(dns, "down.allowed.test");
    // As after an outage that outlasts the margin, the next agent finds only the connection.
    dns.nft(`delete element ip calico cali-dns { ${elementFor(dns, expired.plan.address).key} }`);
    await dns.expect(CLIENT, [expired.plan.address, ...whileDown], false);
    dns.write(names);
    dns.lab.startAgent();
    await expect(neverResolved, [expired, removed, widened]);
    const hooks = baseChainHandles(dns);
    await dns.resolve(CLIENT, "a.narrowed.test");
    const sharedAddress = await lookUp("b.narrowed.test");
    dns.write(["*.allowed.test", "*.widened.test", "b.narrowed.test"]);
    await expect(removed, [expired, widened, sharedAddress]);
    assert.deepEqual(baseChainHandles(dns), hooks, "the revocation recreated base chains");
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** Checks that `addresses` stay open while the agent restarts, and that resolving `name` in between opens nothing. */
export async function restart(
  dns: DnsLab,
  signal: NodeJS.Signals,
  name: string,
  addresses: readonly string[],
): Promise<void> {
  await dns.lab.agent().stop(signal);
  const whileDown = await dns.resolve(CLIENT, name);
  await dns.expect(CLIENT, addresses, true);
  const before = chainHandles(dns);
  dns.lab.startAgent();
  await dns.lab.waitUntilReady();
  assert.deepEqual(chainHandles(dns), before, "the restart recreated chains");
  await dns.expect(CLIENT, addresses, true);
  await dns.expect(CLIENT, whileDown, false);
}

/** Checks that a pod's addresses are removed with the pod, and everything else with the last rule. */
export async function checkRemoval(dns: DnsLab): Promise<void> {
  const [address = ""] = await resolveAll(dns, "saved.allowed.test");
  assert.ok(dns.isInKernel(address));
  // Another pod takes the client's address while the agent is down.
  await dns.lab.agent().stop("SIGKILL");
  dns.write(ALLOWED, {
    edit: (resource) =>
      resource.metadata.name === "client"
        ? { ...resource, metadata: { ...resource.metadata, name: "next" } }
        : resource,
  });
  dns.lab.startAgent();
  // The new pod has no interface, so the agent does not become ready. It reports the pod after its first apply.
  await waitFor("the agent has started", () =>
    dns.lab
      .agent()
      .log()
      .some(({ subject }) => subject === "shop/next"),
  );
  await waitFor("the addresses of the deleted pod are removed", () => !dns.isInKernel(address));
  await dns.expect("shop/neighbor", await dns.resolve("shop/neighbor", "saved.allowed.test"), true);
  dns.write([]);
  await waitFor("only empty base chains are left", () =>
    assert.doesNotMatch(dns.nft("list ruleset"), /inspect-|cali-dns(?!-OUTPUT)/),
  );
  await dns.expect("shop/neighbor", await dns.resolve("shop/neighbor", "saved.allowed.test"), false);
}

/**
 * Returns a table and its chains with their handles, which change if they are recreated. The kernel then drops the
 * lookups that wait for the agent.
 */
function chainHandles(dns: DnsLab): string[] {
  const { stdout } = dns.node.run(() => execaSync`nft --handle list table inet calico-dns`);
  return stdout.split("\n").filter((line) => /^\s*(?:table|chain) /.test(line));
}

/** Like {@link chainHandles}, for the base chains of the policy table. Its other chains change with the policy. */
function baseChainHandles(dns: DnsLab): string[] {
  const { stdout } = dns.node.run(() => execaSync`nft --handle --terse list table ip calico`);
  const chains = stdout.match(/^\s*chain .*(?=\n\s*type )/gm);
  assert.ok(chains !== null, "the policy table has no base chain");
  return chains;
}
