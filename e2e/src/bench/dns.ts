import { setTimeout } from "node:timers/promises";
import { digits, quantile } from "@bulrush/testkit/bench";
import { encode } from "dns-packet";
import { DNS_SERVICE, DnsLab, numbered, type PodName } from "../harness/lab/dns-lab.ts";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { corednsBinary } from "../harness/real-cluster/tools.ts";
import type { Bench } from "./row.ts";

const LOOKUPS_PER_SECOND = 500;
const WARM_UP_LOOKUPS = 1000;
const QUANTILES = [
  { metric: "added_median", fraction: 0.5, limit: 2 },
  { metric: "added_p99", fraction: 0.99, limit: 10 },
] as const;

/** Compares the lookups of a selected pod with those of a pod that no rule selects. Every reply has a new address. */
export const dnsBench: Bench = {
  name: "dns",
  summary: "latency that a domainNames rule adds to a DNS lookup, at 500 lookups per second",
  async run({ quick }, print) {
    if (!isInsideLab()) {
      await corednsBinary();
      process.exitCode = await runInsideLab();
      return;
    }
    prepareLab();
    labSignal().addEventListener("abort", () => process.exit(1));
    const lookups = quick ? 1000 : 9000;
    await DnsLab.use({}, async (dns) => {
      const floor = await measure(dns, "other/unselected", lookups);
      const selected = await measure(dns, "shop/client", lookups);
      // Fast lookups mean nothing unless their addresses were learned.
      const last = Array.from(
        { length: 500 },
        (_, i) => numbered("allowed", WARM_UP_LOOKUPS + lookups - 1 - i).address,
      );
      await dns.expect("shop/client", last, true);
      for (const { fraction, limit, metric } of QUANTILES) {
        const [baseline, value] = [quantile(floor, fraction), quantile(selected, fraction)];
        const row = { metric, value: digits(value - baseline), unit: "ms", floor: digits(baseline), limit };
        print({ bench: "dns", case: { lookupsPerSecond: LOOKUPS_PER_SECOND, lookups }, ...row });
      }
    });
  },
};

/** Sends queries on a fixed schedule, whether or not earlier ones were answered. Returns the latencies in ms. */
async function measure(dns: DnsLab, pod: PodName, lookups: number): Promise<number[]> {
  const total = WARM_UP_LOOKUPS + lookups;
  const socket = dns.udpSocket(dns.pod(pod));
  const sentAtMs: number[] = [];
  const latenciesMs: number[] = [];
  const done = Promise.withResolvers<boolean>();
  socket.on("message", (message) => {
    const id = message.readUInt16BE(0);
    if (id >= WARM_UP_LOOKUPS) latenciesMs.push(performance.now() - (sentAtMs[id] ?? 0));
    if (latenciesMs.length === lookups) done.resolve(true);
  });
  const startMs = performance.now();
  for (let id = 0; id < total; id++) {
    const waitMs = startMs + (id * 1000) / LOOKUPS_PER_SECOND - performance.now();
    await setTimeout(Math.max(0, waitMs));
    const query = encode({ type: "query", id, questions: [{ name: numbered("allowed", id).name, type: "A" }] });
    sentAtMs.push(performance.now());
    socket.send(query, 53, DNS_SERVICE[4]);
  }
  if (await Promise.race([done.promise, setTimeout(10_000, false, { ref: false })])) return latenciesMs;
  throw new Error(`${lookups - latenciesMs.length} of ${lookups} lookups by ${pod} were not answered`);
}
