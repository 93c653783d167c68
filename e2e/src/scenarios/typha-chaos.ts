import { seededRandom, systemClock } from "@bulrush/base";
import { testRandom, waitFor } from "@bulrush/testkit";
import { MISBEHAVIORS } from "../harness/fleet/bad-peer.ts";
import { MemoryStore } from "../harness/fleet/memory-store.ts";
import { SetModel } from "../harness/fleet/set-model.ts";
import { TyphaFleet } from "../harness/fleet/typha-fleet.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import type { Scenario } from "./scenario.ts";

const TYPHAS = [0, 1, 2] as const;
/** Timeout for each wait, long enough for a heavily loaded machine. */
const WAIT_MS = 1_800_000;
const MAX_HEAP_GROWTH = 512 * 1024 * 1024;

export const typhaChaos: Scenario = {
  name: "typha-chaos",
  summary: "Clients converge while in-process Typhas are killed, drained, partitioned and sent bad input at random",
  async run({ quick, seed, steps = quick ? 12 : 300, progress }) {
    // Creating the test network brings up the loopback device, which is down in a new network namespace.
    new LabNetwork();
    const clients = quick ? 15 : 300;
    const random = seededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
    const settings = { TYPHA_STALEAFTERSECS: "6", TYPHA_SERVERPINGINTERVALSECS: "1", TYPHA_SERVERPONGTIMEOUTSECS: "5" };
    const clock = systemClock({ keepAlive: true });
    const store = new MemoryStore();
    const fleet = new TyphaFleet({ store, clock, random: testRandom, settings });
    const heartbeat = setInterval(() => store.sendBookmarks(), 500);
    const sets = new SetModel(store);
    let version = 0;
    let nextId = 0;
    // The test never reuses a network set's name, so a client must never see a deletion of a set that still exists.
    const live: string[] = [];
    const add = (): void => {
      const name = `set-${nextId++}`;
      live.push(name);
      sets.set(name, ++version);
    };
    const counts: Record<string, number> = {};
    const partitioned = new Set<number>();
    const restarts = new Map<number, Promise<void>>();
    const restart = (mode: "drain" | "kill"): void => {
      const i = pick(TYPHAS);
      if (restarts.has(i) || restarts.size === TYPHAS.length - 1) return;
      const done = fleet
        .stopTypha(i, mode)
        .then(() => fleet.startTypha(i))
        .finally(() => restarts.delete(i));
      restarts.set(i, done);
      partitioned.delete(i);
    };
    const actions: Readonly<Record<string, () => void>> = {
      add: () => add(),
      change: () => sets.set(pick(live), ++version),
      remove: () => sets.delete(live.splice(Math.floor(random() * live.length), 1)[0] ?? ""),
      kill: () => restart("kill"),
      drain: () => restart("drain"),
      cut: () => {
        const i = pick(TYPHAS);
        if (restarts.has(i)) return;
        fleet.link(i).partition();
        partitioned.add(i);
      },
      restore: () => {
        for (const i of partitioned) if (!restarts.has(i)) fleet.link(i).restore();
        partitioned.clear();
      },
      blackHole: () => fleet.blackHole(pick(TYPHAS)),
      badPeer: () => fleet.addBadPeer(pick(TYPHAS), pick(MISBEHAVIORS)),
    };
    try {
      for (let i = 0; i < 500; i++) add();
      for (const i of TYPHAS) await fleet.startTypha(i);
      await fleet.addClients(clients, WAIT_MS);
      await waitFor(() => fleet.clients.every((client) => sets.matchesClient(client)), { timeoutMs: WAIT_MS });
      const startBytes = process.memoryUsage().heapUsed;
      for (let step = 0; step < steps; step++) {
        // Change the datastore in every step, so that each fault overlaps with updates.
        for (let i = 0; i < 5; i++) actions[pick(["add", "change", "change", "remove"])]?.();
        const action = pick(["kill", "drain", "cut", "restore", "blackHole", "badPeer", "badPeer"]);
        counts[action] = (counts[action] ?? 0) + 1;
        actions[action]?.();
        await new Promise((resolve) => setTimeout(resolve, 200 + random() * 1000));
        if (step % 20 === 19) progress(`${step + 1} of ${steps} steps`);
      }
      progress("ending all faults and waiting for clients to converge");
      await Promise.all(restarts.values());
      actions["restore"]?.();
      await waitFor(() => fleet.clients.every((client) => client.isInSync && sets.matchesClient(client)), {
        timeoutMs: WAIT_MS,
      });
      const wrongDeletes = fleet.clients.reduce((sum, client) => sum + client.wrongDeletes, 0);
      if (wrongDeletes > 0) throw new Error(`Clients deleted ${wrongDeletes} keys that still exist`);
      const growth = process.memoryUsage().heapUsed - startBytes;
      if (growth > MAX_HEAP_GROWTH) throw new Error(`The heap grew by ${growth} bytes`);
      return { clients, steps, keys: live.length, wrongDeletes, heapGrowth: growth, ...counts };
    } finally {
      clearInterval(heartbeat);
      await fleet.stop();
    }
  },
};
