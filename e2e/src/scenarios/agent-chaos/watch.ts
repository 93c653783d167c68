import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { waitFor } from "@bulrush/testkit";
import type { Traffic, TrafficReport } from "../../harness/lab/traffic.ts";
import { adminSocket } from "./fixture.ts";

/** The parts of the agent's drift report that matter here. */
export interface DriftItem {
  readonly kind: "table" | "chain" | "set" | "map" | "route" | "neighbour" | "device";
  readonly name: string;
  readonly what: "missing" | "unknown" | "changed";
}

interface DriftReport {
  readonly ready: boolean;
  readonly pending: boolean;
  readonly differences: readonly DriftItem[];
  readonly repairs: readonly { readonly atMs: number; readonly items: readonly DriftItem[] }[];
}

/** Packets of each flow that make a statement about it. */
const PROOF = 25;

/** Fetches the drift report from an agent's admin socket. */
async function askDrift(host: string): Promise<DriftReport> {
  const request = get({ socketPath: adminSocket(host), path: "/api/v1/drift", agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const body = await text(response);
  assert.equal(response.statusCode, 200, body);
  return JSON.parse(body) as DriftReport;
}

/** Waits until the agent finds nothing that is other than meant. */
export async function untilWhole(host: string): Promise<void> {
  await waitFor(`the kernel of ${host} has no drift`, async () => {
    const { differences, pending, ready } = await askDrift(host);
    assert.deepEqual(differences.slice(0, 5), []);
    return ready && !pending;
  });
}

/** Waits until the agent reports that it repaired something like this since `sinceMs` (Unix). */
export async function untilReported(
  host: string,
  sinceMs: number,
  matches: (item: DriftItem) => boolean,
): Promise<void> {
  await waitFor(`${host} reports the repair`, async () => {
    const { repairs } = await askDrift(host);
    return repairs.some(({ atMs, items }) => atMs >= sinceMs && items.some(matches));
  });
}

/**
 * Waits until every flow has sent enough since the last reset, and what must get through did so; throws when something
 * got through that must not.
 */
export async function proveTraffic(traffic: Traffic, what: string): Promise<void> {
  await waitFor(`${what}: allowed traffic flows`, () => {
    for (const { delivered, name, sent } of traffic.report())
      assert.ok((name.startsWith("friend") ? delivered : sent) >= PROOF, `${name}: ${delivered} of ${sent} delivered`);
  });
  proveClosed(traffic.report(), what);
}

/** Throws when something got through that must not. */
export function proveClosed(reports: readonly TrafficReport[], what: string): void {
  for (const { delivered, name, sent } of reports)
    if (name.startsWith("stranger") && delivered > 0)
      throw new Error(`${what}: ${delivered} of ${sent} got through on '${name}', which is denied`);
}

/** Lets attempts end that were made while the rules were gone, then forgets them. */
export async function settleTraffic(traffic: Traffic): Promise<void> {
  traffic.reset();
  await waitFor("old attempts are over", () =>
    traffic.report().every(({ name, sent }) => !/connects|clings/.test(name) || sent > 60),
  );
  traffic.reset();
}
