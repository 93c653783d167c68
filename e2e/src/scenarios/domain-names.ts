import assert from "node:assert/strict";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { decode, encode } from "dns-packet";
import { execaSync } from "execa";
import { DNS_SERVICE, DnsLab, numbered, SPARE_PORTS } from "../harness/lab/dns-lab.ts";
import { REPOSITORY } from "../harness/paths.ts";
import { corednsBinary } from "../harness/real-cluster/tools.ts";
import { runOnCluster } from "./domain-names-cluster/run.ts";
import { Connection } from "./revocation/connection.ts";
import type { Scenario } from "./scenario.ts";

const CLIENT = "shop/client";
const MANY = Array.from({ length: 150 }, (_, i) => `198.19.1.${i + 1}`);
const RECORDS = [
  "allowed A 198.19.0.1",
  "a.b.allowed A 198.19.0.2",
  "notallowed A 198.19.0.3",
  "alias.allowed CNAME middle.unlisted",
  "middle.unlisted CNAME cdn.unlisted",
  "cdn.unlisted A 198.19.0.4",
  "alias.unlisted CNAME target.allowed",
  "target.allowed A 198.19.0.5",
  "six.allowed AAAA 2001:db8:19::1",
  "six2.allowed AAAA 2001:db8:19::2",
  "short.allowed 1 A 198.19.0.6",
  "exact A 198.19.0.7",
  "www.exact A 198.19.0.8",
  "direct.allowed A 198.19.0.9",
  "brief.allowed 1 A 198.19.0.10",
  "removed A 198.19.0.11",
  "www.widened A 198.19.0.12",
  "a.narrowed A 198.19.0.14",
  "b.narrowed A 198.19.0.14",
  ...MANY.map((address) => `many.allowed A ${address}`),
];
const ENV = { FELIX_DNSMINIMUMTTL: "3", FELIX_TERMINATEDENIEDCONNECTIONS: "true" };

export const domainNames: Scenario = {
  name: "domain-names",
  summary: "With CoreDNS behind a Service, a domainNames rule allows the first connection after a lookup, and no other",
  prepare: corednsBinary,
  afterLab: runOnCluster,
  run: ({ quick, progress }) =>
    DnsLab.use({ records: RECORDS, env: ENV }, async (dns) => {
      for (const [name, check] of Object.entries(CHECKS)) {
        await check(dns);
        progress(`${name}: passed`);
      }
      const rounds = 4;
      const perRound = quick ? 25 : 250;
      for (let round = 0; round < rounds; round++) {
        const numbers = Array.from({ length: perRound }, (_, i) => 100 + round * perRound + i);
        const allowed = numbers.map((n) => numbered("allowed", n));
        await dns.expect(
          CLIENT,
          allowed.map(({ address }) => address),
          false,
        );
        for (const { name } of allowed) await dns.expect(CLIENT, await dns.resolve(CLIENT, name), true);
        const unlisted: string[] = [];
        for (const n of numbers) unlisted.push(...(await dns.resolve(CLIENT, numbered("unlisted", n).name)));
        await dns.expect(CLIENT, unlisted, false);
        if (round < rounds - 1)
          await killAndRestart(
            dns,
            round,
            allowed.map(({ address }) => address),
          );
        progress(`${(round + 1) * perRound} first connections succeeded, and as many to unlisted names failed`);
      }
      // This check comes late, because the kernel drops queued lookups whenever the blocklist's chains are replaced.
      await checkRevocation(dns);
      progress("revocation: passed");
      await checkRemoval(dns);
      return { firstConnections: rounds * perRound, unlistedDenied: rounds * perRound, restarts: rounds - 1 };
    }),
};

