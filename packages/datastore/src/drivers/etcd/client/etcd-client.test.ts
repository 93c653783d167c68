import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { status } from "@grpc/grpc-js";
import { datastoreCodeOf } from "../../../api/errors.ts";
import { rangePages } from "../range-pages.ts";
import { header, ScriptedEtcd } from "../testing/scripted-etcd.ts";
import { EtcdClient } from "./etcd-client.ts";
import type { EtcdKeyValue } from "./messages.ts";
import { RANGE, TXN } from "./rpc.ts";

const NEVER = new AbortController().signal;
const KEY = { key: Buffer.from("k") };
const NO_WRITE = { compare: [], success: [], failure: [] };

function createClient(
  endpoints: readonly string[],
  clock = new ManualClock(),
  login: { readonly username?: string; readonly password?: string } = {},
): EtcdClient {
  return new EtcdClient({ type: "etcdv3", endpoints, ...login }, { clock, random: () => 0 });
}

/** Returns an endpoint that refuses connections. */
async function deadEndpoint(): Promise<string> {
  const etcd = await ScriptedEtcd.start();
  etcd.stop();
  return etcd.endpoint;
}

function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "done",
    (error: unknown) => datastoreCodeOf(error),
  );
}

test("call() fails over a read to the next member and keeps using that member", async () => {
  using etcd = await ScriptedEtcd.start();
  const client = createClient([await deadEndpoint(), etcd.endpoint]);
  assert.equal((await client.call(RANGE, KEY, NEVER)).header?.revision, 1n);
  assert.equal(await codeOf(client.call(TXN, NO_WRITE, NEVER)), "done");
  client.close();
});

test("call() ignores http_proxy", async (t) => {
  using etcd = await ScriptedEtcd.start();
  const before = process.env["http_proxy"];
  t.after(() => {
    if (before === undefined) delete process.env["http_proxy"];
    else process.env["http_proxy"] = before;
  });
  process.env["http_proxy"] = await deadEndpoint();
  const client = createClient([etcd.endpoint]);
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "done");
  client.close();
});

test("call() does not retry a write whose outcome is unknown", async () => {
  using etcd = await ScriptedEtcd.start();
  const client = createClient([await deadEndpoint(), etcd.endpoint]);
  assert.equal(await codeOf(client.call(TXN, NO_WRITE, NEVER)), "DATASTORE_CONNECTION_REFUSED");
  assert.equal(await codeOf(client.call(TXN, NO_WRITE, NEVER)), "done");
  client.close();
});

test("call() fails when no member is reachable", async () => {
  const client = createClient([await deadEndpoint(), await deadEndpoint()]);
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "DATASTORE_CONNECTION_REFUSED");
  client.close();
});

test("call() times out when a member does not respond for 10 s", async () => {
  const clock = new ManualClock();
  let onRequest: (() => void) | undefined;
  const requestReceived = new Promise<void>((resolve) => {
    onRequest = resolve;
  });
  using silent = await ScriptedEtcd.start({
    onRange: () => {
      onRequest?.();
      return "silent";
    },
  });
  const client = createClient([silent.endpoint], clock);
  const call = codeOf(client.call(RANGE, KEY, NEVER));
  await requestReceived;
  await clock.advance(10_000);
  assert.equal(await call, "DATASTORE_TIMEOUT");
  client.close();
});

test("call() rejects with the signal's reason when it aborts", async () => {
  using silent = await ScriptedEtcd.start({ onRange: () => "silent" });
  const client = createClient([silent.endpoint]);
  const abort = new AbortController();
  const call = client.call(RANGE, KEY, abort.signal);
  const reason = new Error("Enough");
  setImmediate(() => abort.abort(reason));
  await assert.rejects(call, reason);
  client.close();
});

test("call() authenticates once, and again when its token expires", async () => {
  let logins = 0;
  let goodToken = "t1";
  using etcd = await ScriptedEtcd.start({
    onAuthenticate: ({ name, password }) =>
      name === "u" && password === "p"
        ? { token: `t${++logins}` }
        : { code: status.INVALID_ARGUMENT, details: "etcdserver: authentication failed, invalid user ID or password" },
    onRange: (_request, token) =>
      token === goodToken ? {} : { code: status.UNAUTHENTICATED, details: "etcdserver: invalid auth token" },
  });
  const client = createClient([etcd.endpoint], undefined, { username: "u", password: "p" });
  await Promise.all([client.call(RANGE, KEY, NEVER), client.call(RANGE, KEY, NEVER)]);
  assert.equal(logins, 1);
  goodToken = "t2";
  await client.call(RANGE, KEY, NEVER);
  assert.equal(logins, 2);
  goodToken = "never";
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "DATASTORE_UNAUTHORIZED");
  assert.equal(logins, 3);
  client.close();
});

test("call() reports a wrong password and retries authentication on the next call", async () => {
  let logins = 0;
  using etcd = await ScriptedEtcd.start({
    onAuthenticate: () => {
      logins++;
      return {
        code: status.INVALID_ARGUMENT,
        details: "etcdserver: authentication failed, invalid user ID or password",
      };
    },
  });
  const client = createClient([etcd.endpoint], undefined, { username: "u", password: "wrong" });
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "DATASTORE_UNAUTHORIZED");
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "DATASTORE_UNAUTHORIZED");
  assert.equal(logins, 2);
  client.close();
});

