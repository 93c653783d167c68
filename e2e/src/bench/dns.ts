import type { Socket } from "node:dgram";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate, setTimeout } from "node:timers/promises";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { labBundle, prepareLabBundle } from "../harness/bundle.ts";
import {
  ALLOWED_PORT,
  DNS_SERVICE,
  DnsLab,
  dnsQuery,
  EXTERNAL_RESOLVER,
  FLOODING_PODS,
  NUMBERED_NAMES,
  numbered,
  type PodName,
} from "../harness/lab/dns-lab.ts";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { corednsBinary } from "../harness/real-cluster/tools.ts";
import { Connection } from "../scenarios/revocation/connection.ts";
import { FIRST_PORTS, SERVER_PORTS, track } from "./conntrack/track.ts";
import type { Bench } from "./row.ts";

const SELECTED = "shop/client";
const UNSELECTED = { name: "other/unselected", address: "10.65.0.30" } as const;
const LOOKUPS_PER_SECOND = 500;
/** glibc's timeout. A lookup without a reply counts with this latency. */
const TIMEOUT_MS = 5000;
const QUANTILES = [
  { metric: "added_median", fraction: 0.5, limit: 2 },
  { metric: "added_p99", fraction: 0.99, limit: 10 },
] as const;
const POLICIES = 1000;
const TRACKED_FLOWS = 100_000;
const SERVICES = 5000;
const SELECTED_PODS: readonly PodName[] = [SELECTED, "shop/neighbor", "tenant/attacker", ...FLOODING_PODS];
/** The documented limits of one pod, per second: the addresses that it may open, and the queries that are inspected. */
const POD_LIMITS = [500, 2000];

type Print = (row: Omit<BenchRow, "bench">) => void;

export const dnsBench: Bench = {
  name: "dns",
  summary: "latency that a domain name rule adds to a lookup, and the effect of lookups on iptables-nft-restore",
  async run({ quick }, printRow) {
    if (!isInsideLab()) {
      if (process.getuid?.() !== 0)
        throw new Error("This benchmark needs root, because iptables sends a large ruleset");
      await corednsBinary();
      await prepareLabBundle();
      process.exitCode = await runInsideLab({ keepRoot: true });
      return;
    }
    prepareLab();
    labSignal().addEventListener("abort", () => process.exit(1));
    const print: Print = (row) => printRow({ bench: "dns", ...row });
    const options = { bundle: labBundle() };
    await DnsLab.use(options, async (dns) => {
      await measureLatency(dns, quick ? 1 : 5, print);
      await measureRestore(dns, quick ? 1 : 3, print);
    });
  },
};

/** Measures lookups while the node is idle, while policies change, and while the agent checks every tracked flow. */
async function measureLatency(dns: DnsLab, rounds: number, print: Print): Promise<void> {
  const lookups = new Lookups(dns);
  const report = async (during: string, round: () => Promise<Samples>): Promise<void> => {
    const all: Samples[] = [];
    for (let i = 0; i < rounds; i++) all.push(await round());
    const [selected, unselected] = [all.flatMap((s) => s.selected), all.flatMap((s) => s.unselected)];
    const parameters = { during, lookupsPerSecond: LOOKUPS_PER_SECOND, lookups: selected.length };
    for (const { fraction, limit, metric } of QUANTILES) {
      const [floor, value] = [quantile(unselected, fraction), quantile(selected, fraction)];
      print({ case: parameters, metric, value: digits(value - floor), unit: "ms", floor: digits(floor), limit });
    }
    const lost = selected.filter((latencyMs) => latencyMs === TIMEOUT_MS).length;
    print({ case: parameters, metric: "unanswered", value: lost, unit: "lookups", limit: 0 });
    // Fast lookups mean nothing unless their addresses were opened.
    await dns.expect(SELECTED, lookups.lastAddresses(100), true);
  };
  let port = 20_000;
  const connect = (): Promise<Connection> => {
    const ends = { client: dns.internet, server: dns.pod(UNSELECTED.name), address: UNSELECTED.address };
    return Connection.open({
      ...ends,
      name: `a flow to port ${port}`,
      protocol: "udp",
      port,
      clientPort: port + 15_000,
    });
  };
  /** Replaces the policies of `other` with ones that admit the next port, and waits until that port is open. */
  const writePolicies = async (count: number): Promise<void> => {
    dns.lab.write(ingressPolicies(count, ++port), "other.json");
    (await connect()).close();
  };

  await lookups.during(() => setTimeout(2000));
  await report("idle", () => lookups.during(() => setTimeout(2000)));
  // Until a policy isolates the pod, every port is open and shows nothing.
  dns.lab.prober.serve(dns.pod(UNSELECTED.name), "TCP", ALLOWED_PORT);
  await writePolicies(1);
  await dns.eventually("team/app", [UNSELECTED.address], false);
  await report(`${POLICIES} policy writes`, () => lookups.during(() => writePolicies(POLICIES)));

  await writePolicies(1);
  dns.node.run(() => writeFileSync("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", "3600"));
  track(dns.pod("team/app"), UNSELECTED.address, TRACKED_FLOWS);
  await report(`revocation with ${TRACKED_FLOWS} flows`, async () => {
    const denied = await connect();
    // Without a reply, each datagram would pass policy like the first.
    denied.send("server", 1);
    await waitFor("the flow is established", () => denied.received("client") === 1);
    let round = 0;
    const isEnded = (): boolean => {
      round = (round % 255) + 1;
      denied.send("client", round);
      // The kernel forwards over veth pairs within the call that sends.
      return denied.received("server") !== round;
    };
    if (isEnded()) throw new Error("The flow carries no data, although policy allows it");
    const samples = await lookups.during(async () => {
      await writePolicies(1);
      await waitFor("the denied connection ends", isEnded, { intervalMs: 20 });
    });
    denied.close();
    return samples;
  });
}

