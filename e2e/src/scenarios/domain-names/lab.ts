import { DnsLab, numbered } from "../../harness/lab/dns-lab.ts";
import type { ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { CLIENT } from "./lab-checks.ts";
import { checkRemoval, LIFETIME, restart } from "./lifetime.ts";
import { NAMES } from "./names.ts";
import { OVERLOAD } from "./overload.ts";
import { REPORTS, REPORTS_ENV } from "./reports.ts";
import { RESOLVERS } from "./resolvers.ts";
import { TARGETS, WIDENED_NETWORKS } from "./targets.ts";

const GROUPS = [NAMES, RESOLVERS, TARGETS, REPORTS, OVERLOAD, LIFETIME];
const ENV = {
  ...REPORTS_ENV,
  FELIX_DNSMINIMUMTTL: "2",
  FELIX_DNSALLOWEDINTERNALNETWORKS: WIDENED_NETWORKS.join(),
};
/** The signal that stops the agent after each round of first connections but the last. */
const RESTARTS = ["SIGKILL", "SIGTERM", "SIGKILL"] as const;

/** Runs the checks with CoreDNS and a standalone agent. Call it inside a lab. */
export function checkInLab({ quick, progress }: ScenarioOptions): Promise<ScenarioFigures> {
  return DnsLab.use({ records: GROUPS.flatMap(({ records }) => records), env: ENV }, async (dns) => {
    for (const [title, check] of GROUPS.flatMap(({ checks }) => Object.entries(checks))) {
      await check(dns);
      progress(`${title}: passed`);
    }
    const restarts = RESTARTS.slice(0, quick ? 1 : undefined);
    const perRound = quick ? 50 : 250;
    let total = 0;
    for (const signal of [...restarts, undefined]) {
      const numbers = Array.from({ length: perRound }, (_, i) => 100 + total + i);
      const allowed = numbers.map((n) => numbered("allowed", n).address);
      await dns.expect(CLIENT, allowed, false);
      for (const n of numbers) await dns.expect(CLIENT, await dns.resolve(CLIENT, numbered("allowed", n).name), true);
      const unlisted: string[] = [];
      for (const n of numbers) unlisted.push(...(await dns.resolve(CLIENT, numbered("unlisted", n).name)));
      await dns.expect(CLIENT, unlisted, false);
      total += perRound;
      if (signal !== undefined) await restart(dns, signal, numbered("allowed", 5000 + total).name, allowed);
      progress(`${total} first connections succeeded, and as many to unlisted names failed`);
    }
    await checkRemoval(dns);
    return { firstConnections: total, unlistedDenied: total, restarts: restarts.length };
  });
}
