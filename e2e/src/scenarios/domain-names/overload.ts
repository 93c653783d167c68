/** Checks lookups while the agent does not keep up. A frozen agent stands for the slowest one. */
import assert from "node:assert/strict";
import type { Socket } from "node:dgram";
import { waitFor } from "@bulrush/testkit";
import { DNS_SERVICE, type DnsLab, dnsQuery, numbered } from "../../harness/lab/dns-lab.ts";
import { ALLOWED, addressesIn, CLIENT, type LabChecks } from "./lab-checks.ts";

const BUSY = "tenant/attacker";
/** A name for each kind of pattern, and a long one. */
const NAMES = {
  "BuSy.AlLoWeD.TeSt": "*.allowed.test",
  [`${`${"x".repeat(55)}.`.repeat(4)}allowed.test`]: "*.allowed.test",
  "api.shop.svc.cluster.test": "api.shop.svc.cluster.test",
};
const ADDRESSES = Object.keys(NAMES).map((_, i) => `198.19.12.${i + 1}`);
/** It ends like an allowed name, but no rule matches it. */
const CLUSTER_NAME = { name: "db.shop.svc.cluster.test", address: "198.19.12.100" };
const ALIAS_TARGET = numbered("allowed", 9000);
/** Half of the rate that a pod may queue, so that only a full queue lets the lookups pass. */
const FLOOD = { lookups: 20, intervalMs: 20 } as const;

export const OVERLOAD: LabChecks = {
  records: [
    ...Object.keys(NAMES).map((name, i) => `${name}. A ${ADDRESSES[i]}`),
    `${CLUSTER_NAME.name}. A ${CLUSTER_NAME.address}`,
    `quiet.alias CNAME ${ALIAS_TARGET.name}.`,
  ],
  checks: { "lets other lookups pass an agent that is behind, and still inspects allowed names": checkOverload },
};

async function checkOverload(dns: DnsLab): Promise<void> {
  await dns.apply([...new Set(Object.values(NAMES)), "*.x.io"]);
  const flood = dns.udpSocket(dns.pod(BUSY));
  const busy = dns.udpSocket(dns.pod(BUSY));
  const quiet = dns.udpSocket(dns.pod(CLIENT));
  const inspected: Buffer[] = [];
  for (const socket of [busy, quiet]) socket.on("message", (reply) => inspected.push(reply));
  const passed: string[] = [];
  flood.on("message", (reply) => passed.push(...addressesIn(reply)));
  const floodUntil = (replies: number): Promise<unknown> =>
    waitFor("cluster names resolve without the agent", () => passed.length >= replies, {
      intervalMs: FLOOD.intervalMs,
      onRetry: async () => {
        for (let id = 0; id < FLOOD.lookups; id++) await send(flood, CLUSTER_NAME.name, id);
      },
    });
  // These have no address: a short ending, and a name of the search path, which autopath would answer.
  const allowed = [...Object.keys(NAMES), "a.x.io", "a.allowed.test.shop.svc.cluster.test"];
  process.kill(dns.lab.agent().pid, "SIGSTOP");
  try {
    await floodUntil(100);
    for (const [id, name] of allowed.entries()) await send(busy, name, id);
    await send(quiet, "quiet.alias.test", 0);
    await floodUntil(passed.length + 100);
    assert.equal(inspected.length, 0, "a lookup of an allowed name passed uninspected");
  } finally {
    process.kill(dns.lab.agent().pid, "SIGCONT");
  }
  await waitFor("the allowed names resolve", () => inspected.length === allowed.length + 1);
  await dns.expect(BUSY, ADDRESSES, true);
  await dns.expect(CLIENT, [ALIAS_TARGET.address], true);
  await dns.expect(BUSY, [CLUSTER_NAME.address], false);
  await dns.apply(ALLOWED);
}

function send(socket: Socket, name: string, id: number): Promise<unknown> {
  return new Promise((resolve) => socket.send(dnsQuery(name, id), 53, DNS_SERVICE[4], resolve));
}
