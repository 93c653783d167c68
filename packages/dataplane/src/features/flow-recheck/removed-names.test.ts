import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { InspectableDataplane } from "../../api/handle.ts";
import { blocklistElements, passingFlows } from "../../testing/blocked-flows.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { encodeResolutions, resolutionsRecord } from "../domain-names/saved-resolutions.ts";

const [POD, SITE] = ["10.65.0.2", "203.0.113.1"];
const P = policyId("gnp/names");
const StateDir = "/state";
const allowing = (...names: string[]) =>
  policy(P, [], names.length === 0 ? [] : [rule("allow", { dst_domains: names })]);

for (const protocol of [6, 17])
  describe(`a flow of protocol ${protocol} that a domain name admitted`, () => {
    const admitted: ConntrackFlow = {
      family: 4,
      protocol,
      original: { source: POD, destination: SITE, sourcePort: 40_000, destinationPort: 443 },
      reply: { source: SITE, destination: POD, sourcePort: 443, destinationPort: 40_000 },
      status: 6,
      mark: testConfig().marks.resolved,
      zone: 0,
    };
    let host: FakeHost;
    let dataplane: InspectableDataplane;
    const start = async (...names: string[]): Promise<void> => {
      dataplane = host.start({ StateDir });
      const pod = workload("a", { ipv4_nets: [`${POD}/32`], tiers: [tier("default", [], [P])] });
      await host.send(dataplane, allowing(...names), pod, IN_SYNC);
      await host.advance(1000);
    };
    const forgetNames = (): void => host.files.write(resolutionsRecord(StateDir), "[]");

    beforeEach(async () => {
      host = new FakeHost();
      host.routes.setLink(2, "eth0");
      host.routes.setLink(5, "calia");
      host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
      const saved = [{ names: ["old.test"], address: SITE, expiresAtMs: host.clock.nowMs() + 3_600_000 }];
      host.files.write(resolutionsRecord(StateDir), encodeResolutions([[`calia default/a ${POD}`, saved]], 0));
      host.flows.tracked = [admitted];
      await start("old.test", "other.test");
    });

    it("survives a restart that forgets the name", async () => {
      await dataplane.stop();
      forgetNames();
      await start("old.test", "other.test");
      assert.deepEqual(passingFlows(host), [admitted]);
    });

    it("survives restarts that remember only another name of the address, which no rule has allowed", async () => {
      await dataplane.stop();
      const never = { names: ["cdn.test"], address: SITE, expiresAtMs: host.clock.nowMs() + 3_600_000, wasOpen: false };
      host.files.write(resolutionsRecord(StateDir), encodeResolutions([[`calia default/a ${POD}`, [never]]], 0));
      await start("old.test");
      await dataplane.stop();
      await start("old.test");
      assert.deepEqual(passingFlows(host), [admitted]);
    });

    it("is not released by a rule for another name, although its own name was forgotten", async () => {
      await dataplane.stop();
      forgetNames();
      await start("old.test");
      await host.send(dataplane, allowing());
      await host.advance(2000);
      await host.send(dataplane, allowing("other.test"));
      await host.advance(2000);
      assert.deepEqual([passingFlows(host), blocklistElements(host).length], [[], 2]);
    });

    it("ends if the name was removed from the rule while the agent was down", async () => {
      await dataplane.stop();
      await start("other.test");
      assert.deepEqual(passingFlows(host), []);
    });

    it("stays blocked after a restart that forgets the removed name", async () => {
      await host.send(dataplane, allowing("other.test"));
      await host.advance(1000);
      await dataplane.stop();
      forgetNames();
      await start("other.test");
      assert.deepEqual([passingFlows(host), blocklistElements(host).length], [[], 2]);
      await host.send(dataplane, allowing("other.test", "new.test"));
      await host.advance(1000);
      assert.equal(blocklistElements(host).length, 2, "a later change does not release it either");
    });

    it("is released if the pod's only rule is removed, the agent restarts, and the rule returns", async () => {
      await host.send(dataplane, allowing());
      await host.advance(2000);
      await dataplane.stop();
      await start();
      assert.equal(blocklistElements(host).length, 2);
      await host.send(dataplane, allowing("old.test"));
      await host.advance(1000);
      assert.deepEqual(blocklistElements(host), []);
    });

    it("is released after a restart if the name is allowed again", async () => {
      await host.send(dataplane, allowing("other.test"));
      await host.advance(1000);
      await dataplane.stop();
      await start("old.test", "other.test");
      assert.deepEqual(blocklistElements(host), []);
    });
  });
