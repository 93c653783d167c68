import type { SyncClient } from "@bulrush/sync-client";
import type { ClusterFixture } from "./cluster-fixture.ts";
import type { OperatorView } from "./operator-view.ts";

/**
 * Starts `excessClients` more clients than the Typhas have capacity for, and checks for at least `durationMs` that no
 * Typha exceeds its connection limit.
 *
 * @returns The number of clients that were rejected with `too-many-connections`.
 * @throws Error if a Typha exceeded `limit` or an agent is left without a connection.
 */
export async function fillFleet(
  fixture: ClusterFixture,
  view: OperatorView,
  options: { readonly limit: number; readonly excessClients: number; readonly durationMs: number },
): Promise<number> {
  const { limit, excessClients, durationMs } = options;
  const clients: SyncClient[] = [];
  const countStreams = async (): Promise<number> => {
    const counts = (await view.statuses()).map(({ connections }) => connections.streaming);
    const maxStreams = Math.max(...counts);
    if (maxStreams > limit) throw new Error(`A Typha had ${maxStreams} streams, above its limit of ${limit}`);
    return counts.reduce((sum, count) => sum + count, 0);
  };
  try {
    const spareCapacity = limit * fixture.typhas.length - (await countStreams());
    const rejected = new Set<number>();
    for (let i = 0; i < spareCapacity + excessClients; i++) clients.push(fixture.startClient(`extra-${i}`));
    const endMs = performance.now() + durationMs;
    let failure: Error | undefined;
    await fixture.until("every Typha is at its limit and the excess clients are rejected", async () => {
      const streams = await countStreams().catch((error: unknown) => {
        failure ??= error as Error;
        return 0;
      });
      for (const [i, client] of clients.entries())
        if (client.state().lastError?.message.includes("too-many-connections") === true) rejected.add(i);
      if (failure !== undefined) return undefined;
      if (streams !== limit * fixture.typhas.length) return `${streams} streams`;
      if (rejected.size < excessClients) return `only ${rejected.size} clients were rejected`;
      return performance.now() < endMs ? "the observation period has not ended" : undefined;
    });
    if (failure !== undefined) throw failure as Error;
    const connectedHosts = new Set((await view.connections()).values());
    const disconnected = fixture.agents.filter(({ node }) => !connectedHosts.has(node.name)).map(({ name }) => name);
    if (disconnected.length > 0) throw new Error(`Agents without a stream: ${disconnected.join(", ")}`);
    return rejected.size;
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
  }
}
