import { createHmac, timingSafeEqual } from "node:crypto";
import { type AgedLookup, FLOW_LIMITS } from "@bulrush/proto";
import {
  type FlowName,
  type FlowPeer,
  localEnd,
  peerKey,
  type RecordedFlow,
  withoutSignatures,
} from "@bulrush/proto/flows";
import type { Pipeline } from "../pipeline/pipeline.ts";

/** Keeps every sum finite, so that one node cannot invalidate its replica's answer. */
const MAX_COUNT = 2 ** 40;

/** The node at the other end of a connection. */
export interface Reporter {
  readonly node: string;
  /** False without node identity. A client can then claim any node, and there is nothing to verify. */
  readonly isAuthenticated: boolean;
}

/**
 * Names addresses for nodes, and checks those names when they come back in flows. A node's own pods get a signature,
 * which proves to any replica that the node ran the workload, long after the pod is gone.
 */
export class FlowNames {
  readonly #felix: Pick<Pipeline, "addresses" | "mayMissPods">;
  readonly #secret: () => Buffer | undefined;

  /** @param secret Returns a secret that all replicas have and no agent has, if there is one. */
  constructor(felix: Pick<Pipeline, "addresses" | "mayMissPods">, secret: () => Buffer | undefined) {
    this.#felix = felix;
    this.#secret = secret;
  }

  /** Returns the `names` of a reply. The ages of the lookups count back from the Unix time `receivedMs`. */
  lookUp(lookups: readonly AgedLookup[], reporter: Reporter, receivedMs: number): string[] {
    if (this.#felix.mayMissPods) return [];
    const names: string[] = [];
    let bytes = 0;
    for (const { fromAgeMs, toAgeMs, ...lookup } of lookups) {
      const period = { fromMs: receivedMs - fromAgeMs, toMs: receivedMs - toAgeMs };
      const name = this.#felix.addresses.lookUp({ ...lookup, ...period }, reporter.node);
      const text = name === undefined ? "" : JSON.stringify(this.#nameFor(reporter, name));
      const unknown: FlowName = { peer: { kind: "unknown", name: lookup.address, address: lookup.address } };
      names.push(text.length > FLOW_LIMITS.line ? JSON.stringify(unknown) : text);
      bytes += text.length;
      if (bytes > FLOW_LIMITS.line) break;
    }
    return names;
  }

  /** Returns a flow as `reporter` may report it: in its own name, not from the future, and marked if unverified. */
  check(reported: RecordedFlow, { node, isAuthenticated }: Reporter, nowMs: number): RecordedFlow {
    const { unverified: _, ...flow } = reported;
    return {
      ...withoutSignatures(flow),
      count: Math.min(flow.count, MAX_COUNT),
      answered: Math.min(flow.answered, MAX_COUNT),
      firstMs: Math.min(flow.firstMs, Math.floor(nowMs)),
      lastMs: Math.min(flow.lastMs, Math.floor(nowMs)),
      node,
      ...(isAuthenticated && !this.#ranOn(node, localEnd(flow)) && { unverified: true }),
    };
  }

  #nameFor({ node, isAuthenticated }: Reporter, name: FlowName): FlowName {
    if (name.peer?.kind !== "workload" || !isAuthenticated) return name;
    // An agent's Kubernetes permissions let it read any pod whose name it knows.
    const { pod: _, ...nameless } = name.peer;
    if (name.peer.node !== node) return { peer: nameless };
    const signature = this.#sign(node, name.peer);
    return signature === undefined ? name : { peer: { ...name.peer, signature } };
  }

  #ranOn(node: string, peer: FlowPeer): boolean {
    if (peer.kind !== "workload") return peer.namespace === undefined && (peer.kind !== "node" || peer.name === node);
    const [expected, given] = [Buffer.from(this.#sign(node, peer) ?? ""), Buffer.from(peer.signature ?? "")];
    if (given.length > 0 && given.length === expected.length && timingSafeEqual(given, expected)) return true;
    const pod = this.#felix.addresses.podAt(peer.address);
    return pod?.node === node && pod.namespace === peer.namespace && peerKey(pod) === peerKey(peer);
  }

  #sign(node: string, peer: FlowPeer): string | undefined {
    const secret = this.#secret();
    const claim = JSON.stringify(["bulrush flow peer", node, peer.namespace, peerKey(peer)]);
    return secret && createHmac("sha256", secret).update(claim).digest("base64url").slice(0, 22);
  }
}
