import * as v from "valibot";
import { messageOf } from "@bulrush/base";
import { bearerToken, type TokenVerifier } from "./token-verifier.ts";

/** The node that a client has proved to run on, or the reason to reject the client. */
export interface NodeIdentity {
  readonly node?: string | undefined;
  /** True if the client has proved to be the manager instead. */
  readonly isManager?: boolean | undefined;
  readonly refusal?: string | undefined;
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

const NODE_CLAIM = v.object({ "kubernetes.io": v.object({ node: v.object({ name: v.string() }) }) });

/**
 * Returns the node named in a client's token. The token must belong to `user`, the agents' ServiceAccount, because
 * any tenant can get a token of its own for any node and audience. Never rejects.
 */
export async function identifyNode(
  verifier: TokenVerifier,
  { user, manager, audience, setting }: AgentTokens,
  authorization: string | undefined,
): Promise<NodeIdentity> {
  const token = bearerToken(authorization);
  if (token === undefined)
    return { refusal: `A ServiceAccount token with audience ${audience} is required; set ${setting}` };
  try {
    const claims = await verifier.verify(token, audience);
    if (manager !== undefined && claims.sub === manager) return { isManager: true };
    if (claims.sub !== user) return { refusal: `The token belongs to ${claims.sub}, not to ${user}` };
    if (!v.is(NODE_CLAIM, claims)) return { refusal: "The token names no node; it must be bound to a Pod or Node" };
    return { node: claims["kubernetes.io"].node.name };
  } catch (error) {
    return { refusal: `Failed to verify the token: ${safeMessageOf(error)}` };
  }
}

/** An error can quote the untrusted token header, and must fit in the `reject` message. */
function safeMessageOf(error: unknown): string {
  return messageOf(error)
    .slice(0, 300)
    .replace(/[^ -~]/g, "?");
}
