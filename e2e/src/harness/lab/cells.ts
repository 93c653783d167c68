import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import { formatAddress } from "@bulrush/ip";
import { waitFor, type WaitOptions } from "@bulrush/testkit";
import type { LabNetwork } from "./network.ts";
import type { Probe, Prober } from "./prober.ts";

/** One cell of a reachability matrix. Pods are named `namespace/name`. */
export interface Cell {
  readonly from: string;
  readonly to: string;
  readonly protocol: "TCP" | "UDP" | "SCTP";
  readonly port: number;
  readonly sourcePort?: number;
  readonly connects: boolean;
}

/** A probe with its expected result, and a description for failure messages. */
export interface ExpectedProbe extends Probe {
  readonly description: string;
  readonly connects: boolean;
}

/**
 * Converts connectivity matrix cells (flows between two pods) to probes, one for each address of the destination pod in
 * the given IP families. Throws if a destination pod has no such address.
 */
export function probesFor(
  network: LabNetwork,
  cells: readonly Cell[],
  families: readonly (4 | 6)[] = [4],
): ExpectedProbe[] {
  return cells.flatMap(({ from, to, ...flow }) => {
    const { namespace } = must(network.pod(from), from);
    const addresses = must(network.pod(to), to).plan.addresses.filter(({ family }) => families.includes(family));
    assert.ok(addresses.length > 0, `${to} has no address to probe`);
    return addresses.map((address) => {
      const description = `${from} -> ${to} (${formatAddress(address)}) ${flow.protocol}/${flow.port}`;
      return { ...flow, description, from: namespace, to: address };
    });
  });
}

/** Sends real packets, and describes each probe whose result is not the expected one. */
export async function mismatches(prober: Prober, probes: readonly ExpectedProbe[]): Promise<string[]> {
  const results = await prober.run(probes.map((probe) => ({ ...probe, expect: probe.connects })));
  const wrong = probes.filter(({ connects }, i) => results[i] !== connects);
  return wrong.map(({ description, connects }) => `${description} should ${connects ? "" : "not "}connect`);
}

/** Waits until all probes have their expected results twice in a row, which excludes a transient state. */
export async function waitForVerdicts(
  step: string,
  prober: Prober,
  probes: readonly ExpectedProbe[],
  options?: WaitOptions,
): Promise<void> {
  const matchTwice = async (): Promise<void> => {
    for (let run = 0; run < 2; run++) assert.deepEqual((await mismatches(prober, probes)).slice(0, 20), []);
  };
  await waitFor(step, matchTwice, { timeoutMs: 240_000, ...options });
}
