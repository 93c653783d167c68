import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { waitFor } from "@bulrush/testkit";
import type { Traffic, TrafficReport } from "../../harness/lab/traffic.ts";
import { adminSocket } from "./fixture.ts";

/** An entry of the agent's drift report, limited to the fields that this scenario uses. */
export interface DriftItem {
  readonly kind: "table" | "chain" | "set" | "map" | "route" | "neighbor" | "device";
  readonly name: string;
  readonly state: "missing" | "unknown" | "changed";
}

interface DriftReport {
  readonly ready: boolean;
  readonly pending: boolean;
  readonly differences: readonly DriftItem[];
  readonly repairs: readonly { readonly atMs: number; readonly items: readonly DriftItem[] }[];
}

/** Minimum number of packets per flow before the flow's verdict is checked. */
const MIN_PACKETS = 25;

/** Fetches the drift report from an agent's admin socket. */
async function fetchDrift(host: string): Promise<DriftReport> {
  const request = get({ socketPath: adminSocket(host), path: "/api/v1/drift", agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const body = await text(response);
  assert.equal(response.statusCode, 200, body);
  return JSON.parse(body) as DriftReport;
}

/** Waits until the agent is ready and reports no drift and no pending changes. */
export async function waitForNoDrift(host: string): Promise<void> {
  await waitFor(`the kernel of ${host} has no drift`, async () => {
    const { differences, pending, ready } = await fetchDrift(host);
    assert.deepEqual(differences.slice(0, 5), []);
    return ready && !pending;
  });
}

/** Waits until the agent reports the repair of a matching drift item at or after `sinceMs` (Unix milliseconds). */
export async function waitForRepairReport(
  host: string,
  sinceMs: number,
  matches: (item: DriftItem) => boolean,
): Promise<void> {
  await waitFor(`${host} reports the repair`, async () => {
    const { repairs } = await fetchDrift(host);
    return repairs.some(({ atMs, items }) => atMs >= sinceMs && items.some(matches));
  });
}

/**
 * Waits until each allowed flow has delivered, and each denied flow has sent, `MIN_PACKETS` since the last reset.
 * @throws Error if a denied flow delivered a packet.
 */
export async function verifyFlows(traffic: Traffic, phase: string): Promise<void> {
  await waitFor(`${phase}: allowed traffic flows`, () => {
    for (const { delivered, name, sent } of traffic.report())
      assert.ok(
        (name.startsWith("allowed") ? delivered : sent) >= MIN_PACKETS,
        `${name}: ${delivered} of ${sent} delivered`,
      );
  });
  assertNoLeaks(traffic.report(), phase);
}

/** Throws if a denied flow delivered a packet. */
export function assertNoLeaks(reports: readonly TrafficReport[], phase: string): void {
  for (const { delivered, name, sent } of reports)
    if (name.startsWith("denied") && delivered > 0)
      throw new Error(`${phase}: denied flow '${name}' delivered ${delivered} of ${sent} packets`);
}

/** Waits for connection attempts that began while the ruleset was damaged to finish, then resets the counters. */
export async function settleTraffic(traffic: Traffic): Promise<void> {
  traffic.reset();
  await waitFor("earlier connection attempts finish", () =>
    traffic.report().every(({ name, sent }) => !/connects|persistent/.test(name) || sent > 60),
  );
  traffic.reset();
}
