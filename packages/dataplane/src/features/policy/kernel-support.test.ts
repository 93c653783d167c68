import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Statement } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { FakeHost } from "../../testing/fake-host.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, profile, rule, workload } from "../../testing/messages.ts";
import { POD, POLICY, PROFILE, transactionError, SET, INITIAL_MESSAGES } from "../../testing/single-pod-fixture.ts";

const LIMITED = workload("b", {
  qos_controls: { ingressMaxConnections: 5, egressPacketRate: 10, ingressBandwidth: 1000 },
});
const LOGGING: readonly ToDataplane[] = [
  policy(policyId("np/default/p"), [rule("log"), rule("allow", { src_ip_set_ids: ["s:web"] })]),
  profile("kns.default", [rule("log"), rule("allow")], [rule("allow")]),
];

async function run(missing: readonly Statement["kind"][], ...messages: readonly ToDataplane[]): Promise<FakeHost> {
  const host = new FakeHost({ missingStatements: new Set(missing) });
  host.routes.setLink(5, "calia");
  host.routes.setLink(6, "calib");
  const dataplane = host.start();
  await host.send(dataplane, ...messages);
  await host.advance(2000);
  await dataplane.stop();
  return host;
}

describe("KernelSupport", () => {
  const cases: readonly (readonly [
    missing: Statement["kind"],
    warning: RegExp,
    requested: readonly ToDataplane[],
    effective: readonly ToDataplane[],
  ])[] = [
    [
      "set-dscp",
      /^warn Ignoring DSCP marks/,
      [
        workload("b", { qos_policies: [{ destination: "", dscp: 46 }] }),
        hostEndpoint("eth0", {
          name: "eth0",
          expected_ipv4_addrs: ["192.0.2.1"],
          qos_policies: [{ destination: "", dscp: 46 }],
        }),
      ],
      [workload("b"), hostEndpoint("eth0", { name: "eth0", expected_ipv4_addrs: ["192.0.2.1"] })],
    ],
    [
      "connlimit",
      /^warn Ignoring connection limits/,
      [LIMITED],
      [workload("b", { qos_controls: { egressPacketRate: 10, ingressBandwidth: 1000 } })],
    ],
    [
      "limit",
      /^warn Ignoring packet rate limits/,
      [LIMITED],
      [workload("b", { qos_controls: { ingressMaxConnections: 5, ingressBandwidth: 1000 } })],
    ],
    [
      "log",
      /^warn Ignoring Log rules/,
      LOGGING,
      [
        policy(policyId("np/default/p"), [
          rule("log", { ip_version: 4, src_net: ["::/128"] }),
          rule("allow", { src_ip_set_ids: ["s:web"] }),
        ]),
        profile("kns.default", [rule("log", { ip_version: 4, src_net: ["::/128"] }), rule("allow")], [rule("allow")]),
      ],
    ],
  ];
  for (const [missing, warning, requested, effective] of cases) {
    it(`programs the remaining rules and warns once when the kernel lacks ${missing}`, async () => {
      const host = await run([missing], SET, POLICY, PROFILE, ...requested, POD, IN_SYNC, ...requested);
      assert.deepEqual(host.fatal, []);
      assert.ok(host.messages.some(({ msg }) => msg === "DataplaneInSync"));
      assert.equal(host.rulesetDiff([SET, POLICY, PROFILE, ...effective, POD, IN_SYNC]), "");
      assert.equal(host.logs.filter((line) => warning.test(line)).length, 1);
    });

    it(`leaves messages unchanged when the kernel supports ${missing}`, async () => {
      const host = await run([], SET, POLICY, PROFILE, ...requested, POD, IN_SYNC);
      assert.equal(host.rulesetDiff([SET, POLICY, PROFILE, ...requested, POD, IN_SYNC]), "");
      assert.deepEqual(
        host.logs.filter((line) => warning.test(line)),
        [],
      );
    });
  }

  it("does not probe the kernel until a message needs an optional feature", async () => {
    const host = new FakeHost();
    const dataplane = host.start();
    host.nft.failRuns(transactionError());
    await host.send(dataplane, ...INITIAL_MESSAGES.slice(0, -1));
    assert.deepEqual(host.logs, []);
    await dataplane.stop();
  });
});
