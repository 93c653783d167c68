import type { Clock } from "@bulrush/base";
import type { KubeTransport } from "@bulrush/kube";
import { AccessReviewer, AdminAuthorizer, identifyNode, type KubeFetch, TokenVerifier } from "@bulrush/server";
import type { TyphaConfig } from "../config/typha-table.ts";

export interface AuthDependencies {
  readonly clock: Clock;
  /** Connects to the API server that issues tokens. Typha closes the transport. If absent, no token is accepted. */
  readonly openKubernetes?: () => Promise<KubeTransport>;
  /** Whether `AdminAuthentication: auto` requires a token. */
  readonly isInCluster?: boolean;
}

/** Creates the authenticators for Typha's sync port and admin API. Each is undefined if the settings disable it. */
export function createAuth(config: TyphaConfig, { clock, openKubernetes, isInCluster }: AuthDependencies) {
  const { AdminAuthentication: mode, AgentServiceAccount: account, K8sNamespace: namespace } = config;
  let transport: KubeTransport | undefined;
  const fetch: KubeFetch = async (request) => {
    // Concurrent initial requests may each create a Kubernetes API transport. Only the first is kept. The others never
    // connect, so they need no cleanup.
    const opened = transport ?? (await openKubernetes?.());
    if (opened === undefined) throw new Error("No Kubernetes API is configured");
    return (transport ??= opened).fetch(request);
  };
  const verifier = new TokenVerifier(fetch, clock);
  const reviewer = new AccessReviewer(fetch, clock);
  const user = `system:serviceaccount:${namespace}:${account}`;
  const agents = { user, audience: "bulrush-typha", setting: "TyphaTokenFile" };
  const protectsAdmin = mode === "kubernetes" || (mode === "auto" && isInCluster === true);
  return {
    /** Sends a request to the API server, over the transport that `close` closes. */
    fetch: fetch as KubeFetch,
    identifyNode: account === "" ? undefined : (header: string | undefined) => identifyNode(verifier, agents, header),
    reviewer,
    authorizer: protectsAdmin ? new AdminAuthorizer({ fetch, verifier, reviewer, clock, namespace }) : undefined,
    start(stopping: AbortSignal): void {
      if (account !== "") void verifier.run(stopping);
    },
    close: () => transport?.close(),
  };
}
