/** How a denied connection ends, with real sockets. differential.kernel.test.ts covers which connections are denied. */
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { kernelTests, skipWithoutDscp, waitFor } from "@bulrush/testkit";
import { SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { type End, ENDS, type Flow } from "../../testing/flow.ts";
import { CLUSTER, FlowLab, PODS, podUpdate, PORTS } from "../../testing/flow-lab.ts";
import type { KernelDataplane } from "../../testing/kernel-dataplane.ts";
import { IN_SYNC, ipSet, policy, policyId, rule, tier, workloadRemove } from "../../testing/messages.ts";
import { STATE } from "../policy/render/recheck/sets.ts";

const P = policyId("gnp/servers");
const FROM_CLIENTS = policy(P, [rule("allow", { src_ip_set_ids: ["clients"] })]);
/** The servers b and d allow only the members of an IP set. Unlike an edit, a change of members postpones no reset. */
const SETUP = [
  FROM_CLIENTS,
  ...PODS.map((name) => podUpdate(name, name === "b" || name === "d" ? { tiers: [tier("default", [P])] } : {})),
];
const OPEN = ipSet("clients", "NET", "10.0.0.0/8", "192.168.0.0/16", "fd00::/8");
const CLOSED = ipSet("clients", "NET");
const PATHS = [
  ["a", "b"],
  ["c", "d"],
  ["far", "d"],
  ["a", "toB", PORTS.service],
  ["c", "toD", PORTS.service],
  ["ext", "host", PORTS.node],
] as const;

const defineTests = () => {
  /** Only a rule that may change a packet can reset its receiver. */
  const needsPacketWrites = {
    skip: skipWithoutDscp() && "this kernel lets no user namespace change packets; run as root",
  };

  describe("a denied connection", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: FlowLab;
    let dataplane: KernelDataplane;
    const hasLease = () =>
      ["ip", "ip6"].map((ip) => lab.run(`nft list set ${ip} calico ${STATE.lease.name}`).includes("expires"));
    const endGrace = () => lab.nft(["ip", "ip6"].map((ip) => `flush set ${ip} calico ${STATE.held.name}`).join("\n"));
    const openAll = (protocol: "tcp" | "udp") =>
      lab.open(PATHS.flatMap(([from, to, port]) => lab.plans(protocol, from, to, port)));
    const sendAll = async (flows: readonly Flow[], senders: readonly End[]) => {
      for (const flow of flows) for (const from of senders) flow.send(from);
      await lab.drain();
    };
    const assertResumes = async (flows: readonly Flow[]) => {
      await dataplane.send(OPEN);
      for (const flow of flows) await waitFor(`${flow.name} delivers what it has held`, () => flow.isDelivered);
      assert.deepEqual(
        flows.filter(({ client, server }) => client.closedBy ?? server.closedBy).map(({ name }) => name),
        [],
      );
    };

    before(async () => {
      lab = new FlowLab();
      // Receivers then verify the checksums of changed packets, as they do behind a real network.
      for (const place of ["a", "b", "c", "d"]) lab.run(`ip netns exec ${place} ethtool -K eth0 tx off rx off`);
      await lab.listen();
      dataplane = lab.startDataplane();
      await dataplane.send(...CLUSTER, OPEN, ...SETUP, IN_SYNC);
    });
    beforeEach(() => dataplane.send(OPEN));
    afterEach(() => lab.reset());
    after(async () => {
      await dataplane.stop();
      lab.close();
    });

    it("is logged, and resumes without loss within its grace period", async () => {
      await waitFor("the rules may reset", () => hasLease().every(Boolean));
      const flows = await openAll("tcp");
      await dataplane.send(CLOSED);
      await sendAll(flows, ENDS);
      await waitFor("the log line", () =>
        dataplane.logs.includes("Terminated connections that policy no longer allows"),
      );
      assert.deepEqual(
        flows.filter((flow) => flow.delivered("client") > 0 || flow.delivered("server") > 1),
        [],
      );
      await assertResumes(flows);
    });

    for (const senders of [["client"], ["server"], ENDS] as const)
      it(
        `gives the client a reset after its grace period, with data from the ${senders.join(" and ")}`,
        senders.some((from) => from === "client") ? {} : needsPacketWrites,
        async () => {
          const flows = await openAll("tcp");
          await dataplane.send(CLOSED);
          await sendAll(flows, senders);
          endGrace();
          for (const flow of flows) await waitFor(`${flow.name} is reset`, () => flow.client.closedBy === "reset");
          assert.deepEqual(
            flows.filter((flow) => flow.delivered("client") > 0 || flow.delivered("server") > 1),
            [],
          );
        },
      );

    it("gives the server a reset when it sends after the client's", async () => {
      const flows = await openAll("tcp");
      await dataplane.send(CLOSED);
      await sendAll(flows, ["client"]);
      endGrace();
      for (const flow of flows) await waitFor(`${flow.name} is reset`, () => flow.client.closedBy === "reset");
      await sendAll(flows, ["server"]);
      for (const flow of flows)
        await waitFor(`the server of ${flow.name} is reset`, () => flow.server.closedBy === "reset");
    });

    for (const [from, to] of [ENDS, ENDS.toReversed()] as [End, End][]) {
      it(`delivers the ${from}'s close at once`, async () => {
        const [closed, aborted] = [await openAll("tcp"), await openAll("tcp")];
        await dataplane.send(CLOSED);
        for (const flow of closed) flow[from].socket?.end();
        for (const flow of aborted) flow[from].socket?.resetAndDestroy();
        for (const flow of closed) await waitFor(`the FIN of ${flow.name}`, () => flow[to].closedBy === "fin");
        for (const flow of aborted) await waitFor(`the reset of ${flow.name}`, () => flow[to].closedBy === "reset");
      });

      it(`gives the ${to} a reset if the ${from}'s close is behind dropped data`, needsPacketWrites, async () => {
        const flows = await openAll("tcp");
        await dataplane.send(CLOSED);
        await sendAll(flows, [from]);
        for (const flow of flows) flow[from].socket?.end();
        await lab.drain();
        endGrace();
        for (const flow of flows) await waitFor(`${flow.name} is reset`, () => flow[to].closedBy === "reset");
      });
    }

    it("delivers the close of a pod whose endpoint is deleted", async (t) => {
      t.after(() => dataplane.send(...SETUP.slice(-1)));
      const flows = await lab.open([...lab.plans("tcp", "far", "d"), ...lab.plans("tcp", "c", "toD", PORTS.service)]);
      await dataplane.send(workloadRemove("d"));
      for (const flow of flows) flow.server.socket?.end();
      for (const flow of flows) await waitFor(`the FIN of ${flow.name}`, () => flow.client.closedBy === "fin");
    });

    it("keeps its UDP translation, even after its grace period", async () => {
      const flows = await openAll("udp");
      await dataplane.send(CLOSED);
      await sendAll(flows, ENDS);
      endGrace();
      await sendAll(flows, ENDS);
      await dataplane.send(OPEN);
      // Only the entry can translate a packet that the server sends first.
      await sendAll(flows, ["server"]);
      assert.deepEqual(
        flows.filter((flow) => flow.delivered("server") !== 2).map(({ name }) => name),
        [],
      );
    });

    it("stays held through a reload of the ruleset by nft", async () => {
      const flows = await openAll("tcp");
      await dataplane.send(CLOSED);
      await sendAll(flows, ENDS);
      for (const ip of ["ip", "ip6"]) lab.nft(`delete table ${ip} calico\n${lab.run(`nft list table ${ip} calico`)}`);
      await dataplane.send();
      await assertResumes(flows);
    });

    it("gets no reset while the agent's input is stale", async (t) => {
      t.after(() => dataplane.setInputs({ isStale: false }));
      dataplane.setInputs({ isStale: true });
      await waitFor("the lease has ended", () => !hasLease().some(Boolean));
      const flows = await openAll("tcp");
      await dataplane.send(CLOSED);
      await sendAll(flows, ["client"]);
      endGrace();
      await sendAll(flows, ["server"]);
      await assertResumes(flows);
    });

    it("stays denied without an agent, and gets no reset", async () => {
      await waitFor("the rules may reset", () => hasLease().every(Boolean));
      const flows = await openAll("tcp");
      await dataplane.send(CLOSED);
      await dataplane.stop();
      await sendAll(flows, ["client"]);
      endGrace();
      await sendAll(flows, ["server"]);
      assert.deepEqual(
        flows.filter((flow) => flow.delivered("client") > 0 || flow.delivered("server") > 1),
        [],
      );
      dataplane = lab.startDataplane();
      await dataplane.send(...CLUSTER, CLOSED, ...SETUP, IN_SYNC);
      await assertResumes(flows);
    });

    it("gets no reset soon after an edit, even if the rules take it for overdue", async () => {
      await waitFor("the rules may reset", () => hasLease().every(Boolean));
      const flows = await openAll("tcp");
      await dataplane.send(policy(P, []));
      await sendAll(flows, ["client"]);
      endGrace();
      await sendAll(flows, ["server"]);
      await dataplane.send(FROM_CLIENTS);
      await assertResumes(flows);
    });
  });
};

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
