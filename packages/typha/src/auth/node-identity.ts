import * as v from "valibot";
import { messageOf } from "@bulrush/base";
import type { Transport } from "../server/transport.ts";
import { bearerToken, type KubeFetch, type TokenVerifier } from "./token-verifier.ts";

/** The node that a sync client has proved to run on, or the reason to reject the client. */
export interface NodeIdentity extends Pick<Transport, "node" | "checkOlderAgent"> {
  readonly refusal?: string | undefined;
}

/**
 * Audience of the tokens that agents present to Typha. The API server refuses tokens with this audience, so Typha
 * cannot use them to impersonate an agent.
 */
const AUDIENCE = "bulrush-typha";
const NODE_CLAIM = v.object({ "kubernetes.io": v.object({ node: v.object({ name: v.string() }) }) });
const POD_CLAIM = v.object({ namespace: v.string(), pod: v.object({ name: v.string(), uid: v.string() }) });
/** Marks the pods of agents that have scopes. It is in the spec, because a kubelet can change a pod's annotations. */
const SCOPED_VARIABLE = "BULRUSH_SCOPED_AGENT";
const POD_TIMEOUT_MS = 5000;

interface Pod {
  readonly metadata: { readonly uid: string };
  readonly spec: { readonly containers: readonly { readonly env?: readonly { name: string; value?: string }[] }[] };
}

/**
 * Returns the node named in a client's token. The token must belong to `user`, the agents' ServiceAccount, because
 * any tenant can get a token of its own for any node and audience. Never rejects.
 */
export async function identifyNode(
  verifier: TokenVerifier,
  fetch: KubeFetch,
  user: string,
  authorization: string | undefined,
): Promise<NodeIdentity> {
  const token = bearerToken(authorization);
  if (token === undefined)
    return { refusal: `A ServiceAccount token with audience ${AUDIENCE} is required; set TyphaTokenFile` };
  try {
    const claims = await verifier.verify(token, AUDIENCE);
    if (claims.sub !== user) return { refusal: `The token belongs to ${claims.sub}, not to ${user}` };
    if (!v.is(NODE_CLAIM, claims)) return { refusal: "The token names no node; it must be bound to a Pod or Node" };
    const claim = claims["kubernetes.io"];
    return { node: claim.node.name, checkOlderAgent: () => checkOlderAgent(fetch, claim) };
  } catch (error) {
    return { refusal: `Failed to verify the token: ${safeMessageOf(error)}` };
  }
}

async function checkOlderAgent(fetch: KubeFetch, claim: unknown): Promise<string | undefined> {
  if (!v.is(POD_CLAIM, claim)) return "its token is not bound to a pod";
  const path = `/api/v1/namespaces/${claim.namespace}/pods/${claim.pod.name}`;
  try {
    // The sync server limits the rate for each node.
    const pod = (await fetch({ op: `Get ${path}`, path, timeoutMs: POD_TIMEOUT_MS, skipRateLimit: true })) as Pod;
    if (pod.metadata.uid !== claim.pod.uid) return "its pod has been replaced";
    const variables = pod.spec.containers.flatMap(({ env = [] }) => env);
    const isScoped = variables.some(({ name, value }) => name === SCOPED_VARIABLE && value !== "false");
    return isScoped ? `its pod sets ${SCOPED_VARIABLE}` : undefined;
  } catch (error) {
    return `cannot read its pod: ${safeMessageOf(error)}`;
  }
}

/** An error can quote the untrusted token header, and must fit in the `reject` message. */
function safeMessageOf(error: unknown): string {
  return messageOf(error)
    .slice(0, 300)
    .replace(/[^ -~]/g, "?");
}
