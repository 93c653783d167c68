import assert from "node:assert/strict";
import type { RemoteInfo, Socket } from "node:dgram";
import { on, once } from "node:events";
import { must, seededRandom } from "@bulrush/base";
import type { Resolution } from "@bulrush/dataplane";
import { openNftConnection } from "@bulrush/nftables";
import { waitFor } from "@bulrush/testkit";
import { type Answer, decode, encode, type Packet, TRUNCATED_RESPONSE } from "dns-packet";
import {
  DNS_SERVICE,
  DnsLab,
  dnsQuery as query,
  EXTERNAL_RESOLVER as TRUSTED,
  FLOODING_PODS,
  numbered,
} from "../../harness/lab/dns-lab.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { withoutConnectionSets } from "../../harness/lab/nft-listing.ts";
import type { ScenarioFigures } from "../scenario.ts";

const ATTACKER = "tenant/attacker";
const VICTIM = "shop/client";
/** Like the trusted resolver, this one sends whatever the test chooses. */
const UNTRUSTED = "198.19.2.2";
const NAME = "x.allowed.test";
/** The documented limit of learned addresses for one pod. */
const MAX_ADDRESSES = 1000;

const record = (name: string, data: string): Answer => ({ type: "A", name, data, ttl: 600 });
const reply = (address: string, changes: Packet = {}): Buffer =>
  encode({
    type: "response",
    id: 1,
    questions: [{ name: NAME, type: "A" }],
    answers: [record(NAME, address)],
    ...changes,
  });

/** Replies to `query(NAME, 1)` that must not open the address. */
const FORGERIES: readonly ((address: string) => Buffer)[] = [
  (address) => reply(address, { id: 2 }),
  (address) =>
    reply(address, {
      questions: [{ name: "y.allowed.test", type: "A" }],
      answers: [record("y.allowed.test", address)],
    }),
  (address) => reply(address, { answers: [record("y.allowed.test", address)] }),
  (address) => reply(address, { answers: [], additionals: [record(NAME, address)] }),
  (address) => reply(address, { flags: TRUNCATED_RESPONSE }).subarray(0, -1),
  (address) => reply(address, { flags: 3 }),
  (address) => reply(address, { type: "query" }),
  (address) => reply(address, { answers: [{ type: "CNAME", name: NAME, data: NAME }, record(NAME, address)] }),
  (address) => reply(address, { answers: [record(NAME, address), record(NAME, address)] }).subarray(0, -1),
];

/** Sends forged, malformed and flooding DNS traffic from a pod that a domain name rule selects. */
export function dnsAttacks(seed: number, lookups: number): Promise<ScenarioFigures> {
  return DnsLab.use({}, async (dns) => {
    const trusted = dns.udpSocket(dns.internet, TRUSTED, 53);
    await forge(dns, trusted);
    await forgeUpdate(dns);
    await overtake(dns, trusted);
    const figures = await flood(dns, trusted, seed, lookups);
    dns.lab.agent().assertRunning();
    return figures;
  });
}

async function forge(dns: DnsLab, trusted: Socket): Promise<void> {
  const exchange = async (server: Socket, request: Buffer, response: Buffer): Promise<void> => {
    const signal = AbortSignal.timeout(30_000);
    const client = dns.udpSocket(dns.pod(ATTACKER));
    client.send(request, 53, server.address().address);
    const [, { address, port }] = (await once(server, "message", { signal })) as [Buffer, RemoteInfo];
    server.send(response, port, address);
    await once(client, "message", { signal });
  };
  const targets = FORGERIES.map((_, i) => `198.19.3.${i + 10}`);
  for (const [i, forgery] of FORGERIES.entries()) await exchange(trusted, query(NAME, 1), forgery(targets[i] ?? ""));
  await exchange(dns.udpSocket(dns.internet, UNTRUSTED, 53), query(NAME, 1), reply("198.19.3.1"));
  await exchange(trusted, Buffer.from("not a query"), reply("198.19.3.2"));
  await exchange(trusted, query("x.unlisted.test", 1), reply("198.19.3.3"));
  await dns.expect(ATTACKER, [...targets, "198.19.3.1", "198.19.3.2", "198.19.3.3"], false);
  // The same exchange with a proper reply opens its address, so the forgeries failed for their own reasons.
  await exchange(trusted, query(NAME, 1), reply("198.19.3.4"));
  await dns.expect(ATTACKER, ["198.19.3.4"], true);
  await dns.expect(VICTIM, ["198.19.3.4"], false);
}

