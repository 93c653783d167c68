import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { must } from "@bulrush/base";
import { encodeMessage } from "@bulrush/proto";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { AddressHistory } from "@bulrush/verdict/history";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { testHello } from "../testing/websocket-client.ts";
import { AgentFlows } from "./agent-flows.ts";
import { FleetFlows } from "./fleet-flows.ts";
import { FlowNames } from "./flow-names.ts";

/** Connects one agent, which never answers. */
async function setUp(t: TestContext) {
  const clock = new ManualClock(1_000_000);
  const { server } = memoryServer(clock);
  t.after(() => server.close());
  const transport = new FakeTransport("10.0.0.1:4000");
  server.accept(transport);
  transport.sendBytes(encodeMessage(testHello("silent")));
  await waitFor("the welcome", () => transport.messages.length > 0);
  const common = { clock, nextTurn: async () => {} };
  const names = new FlowNames({ addresses: new AddressHistory(clock), mayMissPods: false }, () => undefined);
  const agents = new AgentFlows({ ...common, names, sessions: () => server.sessions() });
  const fleet = { otherReplicas: async () => ({ replicas: [], discoveryError: undefined }) };
  const flows = new FleetFlows({ ...common, agents, fleet, tls: undefined, nodes: () => [] });
  return { clock, agents, flows, session: must(server.sessions()[0], "the session") };
}

test("equal queries share one result, in which a silent agent is a gap at the deadline", async (t) => {
  const { clock, flows } = await setUp(t);
  const results = Promise.all(["a", "b"].map((caller) => flows.query({}, { caller, timeoutMs: 300 })));
  await clock.advance(300);
  const [first, second] = await results;
  assert.equal(first, second);
  assert.partialDeepStrictEqual(first, { nodes: 0, gaps: [{ kind: "no-answer", node: "silent" }] });
});

test("the ServiceAccounts of one tenant cannot use up another user's queries", async (t) => {
  const { clock, flows } = await setUp(t);
  const callers = [...Array.from({ length: 50 }, (_, i) => `system:serviceaccount:shop:${i}`), "alice"];
  const results = Promise.allSettled(callers.map((caller, limit) => flows.query({ limit }, { caller })));
  await clock.advance(7000);
  assert.deepEqual(
    (await results).slice(-2).map(({ status }) => status),
    ["rejected", "fulfilled"],
  );
});

test("a node's name requests are answered at ten per second after a burst of twenty", async (t) => {
  const { clock, agents, session } = await setUp(t);
  const send = t.mock.method(session, "send", () => {});
  const lookups = [{ address: "::1", fromAgeMs: 0, toAgeMs: 0 }];
  for (let id = 0; id < 200; id++) {
    void agents.onNameRequest(session, { type: "name-request", id, lookups });
    await clock.advance(5);
  }
  const { length } = send.mock.calls.filter(
    ({ arguments: [reply] }) => reply?.type === "name-reply" && reply.names.length > 0,
  );
  assert.ok(length > 20 && length <= 30, `${length} replies`);
});
