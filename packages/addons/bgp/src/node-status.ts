import { hasCode, messageOf } from "@bulrush/base";
import { detectApiGroup } from "@bulrush/datastore/api-group";
import type { CalicoGroupVersion } from "@bulrush/datastore";
import { collectionPath } from "@bulrush/kube";
import { CALICO_CRD_V1, type Update } from "@bulrush/model";
import type { Bird } from "./bird/bird.ts";
import { type BirdRoute, isEstablished } from "./bird/replies.ts";
import type { Context } from "./context.ts";
import type { RouterState } from "./router.ts";

/** Limits each list of peers or routes. Every Typha replica reads every report. */
const MAX_ENTRIES = 250;
const RETRY_MS = 10_000;
/** BIRD's session states that Calico's schema lacks. */
const CALICO_STATES: Readonly<Record<string, string>> = { Passive: "Active", Down: "Idle" };

interface Request {
  readonly metadata: { readonly name: string; readonly uid?: string };
  readonly spec: { readonly node: string; readonly classes?: readonly string[]; readonly updatePeriodSeconds?: number };
}

interface Progress {
  readonly dueAtMs: number;
  /** The last status written, as JSON. */
  readonly written?: string;
  readonly problem?: string;
}

/** Answers this node's CalicoNodeStatus requests: when the spec changes, and then once per period if the status has. */
export class NodeStatusWriter {
  readonly #context: Context;
  readonly #bird: Bird;
  #group: CalicoGroupVersion | undefined;
  #progress = new Map<string, Progress>();

  constructor(context: Context, bird: Bird) {
    this.#context = context;
    this.#bird = bird;
  }

  problems(): string[] {
    return [...this.#progress.values()].flatMap(({ problem }) => problem ?? []);
  }

  /** Writes the reports that are due. `kvs` is the `node-status` stream. Never rejects; calls must not overlap. */
  async update(kvs: readonly Update[], state: RouterState | undefined): Promise<void> {
    const { clock, node } = this.#context;
    const next = new Map<string, Progress>();
    for (const { key, value } of kvs) {
      const request = value as Request;
      if (key.type !== "Resource" || key.kind !== "CalicoNodeStatus" || request.spec.node !== node) continue;
      const id = JSON.stringify([key.name, request.metadata.uid, request.spec]);
      const last = this.#progress.get(id) ?? { dueAtMs: -Infinity };
      next.set(id, last.dueAtMs > clock.monotonicMs() ? last : await this.#answer(request, last, state));
    }
    this.#progress = next;
  }

  async #answer({ metadata, spec }: Request, last: Progress, state: RouterState | undefined): Promise<Progress> {
    const { clock } = this.#context;
    const { classes = [], updatePeriodSeconds = 0 } = spec;
    try {
      const daemon = state === undefined ? { state: "NotReady" } : { state: "Ready", ...state.daemon };
      const bgp = classes.includes("BGP") && state && { ...peersOf(state, 4), ...peersOf(state, 6) };
      const routes = classes.includes("Routes") && state && (await this.#routes(state));
      const truncated = truncateLists({ ...bgp, ...routes });
      const status = {
        ...(classes.includes("Agent") && { agent: { birdV4: daemon, birdV6: daemon } }),
        ...(bgp && { bgp }),
        ...(routes && { routes }),
        ...(truncated.length > 0 && { truncated }),
      };
      const written = JSON.stringify(status);
      const lastUpdated = new Date(clock.nowMs()).toISOString().replace(/\.\d+/, "");
      if (written !== last.written) await this.#write(metadata.name, { lastUpdated, ...status });
      // A request with a long period, or none, must not keep the answer from a moment when BIRD was restarting.
      const limitMs = state?.isRecovering === false ? Infinity : RETRY_MS;
      return { written, dueAtMs: clock.monotonicMs() + Math.min(updatePeriodSeconds * 1000 || Infinity, limitMs) };
    } catch (error) {
      const problem = `Cannot update CalicoNodeStatus ${metadata.name}: ${messageOf(error)}`;
      return { problem, dueAtMs: clock.monotonicMs() + RETRY_MS };
    }
  }

  async #routes(state: RouterState): Promise<object> {
    const read = async (family: 4 | 6) =>
      (await this.#bird.routes(family, MAX_ENTRIES + 1)).map((route) => routeOf(route, state));
    return { routesV4: await read(4), routesV6: await read(6) };
  }

  async #write(name: string, status: object): Promise<void> {
    const { kube, apiGroup, signal } = this.#context;
    const transport = await kube();
    const body = JSON.stringify([{ op: "add", path: "/status", value: status }]);
    const request = { op: "Patch", method: "PATCH", headers: { "content-type": "application/json-patch+json" }, body };
    this.#group = apiGroup ?? (await detectApiGroup(transport, { previous: this.#group, signal })).group;
    const path = `${collectionPath({ apiVersion: this.#group ?? CALICO_CRD_V1, plural: "caliconodestatuses" })}/${name}`;
    try {
      await transport.fetch({ ...request, path: `${path}/status`, signal, timeoutMs: RETRY_MS });
    } catch (error) {
      if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
      // Calico's own CRD in the legacy group has no status subresource.
      await transport.fetch({ ...request, path, signal, timeoutMs: RETRY_MS });
    }
  }
}

/** Shortens the lists among `fields` in place, and returns the names of those that lost entries. */
function truncateLists(fields: object): string[] {
  const names: string[] = [];
  for (const [name, list] of Object.entries(fields)) {
    if (!Array.isArray(list) || list.length <= MAX_ENTRIES) continue;
    list.length = MAX_ENTRIES;
    names.push(name);
  }
  return names;
}

/** The counts are complete. The list has the sessions that are down first, so that truncation keeps them. */
function peersOf({ sessions }: RouterState, family: 4 | 6): object {
  const peers = sessions.filter(({ address }) => address.includes(":") === (family === 6));
  const { up = [], down = [] } = Object.groupBy(peers, (peer) => (isEstablished(peer) ? "up" : "down"));
  return {
    [`numberEstablishedV${family}`]: up.length,
    [`numberNotEstablishedV${family}`]: down.length,
    [`peersV${family}`]: [...down, ...up].map(({ address, type, state, since }) => ({
      peerIP: address,
      type,
      state: CALICO_STATES[state] ?? state,
      since,
    })),
  };
}

function routeOf({ destination, gateway = "N/A", device, isBest, protocol }: BirdRoute, state: RouterState): object {
  const session = state.sessions.find(({ name }) => name === protocol);
  const learnedFrom = session
    ? { sourceType: session.type && (session.type === "NodeMesh" ? "NodeMesh" : "BGPPeer"), peerIP: session.address }
    : { sourceType: state.protocols.get(protocol) };
  return { type: isBest ? "FIB" : "RIB", destination, gateway, interface: device, learnedFrom };
}
