import { type Rollout, type RolloutRequest, ROUTES } from "@bulrush/proto/admin";
import type { TyphaLink } from "../typha/typha-link.ts";
import type { StatusWriterOptions } from "./status-writer.ts";

interface Replica {
  readonly url: string;
  cursor?: string;
  /** "probing" while a request to a replica that is down is in flight. */
  state: "up" | "down" | "probing";
}

/** Time for a Typha replica to answer a rollout request, after which it counts as down. */
const TIMEOUT_MS = 3000;

/**
 * Returns a function that asks every ready replica on its sync port, which is a failsafe port. A replica that has failed
 * is not awaited until it responds again, so that it does not delay the status.
 */
export function typhaObserver(typha: TyphaLink, warn: (error: unknown) => void): StatusWriterOptions["observe"] {
  let replicas: Replica[] = [];
  /** The one replica that is asked for the Nodes. Every replica is asked while this is unknown. */
  let nodeSource: Replica | undefined;
  const ask = async (replica: Replica, request: RolloutRequest): Promise<Rollout | undefined> => {
    const rollout = await typha.request<Rollout>(replica.url, ROUTES.rollout.url, TIMEOUT_MS, request).catch(warn);
    replica.state = rollout === undefined ? "down" : "up";
    return rollout ?? undefined;
  };
  return async (policies) => {
    const urls = (await typha.urls().catch(warn)) ?? [];
    replicas = urls.map((url) => replicas.find((known) => known.url === url) ?? { url, state: "up" });
    if (!replicas.some((replica) => replica === nodeSource)) nodeSource = undefined;
    const results = await Promise.all(
      replicas.map(async (replica) => {
        if (replica.state === "down") {
          replica.state = "probing";
          void ask(replica, { policies: [], wantsNodes: false });
        }
        if (replica.state !== "up") return undefined;
        const wantsNodes = nodeSource === undefined || nodeSource === replica;
        const rollout = await ask(replica, { policies, cursor: replica.cursor, wantsNodes });
        if (rollout !== undefined) replica.cursor = rollout.cursor;
        return rollout;
      }),
    );
    nodeSource = replicas[results.findIndex((rollout) => rollout?.nodes)];
    return results;
  };
}
