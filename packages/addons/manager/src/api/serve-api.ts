import { type ManagerStatus, ROUTES } from "@bulrush/proto/admin";
import { type HttpApp, limitRequests, serveAdmin, type UserInfo } from "@bulrush/server-runtime";
import type { HttpServerHandle } from "@bulrush/runtime";
import type { ClusterStore } from "../cluster-state.ts";
import type { Context } from "../context.ts";
import { isolationReader } from "../isolation/isolation-reader.ts";
import type { TyphaLink } from "../typha/typha-link.ts";
import { addConsole } from "./console-files.ts";
import { addFleetViews } from "./fleet-routes.ts";
import { snapshotBody } from "./snapshot.ts";
import { authorizedNamespaces } from "./tenant-view.ts";

/** Adds a route that authorizes its own requests. The app must authenticate the user. */
export type AddRoute = (app: HttpApp, url: string) => void;

interface ApiSources {
  readonly state: ClusterStore;
  readonly typha: TyphaLink | undefined;
  readonly addFlows: AddRoute;
  readonly addIsolation: AddRoute;
  readonly status: () => ManagerStatus;
}

/** Each download keeps the values of its snapshot in memory. */
const MAX_SNAPSHOTS = 2;
const STALLED_READER_MS = 30_000;

/** Serves the API and the console. Returns undefined if the settings disable them. */
export function serveApi(context: Context, sources: ApiSources): HttpServerHandle | undefined {
  const { state, typha, addFlows, addIsolation, status } = sources;
  const { config, auth, clock, logger } = context;
  if (config.AdminPort === 0) return undefined;
  const { ServerKeyFile: keyFile, ServerCertFile: certFile, CAFile: caFile } = config;
  const options = {
    host: config.AdminHost || "0.0.0.0",
    port: Math.max(0, config.AdminPort),
    tls: keyFile === "" ? undefined : { keyFile, certFile, caFile },
    authorizer: auth.authorizer,
    checkLocalUser: auth.checkLocalUser,
    // The console's files hold no cluster data, and include the sign-in form. The other two authorize each namespace.
    openTo: { "/": "anyone", "/*": "anyone", [ROUTES.flows.url]: "users", [ROUTES.isolation.url]: "users" } as const,
    clock,
    logger,
  };
  return serveAdmin(options, (app) => {
    for (const url of [ROUTES.managerStatus.url, ROUTES.status.url])
      app.route({ ...ROUTES.managerStatus, url, handler: status });
    addFlows(app, ROUTES.flows.url);
    addSnapshot(app, state, status);
    addIsolation(app, ROUTES.isolation.url);
    addFleetViews(app, typha, clock);
    addConsole(app, config.ConsoleDir, logger);
  });
}

function addSnapshot(app: HttpApp, state: ClusterStore, status: () => ManagerStatus): void {
  app.route({
    ...ROUTES.snapshot,
    onRequest: limitRequests(MAX_SNAPSHOTS, "snapshot downloads"),
    handler: (_, reply) => {
      const { raw } = reply;
      // The socket's idle timeout counts partial progress of a large write as activity, so a slow reader stays connected.
      raw.setTimeout(STALLED_READER_MS, () => raw.destroy());
      const { keys, body } = snapshotBody(state);
      return reply
        .type("application/octet-stream")
        .headers({ "x-bulrush-epoch": status().epoch, "x-bulrush-keys": keys })
        .send(body);
    },
  });
}

/** Returns the route that counts isolated workloads. A tenant's ServiceAccount gets those of its own namespace. */
export function isolationRoute(context: Context): AddRoute {
  const read = isolationReader(context);
  return (app, url) => {
    app.route({
      ...ROUTES.isolation,
      url,
      handler: async (request, reply) => {
        const user = request.getDecorator<UserInfo | undefined>("user");
        const readable = user && (await authorizedNamespaces(user, [], context.auth.reviewer));
        if (context.state.status !== "in-sync") return reply.code(503).send({ error: "The manager is not in sync" });
        const view = await read();
        return {
          ...view,
          namespaces: view.namespaces.filter(({ namespace }) => readable?.includes(namespace) ?? true),
        };
      },
    });
  };
}
