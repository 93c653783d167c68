import swagger from "@fastify/swagger";
import { toJsonSchema } from "@valibot/to-json-schema";
import type { FastifySchema } from "fastify";
import type { GenericSchema } from "valibot";
import { ROUTES } from "@bulrush/proto/admin";
import { createHttpApp } from "@bulrush/server-runtime";
import { silentLogger } from "@bulrush/runtime";

/** Generates one OpenAPI document for all ports, from a temporary app that declares every route. */
export async function openApiDocument(): Promise<object> {
  const app = createHttpApp(silentLogger);
  await app.register(swagger, {
    openapi: {
      openapi: "3.1.0",
      info: { title: "Bulrush", version: "v1" },
      tags: [
        {
          name: "admin",
          description:
            "Served on AdminPort. Requires mutual TLS unless AdminHost is loopback. In a cluster, also requires a bearer token. Elsewhere, loopback serves only root and the server's user; see AdminAuthentication.",
        },
        {
          name: "manager",
          description:
            "Served by the manager on its AdminPort, under the same conditions. It also forwards /api/v1/caches and /api/v1/fleet* to Typha.",
        },
        { name: "uploads", description: "Served by the manager on its ServerPort." },
        { name: "health", description: "Served on HealthPort." },
        { name: "metrics", description: "Served on PrometheusMetricsPort." },
        { name: "sync", description: "Served on ServerPort, beside the WebSocket sync protocol." },
      ],
    },
  });
  for (const [operationId, route] of Object.entries(ROUTES))
    app.route({ ...route, schema: withJsonSchemas({ ...route.schema, operationId }), handler: () => {} });
  await app.ready();
  return app.swagger();
}

function withJsonSchemas(schema: FastifySchema): FastifySchema {
  const convert = (part: unknown, typeMode: "input" | "output"): object =>
    toJsonSchema(part as GenericSchema, { typeMode });
  const responses = Object.entries(schema.response ?? {}).map(([status, body]) => [status, convert(body, "output")]);
  const converted: FastifySchema = { ...schema, response: Object.fromEntries(responses) };
  for (const part of ["params", "querystring", "body"] as const)
    if (schema[part] !== undefined) converted[part] = convert(schema[part], "input");
  return converted;
}
