import { seededRandom, systemClock } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { EtcdSets, writeMany } from "../harness/fleet/etcd-sets.ts";
import { SetModel } from "../harness/fleet/set-model.ts";
import { TyphaFleet } from "../harness/fleet/typha-fleet.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import type { Scenario } from "./scenario.ts";

const TYPHAS = [0, 1, 2] as const;
const KEYS = 300;
/** Timeout for each wait, long enough for a heavily loaded machine. */
const WAIT_MS = 1_800_000;
/** Typha's staleness threshold. It covers the 30 s before an idle watch is probed, plus a slow response. */
const STALE_SECS = "50";

/**
 * Cuts a Typha off from etcd and checks that its clients fail over to another replica.
 * ```
 *   etcd <--FaultProxy, which can drop all traffic-- Typha 0, 1, 2 <-- mTLS -- clients, all in this process
 * ```
 */
export const staleTypha: Scenario = {
  name: "stale-typha",
  summary: "A Typha that loses its datastore reports itself stale, and its clients fail over without losing data",
  needsKube: true,
  async run({ quick, seed, progress }) {
    // Creating the test network brings up the loopback device, which is down in a new network namespace.
    new LabNetwork();
    const clients = quick ? 15 : 300;
    const settings = { TYPHA_STALEAFTERSECS: STALE_SECS, TYPHA_SERVERPINGINTERVALSECS: "1" };
    const clock = systemClock({ keepAlive: true });
    const store = await EtcdSets.start();
    const fleet = new TyphaFleet({ store, clock, random: seededRandom(seed), settings });
    const sets = new SetModel(store);
    const allConverged = (): boolean => fleet.clients.every((client) => sets.matchesClient(client));
    try {
      await writeMany(KEYS, (i) => sets.set(`set-${i}`, i));
      for (const i of TYPHAS) await fleet.startTypha(i);
      await waitFor(() => TYPHAS.every((i) => fleet.health(i).ready), { timeoutMs: WAIT_MS });
      await fleet.addClients(clients, WAIT_MS);
      await waitFor(allConverged, { timeoutMs: WAIT_MS });

      fleet.link(0).partition();
      await sets.set("set-0", 1000);
      await sets.delete("set-1");
      await waitFor(() => !fleet.health(0).ready, { timeoutMs: WAIT_MS });
      const readinessText = fleet.health(0).text;
      if (!/felix-cache.*(stale|no response)/.test(readinessText))
        throw new Error(`Typha's readiness text does not report the stale cache:\n${readinessText}`);
      await waitFor(() => fleet.clients.every((client) => (fleet.serverOf(client) ?? 0) > 0), { timeoutMs: WAIT_MS });
      await waitFor(allConverged, { timeoutMs: WAIT_MS });
      progress("Typha 0 is stale, and its clients have moved to other replicas");

      for (const client of fleet.clients) client.resetUpdateCount();
      for (const i of [1, 2]) fleet.link(i).partition();
      await sets.set("set-2", 1001);
      await sets.delete("set-3");
      await waitFor(() => TYPHAS.every((i) => !fleet.health(i).ready), { timeoutMs: WAIT_MS });
      // Give every client time to try each stale replica.
      await new Promise((resolve) => setTimeout(resolve, quick ? 3000 : 20_000));
      const updates = fleet.clients.reduce((sum, client) => sum + client.updates, 0);
      if (updates > 0) throw new Error(`Clients received ${updates} updates from stale replicas`);
      progress("all replicas are stale, and no client received an update");

      for (const i of TYPHAS) fleet.link(i).restore();
      await waitFor(allConverged, { timeoutMs: WAIT_MS });
      await waitFor(() => TYPHAS.every((i) => fleet.health(i).ready), { timeoutMs: WAIT_MS });
      const wrongDeletes = fleet.clients.reduce((sum, client) => sum + client.wrongDeletes, 0);
      if (wrongDeletes > 0) throw new Error(`Clients deleted ${wrongDeletes} keys that still exist`);
      return { clients, keys: KEYS, wrongDeletes };
    } finally {
      await fleet.stop();
      await store.stop();
    }
  },
};