const CHECKS: Readonly<Record<string, (dns: DnsLab) => Promise<void>>> = {
  async "wildcards and CNAME chains"(dns) {
    for (const name of ["a.b.allowed.test", "ALIAS.Allowed.test"])
      await dns.expect(CLIENT, await dns.resolve(CLIENT, name), true);
    for (const name of ["allowed.test", "notallowed.test", "alias.unlisted.test"])
      await dns.expect(CLIENT, await dns.resolve(CLIENT, name), false);
  },
  async "only the pod that looked the name up, and only the rule's port"(dns) {
    await dns.expect("shop/neighbor", ["198.19.0.2"], false);
    await dns.expect(CLIENT, ["198.19.0.2"], false, 80);
  },
  async "only the trusted address of the resolver"(dns) {
    await dns.expect(CLIENT, await dns.resolve(CLIENT, "direct.allowed.test", "A", "10.65.0.2"), false);
  },
  async "AAAA over IPv4 and IPv6"(dns) {
    await dns.expect(CLIENT, ["2001:db8:19::1", "2001:db8:19::2"], false);
    await dns.expect(CLIENT, await dns.resolve(CLIENT, "six.allowed.test", "AAAA"), true);
    await dns.expect(CLIENT, await dns.resolve(CLIENT, "six2.allowed.test", "AAAA", DNS_SERVICE[6]), true);
  },
  async "a TCP reply of several segments"(dns) {
    assert.deepEqual(resolveOverTcp(dns, "many.allowed.test").sort(), MANY.toSorted());
    await dns.expect(CLIENT, MANY, true);
  },
  async "expiry, while the agent is down"(dns) {
    const addresses = await dns.resolve(CLIENT, "short.allowed.test");
    await dns.expect(CLIENT, addresses, true);
    await dns.lab.agent.stop("SIGKILL");
    await waitFor("the address expires", () => dns.expect(CLIENT, addresses, false));
    dns.lab.start();
    await dns.lab.waitUntilReady();
    await dns.expect(CLIENT, await dns.resolve(CLIENT, "short.allowed.test"), true);
  },
  async "a name is added to the rule"(dns) {
    dns.write(["*.allowed.test", "Exact.test."]);
    await waitFor("the name is allowed", async () => dns.expect(CLIENT, await dns.resolve(CLIENT, "exact.test"), true));
    await dns.expect(CLIENT, await dns.resolve(CLIENT, "www.exact.test"), false);
    await dns.expect(CLIENT, ["198.19.0.2"], true);
  },
  async "another process deletes the tables"(dns) {
    dns.nft("delete table ip calico; delete table inet calico-dns");
    await waitFor("the addresses are restored", () => {
      assert.ok(learned(dns).some(({ address }) => address === "198.19.0.2"));
    });
    await dns.expect(CLIENT, ["198.19.0.2"], true);
    await dns.expect(CLIENT, await dns.resolve(CLIENT, numbered("allowed", 1).name), true);
  },
  async "bulrushctl dns and explain"(dns) {
    const row = learned(dns).find(({ address }) => address === "198.19.0.4");
    assert.partialDeepStrictEqual(row, { pod: CLIENT, name: "alias.allowed.test" });
    for (const [name, verdict] of [
      ["a.b.allowed.test", "allow"],
      ["allowed.test", "deny"],
    ] as const) {
      const flow = ["--from", CLIENT, "--to", name, "--port", "443", "-o", "json"];
      assert.partialDeepStrictEqual(JSON.parse(ctl(dns, "explain", "-f", dns.lab.directory, ...flow)), { verdict });
    }
  },
};

/** Checks that revocation ends the connections that no name allows, and keeps those whose address has expired. */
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
  /** Waits until `ended` is reset. The same check would have ended the connections in `kept`. */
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
  const unlisted = "198.19.0.13";
  const allowUnlisted = async (): Promise<void> => {
    dns.write(names, undefined, [`${unlisted}/32`]);
    await waitFor("the address is allowed", () => dns.expect(CLIENT, [unlisted], true));
  };
  try {
    await allowUnlisted();
    const expired = await lookUp("brief.allowed.test");
    const removed = await lookUp("removed.test");
    const widened = await lookUp("www.widened.test");
    const neverResolved = await open("a connection to an address that no name has", unlisted);
    await waitFor("the address expires", () => dns.expect(CLIENT, [expired.plan.address], false));
    // After a restart, the agent no longer knows the expired address.
    await dns.lab.agent.stop("SIGKILL");
    dns.write(names);
    dns.lab.start();
    await expect(neverResolved, [expired, removed, widened]);
    await dns.resolve(CLIENT, "a.narrowed.test");
    const sharedAddress = await lookUp("b.narrowed.test");
    dns.write(["*.allowed.test", "*.widened.test", "b.narrowed.test"]);
    await expect(removed, [expired, widened, sharedAddress]);
  } finally {
    for (const connection of connections) connection.close();
  }
}

