import assert from "node:assert/strict";
import { test } from "node:test";
import { DataplaneState } from "@bulrush/calc";
import { loadFelixConfig } from "@bulrush/config";
import { type DataplaneConfig, dataplaneConfig, type DataplaneEvents, type FromDataplane } from "@bulrush/dataplane";
import type { ToDataplane } from "@bulrush/proto";
import { COUNTERS } from "../testing/agent-rig.ts";
import type { HostExplanation } from "../report/explain-on-host.ts";
import { LiveDataplane } from "./live-dataplane.ts";

const HEALTHY = { workloads: 0, problems: [] };

const RULE = { action: "allow", src_ip_set_ids: ["s:x"] } as const;
const ID = { kind: "GlobalNetworkPolicy", namespace: "", name: "p" } as const;
const workload = (name: string) => ({ orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" });

/** An IP set, a policy that references it, and an endpoint that the policy selects. */
const INITIAL_MESSAGES: readonly ToDataplane[] = [
  { msg: "IPSetUpdate", id: "s:x", type: "IP", members: ["10.0.0.1", "10.0.0.2"] },
  { msg: "ActivePolicyUpdate", id: ID, policy: { tier: "default", inbound_rules: [RULE], outbound_rules: [] } },
  {
    msg: "WorkloadEndpointUpdate",
    id: workload("a"),
    endpoint: {
      state: "active",
      name: "calia",
      profile_ids: [],
      ipv4_nets: ["10.0.0.9/32"],
      ipv6_nets: [],
      tiers: [{ name: "default", ingress_policies: [ID], egress_policies: [], default_action: "Deny" }],
    },
  },
  { msg: "HostMetadataUpdate", hostname: "h", ipv4_addr: "192.0.2.1" },
  { msg: "InSync" },
] as unknown as readonly ToDataplane[];

/** The calls that a fake dataplane has received. */
interface RecordedDataplane {
  readonly settings: string;
  readonly sent: ToDataplane[];
  sends: number;
  readonly marks: number[];
  readonly inputs: object[];
  readonly events: DataplaneEvents;
  stopped: boolean;
}

async function rig() {
  const started: RecordedDataplane[] = [];
  const forwarded: FromDataplane[] = [];
  const statuses: boolean[] = [];
  const notifications: (number | string)[] = [];
  const state = { fails: false, messages: 0 };
  const live = await LiveDataplane.start(
    (settings, events) => {
      if (state.fails) return Promise.reject(new Error("no sockets"));
      const recorded: RecordedDataplane = {
        settings: settings.LogPrefix,
        sends: 0,
        sent: [],
        marks: [],
        inputs: [],
        events,
        stopped: false,
      };
      started.push(recorded);
      return Promise.resolve({
        send(messages) {
          recorded.sends++;
          return Promise.resolve(void recorded.sent.push(...messages));
        },
        mark: (sequence) => void recorded.marks.push(sequence),
        setInputs: (inputs) => void recorded.inputs.push(inputs),
        stop: () => {
          recorded.stopped = true;
          return Promise.resolve();
        },
      });
    },
    configWithPrefix("1"),
    {
      onMessage: (message) => void forwarded.push(message),
      onApplied: (sequence) => void notifications.push(sequence),
      onFatal: ({ message }) => void notifications.push(message),
      onStatus({ counters, ready }) {
        statuses.push(ready);
        state.messages = counters.messages;
      },
    },
  );
  const dataplaneAt = (i: number): RecordedDataplane => started[i] ?? assert.fail(`no dataplane ${i}`);
  return { live, started, forwarded, notifications, statuses, state, dataplaneAt };
}

/** Returns the dataplane state after applying `messages`. Throws on a dangling reference. */
function stateAfter(messages: readonly ToDataplane[]): DataplaneState {
  const state = new DataplaneState();
  for (const message of messages) state.apply(message);
  return state;
}

test("reconfigure() replaces the dataplane and replays the state in dependency order", async () => {
  const { live, dataplaneAt, started } = await rig();
  await live.send(INITIAL_MESSAGES);
  await live.send([{ msg: "IPSetDeltaUpdate", id: "s:x", added_members: ["10.0.0.3"], removed_members: ["10.0.0.1"] }]);
  await live.send([
    { msg: "DomainTargetsUpdate", targets: new Map([["10.0.0.9", { kind: "pod" }]]) },
    { msg: "ResolversUpdate", addresses: ["10.96.0.10"], endpoints: [] },
  ]);
  live.mark(5);
  await live.reconfigure(configWithPrefix("2"));
  assert.deepEqual(
    [started.length, dataplaneAt(0).stopped, dataplaneAt(1).settings, dataplaneAt(1).marks],
    [2, true, "2", [5]],
  );
  assert.deepEqual(stateAfter(dataplaneAt(1).sent), stateAfter(dataplaneAt(0).sent));
  await live.send([{ msg: "WorkloadEndpointRemove", id: workload("a") }]);
  assert.deepEqual(
    [dataplaneAt(0).sent.length, dataplaneAt(1).sent.at(-1)?.msg],
    [INITIAL_MESSAGES.length + 3, "WorkloadEndpointRemove"],
  );
  await live.stop();
  assert.equal(dataplaneAt(1).stopped, true);
});

test("setInputs() passes on only what has changed, and a replacement gets every input", async () => {
  const { live, dataplaneAt } = await rig();
  live.setInputs({ isStale: true, controlAddresses: [] });
  live.setInputs({ isStale: true, controlAddresses: [] });
  live.setInputs({ isStale: false, controlAddresses: [] });
  await live.reconfigure(configWithPrefix("2"));
  assert.deepEqual(dataplaneAt(0).inputs, [{ isStale: true, controlAddresses: [] }, { isStale: false }]);
  assert.deepEqual(dataplaneAt(1).inputs, [{ isStale: false, controlAddresses: [] }]);
  await live.stop();
});

test("reconfigure() keeps the current dataplane when the replacement fails to start", async () => {
  const { live, dataplaneAt, started, state } = await rig();
  await live.send(INITIAL_MESSAGES);
  state.fails = true;
  await assert.rejects(live.reconfigure(configWithPrefix("")), /no sockets/);
  await live.send([{ msg: "WorkloadEndpointRemove", id: workload("a") }]);
  assert.deepEqual(
    [started.length, dataplaneAt(0).stopped, dataplaneAt(0).sent.length],
    [1, false, INITIAL_MESSAGES.length + 1],
  );
});

test("delivers messages and marks sent during a replacement after the replayed state", async () => {
  const { live, dataplaneAt } = await rig();
  await live.send(INITIAL_MESSAGES);
  const changing = live.reconfigure(configWithPrefix(""));
  const sending = live.send([{ msg: "WorkloadEndpointRemove", id: workload("a") }]);
  live.mark(9);
  await Promise.all([changing, sending]);
  await live.send([]);
  assert.equal(dataplaneAt(1).sent.at(-1)?.msg, "WorkloadEndpointRemove");
  assert.deepEqual([dataplaneAt(0).marks, dataplaneAt(1).marks.at(-1)], [[], 9]);
});

test("prepareReplacement() keeps the current dataplane until the new graph sends its first messages", async () => {
  const { live, dataplaneAt } = await rig();
  await live.send(INITIAL_MESSAGES);
  await live.prepareReplacement(configWithPrefix("3"));
  assert.deepEqual([dataplaneAt(0).stopped, dataplaneAt(1).sent], [false, []]);
  await live.send(INITIAL_MESSAGES);
  assert.deepEqual([dataplaneAt(0).stopped, dataplaneAt(1).sent.length], [true, INITIAL_MESSAGES.length]);
  assert.deepEqual(live.sizes(), { endpoints: 1, policies: 1, ipSets: 1 });
});

test("applies new settings to a pending replacement, and forwards only the active dataplane's events", async () => {
  const { live, dataplaneAt, notifications, started, statuses } = await rig();
  await live.send(INITIAL_MESSAGES);
  await live.prepareReplacement(configWithPrefix("2"));
  await live.reconfigure(configWithPrefix("3"));
  assert.deepEqual(
    started.map(({ stopped }) => stopped),
    [false, true, false],
  );
  dataplaneAt(0).events.onApplied?.(4);
  await live.send(INITIAL_MESSAGES);
  assert.deepEqual(
    [dataplaneAt(0).stopped, dataplaneAt(2).settings, dataplaneAt(2).sent.length],
    [true, "3", INITIAL_MESSAGES.length],
  );
  for (const [i, { events }] of started.entries()) {
    events.onApplied?.(10 + i);
    events.onFatal?.(new Error(`end of ${i}`));
    events.onStatus?.({ phase: "in-sync", reason: "", ready: true, protection: HEALTHY, counters: COUNTERS });
  }
  assert.deepEqual([notifications, statuses], [[4, 12, "end of 2"], [true]]);
});

test("passes an empty send to the active dataplane without activating a pending replacement", async () => {
  const { live, dataplaneAt } = await rig();
  await live.send(INITIAL_MESSAGES);
  await live.prepareReplacement(configWithPrefix(""));
  await live.send([]);
  assert.deepEqual([dataplaneAt(0).stopped, dataplaneAt(0).sends, dataplaneAt(1).sends], [false, 2, 0]);
  assert.deepEqual(live.sizes(), { endpoints: 1, policies: 1, ipSets: 1 });
  await live.send(INITIAL_MESSAGES);
  assert.deepEqual([dataplaneAt(0).stopped, dataplaneAt(1).sends], [true, 1]);
});

test("stops a superseded replacement, and forwards a fatal error of the pending replacement", async () => {
  const { live, dataplaneAt, notifications } = await rig();
  await live.prepareReplacement(configWithPrefix(""));
  await live.prepareReplacement(configWithPrefix(""));
  dataplaneAt(1).events.onFatal?.(new Error("unused"));
  dataplaneAt(2).events.onFatal?.(new Error("waits"));
  assert.deepEqual(
    [dataplaneAt(0).stopped, dataplaneAt(1).stopped, dataplaneAt(2).stopped, notifications],
    [false, true, false, ["waits"]],
  );
  await live.stop();
  assert.deepEqual([dataplaneAt(0).stopped, dataplaneAt(2).stopped], [true, true]);
});

test("reports removed endpoints after a replacement, but no second in-sync or messages of the old dataplane", async () => {
  const { live, dataplaneAt, forwarded } = await rig();
  await live.send(INITIAL_MESSAGES);
  const up = (name: string) => ({ msg: "WorkloadEndpointStatusUpdate", id: workload(name), status: "up" }) as const;
  dataplaneAt(0).events.onMessage?.(up("a"));
  dataplaneAt(0).events.onMessage?.(up("b"));
  dataplaneAt(0).events.onMessage?.({ msg: "DataplaneInSync" });
  await live.reconfigure(configWithPrefix(""));
  forwarded.length = 0;
  dataplaneAt(0).events.onMessage?.(up("late"));
  dataplaneAt(1).events.onMessage?.(up("a"));
  dataplaneAt(1).events.onMessage?.({ msg: "DataplaneInSync" });
  assert.deepEqual(forwarded, [up("a"), { msg: "WorkloadEndpointStatusRemove", id: workload("b") }]);
});

test("preserves counters and readiness across a dataplane replacement", async () => {
  const { live, dataplaneAt, state, statuses } = await rig();
  const status = (messages: number, ready: boolean) =>
    ({
      phase: ready ? "in-sync" : "waiting-datastore",
      reason: "",
      ready,
      protection: HEALTHY,
      counters: { ...COUNTERS, messages },
    }) as const;
  dataplaneAt(0).events.onStatus?.(status(7, true));
  await live.reconfigure(configWithPrefix(""));
  dataplaneAt(0).events.onStatus?.({ ...status(9, false), phase: "stopped" });
  dataplaneAt(1).events.onStatus?.(status(2, false));
  assert.deepEqual([state.messages, statuses], [9, [true, true]]);
});

test("problems stay reported until a replacement dataplane has applied", async () => {
  const { live, dataplaneAt } = await rig();
  const problems = [{ kind: "UnprotectedPod", subject: "shop/db", message: "", remedy: "" }] as const;
  const status = { phase: "in-sync", reason: "", ready: true, protection: HEALTHY, counters: COUNTERS } as const;
  dataplaneAt(0).events.onStatus?.({ ...status, protection: { workloads: 1, problems } });
  await live.reconfigure(configWithPrefix(""));
  dataplaneAt(1).events.onStatus?.({ ...status, phase: "programming", ready: false });
  assert.deepEqual(live.report().problems, problems);
  dataplaneAt(1).events.onStatus?.(status);
  assert.deepEqual(live.report().problems, []);
});

test("LiveDataplane.report() lists each endpoint's policies and status", async () => {
  const { live, started } = await rig();
  assert.deepEqual([live.report().phase, live.report().endpoints], ["starting", []]);
  const staged = { kind: "StagedNetworkPolicy", namespace: "shop", name: "s" };
  const host = {
    msg: "HostEndpointUpdate",
    id: "eth0",
    endpoint: {
      name: "eth0",
      profile_ids: ["open"],
      expected_ipv4_addrs: ["192.0.2.1"],
      expected_ipv6_addrs: ["2001:db8::1"],
      tiers: [{ name: "t", ingress_policies: [], egress_policies: [ID, staged], default_action: "Pass" }],
      untracked_tiers: [],
      pre_dnat_tiers: [{ name: "u", ingress_policies: [ID], egress_policies: [], default_action: "" }],
      forward_tiers: [],
    },
  };
  const profile = { msg: "ActiveProfileUpdate", id: "open", profile: { inbound_rules: [], outbound_rules: [] } };
  const policy = { tier: "t", inbound_rules: [], outbound_rules: [] };
  await live.send([
    ...INITIAL_MESSAGES.slice(0, -1),
    profile,
    { msg: "ActivePolicyUpdate", id: staged, policy },
    host,
    { msg: "InSync" },
  ] as unknown as readonly ToDataplane[]);
  started[0]?.events.onMessage?.({ msg: "WorkloadEndpointStatusUpdate", id: workload("a"), status: "up" });
  started[0]?.events.onStatus?.({
    phase: "in-sync",
    reason: "In sync",
    ready: true,
    protection: HEALTHY,
    counters: COUNTERS,
  });
  assert.deepEqual(live.report(), {
    phase: "in-sync",
    reason: "In sync",
    problems: [],
    endpoints: [
      {
        kind: "host",
        name: "eth0",
        interfaceName: "eth0",
        addresses: ["192.0.2.1", "2001:db8::1"],
        tiers: [
          { name: "u", stage: "pre-dnat", ingress: ["GlobalNetworkPolicy/p"], egress: [], end: "Deny" },
          {
            name: "t",
            stage: "normal",
            ingress: [],
            egress: ["GlobalNetworkPolicy/p", "StagedNetworkPolicy/shop/s"],
            end: "Pass",
          },
        ],
        profiles: ["open"],
      },
      {
        kind: "workload",
        name: "shop/a",
        interfaceName: "calia",
        addresses: ["10.0.0.9/32"],
        status: "up",
        tiers: [{ name: "default", stage: "normal", ingress: ["GlobalNetworkPolicy/p"], egress: [], end: "Deny" }],
        profiles: [],
      },
    ],
  });
});

test("LiveDataplane.explain() evaluates a flow to a local pod against the desired state", async () => {
  const { live, dataplaneAt } = await rig();
  const explain = (from: string): HostExplanation =>
    live.explain({ from, to: "shop/a", protocol: "tcp", port: "80" }, {});
  assert.match(JSON.stringify(explain("10.0.0.1")), /"problem":"Unknown pod/);
  const policy = { tier: "default", inbound_rules: [{ ...RULE, ip_version: "ANY" }], outbound_rules: [] };
  const full = { msg: "ActivePolicyUpdate", id: ID, policy } as unknown as ToDataplane;
  await live.send(
    INITIAL_MESSAGES.flatMap((message) =>
      message.msg === "HostMetadataUpdate" ? [] : message.msg === full.msg ? [full] : [message],
    ),
  );
  const verdictOf = (from: string): unknown => {
    const result = explain(from);
    return "problem" in result
      ? result.problem
      : [result.verdict.verdict, result.verdict.ingress?.policy, result.verdict.notes];
  };
  const staleNote =
    "The kernel may not enforce this policy yet (starting: the dataplane has not reported a status yet)";
  assert.deepEqual(verdictOf("10.0.0.1"), ["allow", "GlobalNetworkPolicy/p", [staleNote]]);
  dataplaneAt(0).events.onStatus?.({
    phase: "in-sync",
    reason: "In sync",
    ready: true,
    protection: HEALTHY,
    counters: COUNTERS,
  });
  assert.deepEqual(verdictOf("10.0.0.3"), ["deny", "", undefined]);
  await live.send([{ msg: "IPSetDeltaUpdate", id: "s:x", added_members: ["10.0.0.3"], removed_members: [] }]);
  assert.deepEqual(verdictOf("10.0.0.3"), ["allow", "GlobalNetworkPolicy/p", undefined]);
  assert.match(String(verdictOf("shop/elsewhere")), /Unknown pod.*only the pods on its own node/);
  assert.match(String(verdictOf("fd00::1")), /\S/, "the pod has no IPv6 address");
});

/** Returns a dataplane configuration that tests can identify by its log prefix. */
function configWithPrefix(LogPrefix: string): DataplaneConfig {
  return dataplaneConfig({ ...loadFelixConfig({}).values, LogPrefix });
}
