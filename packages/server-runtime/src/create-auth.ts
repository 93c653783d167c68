import type { Clock } from "@bulrush/base";
import type { KubeFetch, KubeTransport } from "@bulrush/kube";
import { AccessReviewer } from "./access-reviewer.ts";
import { AdminAuthorizer } from "./admin-authorizer.ts";
import { type LocalUserCheck, localUserCheck } from "./local-users.ts";
import { identifyNode, type NodeIdentity } from "./node-identity.ts";
import { TokenReviewer } from "./token-reviewer.ts";
import { TokenVerifier } from "./token-verifier.ts";

const AGENT_REVIEWS = {
  // Concurrent TokenReviews for agents. They have slots of their own, so that the admin API cannot take them.
  maxReviews: 32,
  // Every upload has a token, so an agent's accepted token is cached for as long as a kubelet caches its reviews.
  cacheMs: 120_000,
};

interface AuthSettings {
  readonly AdminAuthentication: string;
  readonly AgentServiceAccount: string;
  readonly ManagerServiceAccount?: string;
  readonly K8sNamespace: string;
}

export interface Auth {
  /** Returns the transport that `close` closes. Rejects if the Kubernetes API is not configured. */
  readonly connect: () => Promise<KubeTransport>;
  /** Sends a request to the API server, over the transport that `close` closes. */
  readonly fetch: KubeFetch;
  /** Authenticates an agent by its Authorization header. `address` is its IP address. */
  readonly identifyNode: ((header: string | undefined, address: string) => Promise<NodeIdentity>) | undefined;
  readonly reviewer: AccessReviewer;
  readonly authorizer: AdminAuthorizer | undefined;
  /** For loopback ports that need neither a token nor a certificate. */
  readonly checkLocalUser: LocalUserCheck | undefined;
  readonly start: (stopping: AbortSignal) => void;
  readonly close: () => void;
}

export interface AuthDependencies {
  readonly clock: Clock;
  /** Connects to the API server that issues tokens. The server closes the transport. If absent, no token is accepted. */
  readonly openKubernetes?: () => Promise<KubeTransport>;
  /** Whether `AdminAuthentication: auto` requires a token. */
  readonly isInCluster?: boolean;
}

/**
 * Creates a server's authenticators for agents and for its API. Each is undefined if the settings disable it.
 * `tokens` has the audience of the agents' tokens, and the agents' setting that names the token file.
 */
export function createAuth(
  config: AuthSettings,
  tokens: { readonly audience: string; readonly setting: string },
  { clock, openKubernetes, isInCluster }: AuthDependencies,
): Auth {
  const { AdminAuthentication: mode, AgentServiceAccount: account, K8sNamespace: namespace } = config;
  let transport: KubeTransport | undefined;
  const connect = async (): Promise<KubeTransport> => {
    // Concurrent initial requests may each create a Kubernetes API transport. Only the first is kept. The others never
    // connect, so they need no cleanup.
    const opened = transport ?? (await openKubernetes?.());
    if (opened === undefined) throw new Error("No Kubernetes API is configured");
    transport ??= opened;
    return transport;
  };
  const fetch: KubeFetch = async (request) => (transport ?? (await connect())).fetch(request);
  const verifier = new TokenVerifier(fetch, clock);
  const reviewer = new AccessReviewer(fetch, clock);
  const authenticators = { verifier, reviewer: new TokenReviewer({ fetch, clock, ...AGENT_REVIEWS }) };
  const userOf = (name: string): string => `system:serviceaccount:${namespace}:${name}`;
  const manager = config.ManagerServiceAccount ? userOf(config.ManagerServiceAccount) : undefined;
  const agents = { user: userOf(account), manager, ...tokens };
  const protectsAdmin = mode === "kubernetes" || (mode === "auto" && isInCluster === true);
  return {
    connect,
    fetch,
    identifyNode:
      account === "" ? undefined : (header, address) => identifyNode(authenticators, agents, header, address),
    reviewer,
    authorizer: protectsAdmin ? new AdminAuthorizer({ fetch, verifier, reviewer, clock, namespace }) : undefined,
    checkLocalUser: mode === "none" ? undefined : localUserCheck(),
    start(stopping: AbortSignal): void {
      if (account !== "") void verifier.run(stopping);
    },
    close: () => transport?.close(),
  };
}
