import type { DatastoreConfig } from "@bulrush/datastore";
import type { Auth, AuthDependencies } from "@bulrush/server-runtime";
import type { DaemonRuntime } from "@bulrush/runtime";
import type { ClusterState } from "./cluster-state.ts";
import type { ManagerConfig } from "./config/manager-table.ts";

/** The dependencies that the host process provides. The caller owns them. */
export interface ManagerDependencies extends AuthDependencies, DaemonRuntime {
  /** The process's environment, for the standard `OTEL_*` variables and the Kubernetes client. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Where expired policies are restored. The state is read from it only if no Typha is configured. */
  readonly datastore: DatastoreConfig;
}

/** The dependencies of every component of the manager. */
export interface Context extends ManagerDependencies {
  /** `StateDir` is never "auto". In tests, a port is -1 for any free port. */
  readonly config: ManagerConfig;
  readonly state: ClusterState;
  /** Authenticates agents and users, and sends requests to the API server. */
  readonly auth: Auth;
  /** Aborts when the manager begins to stop. */
  readonly signal: AbortSignal;
}
