import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { domainSet } from "../policy/render/rule/domain-match.ts";
import { readLearnedAddresses } from "./learned-addresses.ts";

const [POD, PEER, SITE] = ["10.65.0.7", "10.65.1.2", "203.0.113.1"];
const P = policyId("gnp/names");
const MESSAGES = [
  policy(P, [], [rule("allow", { dst_domains: ["example.com"] })]),
  workload("a", { ipv4_nets: [`${POD}/32`], tiers: [tier("default", [], [P])] }),
  IN_SYNC,
];

kernelTests(import.meta.filename, () => {
  test("forgets what DNS taught about a released address, and what the address's previous owner learned", async (t) => {
    const previous = startKernelDataplane();
    await previous.send(...MESSAGES);
    await previous.stop();
    const elements = [PEER, SITE].map((address) => `${POD} . ${address} timeout 1h comment "default/a example.com"`);
    execFileSync("nft", [`add element ip calico ${domainSet("example.com", 4).name} { ${elements.join()} }`]);
    const dataplane = startKernelDataplane();
    t.after(() => dataplane.stop());
    const learned = (): string[] =>
      readLearnedAddresses(dataplane.kernel.nft, 0)
        .map(({ address }) => address)
        .sort();
    await dataplane.send(...MESSAGES);
    assert.deepEqual(learned(), [PEER, SITE]);
    await dataplane.send({ msg: "AddressesReleased", addresses: [PEER], reassigned: [] });
    assert.deepEqual(learned(), [SITE]);
    // A pod of the same name has replaced the local pod, so its endpoint is unchanged.
    await dataplane.send({ msg: "AddressesReleased", addresses: [POD], reassigned: [POD] });
    assert.deepEqual(learned(), []);
  });
});