/** Sends the datagram with which the agent opens an address, but without the packet mark that needs a capability. */
async function forgeUpdate(dns: DnsLab): Promise<void> {
  const [pod, target] = ["10.65.0.20", "198.19.3.5"];
  const table = withoutConnectionSets(dns.nft("list table ip calico"));
  const [, ...listId] = must(/(0x\w+) \. (0x\w+) \. 10\.65\.0\.20 /.exec(table) ?? undefined, "an element");
  // The chain that renews the lease for resets matches another mark in the same way.
  const otherChains = table.replace(/^\tchain conn-LEASE [^]*?^\t\}$/m, "");
  const mark = must(/meta mark (0x\w+) oifname "lo"/.exec(otherChains)?.[1], "the mark of an update");
  const datagram = Buffer.concat([
    Buffer.of(8, 0, 0, 0),
    Buffer.from(Uint32Array.from(listId, Number).buffer),
    ...[pod, target, target].map((address) => Uint8Array.from(address.split("."), Number)),
  ]);
  const sendFrom = (namespace: NetNamespace, address: string): Promise<unknown> =>
    new Promise((resolve) => dns.udpSocket(namespace).send(datagram, 9, address, resolve));
  for (const address of ["127.0.0.1", "192.0.2.1"]) await sendFrom(dns.node, address);
  await sendFrom(dns.pod("other/unselected"), "192.0.2.1");
  await dns.expect(ATTACKER, [target], false);
  // With the mark, the same datagram opens the address.
  dns.nft(
    `table ip marker { chain output { type filter hook output priority -500; udp dport 9 meta mark set ${mark}; }; }`,
  );
  await sendFrom(dns.node, "127.0.0.1");
  dns.nft("delete table ip marker");
  await dns.expect(ATTACKER, [target], true);
}

/** Queues the victim's query behind 480 queries of other pods, and checks that it does not wait for them. */
async function overtake(dns: DnsLab, trusted: Socket): Promise<void> {
  const arrivals = on(trusted, "message", { signal: AbortSignal.timeout(30_000) });
  process.kill(dns.lab.agent().pid, "SIGSTOP");
  try {
    for (const pod of FLOODING_PODS) {
      const socket = dns.udpSocket(dns.pod(pod));
      for (let i = 0; i < 60; i++) await send(socket, query(NAME, 0));
    }
    await send(dns.udpSocket(dns.pod(VICTIM)), query(NAME, 1));
  } finally {
    process.kill(dns.lab.agent().pid, "SIGCONT");
  }
  let ahead = 0;
  for await (const [message] of arrivals) {
    if ((message as Buffer).readUInt16BE(0) === 1) break;
    assert.ok(++ahead < 100, "the victim's query waited for the flood");
  }
}

function send(socket: Socket, message: Buffer): Promise<unknown> {
  return new Promise((resolve) => socket.send(message, 53, TRUSTED, resolve));
}

/**
 * Floods the queue with garbage, and with lookups that each return 30 new addresses, while the victim resolves names.
 */
async function flood(dns: DnsLab, trusted: Socket, seed: number, lookups: number): Promise<ScenarioFigures> {
  const random = seededRandom(seed);
  const corrupt = (message: Buffer): Buffer => {
    const copy = Buffer.from(message);
    for (let i = 0; i < 3; i++) copy[Math.floor(random() * copy.length)] = Math.floor(random() * 256);
    return copy;
  };
  let serial = 0;
  trusted.on("message", (message, { address, port }) => {
    const id = message.readUInt16BE(0);
    const answers = Array.from({ length: 30 }, () =>
      record(NAME, `100.${64 + ((++serial >> 16) & 63)}.${(serial >> 8) & 255}.${serial & 255}`),
    );
    const response = reply("", { id, answers });
    trusted.send(id % 2 === 0 ? response : corrupt(response), port, address);
  });
  const attackers = ([ATTACKER, ...FLOODING_PODS] as const).map((pod) => dns.udpSocket(dns.pod(pod)));
  const victim = dns.udpSocket(dns.pod(VICTIM));
  const first = await dns.resolve(VICTIM, numbered("allowed", 0).name);
  const nft = dns.node.run(openNftConnection);
  const generation = nft.generation();
  let sent = 0;
  const delaysMs: number[] = [];
  for (let n = 1; n <= lookups; n++) {
    for (const attacker of attackers)
      for (let i = 0; i < 4; i++, sent += 2) {
        await send(attacker, query(NAME, (sent / 2) & 0xffff));
        await send(attacker, corrupt(query(NAME, 0)));
      }
    const startMs = performance.now();
    victim.send(query(numbered("allowed", n).name, n), 53, DNS_SERVICE[4]);
    const [message] = (await once(victim, "message", { signal: AbortSignal.timeout(30_000) })) as [Buffer];
    delaysMs.push(performance.now() - startMs);
    assert.equal(decode(message).answers?.length, 1);
    await dns.expect(VICTIM, [numbered("allowed", n).address], true);
  }
  trusted.removeAllListeners("message");
  await dns.expect(VICTIM, first, true);
  // A pod's packets stay in order, so the attacker's last reply has been handled after this lookup.
  await waitFor("the attacker's packets are handled", () => dns.resolve(ATTACKER, numbered("allowed", 0).name));
  // iptables-nft and `nft list` start over whenever the generation changes.
  assert.equal(nft.generation(), generation, "the lookups caused nftables transactions");
  nft.close();
  const resolutions = await dns.lab.query<Resolution[]>("/api/v1/dns");
  const held = resolutions.filter(({ closed, pod }) => pod === ATTACKER && closed === undefined).length;
  assert.ok(held > MAX_ADDRESSES / 2 && held <= MAX_ADDRESSES, `the attacker holds ${held} addresses`);
  delaysMs.sort((a, b) => a - b);
  const [median = 0, worst = 0] = [delaysMs[delaysMs.length >> 1], delaysMs.at(-1)];
  return { dnsFloodPackets: sent, dnsMedianLookupMs: Math.round(median), dnsWorstLookupMs: Math.round(worst) };
}
