import * as v from "valibot";
import { flowQuery, flowRecord } from "../flows/schemas.ts";
import { doc } from "../schema.ts";
import {
  fleet,
  fleetClients,
  fleetState,
  isolation,
  managerStatus,
  peerState,
  rollout,
  rolloutRequest,
} from "./fleet-schemas.ts";
import {
  caches,
  clients,
  compareRequest,
  compareResponse,
  forecast,
  forecastQuery,
  replicaCompareRequest,
  scope,
  scopeQuery,
  serverLoad,
  status,
} from "./schemas.ts";

const error = (description: string) => doc(v.object({ error: v.string() }), description);
/** The maximum size of a flow query, which fits 1,000 namespaces. */
const MAX_QUERY_BYTES = 100_000;
/** A comparison is parsed in one step, and takes many times its size in memory. `bulrushctl wait` sends smaller ones. */
const MAX_COMPARE_BYTES = 1024 * 1024;

/** The path under which the upload port serves tenants the console and /api/v1/isolation. */
export const TENANT_PREFIX = "/v1/tenant";

/** Describes a route of the admin port that has no parameters and always succeeds. */
// oxlint-disable-next-line bulrush/declared-return-type -- The route's types are derived from its schema.
function adminView<Schema extends v.GenericSchema>(url: string, summary: string, view: Schema) {
  return { method: "GET", url, schema: { tags: ["admin"], summary, response: { 200: view } } } as const;
}

// oxlint-disable-next-line bulrush/declared-return-type -- The route's types are derived from its schema.
function probe(url: string, summary: string) {
  const response = { 200: doc(v.string(), "The check passes."), 503: doc(v.string(), "The check fails.") };
  return { method: "GET", url, schema: { tags: ["health"], summary, produces: ["text/plain"], response } } as const;
}

/**
 * The HTTP routes of Typha and the manager. Each is tagged with the port that serves it. proto/openapi.json is generated from this table.
 */
