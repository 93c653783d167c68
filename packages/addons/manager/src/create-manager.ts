import { createAuth, stateDirectory } from "@bulrush/server-runtime";
import type { HttpServerHandle } from "@bulrush/runtime";
import { serveAdvice } from "./advice/serve-advice.ts";
import { StoredIndex } from "./advice/stored-index.ts";
import { trackRecordNode } from "./anchor/track-record-node.ts";
import { flowRoutes } from "./api/flow-routes.ts";
import { isolationRoute, serveApi } from "./api/serve-api.ts";
import { addTenantRoutes } from "./api/tenant-routes.ts";
import { ClusterStore } from "./cluster-state.ts";
import { usesTypha } from "./config/load-manager-config.ts";
import type { ManagerConfig } from "./config/manager-table.ts";
import type { Context, ManagerDependencies } from "./context.ts";
import { runAsLeader } from "./leader/run-as-leader.ts";
import { TaskHealth } from "./leader/task-health.ts";
import { writeStatus } from "./policy-status/write-status.ts";
import { createRecord } from "./record/create-record.ts";
import { createRestorer } from "./rollback/restorer.ts";
import { followDatastore, followTypha } from "./state-source.ts";
import { trackStatus } from "./status.ts";
import { linkToTypha } from "./typha/typha-link.ts";
import { serveUploads } from "./upload/serve-uploads.ts";

interface Manager {
  readonly state: ClusterStore;
  readonly record: ReturnType<typeof createRecord>;
  /** Resolves with the address of the API, or is undefined if that is disabled. */
  readonly apiListening: HttpServerHandle["listening"] | undefined;
  readonly uploadsListening: HttpServerHandle["listening"];
  /** Stops all components. Call once. */
  stop(): Promise<void>;
}

/**
 * Creates, connects and starts the components. The caller handles signals and loads the settings.
 *
 * ```
 *  Typha, or the datastore --> state source --> ClusterStore --+--> record <-- uploads <-- agents
 *    ^                                                         |      |
 *    +-- TyphaLink <-- fleet views -- API, console <-----------+------+--> advice webhook
 *            ^
 *            +-- policy status, and the other leader tasks --> API server
 * ```
 */
export function createManager(settings: ManagerConfig, deps: ManagerDependencies): Manager {
  const config = { ...settings, StateDir: stateDirectory(deps.env, settings.StateDir, "bulrush-manager") };
  const stopping = new AbortController();
  const state = new ClusterStore();
  const auth = createAuth(config, { audience: "bulrush-manager", setting: "ManagerTokenFile" }, deps);
  const context: Context = { ...deps, config, state, auth, signal: stopping.signal };
  auth.start(stopping.signal);

  const typha = usesTypha(config) ? linkToTypha(context) : undefined;

  const index = new StoredIndex(state);
  const record = createRecord(context, index);
  const sources = { typha, addFlows: flowRoutes(auth, record, deps.clock), addIsolation: isolationRoute(context) };
  const uploads = serveUploads(context, record, (app) => addTenantRoutes(app, context, sources));
  const election = new TaskHealth(deps.clock);
  const statusWrites = new TaskHealth(deps.clock);
  const restores = new TaskHealth(deps.clock);
  const status = trackStatus(context, state, {
    election,
    statusWrites,
    restores,
    lastError: () => source.lastError(),
    problems: () => record.problems(),
    losses: trackRecordNode(context),
  });
  const api = serveApi(context, { ...sources, state, status });
  const advice = serveAdvice(context, auth.reviewer, record, index);

  const restore = config.RestoreExpired ? createRestorer(context, restores) : undefined;
  // Only the status needs a Lease. Without one, as on etcd or a directory, every replica restores, which is safe.
  const leadership =
    typha && config.PolicyStatus !== "off"
      ? runAsLeader(context, election, (term) =>
          Promise.all([writeStatus(context, typha, term, statusWrites), restore?.(term.signal)]),
        )
      : restore?.(stopping.signal);

  // Components subscribe to the state above this line, before it starts to load.
  const source = typha ? followTypha(context, typha, state) : followDatastore(context, state);

  return {
    state,
    record,
    apiListening: api?.listening,
    uploadsListening: uploads.listening,
    async stop(): Promise<void> {
      stopping.abort(new Error("The manager is stopping"));
      await Promise.all([record.stop(), leadership, api?.close(), uploads.close(), advice?.close()]);
      await source.stop();
      typha?.close();
      auth.close();
    },
  };
}
