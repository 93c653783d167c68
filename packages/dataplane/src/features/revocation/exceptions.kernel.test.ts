/** The open connections that go on although a new one would be denied. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import type { DataplaneRule, ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { ENDS, type Flow } from "../../testing/flow.ts";
import { ADDRESSES, CLUSTER, FlowLab, PODS, podUpdate, PORTS, type Target } from "../../testing/flow-lab.ts";
import type { KernelDataplane } from "../../testing/kernel-dataplane.ts";
import { hostEndpoint, IN_SYNC, ipSet, policy, policyId, rule, tier } from "../../testing/messages.ts";
import { encodeResolutions, resolutionsRecord } from "../domain-names/saved-resolutions.ts";

const P = policyId("gnp/a");
const ALLOW = [rule("allow")];
/** Gives the pod a these rules, and denies the rest. */
const rulesOfA = (ingress: DataplaneRule[], egress: DataplaneRule[]) => [
  policy(P, ingress, egress),
  podUpdate("a", { tiers: [tier("default", [P], [P])] }),
];

kernelTests(import.meta.filename, () => {
  describe("revocation keeps", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: FlowLab;
    let dataplane: KernelDataplane;
    const StateDir = mkdtempSync(join(tmpdir(), "exceptions-"));
    const start = (messages: readonly ToDataplane[], settings = {}) => {
      dataplane = lab.startDataplane({ StateDir, ...settings });
      return dataplane.send(...CLUSTER, ...PODS.map((name) => podUpdate(name)), ...messages, IN_SYNC);
    };
    const openBoth = (...path: [from: string, to: Target, port?: number]) =>
      lab.open([...lab.plans("tcp", ...path), ...lab.plans("udp", ...path)]);
    const assertGoesOn = async (flows: readonly Flow[], senders = ENDS) => {
      for (const from of senders) {
        const before = flows.map((flow) => flow.delivered(from));
        for (const flow of flows) flow.send(from);
        for (const [index, flow] of flows.entries())
          await waitFor(
            `the ${from}'s data arrives on ${flow.name}`,
            () => flow.delivered(from) > (before[index] ?? 0),
          );
      }
    };
    const assertStops = async (flows: readonly Flow[]) => {
      const delivered = () => flows.map((flow) => [flow.name, ...ENDS.map((from) => flow.delivered(from))]);
      const before = delivered();
      for (const flow of flows) for (const from of ENDS) flow.send(from);
      await lab.drain();
      assert.deepEqual(delivered(), before);
    };
    const assertCannotOpen = async (flows: readonly Flow[]) => {
      const probes = flows.map(({ plan }) => lab.flows.start({ ...plan, sourcePort: plan.sourcePort + 10_000 }));
      await lab.drain();
      assert.deepEqual(
        probes.filter(({ isOpen }) => isOpen).map(({ name }) => name),
        [],
      );
    };
    const kept = () => dataplane.status()?.notices?.filter(({ kind }) => kind === "ConnectionsKept") ?? [];

    before(async () => {
      lab = new FlowLab();
      await lab.listen();
    });
    afterEach(async () => {
      await dataplane.stop();
      lab.reset();
    });
    after(() => {
      lab.close();
      rmSync(StateDir, { recursive: true });
    });

    it("every connection if it is turned off", async () => {
      await start([], { TerminateDeniedConnections: "false" });
      const flows = await openBoth("a", "b");
      await dataplane.send(...rulesOfA([], []));
      await assertCannotOpen(flows);
      await assertGoesOn(flows);
    });

    describe("after a restart on saved state", () => {
      const restartDenying = async () => {
        await dataplane.stop();
        dataplane = lab.startDataplane();
        dataplane.setInputs({ isStale: true, isInSync: false });
        return dataplane.send(...CLUSTER, ...PODS.map((name) => podUpdate(name)), ...rulesOfA([], []), IN_SYNC);
      };

      it("the connections that only outdated state denies, until the agent is in sync", async () => {
        await start(rulesOfA([], ALLOW));
        const flows = await openBoth("a", "b");
        const previous = dataplane;
        const acknowledged = restartDenying();
        await waitFor(
          "the state is applied",
          () => dataplane !== previous && Boolean(dataplane.status()?.counters.applies),
        );
        await assertCannotOpen(flows);
        await assertGoesOn(flows);
        dataplane.setInputs({ isStale: false, isInSync: true });
        await acknowledged;
        await assertStops(flows);
      });

      it("no quiet connection that was denied before", async () => {
        await start([]);
        const flows = await openBoth("a", "b");
        await dataplane.send(...rulesOfA([], []));
        await restartDenying();
        await assertStops(flows);
      });
    });

    describe("the connections of a backend that has left its Service", () => {
      const backends = (...addresses: string[]) =>
        ipSet("svc:web", "IP_AND_PORT", ...addresses.flatMap((ip) => [`${ip},tcp:80`, `${ip},udp:80`]));
      const toService = rulesOfA([], [rule("allow", { dst_ip_port_set_ids: ["svc:web"] })]);
      let flows: Flow[];
      const drain = async () => {
        await start([backends(...ADDRESSES.b), ...toService]);
        flows = await openBoth("a", "toB", PORTS.service);
        await dataplane.send(backends(...ADDRESSES.d));
        await assertCannotOpen(flows);
        await assertGoesOn(flows);
      };

      it("through a restart, until no rule allows the Service", async () => {
        await drain();
        await dataplane.stop();
        await start([backends(...ADDRESSES.d), ...toService]);
        await assertGoesOn(flows);
        await dataplane.send(...rulesOfA([], []));
        await assertStops(flows);
      });

      it("unless another rule denies them", async () => {
        await drain();
        await dataplane.send(podUpdate("b", { profile_ids: [] }));
        await assertStops(flows);
      });
    });

    describe("a connection that conntrack has recorded in reverse", () => {
      const pickUp = async (flows: readonly Flow[]) => {
        lab.forgetFlows();
        await assertGoesOn(flows, ["server"]);
      };

      for (const isRunning of [true, false])
        it(`while either direction is allowed, if the agent ${isRunning ? "runs" : "is down"} meanwhile`, async () => {
          await start([]);
          const flows = await lab.open([...lab.plans("tcp", "a", "b"), ...lab.plans("tcp", "a", "far")]);
          if (!isRunning) await dataplane.stop();
          await pickUp(flows);
          await assertGoesOn(flows);
          if (!isRunning) await start([]);
          await dataplane.send(...rulesOfA([], ALLOW));
          await assertGoesOn(flows);
          await waitFor("it is reported", () => /not known which end opened it/.test(kept()[0]?.message ?? ""));
          await dataplane.send(...rulesOfA([], []));
          await assertStops(flows);
        });

      it("if it is UDP from a low port", async () => {
        await start([]);
        const flows = await lab.open(lab.plans("udp", "a", "far"));
        await pickUp(flows);
        await dataplane.send(...rulesOfA([], ALLOW));
        await assertGoesOn(flows, ["client", "server"]);
        await dataplane.send(...rulesOfA([], []));
        await assertStops(flows);
      });

      it("but no connection whose handshake it has seen", async () => {
        await start([]);
        await pickUp(await lab.open(lab.plans("tcp", "a", "b")));
        const flows = await openBoth("b", "a");
        await dataplane.send(...rulesOfA([], ALLOW));
        await assertStops(flows);
      });
    });

    it("only the host's TCP connections to the agent's servers, also to former ones", async () => {
      const useServers = (addresses: readonly string[]) => {
        const server = { port: PORTS.web, role: "Typha", acceptsPodRoutes: false, mayBeService: false };
        dataplane.setInputs({ controlAddresses: addresses.map((address) => ({ ...server, address })) });
        return dataplane.send();
      };
      await start([]);
      await useServers(ADDRESSES.ext);
      const control = await lab.open(lab.plans("tcp", "host", "ext"));
      const others = await lab.open([
        ...lab.plans("udp", "host", "ext"),
        ...lab.plans("tcp", "host", "ext", PORTS.other),
        ...lab.plans("tcp", "ext", "host"),
        ...lab.plans("tcp", "a", "ext"),
      ]);
      await useServers(ADDRESSES.far);
      await dataplane.send(hostEndpoint("all", { name: "*" }), ...rulesOfA([], []));
      await assertGoesOn(control);
      await assertCannotOpen(control);
      await assertStops(others);
      await waitFor("it is reported", () => /connections to Typha at/.test(kept()[0]?.message ?? ""));
    });

    describe("a connection that a domain name admitted", () => {
      const allowing = (...names: string[]) =>
        rulesOfA([], names.length === 0 ? [] : [rule("allow", { dst_domains: names })]);
      const saveNames = (name: string, wasOpen = true) => {
        const expiresAtMs = Date.now() + 3_600_000;
        const saved = ADDRESSES.internet.map((address) => ({ names: [name], address, expiresAtMs, wasOpen }));
        const pod = ["calia", "default/a", ...ADDRESSES.a].join(" ");
        writeFileSync(resolutionsRecord(StateDir), encodeResolutions([[pod, saved]], 0));
      };
      const forgetNames = () => rmSync(resolutionsRecord(StateDir));
      const startWith = (...names: string[]) =>
        start(allowing(...names), { DNSAllowedInternalNetworks: "192.168.7.3/32,fd07::3/128" });
      const admit = async () => {
        saveNames("old.test");
        await startWith("old.test", "other.test");
        return openBoth("a", "internet");
      };
      /** Does what the end of the names' TTL does, while no agent runs. */
      const stopAndExpire = async () => {
        await dataplane.stop();
        for (const [, ip, set] of lab.run("nft -t list sets").matchAll(/^table (ip6?) calico .*?set (cali-dns\S*)/gms))
          lab.nft(`flush set ${ip} calico ${set}`);
        lab.nft(["ip", "ip6"].map((ip) => `flush set ${ip} calico conn-allowed`).join("\n"));
      };

      it("beyond the name's TTL without an agent, and after a restart that forgets the name", async () => {
        const flows = await admit();
        await stopAndExpire();
        await assertCannotOpen(flows);
        await assertGoesOn(flows);
        forgetNames();
        await startWith("old.test");
        await assertGoesOn(flows);
      });

      it("after a restart that knows only another name of the address, which no rule has allowed", async () => {
        const flows = await admit();
        await stopAndExpire();
        saveNames("cdn.test", false);
        await startWith("old.test");
        await assertGoesOn(flows);
      });

      it("only while its name is in a rule", async () => {
        const flows = await admit();
        await dataplane.send(...allowing("other.test"));
        await assertStops(flows);
        await dataplane.stop();
        await startWith("old.test");
        await assertGoesOn(flows);
      });

      it("not if its name was removed while the agent was down", async () => {
        const flows = await admit();
        await dataplane.stop();
        await startWith("other.test");
        await assertStops(flows);
      });

      it("not once it is denied, although a restart forgets its name", async () => {
        const flows = await admit();
        await dataplane.send(...allowing("other.test"));
        await assertStops(flows);
        await dataplane.stop();
        forgetNames();
        await startWith("other.test", "new.test");
        await assertStops(flows);
      });
    });
  });
});
