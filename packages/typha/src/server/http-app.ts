import type { RequestListener, Server, IncomingMessage, ServerResponse } from "node:http";
import fastify, {
  type FastifyBaseLogger,
  type FastifyError,
  type FastifyInstance,
  type FastifyTypeProvider,
} from "fastify";
import * as v from "valibot";
import { must } from "@bulrush/base";
import { type Infer, ROUTES } from "@bulrush/proto/admin";
import type { Logger, Routes } from "@bulrush/service";

interface ValibotTypes extends FastifyTypeProvider {
  readonly validator: Infer<this["schema"]>;
  readonly serializer: Infer<this["schema"]>;
}

export type HttpApp = FastifyInstance<Server, IncomingMessage, ServerResponse, FastifyBaseLogger, ValibotTypes>;

/**
 * Creates a fastify app for entries of {@link ROUTES}. Their schemas check requests at run time and responses at
 * compile time. Errors have the body `{error: message}`.
 */
export function createHttpApp(logger: Logger): HttpApp {
  const app = fastify({ bodyLimit: 1024 }).withTypeProvider<ValibotTypes>();
  app.setValidatorCompiler<v.GenericSchema>(({ schema, httpPart }) => (input: unknown) => {
    const result = v.safeParse(schema, input, { abortEarly: true });
    if (result.success) return { value: result.output };
    const [issue] = result.issues;
    const problem = issue.input === undefined ? "required" : issue.message;
    return { error: new Error(`${v.getDotPath(issue) ?? httpPart}: ${problem}`) };
  });
  app.setSerializerCompiler(() => (body) => JSON.stringify(body));
  app.setErrorHandler<FastifyError>((error, request, reply) => {
    const { statusCode = 500, message } = error;
    if (statusCode >= 500) logger.error("Failed to handle HTTP request", { path: request.routeOptions.url, error });
    return reply.code(statusCode).send({ error: message });
  });
  return app;
}

/** Creates an error that a handler throws to respond with this status. */
export function httpError(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode });
}

/** Lets `app` handle the requests of a server whose port and TLS the caller manages. Add all routes first. */
export function requestListener(app: HttpApp): RequestListener {
  const ready = app.ready();
  return (request, response) => void ready.then(() => app.routing(request, response));
}

/** Serves the health and metrics routes that Typha shares with the agent. */
export function fastifyRouter(routes: Routes, logger: Logger): RequestListener {
  const app = createHttpApp(logger);
  for (const [path, handle] of Object.entries(routes)) {
    const route = Object.values(ROUTES).find(({ url }) => url === path);
    const schema: object = must(route, `the schema of ${path}`).schema;
    app.get(path, { schema }, async (request, reply) => {
      const { status, contentType, body } = await handle(new URL(request.url, "http://localhost").searchParams);
      return reply.code(status).type(contentType).header("cache-control", "no-store").send(body);
    });
  }
  return requestListener(app);
}
