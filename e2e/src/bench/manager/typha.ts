/**
 * Runs a Typha whose datastore is the generated cluster: `typha.ts SIZE`. An API server would need minutes to load it.
 * Takes its settings from the environment, and prints its sync port.
 */
import { builtInResources, toItem } from "@bulrush/convert";
import type { DatastoreDriver } from "@bulrush/datastore";
import { lookupKind } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";
import type { Env } from "../../harness/program.ts";
import { type SizeName, SIZES } from "../processes/workload.ts";
import { SimulatedFleet } from "./fleet.ts";

const PAGE_SIZE = 500;
const REVISION = "1";
const AGE_MS = 31 * 86_400_000;

const fleet = new SimulatedFleet(SIZES[process.argv[2] as SizeName]);
const resources = Map.groupBy(
  [...builtInResources([]), ...fleet.resources(Date.now() - AGE_MS)],
  ({ apiVersion, kind }) => lookupKind(apiVersion, kind)?.listedAs,
);

const driver: DatastoreDriver = {
  type: "etcdv3",
  usePodCIDR: true,
  async *list({ kind }) {
    const all = resources.get(kind) ?? [];
    for (let first = 0; first === 0 || first < all.length; first += PAGE_SIZE) {
      const items = all.slice(first, first + PAGE_SIZE).flatMap((resource) => toItem(resource) ?? []);
      yield await Promise.resolve({
        items: items.map((item) => ({ ...item, revision: REVISION })),
        revision: REVISION,
      });
    }
  },
  watch({ signal }) {
    const ended = new Promise<undefined>((resolve) => signal.addEventListener("abort", () => resolve(undefined)));
    return Promise.resolve({ next: () => ended, close: () => undefined });
  },
  probe: () => Promise.resolve(),
  problems: () => [],
  close: () => Promise.resolve(),
};

// The watches are silent for good.
const env = { ...(process.env as Env), TYPHA_INITIALIZEDATASTORE: "never", TYPHA_STALEAFTERSECS: "0" };
const { health, port } = await startTestTypha({ openDatastore: () => Promise.resolve(driver) }, env);
await waitFor("Typha is ready", () => health.summary().ready, { timeoutMs: 600_000, intervalMs: 500 });
process.stdout.write(`${JSON.stringify({ port })}\n`);