export const ROUTES = {
  status: adminView("/api/v1/status", "Get health and connection limits", status),
  clients: adminView("/api/v1/clients", "List connected clients, oldest first", clients),
  caches: adminView("/api/v1/caches", "List the cache of each syncer type", caches),
  state: adminView("/api/v1/state", "Get the status and clients of this replica", peerState),
  fleet: adminView("/api/v1/fleet", "Get the health of all replicas and agents", fleet),
  fleetState: adminView("/api/v1/fleet/state", "Get the facts from which health is assessed", fleetState),
  fleetClients: adminView("/api/v1/fleet/clients", "List the clients of all replicas", fleetClients),
  fleetScope: {
    method: "GET",
    url: "/api/v1/fleet/scope",
    schema: {
      tags: ["admin"],
      summary: "Explain the size of the scope of a node on any replica",
      querystring: scopeQuery,
      response: {
        200: scope,
        400: error("Invalid parameter."),
        404: error("The node is not connected."),
        502: error("The node's replica did not explain it."),
      },
    },
  },
  isolation: {
    method: "GET",
    url: "/api/v1/isolation",
    schema: {
      tags: ["manager"],
      summary: "Count the workloads that policy isolates in each namespace",
      description:
        "A ServiceAccount that may list pods only in some namespaces gets the counts of its own. The upload port serves this under /v1/tenant, with the token of /v1/flows/tenant.",
      response: { 200: isolation, 503: error("The manager is not in sync.") },
    },
  },
  managerStatus: {
    method: "GET",
    url: "/api/v1/manager",
    schema: {
      tags: ["manager"],
      summary: "Get the state and problems of this manager",
      description: "The manager also serves this at /api/v1/status.",
      response: { 200: managerStatus },
    },
  },
  flows: {
    method: "POST",
    url: "/api/v1/flows",
    bodyLimit: MAX_QUERY_BYTES,
    schema: {
      tags: ["manager"],
      summary: "Query the flow record",
      description:
        "A caller without the typha-admin permission must name namespaces in which it may list pods. A ServiceAccount's own is the default.",
      body: flowQuery,
      response: {
        200: flowRecord,
        400: error("Invalid body."),
        403: error("The caller may not read a namespace of the query."),
        429: error("Too many queries are in progress."),
      },
    },
  },
  forecast: {
    method: "GET",
    url: "/api/v1/forecast",
    schema: {
      tags: ["admin"],
      summary: "Forecast the connection limit for a cluster size",
      querystring: forecastQuery,
      response: { 200: forecast, 400: error("Invalid parameter.") },
    },
  },
  snapshot: {
    method: "GET",
    url: "/api/v1/snapshot/felix",
    schema: {
      tags: ["manager"],
      summary: "Download the cluster's state",
      description: "The x-bulrush-epoch and x-bulrush-keys headers identify the process and count the KVs.",
      produces: ["application/octet-stream", "application/json"],
      response: {
        200: doc(v.unknown(), "Uncompressed sync frames, each preceded by its length as a big-endian uint32."),
        429: error("Too many downloads are in progress."),
      },
    },
  },
  compare: {
    method: "POST",
    url: "/api/v1/compare",
    bodyLimit: MAX_COMPARE_BYTES,
    schema: {
      tags: ["admin"],
      summary: "Compare expected KVs with a cache",
      body: compareRequest,
      response: { 200: compareResponse, 400: error("Invalid body."), 404: error("Unknown syncer type.") },
    },
  },
  fleetCompare: {
    method: "POST",
    url: "/api/v1/fleet/compare",
    bodyLimit: MAX_COMPARE_BYTES,
    schema: {
      tags: ["admin"],
      summary: "Compare expected KVs with the cache of another replica",
      body: replicaCompareRequest,
      response: { 200: compareResponse, 400: error("Invalid body."), 502: error("The replica did not compare them.") },
    },
  },
  openApi: adminView("/api/v1/openapi.json", "Get this document", v.unknown()),
  liveness: probe("/liveness", "Check liveness"),
  readiness: probe("/readiness", "Check readiness"),
  metrics: {
    method: "GET",
    url: "/metrics",
    schema: {
      tags: ["metrics"],
      summary: "Get Prometheus metrics",
      produces: ["text/plain"],
      response: { 200: v.string() },
    },
  },
  load: {
    method: "GET",
    url: "/v1/load",
    schema: {
      tags: ["sync"],
      summary: "Get the load of this replica",
      description: "A replica that is about to hand over a client sets reserve to the client's syncer type.",
      querystring: v.object({ reserve: v.optional(v.pipe(v.string(), v.regex(/^[a-z-]{0,32}$/))) }),
      response: { 200: serverLoad, 403: error("Certificate not accepted."), 404: error("Rebalancing is disabled.") },
    },
  },
  peerState: {
    method: "GET",
    url: "/v1/state",
    schema: {
      tags: ["sync"],
      summary: "Get the status and clients of this replica",
      querystring: v.object({ brief: v.optional(doc(v.string(), "If set, the clients and objects are omitted.")) }),
      response: { 200: peerState, 403: error("The certificate is not a replica's.") },
    },
  },
  peerScope: {
    method: "GET",
    url: "/v1/scope",
    schema: {
      tags: ["sync"],
      summary: "Explain the size of the scope of a node on this replica",
      querystring: scopeQuery,
      response: {
        200: scope,
        403: error("The certificate is not a replica's."),
        404: error("The node is not connected."),
      },
    },
  },
  peerCompare: {
    method: "POST",
    url: "/v1/compare",
    bodyLimit: MAX_COMPARE_BYTES,
    schema: {
      tags: ["sync"],
      summary: "Compare expected KVs with a cache, for another replica",
      body: replicaCompareRequest,
      response: {
        200: compareResponse,
        400: error("Invalid body."),
        403: error("The certificate is not a replica's."),
        404: error("Unknown process or syncer type."),
      },
    },
  },
  tenantFlows: {
    method: "POST",
    url: "/v1/flows/tenant",
    bodyLimit: MAX_QUERY_BYTES,
    schema: {
      tags: ["uploads"],
      summary: "Query the flow record through the API server's Service proxy",
      description:
        "Requires no certificate, but a bearer token in the x-bulrush-authorization header. Served only if the admin API requires tokens.",
      body: flowQuery,
      response: { 200: doc(v.unknown(), "The responses are those of /api/v1/flows.") },
    },
  },
  tenantRollout: {
    method: "POST",
    url: "/v1/tenant/rollout",
    bodyLimit: 512 * 1024,
    schema: {
      tags: ["uploads"],
      summary: "Get the status of stored revisions of namespaced policies",
      description: "Requires the token of /v1/flows/tenant, whose user may list pods in the namespace of each policy.",
      body: v.object({
        policies: v.pipe(v.array(v.object({ path: v.string(), revision: v.string() })), v.maxLength(1000)),
      }),
      response: {
        200: doc(v.array(v.object({ reason: v.string(), message: v.string() })), "In the order of the request."),
        400: error("Invalid body."),
        403: error("The caller may not read a namespace of the request."),
        429: error("Too many queries are in progress."),
      },
    },
  },
  rollout: {
    method: "POST",
    url: "/v1/rollout",
    // Fits the 1,000 key paths of a request.
    bodyLimit: 512 * 1024,
    schema: {
      tags: ["sync"],
      summary: "Get the stored versions of policies and the acknowledgments of this replica's agents",
      description:
        "For the manager, which also reads /api/v1/caches and /api/v1/fleet* on this port. Requires a client certificate and, with node identity, a token of ManagerServiceAccount.",
      body: rolloutRequest,
      response: { 200: rollout, 400: error("Invalid body."), 403: error("Certificate or token not accepted.") },
    },
  },
} as const;