test("call() sends no token when authentication is disabled or the credentials are incomplete", async () => {
  const tokens: (string | undefined)[] = [];
  using etcd = await ScriptedEtcd.start({
    onAuthenticate: () => ({ code: status.FAILED_PRECONDITION, details: "etcdserver: authentication is not enabled" }),
    onRange: (_request, token) => {
      tokens.push(token);
      return {};
    },
  });
  for (const login of [{ username: "u", password: "p" }, { username: "u" }, { password: "p" }]) {
    const client = createClient([etcd.endpoint], undefined, login);
    await client.call(RANGE, KEY, NEVER);
    client.close();
  }
  assert.deepEqual(tokens, [undefined, undefined, undefined]);
});

test("call() reconnects, even for a write, if the connection closes before the request is sent", async () => {
  using etcd = await ScriptedEtcd.start();
  const clock = new ManualClock();
  const client = createClient([etcd.endpoint], clock);
  const { member, call } = await client.openWatch(NEVER);
  call.on("error", () => {});
  call.cancel();
  const calls = [client.call(RANGE, KEY, NEVER), client.call(TXN, NO_WRITE, NEVER), client.openWatch(NEVER)];
  // Close the connection before the pending calls send their requests.
  client.failOver(member);
  const [, , watch] = (await Promise.all(calls)) as [unknown, unknown, Awaited<ReturnType<typeof client.openWatch>>];
  watch.call.on("error", () => {});
  watch.call.cancel();
  assert.notEqual(watch.member, member);
  // The client must not leave any request timeout timers running.
  assert.equal(clock.pending, 0);
  client.close();
});

test("close() makes later calls fail", async () => {
  using etcd = await ScriptedEtcd.start();
  const client = createClient([etcd.endpoint]);
  await client.call(RANGE, KEY, NEVER);
  client.close();
  assert.equal(await codeOf(client.call(RANGE, KEY, NEVER)), "DATASTORE_FAILED");
});

function pair(name: string, bytes = 1): EtcdKeyValue {
  return { key: Buffer.from(name), value: Buffer.alloc(bytes), create_revision: 1n, mod_revision: 1n };
}

test("rangePages() reads all pages at the revision of the first one", async () => {
  const requests: string[] = [];
  using etcd = await ScriptedEtcd.start({
    onRange: ({ key, revision, limit }) => {
      requests.push(`${key.toString("latin1")} limit ${limit} at ${revision}`);
      const isFirst = requests.length === 1;
      return { header: header(isFirst ? 40 : 99), kvs: isFirst ? [pair("a"), pair("b")] : [pair("c")], more: isFirst };
    },
  });
  const client = createClient([etcd.endpoint]);
  const pages: string[] = [];
  for await (const { entries, header: pageHeader } of rangePages(
    client,
    { key: "a", end: "z" },
    { signal: NEVER, pageItems: 2 },
  ))
    pages.push(`${entries.map(({ key }) => key.toString()).join("")}@${pageHeader.revision}`);
  assert.deepEqual(requests, ["a limit 2 at 0", "b\0 limit 2 at 40"]);
  assert.deepEqual(pages, ["ab@40", "c@40"]);
  client.close();
});

test("rangePages() fails with DATASTORE_EXPIRED when its revision is compacted", async () => {
  using etcd = await ScriptedEtcd.start({
    onRange: ({ revision }) =>
      revision === 0n
        ? { header: header(40), kvs: [pair("a")], more: true }
        : { code: status.OUT_OF_RANGE, details: "etcdserver: mvcc: required revision has been compacted" },
  });
  const client = createClient([etcd.endpoint]);
  const read = async (): Promise<void> => {
    for await (const page of rangePages(client, { key: "a", end: "z" }, { signal: NEVER })) assert.ok(page);
  };
  assert.equal(await codeOf(read()), "DATASTORE_EXPIRED");
  client.close();
});

test("rangePages() fails when the cluster ID changes between pages", async () => {
  using etcd = await ScriptedEtcd.start({
    onRange: ({ revision }) => ({ header: header(40, revision === 0n ? 1n : 2n), kvs: [pair("a")], more: true }),
  });
  const client = createClient([etcd.endpoint]);
  const read = async (): Promise<void> => {
    for await (const page of rangePages(client, { key: "a", end: "z" }, { signal: NEVER })) assert.ok(page);
  };
  assert.equal(await codeOf(read()), "DATASTORE_EXPIRED");
  client.close();
});

test("rangePages() reduces the page size when a response exceeds the message size limit", async () => {
  const all = ["a", "b"];
  const limits: (number | undefined)[] = [];
  using etcd = await ScriptedEtcd.start({
    onRange: ({ key, limit = 0 }) => {
      limits.push(limit);
      const rest = all.filter((name) => name >= key.toString("latin1"));
      const kvs = rest.slice(0, limit).map((name) => pair(name, 9 << 20));
      return { header: header(1), kvs, more: rest.length > limit };
    },
  });
  const client = createClient([etcd.endpoint]);
  const names: string[] = [];
  for await (const { entries } of rangePages(client, { key: "a", end: "z" }, { signal: NEVER, pageItems: 2 }))
    names.push(...entries.map(({ key }) => key.toString()));
  assert.deepEqual(names, all);
  assert.deepEqual(limits, [2, 1, 1]);
  client.close();
});

test("call() takes a read or a write from a learner to a voting member", async () => {
  const refuse = () => ({ code: status.FAILED_PRECONDITION, details: "etcdserver: rpc not supported for learner" });
  using learner = await ScriptedEtcd.start({ onRange: refuse, onTxn: refuse });
  using voter = await ScriptedEtcd.start();
  const [reader, writer] = [0, 1].map(() => createClient([learner.endpoint, voter.endpoint]));
  assert.ok(reader && writer);
  const codes = [await codeOf(reader.call(RANGE, KEY, NEVER)), await codeOf(writer.call(TXN, NO_WRITE, NEVER))];
  for (const client of [reader, writer]) client.close();
  assert.deepEqual(codes, ["done", "done"]);
});
