import { type Clock, messageOf, withTimeout } from "@bulrush/base";
import { type Rollout, type RolloutRequest, ROUTES } from "@bulrush/proto/admin";
import { formatServerAddress, type ServerSource, type TLSMaterial, tlsOptions } from "@bulrush/sync-client";
import { adminClient } from "../fleet/admin-http.ts";
import type { StatusWriterOptions } from "./status-writer.ts";

interface ObserverOptions {
  readonly servers: ServerSource;
  readonly tls: (() => Promise<TLSMaterial>) | undefined;
  readonly token: () => Promise<string>;
  readonly clock: Clock;
  readonly warn: (error: unknown) => void;
}

interface Replica {
  readonly url: string;
  cursor?: string;
  /** "probing" while a request to a replica that is down is in flight. */
  state: "up" | "down" | "probing";
}

const TIMEOUT_MS = 3000;

/**
 * Returns a function that asks every ready replica on its sync port, which is a failsafe port. A replica that has failed
 * is not awaited until it responds again, so that it does not delay the status.
 */
export function typhaObserver({ servers, tls, token, clock, warn }: ObserverOptions): StatusWriterOptions["observe"] {
  let replicas: Replica[] = [];
  /** The one replica that is asked for the Nodes. Every replica is asked while this is unknown. */
  let nodeSource: Replica | undefined;
  const ask = async (replica: Replica, request: RolloutRequest): Promise<Rollout | undefined> => {
    const { url } = replica;
    const rollout = await withTimeout(clock, TIMEOUT_MS, async (signal) => {
      // The kubelet replaces the files, so they are read for each request.
      const [material, bearer] = await Promise.all([tls?.(), token()]);
      const headers = { authorization: `Bearer ${bearer}` };
      const options = { agent: false, signal, headers, ...(material && tlsOptions(material)) };
      return adminClient({ url, baseUrl: url, options, getToken: token }).post<Rollout>(ROUTES.rollout.url, request);
    }).catch((error: unknown) => warn(`Cannot query Typha at ${url}: ${messageOf(error)}`));
    replica.state = rollout === undefined ? "down" : "up";
    return rollout ?? undefined;
  };
  return async (policies) => {
    const addresses = (await servers.list().catch(warn)) ?? [];
    const urls = addresses.map((address) => `${tls ? "https" : "http"}://${formatServerAddress(address)}`);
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
