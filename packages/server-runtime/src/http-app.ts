import type { RequestListener, Server, IncomingMessage, ServerResponse } from "node:http";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import fastify, {
  type FastifyBaseLogger,
  type FastifyError,
  type FastifyInstance,
  type FastifyTypeProvider,
} from "fastify";
import * as v from "valibot";
import { type Infer } from "@bulrush/proto/admin";
import type { Logger } from "@bulrush/runtime";
import type { LocalUserCheck } from "./local-users.ts";

interface ValibotTypes extends FastifyTypeProvider {
  readonly validator: Infer<this["schema"]>;
  readonly serializer: Infer<this["schema"]>;
}

/** Each app sets its own compilers. Without these placeholders, fastify would still load ajv and fast-json-stringify. */
const compilersFactory = { buildValidator: () => undefined, buildSerializer: () => undefined } as never;

export type HttpApp = FastifyInstance<Server, IncomingMessage, ServerResponse, FastifyBaseLogger, ValibotTypes>;

/**
 * Creates a fastify app for entries of `ROUTES`. Their schemas check requests at run time and responses at
 * compile time. Errors have the body `{error: message}`.
 */
export function createHttpApp(logger: Logger): HttpApp {
  const app = fastify({ bodyLimit: 1024, schemaController: { compilersFactory } }).withTypeProvider<ValibotTypes>();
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
    const isCanceled = reply.raw.destroyed && error.name === "AbortError";
    if (statusCode >= 500 && !isCanceled)
      logger.error("Failed to handle HTTP request", { path: request.routeOptions.url, error });
    return reply.code(statusCode).send({ error: message });
  });
  return app;
}

/** Creates an error that a handler throws to respond with this status. */
export function httpError(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode });
}

/** Returns the status of an error from {@link httpError}, or undefined for any other. */
export function httpStatusOf(error: unknown): number | undefined {
  return (error as { readonly statusCode?: number } | undefined)?.statusCode;
}

/**
 * Runs one handler, or serializes one response, per iteration of the event loop, so that no number of simultaneous
 * requests blocks it for longer than one of them does. Call before adding routes.
 */
export function takeTurns(app: HttpApp): void {
  let lastTurn = Promise.resolve();
  const nextTurn = (): Promise<void> => {
    lastTurn = lastTurn.then(() => yieldToEventLoop());
    return lastTurn;
  };
  app.addHook("preHandler", nextTurn);
  app.addHook("preSerialization", nextTurn);
}

/** Refuses every request of a connection that fails the check, if there is one. Call before adding routes. */
export function requireLocalUser(app: HttpApp, check: LocalUserCheck | undefined): void {
  if (check === undefined) return;
  app.addHook("onRequest", (request, reply, proceed) => {
    void check(request.socket).then((refusal) => {
      // A handler would miss the close event of a client that has left, and never release its resources.
      if (request.socket.destroyed) return;
      if (refusal === undefined) proceed();
      else void reply.code(403).header("connection", "close").send({ error: refusal });
    });
  });
}

/** Lets `app` handle the requests of a server whose port and TLS the caller manages. Add all routes first. */
export function requestListener(app: HttpApp): RequestListener {
  const ready = app.ready();
  return (request, response) => void ready.then(() => app.routing(request, response));
}