/** Returns policies of the namespace `other` that all differ from those for another `port`. The last one admits it. */
function ingressPolicies(count: number, port: number): Resource[] {
  const tracked = { protocol: "UDP", port: FIRST_PORTS.server, endPort: FIRST_PORTS.server + SERVER_PORTS };
  return Array.from({ length: count }, (_, i) => {
    const ports = i === count - 1 ? [{ port }, { port, protocol: "UDP" }, tracked] : [{ port: port + 1000 + i }];
    return {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: `p${i}`, namespace: "other" },
      spec: { podSelector: {}, ingress: [{ ports }] },
    };
  });
}

/** Latencies in milliseconds. */
type Samples = Readonly<Record<"selected" | "unselected", number[]>>;

/**
 * Looks up new names from a selected pod and from one that no domain name rule selects. The pods take turns, so that a
 * busy machine delays both alike.
 */
class Lookups {
  readonly #dns: DnsLab;
  #sent = 0;

  constructor(dns: DnsLab) {
    this.#dns = dns;
  }

  /** Sends queries on a fixed schedule until `action` has finished, whether or not earlier ones were answered. */
  async during(action: () => Promise<unknown>): Promise<Samples> {
    const samples: Samples = { selected: [], unselected: [] };
    let waiting = 0;
    const clients = (
      [
        [SELECTED, samples.selected],
        [UNSELECTED.name, samples.unselected],
      ] as const
    ).map(([pod, latenciesMs]) => {
      const socket = this.#dns.udpSocket(this.#dns.pod(pod));
      const sentAtMs: number[] = [];
      socket.on("message", (message) => {
        const id = message.readUInt16BE(0);
        latenciesMs[id] = performance.now() - (sentAtMs[id] ?? 0);
        waiting--;
      });
      return (name: string): void => {
        const query = dnsQuery(name, sentAtMs.length);
        waiting++;
        latenciesMs.push(TIMEOUT_MS);
        sentAtMs.push(performance.now());
        socket.send(query, 53, DNS_SERVICE[4]);
      };
    });
    const state = { isDone: false };
    const send = async (): Promise<void> => {
      const startMs = performance.now();
      for (let turn = 0; !state.isDone; turn++) {
        const waitMs = startMs + (turn * 500) / LOOKUPS_PER_SECOND - performance.now();
        await (waitMs > 0 ? setTimeout(waitMs) : setImmediate());
        if (turn % 2 === 0) this.#sent++;
        clients[turn % 2]?.(numbered("allowed", this.#sent % NUMBERED_NAMES).name);
      }
    };
    await Promise.all([send(), action().finally(() => (state.isDone = true))]);
    const endMs = performance.now() + TIMEOUT_MS;
    await waitFor(() => waiting === 0 || performance.now() > endMs);
    return samples;
  }

  lastAddresses(count: number): string[] {
    return Array.from({ length: count }, (_, i) => numbered("allowed", (this.#sent - i) % NUMBERED_NAMES).address);
  }
}

/** Compares the time of kube-proxy's full sync on an idle node with its time while every selected pod floods. */
async function measureRestore(dns: DnsLab, rounds: number, print: Print): Promise<void> {
  const file = join(WORK_DIR, "services.rules");
  writeFileSync(file, serviceRules());
  const restore = async (): Promise<number> => {
    const durationsMs: number[] = [];
    for (let i = 0; i < rounds; i++)
      durationsMs.push(
        (await dns.node.run(() => execa({ timeout: 30_000 })`iptables-nft-restore --noflush ${file}`)).durationMs,
      );
    return median(durationsMs);
  };
  // The first run creates the chains, and later ones replace their rules.
  await dns.node.run(() => execa`iptables-nft-restore --noflush ${file}`);
  const floor = await restore();
  const resolver = dns.udpSocket(dns.internet, EXTERNAL_RESOLVER, 53);
  for (const perSecond of POD_LIMITS) {
    const flood = startFlood(dns, resolver, perSecond);
    const value = await setTimeout(2000).then(restore).finally(flood.stop);
    const parameters = { services: SERVICES, pods: SELECTED_PODS.length, lookupsPerSecondAndPod: perSecond };
    const result = { value: digits(value), unit: "ms", floor: digits(floor), ratio: digits(value / floor), limit: 2 };
    print({ case: parameters, metric: "iptables_restore", ...result });
    for (const [metric, rate] of Object.entries(flood.rates()))
      print({ case: parameters, metric, value: rate, unit: "1/s" });
  }
}

function serviceRules(): string {
  const services = Array.from({ length: SERVICES }, (_, i) => ({ i, suffix: `${i >> 8}.${i & 255}` }));
  return [
    "*nat",
    ":KUBE-SERVICES - [0:0]",
    ...services.flatMap(({ i }) => [`:KUBE-SVC-${i} - [0:0]`, `:KUBE-SEP-${i} - [0:0]`]),
    ...services.flatMap(({ i, suffix }) => [
      `-A KUBE-SERVICES -d 10.97.${suffix} -p tcp --dport 80 -j KUBE-SVC-${i}`,
      `-A KUBE-SVC-${i} -j KUBE-SEP-${i}`,
      `-A KUBE-SEP-${i} -p tcp -j DNAT --to 10.245.${suffix}:80`,
    ]),
    "COMMIT\n",
  ].join("\n");
}

/**
 * Makes every selected pod look up new names at a rate. CoreDNS would need more than a core for that, so this
 * process answers by appending a record with a new address to the query.
 */
function startFlood(
  dns: DnsLab,
  resolver: Socket,
  perSecond: number,
): { readonly stop: () => void; readonly rates: () => Record<string, number> } {
  const template = dnsQuery("00000000.allowed.test", 0);
  const record = Buffer.from("c00c000100010000003c000400000000", "hex");
  let answered = 0;
  resolver.removeAllListeners("message").on("message", (query, { address, port }) => {
    record.writeUInt32BE((11 << 24) + ++answered, 12);
    const reply = Buffer.concat([query, record]);
    // Sets the flags of a response, one question and one answer.
    reply.write("818000010001", 2, "hex");
    resolver.send(reply, port, address);
  });
  const sockets = SELECTED_PODS.map((pod) => dns.udpSocket(dns.pod(pod)));
  const startMs = performance.now();
  let [serial, sent] = [0, 0];
  const timer = setInterval(() => {
    const due = Math.floor(((performance.now() - startMs) * perSecond) / 1000);
    // Node reads 32 datagrams in one turn of the event loop. A larger burst would overflow the resolver's socket.
    for (serial = Math.max(serial, due - 2); serial < due; serial++, sent += sockets.length) {
      const query = Buffer.from(template);
      query.writeUInt16BE(serial & 0xffff);
      query.write(String(serial).padStart(8, "0"), 13);
      for (const socket of sockets) socket.send(query, 53, EXTERNAL_RESOLVER);
    }
  }, 1);
  const rateOf = (count: number): number => digits((count * 1000) / (performance.now() - startMs));
  return {
    stop: () => clearInterval(timer),
    rates: () => ({ sent_lookups: rateOf(sent), answered_lookups: rateOf(answered) }),
  };
}
