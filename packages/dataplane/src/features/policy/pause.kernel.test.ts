import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { ENDS, type Flow } from "../../testing/flow.ts";
import { CLUSTER, FlowLab, PODS, podUpdate, PORTS } from "../../testing/flow-lab.ts";
import type { KernelDataplane } from "../../testing/kernel-dataplane.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, rule, tier } from "../../testing/messages.ts";

const [P, UNTRACKED, PRE_DNAT] = [policyId("gnp/all"), policyId("gnp/untracked"), policyId("gnp/pre-dnat")];
const DENY = [rule("deny")];
const toWeb = rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: PORTS.other, last: PORTS.other }] });
const pods = (names: readonly (typeof PODS)[number][]): ToDataplane[] =>
  names.map((name) => podUpdate(name, { tiers: [tier("default", [P], [P])] }));
/** Only TCP connections between pods to `PORTS.other` are allowed. Egress ends in a rule, and ingress in the tier's end. */
const POD_POLICY = policy(P, [toWeb], [toWeb, ...DENY]);
const HOST_POLICY = [
  policy(UNTRACKED, DENY, DENY, { untracked: true }),
  policy(PRE_DNAT, DENY, [], { pre_dnat: true }),
  hostEndpoint("eth0", {
    name: "eth0",
    untracked_tiers: [tier("default", [UNTRACKED], [UNTRACKED])],
    pre_dnat_tiers: [tier("default", [PRE_DNAT])],
    forward_tiers: [tier("default", [P], [P])],
  }),
];
const PATHS = [
  ["a", "b"],
  ["c", "d"],
  ["a", "toD", PORTS.service],
  ["far", "b"],
  ["ext", "host", PORTS.node],
  ["ext", "host"],
  ["host", "ext"],
  ["c", "internet"],
  ["a", "host"],
] as const;

const defineTests = () => {
  describe("a paused dataplane", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: FlowLab;
    let dataplane: KernelDataplane | undefined;
    const start = async (isPaused: boolean, state = [...pods(PODS), ...HOST_POLICY]) => {
      await dataplane?.stop();
      dataplane = lab.startDataplane({ EnforcementPaused: String(isPaused), DefaultEndpointToHostAction: "DROP" });
      await dataplane.send(...CLUSTER, POD_POLICY, ...state, IN_SYNC);
      return dataplane;
    };
    const openAll = () =>
      lab.open(
        PATHS.flatMap(([from, to, port]) => [...lab.plans("tcp", from, to, port), ...lab.plans("udp", from, to, port)]),
      );
    const sendAll = async (flows: readonly Flow[]) => {
      for (const flow of flows) for (const from of ENDS) flow.send(from);
      await lab.drain();
    };

    before(async () => {
      lab = new FlowLab();
      await lab.listen();
    });
    afterEach(() => lab.reset());
    after(async () => {
      await dataplane?.stop();
      lab.close();
    });

    it("passes every kind of denial, and its end stops exactly the denied connections", async () => {
      await start(false);
      const allowed = await lab.open(lab.plans("tcp", "a", "d", PORTS.other));
      const paused = await start(true);
      assert.deepEqual(paused.status()?.notices?.filter(({ kind }) => kind === "EnforcementPaused").length, 1);
      const denied = await openAll();
      allowed.push(...(await lab.open(lab.plans("tcp", "c", "b", PORTS.other))));

      await start(false);
      await sendAll([...allowed, ...denied]);
      for (const flow of allowed) await waitFor(`${flow.name} delivers`, () => flow.isDelivered);
      const leaks = denied.filter((flow) => flow.delivered("client") > 0 || flow.delivered("server") > 1);
      assert.deepEqual(
        leaks.map(({ name }) => name),
        [],
      );

      await start(true);
      for (const flow of denied.filter(({ name }) => name.startsWith("tcp")))
        await waitFor(`${flow.name} delivers what it has held`, () => flow.isDelivered);
    });

    it("gives unknown pods a network", async () => {
      await start(true, pods(["b"]));
      await lab.open([...lab.plans("tcp", "a", "b"), ...lab.plans("tcp", "c", "d"), ...lab.plans("udp", "b", "c")]);
    });

    it("keeps the guards against forged sources", async () => {
      const guards = () => lab.run("nft list ruleset").match(/goto cali-drop-(spoofed|address-claim|tunnel)[\w-]*/g);
      await start(false);
      const enforcing = new Set(guards());
      await start(true);
      assert.ok(enforcing.size >= 3);
      assert.deepEqual(enforcing.difference(new Set(guards())), new Set());
      assert.doesNotMatch(lab.run("nft list ruleset"), /cali-count-/);
    });
  });
};

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
