import type { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { FastifyReply } from "fastify";
import type { Clock } from "@bulrush/base";
import { ROUTES } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { type Auth, httpError, tenantOf, type UserInfo } from "@bulrush/server-runtime";
import { FairPool } from "@bulrush/runtime";
import type { RecordWriter } from "../record/create-record.ts";
import type { AddRoute } from "./serve-api.ts";
import { queryAs } from "./tenant-view.ts";

/** Each query keeps its answer in memory until the caller has read it. */
const MAX_QUERIES = 8;
const STALLED_READER_MS = 30_000;
const FLOWS_PER_CHUNK = 100;

/** Returns the route that queries the record. Its limits are shared by all ports that serve it. */
export function flowRoutes(
  { reviewer }: Auth,
  record: Pick<RecordWriter, "query">,
  clock: Pick<Clock, "nowMs">,
): AddRoute {
  const queries = new FairPool<ServerResponse>(MAX_QUERIES);

  /** Sends what `user` may read, or everything if authentication is disabled and there is no user. */
  async function answer(query: FlowQuery, user: UserInfo | undefined, reply: FastifyReply): Promise<void> {
    const { raw } = reply;
    const closed = new AbortController();
    const caller = tenantOf(user?.username ?? "");
    const read = (authorized: FlowQuery, readable?: ReadonlySet<string>): Promise<FlowRecord> => {
      const evicted = raw.destroyed ? raw : queries.offer(caller, raw);
      if (evicted === raw) throw httpError(429, "Too many flow queries are in progress; try again");
      evicted?.destroy();
      raw.once("close", () => {
        queries.delete(raw);
        closed.abort();
      });
      return record.query(authorized, { readable, caller, signal: closed.signal });
    };
    const result = await (user ? queryAs(user, query, reviewer, read, clock.nowMs()) : read(query));
    raw.setTimeout(STALLED_READER_MS, () => raw.destroy());
    await reply.type("application/json").send(Readable.from(jsonChunks(result), { objectMode: false }));
  }

  return (app, url) => {
    app.route({
      ...ROUTES.flows,
      url,
      handler: (request, reply) => answer(request.body, request.getDecorator("user"), reply),
    });
  };
}

/** Encodes a record in parts, so that a large one delays no upload. */
async function* jsonChunks({ flows, ...rest }: FlowRecord): AsyncGenerator<string> {
  yield '{"flows":[';
  for (let i = 0; i < flows.length; i += FLOWS_PER_CHUNK) {
    const array = JSON.stringify(flows.slice(i, i + FLOWS_PER_CHUNK));
    const withoutBrackets = array.slice(1, -1);
    yield i === 0 ? withoutBrackets : `,${withoutBrackets}`;
    await yieldToEventLoop();
  }
  yield `],${JSON.stringify(rest).slice(1)}`;
}
