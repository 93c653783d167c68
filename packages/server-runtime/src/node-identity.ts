import * as v from "valibot";
import { messageOf } from "@bulrush/base";
import type { TokenReviewer } from "./token-reviewer.ts";
import { bearerToken, type TokenVerifier } from "./token-verifier.ts";

/** The node that a client has proved to run on, or the reason to reject the client. */
export interface NodeIdentity {
  readonly node?: string | undefined;
  /** True if the client has proved to be the manager instead. */
  readonly isManager?: boolean | undefined;
  readonly refusal?: string | undefined;
  /** True if the token could not be checked, so that the client should try again soon. */
  readonly isTransient?: boolean | undefined;
}

/** The tokens that a server accepts from agents. */
interface AgentTokens {
  /** The agents' ServiceAccount, as `system:serviceaccount:NAMESPACE:NAME`. */
  readonly user: string;
  /** The manager's ServiceAccount in the same form, if it is a client of this server. */
  readonly manager?: string | undefined;
  /** Each server has its own, so that it cannot present an agent's token to another server or to the API server. */
  readonly audience: string;
  /** The agent's setting that names the token file. */
  readonly setting: string;
}

/** The owner of a valid token. */
interface TokenOwner {
  readonly username: string | undefined;
  /** The node that the token is bound to, directly or through its pod. */
  readonly node: string | undefined;
}

interface Authenticators {
  readonly verifier: TokenVerifier;
  readonly reviewer: TokenReviewer;
}

const NODE_CLAIM = v.object({ "kubernetes.io": v.object({ node: v.object({ name: v.string() }) }) });
/** The key under which a TokenReview returns the same claim. */
const NODE_EXTRA = "authentication.kubernetes.io/node-name";

/**
 * Returns the node named in the token of the client at `address`. The token must belong to `user`, the agents'
 * ServiceAccount, because any tenant can get a token of its own for any node and audience. Never rejects.
 */
export async function identifyNode(
  authenticators: Authenticators,
  { user, manager, audience, setting }: AgentTokens,
  authorization: string | undefined,
  address: string,
): Promise<NodeIdentity> {
  const token = bearerToken(authorization);
  if (token === undefined)
    return { refusal: `A ServiceAccount token with audience ${audience} is required; set ${setting}` };
  const owner = await findOwner(authenticators, token, audience, address);
  if ("refusal" in owner) return owner;
  const { username, node } = owner;
  if (manager !== undefined && username === manager) return { isManager: true };
  if (username !== user) return { refusal: `The token belongs to ${username}, not to ${user}` };
  if (node === undefined) return { refusal: "The token names no node; it must be bound to a Pod or Node" };
  return { node };
}

/**
 * The local check comes first, because it works while the API server is down. But it needs published keys and a
 * correct clock, so only the API server can refuse a token.
 */
async function findOwner(
  { verifier, reviewer }: Authenticators,
  token: string,
  audience: string,
  address: string,
): Promise<TokenOwner | { readonly refusal: string; readonly isTransient: boolean }> {
  try {
    const claims = await verifier.verify(token, audience);
    return { username: claims.sub, node: v.is(NODE_CLAIM, claims) ? claims["kubernetes.io"].node.name : undefined };
  } catch (error) {
    const decision = await reviewer.review(token, audience, address);
    if ("user" in decision) return { username: decision.user.username, node: decision.user.extra?.[NODE_EXTRA]?.[0] };
    const refusal = `${safeMessageOf(decision.error)}. The local check failed too: ${safeMessageOf(error)}`;
    return { refusal, isTransient: decision.status !== 401 };
  }
}

/** An error can quote the untrusted token header, and must fit in the `reject` message. */
function safeMessageOf(error: unknown): string {
  return messageOf(error)
    .slice(0, 300)
    .replace(/[^ -~]/g, "?");
}
