import { messageOf } from "@bulrush/base";
import { forecastLimit } from "@bulrush/fleet";
import {
  type CachesView,
  type ClientsView,
  type CompareRequest,
  type CompareResponse,
  type PeerState,
  ROUTES,
  type StatusView,
} from "@bulrush/proto/admin";
import { type AdminServerOptions, type HttpApp, httpError, limitRequests, serveAdmin } from "@bulrush/server-runtime";
import type { HttpServerHandle } from "@bulrush/runtime";
import type { Fleet } from "../fleet/fleet.ts";

/** The data behind the admin API. `compare` returns undefined for an unknown syncer type. */
export interface AdminViews {
  readonly status: () => StatusView;
  readonly clients: () => ClientsView;
  readonly caches: () => CachesView;
  readonly compare: (request: CompareRequest) => Promise<CompareResponse> | undefined;
}

export interface AdminApiOptions extends AdminViews, AdminServerOptions {
  readonly state: () => PeerState;
  readonly fleet: Pick<Fleet, "state" | "view" | "clients" | "scope" | "compare">;
}

/** Concurrent comparisons. A further one gets HTTP 429, or replaces one of the user with the most. */
const MAX_COMPARISONS = 16;

/** Serves the read-only admin API. See `serveAdmin`. */
export function serveAdminApi(options: AdminApiOptions): HttpServerHandle | undefined {
  return serveAdmin(options, (app) => addJsonRoutes(app, options));
}

/** Adds the routes that the manager forwards to the console. The sync port has them too. */
export function addFleetRoutes(app: HttpApp, views: Pick<AdminApiOptions, "caches" | "fleet">): void {
  app.route({ ...ROUTES.caches, handler: views.caches });
  app.route({ ...ROUTES.fleetState, handler: () => views.fleet.state() });
  app.route({ ...ROUTES.fleet, handler: () => views.fleet.view() });
  app.route({ ...ROUTES.fleetClients, handler: () => views.fleet.clients() });
  app.route({
    ...ROUTES.fleetScope,
    handler: async ({ query: { node } }, reply) => {
      const scope = await views.fleet.scope(node).catch((error: unknown) => {
        throw httpError(502, messageOf(error));
      });
      return scope ?? reply.code(404).send({ error: `Node ${node} is not connected to any Typha` });
    },
  });
}

function addJsonRoutes(app: HttpApp, views: AdminApiOptions): void {
  app.route({ ...ROUTES.status, handler: views.status });
  app.route({ ...ROUTES.clients, handler: views.clients });
  app.route({ ...ROUTES.state, handler: () => views.state() });
  addFleetRoutes(app, views);
  // The OpenAPI document is rarely requested, so its libraries are loaded on demand.
  app.route({ ...ROUTES.openApi, handler: async () => (await import("./open-api.ts")).openApiDocument() });
  app.route({ ...ROUTES.forecast, handler: ({ query }) => forecastLimit(query) });
  const limitComparisons = limitRequests(MAX_COMPARISONS, "comparisons");
  app.route({
    ...ROUTES.fleetCompare,
    onRequest: limitComparisons,
    handler: ({ body }) =>
      views.fleet.compare(body).catch((error: unknown) => {
        throw httpError(502, messageOf(error));
      }),
  });
  app.route({
    ...ROUTES.compare,
    onRequest: limitComparisons,
    handler: async ({ body }, reply) =>
      views.compare(body) ?? reply.code(404).send({ error: `Unknown syncer type ${body.syncer}` }),
  });
}