async function killAndRestart(dns: DnsLab, round: number, addresses: readonly string[]): Promise<void> {
  await dns.lab.agent.stop("SIGKILL");
  const whileDown = await dns.resolve(CLIENT, numbered("allowed", 10 + round).name);
  await dns.expect(CLIENT, whileDown, false);
  await dns.expect(CLIENT, addresses, true);
  const before = chainHandles(dns);
  dns.lab.start();
  await dns.lab.waitUntilReady();
  assert.equal(chainHandles(dns), before, "the restart recreated chains");
  await dns.expect(CLIENT, addresses, true);
  await dns.expect(CLIENT, whileDown, false);
}

async function checkRemoval(dns: DnsLab): Promise<void> {
  // Another pod takes the client's address while the agent is down.
  await dns.lab.agent.stop("SIGKILL");
  dns.write(["*.allowed.test"], (resource) =>
    resource.metadata.name === "client" ? { ...resource, metadata: { ...resource.metadata, name: "next" } } : resource,
  );
  dns.lab.start();
  // The new pod has no interface, so the agent does not become ready. It reports the pod after its first apply.
  await waitFor("the agent has started", () => dns.lab.agent.log().some(({ subject }) => subject === "shop/next"));
  await waitFor("the addresses of the deleted pod are removed", () => assert.deepEqual(learned(dns), []));
  await dns.expect("shop/neighbor", await dns.resolve("shop/neighbor", "a.b.allowed.test"), true);
  dns.write([]);
  await waitFor("nothing is left", () => assert.doesNotMatch(dns.nft("list ruleset"), /calico-dns|cali-dns/));
  await dns.expect("shop/neighbor", await dns.resolve("shop/neighbor", "a.b.allowed.test"), false);
}

function ctl(dns: DnsLab, ...args: readonly string[]): string {
  const command = ["--conditions=bulrush-source", join(REPOSITORY, "packages/ctl/bin/bulrushctl.ts"), ...args];
  const { stdout, stderr, exitCode } = dns.node.run(() => execaSync(process.execPath, command, { reject: false }));
  // `explain` exits with 1 for a denied flow.
  assert.ok(exitCode === 0 || stdout !== "", stderr);
  return stdout;
}

function learned(dns: DnsLab): { readonly address: string }[] {
  return ctl(dns, "dns", "--json", "--socket", dns.lab.socketOf())
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as { address: string });
}

/** Sends the hexadecimal message in argv[1] to the resolver in argv[2], and prints the reply. */
const TCP_CLIENT = `const socket = require("node:net").connect(53, process.argv[2]);
socket.end(Buffer.from(process.argv[1], "hex"));
socket.on("data", (data) => process.stdout.write(data.toString("hex")));`;

function resolveOverTcp(dns: DnsLab, name: string): string[] {
  const query = encode({ type: "query", id: 7, questions: [{ name, type: "A" }] });
  const hex = query.length.toString(16).padStart(4, "0") + query.toString("hex");
  const { stdout } = dns
    .pod(CLIENT)
    .run(() => execaSync(process.execPath, ["-e", TCP_CLIENT, hex, DNS_SERVICE[4]], { timeout: 60_000 }));
  const { answers = [] } = decode(Buffer.from(stdout, "hex").subarray(2));
  return answers.flatMap((answer) => (answer.type === "A" ? answer.data : []));
}

/** Returns the queue table with the handles of its objects, which change if an object is recreated. */
function chainHandles(dns: DnsLab): string {
  return dns.node.run(() => execaSync`nft --handle list table inet calico-dns`).stdout;
}
