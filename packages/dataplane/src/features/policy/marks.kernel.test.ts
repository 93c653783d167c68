import assert from "node:assert/strict";
import { after, afterEach, before, it } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";
import { ipv4Packet } from "../../testing/raw-packets.ts";

const A = "10.65.0.2";
const HOST = "192.168.7.1";
const EXT = "192.168.7.2";
const [ALLOWED, DENIED, UNMATCHED] = [80, 81, 82];
const PORTS = [ALLOWED, DENIED, UNMATCHED];
/** The third bit of the default `NftablesMarkMask`: the drop mark and the relay mark. */
const THIRD_BIT = "0x4000000";

const onPort = (port: number) => ({ protocol: { name: "tcp" } as const, dst_ports: [{ first: port, last: port }] });
const [FIRST, SECOND] = [policyId("gnp/first"), policyId("gnp/second")];
const FIRST_RULES = [rule("deny", onPort(DENIED))];
/** These rules also allow the denied port, so they show a deny that does not end the evaluation. */
const SECOND_RULES = [rule("allow", onPort(ALLOWED)), rule("allow", onPort(DENIED))];
const TIERS = [tier("default", [FIRST, SECOND], [FIRST, SECOND])];

/** Tests the mark bit that requests a rejection, and that identifies the packets that IPVS relays. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let dataplane: KernelDataplane;

  const pod = (tiers: typeof TIERS) =>
    workload("a", { ipv4_nets: [`${A}/32`], mac: lab.macOf("a"), profile_ids: ["open"], tiers });
  const eth0 = (fields: Parameters<typeof hostEndpoint>[1]) =>
    hostEndpoint("eth0", { name: "eth0", profile_ids: ["open"], ...fields });
  const outcomes = (from: string | undefined, address: string) =>
    Promise.all(PORTS.map((port) => lab.connect(from, address, port)));
  const markHostPackets = (priority: number): void =>
    lab.nft(`table ip foreign { chain output { type filter hook output priority ${priority};
      meta mark set ${THIRD_BIT}; }; }`);

  async function start(settings: Parameters<typeof startKernelDataplane>[0] = {}): Promise<void> {
    dataplane = startKernelDataplane(settings);
    await dataplane.send(
      profile("open", [rule("allow")], [rule("allow")]),
      policy(FIRST, FIRST_RULES, FIRST_RULES),
      policy(SECOND, SECOND_RULES, SECOND_RULES),
      pod(TIERS),
      IN_SYNC,
    );
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${A} dev calia`));
  }

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", A);
    // Each rejection needs its own ICMP error.
    lab.run("sysctl -qw net.ipv4.icmp_ratemask=0");
    await Promise.all(["a", "ext", undefined].map((name) => lab.serve(name, ...PORTS)));
  });
  afterEach(async () => {
    await dataplane.stop();
    lab.nft("add table ip foreign; delete table ip foreign;");
  });
  after(() => lab.close());

  for (const allowAction of ["ACCEPT", "RETURN"] as const)
    it(`rejects denied connections on every path when the allow action is ${allowAction}`, async () => {
      const expected = ["connected", "refused", "refused"];
      await start({
        NftablesFilterDenyAction: "REJECT",
        NftablesFilterAllowAction: allowAction,
        DefaultEndpointToHostAction: "ACCEPT",
      });
      await dataplane.send(eth0({}));
      assert.deepEqual(await outcomes("a", EXT), expected, "pod egress");
      assert.deepEqual(await outcomes("a", HOST), expected, "pod to host");
      assert.deepEqual(await outcomes("ext", A), expected, "pod ingress");
      await dataplane.send(pod([]), eth0({ tiers: TIERS, forward_tiers: TIERS }));
      assert.deepEqual(await outcomes("a", EXT), expected, "forward egress");
      assert.deepEqual(await outcomes("ext", A), expected, "forward ingress");
      assert.deepEqual(await outcomes("ext", HOST), expected, "host ingress");
      assert.deepEqual(await outcomes(undefined, EXT), expected, "host egress");
    });

  it("shows other programs only their own marks, and reports no rule with a full mask", async (t) => {
    lab.run("ip rule add pref 100 fwmark 1 lookup 100");
    lab.run("ip rule add pref 101 not fwmark 0xca6c lookup 101");
    t.after(() => [100, 101].map((priority) => lab.run(`ip rule del pref ${priority}`)));
    // The kernel routes a packet after prerouting, and a tunnel's outer packet after postrouting.
    const hooks = Object.entries({ prerouting: 200, input: 200, forward: 1, postrouting: 200 }).map(
      ([hook, priority]) =>
        `chain at-${hook} { type filter hook ${hook} priority ${priority}; meta mark > 1 counter name changed; }`,
    );
    lab.nft(`table ip foreign { counter changed {}
      chain set-mark { type filter hook prerouting priority -150; meta mark set meta mark | 1; }
      ${hooks.join("\n")}
    }`);
    await start({ DefaultEndpointToHostAction: "ACCEPT" });
    for (const [from, to] of [
      ["a", EXT],
      ["a", HOST],
      ["ext", A],
      ["ext", HOST],
    ] as const)
      assert.equal(await lab.connect(from, to, ALLOWED), "connected");
    assert.match(lab.run("nft list counter ip foreign changed"), /packets 0 /);
    const notices = () => dataplane.status()?.notices?.map(({ kind, subject }) => `${kind} ${subject}`) ?? [];
    assert.deepEqual(notices(), []);
    await dataplane.send(eth0({ pre_dnat_tiers: TIERS }));
    assert.deepEqual(notices(), ["MarkOverlap ip rule 100"]);
  });

  it("drops packets that conntrack considers invalid only where a policy applies", async () => {
    await start();
    lab.nft(`table ip foreign { counter invalid {}
      chain out { type filter hook postrouting priority 0; ct state invalid counter name invalid; }
    }`);
    // An echo reply whose request took another path. Its checksum is that of eight zero bytes (RFC 792).
    const passes = (): boolean => {
      lab.sendIpv4("a", ipv4Packet(A, EXT, 1, Buffer.from("0000ffff00000000", "hex")));
      return !lab.run("nft reset counter ip foreign invalid").includes("packets 0 ");
    };
    assert.equal(passes(), false);
    await dataplane.send(pod([]));
    assert.equal(passes(), true);
  });

  // IPVS selects a virtual service by the whole mark. Felix numbers the endpoint in the upper bits.
  for (const [owner, mark] of [
    ["a virtual service", "0x1"],
    ["Felix", "0xfbe00000"],
  ])
    it(`keeps the mark of ${owner} on a relayed packet, and applies forward policy`, async () => {
      await start();
      // Like IPVS, `dup` sends the packet from the input hook through the output hook, with its mark and priority.
      lab.nft(`table ip foreign { counter kept {}; counter sent {};
        chain set-mark { type filter hook input priority 0; ip protocol tcp meta mark set ${mark}; }
        chain relay { type filter hook input priority 99; meta mark ${mark} dup to ${EXT} device eth0 drop; }
        chain output { type filter hook output priority 0; meta mark ${mark} counter name kept; }
        chain shape { type filter hook postrouting priority -150; meta priority set 0x10001; }
        chain leave { type filter hook postrouting priority 100; ip saddr ${A} counter name sent; }
      }`);
      const counted = (port: number): string[] => {
        lab.sendIpv4(
          "a",
          ipv4Packet(A, HOST, 6, Buffer.from(`138800${port.toString(16)}${"0".repeat(16)}5002ffff00000000`, "hex")),
        );
        return ["kept", "sent"].filter(
          (name) => !lab.run(`nft reset counter ip foreign ${name}`).includes("packets 0 "),
        );
      };
      // The host's own policy would deny every port.
      await dataplane.send(eth0({ profile_ids: [], forward_tiers: TIERS }));
      assert.deepEqual(PORTS.map(counted), [["kept", "sent"], ["kept"], ["kept"]]);
    });

  // At priority -400, the mark is set before all of Bulrush's chains, as with SO_MARK.
  for (const priority of [-400, -150])
    it(`applies host egress policy to packets that another program marks at priority ${priority}`, async () => {
      await start();
      await dataplane.send(eth0({ tiers: TIERS }));
      markHostPackets(priority);
      assert.deepEqual(await outcomes(undefined, EXT), ["connected", "timeout", "timeout"]);
    });

  it("lets the host reach an isolated pod with packets that another program marks", async () => {
    await start();
    markHostPackets(-150);
    assert.deepEqual(await outcomes(undefined, A), ["connected", "connected", "connected"]);
  });
});
