import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { ENDS, type Flow } from "../../testing/flow.ts";
import { ADDRESSES, CLUSTER, FlowLab, PODS, podUpdate, PORTS } from "../../testing/flow-lab.ts";
import { IN_SYNC, policy, policyId, rule, tier } from "../../testing/messages.ts";

const P = policyId("gnp/server");
const SETUP = [
  ...CLUSTER,
  ...PODS.map((name) => podUpdate(name, name === "b" ? { tiers: [tier("default", [P])] } : {})),
];
const OPEN = policy(P, [rule("allow")]);
const CLOSED = policy(P, [rule("deny")]);

const defineTests = () => {
  describe("the blocklist of 0.4.0", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: FlowLab;
    const start = async (serverPolicy: typeof OPEN) => {
      const dataplane = lab.startDataplane();
      await dataplane.send(serverPolicy, ...SETUP, IN_SYNC);
      return dataplane;
    };
    const open = (to: "b" | "d" | "toB", port?: number) =>
      lab.open((["tcp", "udp"] as const).flatMap((protocol) => lab.plans(protocol, "a", to, port)));
    const sendAll = async (flows: readonly Flow[]) => {
      for (const flow of flows) for (const from of ENDS) flow.send(from);
      await lab.drain();
    };
    const leaks = (flows: readonly Flow[]) =>
      flows.filter((flow) => flow.delivered("client") > 0 || flow.delivered("server") > 1).map(({ name }) => name);

    before(async () => {
      lab = new FlowLab();
      await lab.listen();
    });
    afterEach(() => lab.reset());
    after(() => lab.close());

    it("stops the denied flows, also silent ones, once a rollback has replaced the rules", async () => {
      const dataplane = await start(OPEN);
      const allowed = await open("d");
      const denied = [...(await open("b")), ...(await open("toB", PORTS.service))];
      await dataplane.send(CLOSED);
      await dataplane.stop();
      lab.nft("flush table ip calico\nflush table ip6 calico");
      await sendAll([...allowed, ...denied]);
      for (const flow of allowed) await waitFor(`${flow.name} delivers`, () => flow.isDelivered);
      assert.deepEqual(leaks(denied), []);
      await (await start(OPEN)).stop();
    });

    it("drops nothing while this release's rules are in place, or after a restart", async () => {
      const dataplane = await start(OPEN);
      const flows = await open("b");
      await dataplane.send(CLOSED);
      await dataplane.stop();
      // The rules now allow flows that are on the list, as they do for a Service's former backend.
      lab.nft("flush chain ip calico filter-FORWARD\nflush chain ip6 calico filter-FORWARD");
      await sendAll(flows);
      for (const flow of flows) await waitFor(`${flow.name} delivers`, () => flow.isDelivered);
      const next = await start(OPEN);
      await sendAll(flows);
      for (const flow of flows) await waitFor(`${flow.name} delivers again`, () => flow.isDelivered);
      await next.stop();
    });

    it("keeps the server of a blocked UDP flow from reopening it after an upgrade", async (t) => {
      await (await start(OPEN)).stop();
      const plans = lab.plans("udp", "a", "b").slice(0, 1);
      const flows = await lab.open(plans);
      const client = `${ADDRESSES.a[0]} . ${plans[0]?.sourcePort}`;
      const server = `${ADDRESSES.b[0]} . ${PORTS.web}`;
      lab.nft(`table ip calico-blocklist {
        set blocked-flows {
          type inet_proto . ipv4_addr . inet_service . ipv4_addr . inet_service
          elements = { udp . ${client} . ${server} comment "opened status 14", udp . ${server} . ${client} }
        }
        chain blocked { drop; }
        chain forward {
          type filter hook forward priority -5
          meta l4proto . ip saddr . th sport . ip daddr . th dport @blocked-flows goto blocked
        }
      }`);
      lab.forgetFlows();
      const dataplane = await start(CLOSED);
      t.after(() => dataplane.stop());
      for (const flow of flows) flow.send("server");
      await sendAll(flows);
      assert.deepEqual(leaks(flows), []);

      await dataplane.send(OPEN);
      await sendAll(flows);
      for (const flow of flows) await waitFor(`${flow.name} resumes`, () => flow.delivered("client") === 1);
    });
  });
};

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
