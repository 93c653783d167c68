/**
 *     pod a ── node ─┬─ eth0 ───┬─ ext, which also has the remote addresses
 *                    └─ fabric ─┘
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, before, type TestContext, test } from "node:test";
import { openConntrack } from "@bulrush/netlink";
import { kernelTests } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const [POD, POD6, REMOTE, REMOTE6] = ["10.65.0.2", "fd65::2", "198.51.100.7", "2001:db8::7"];
const UPLINKS = ["eth0", "fabric"];
const [ETH0, FABRIC] = ["via 192.168.7.2 dev eth0", "via 192.168.8.2 dev fabric"];
const [ALLOWED, DENIED] = [80, 81];
const ALLOW = [rule("allow")];
const DENY = [rule("deny", { protocol: { name: "tcp" }, dst_ports: [{ first: DENIED, last: DENIED }] }), ...ALLOW];
const NEXTHOPS = [`nexthop add id 1 ${ETH0}`, `nexthop add id 2 ${FABRIC}`, "nexthop add id 3 group 1/2"];
const TABLE = [`route add default ${ETH0}`, `route add default ${FABRIC} table 100`];

/** A description, the `ip` commands that set up the routes, and the uplinks that the pod's connections can use. */
const ROUTING: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  ["a default route on a device of any name", [`route add default ${FABRIC}`], ["fabric"]],
  ["a multipath route", [`route add default nexthop ${ETH0} nexthop ${FABRIC}`], UPLINKS],
  ["a multipath route on one device", [`route add default nexthop ${ETH0} nexthop via 192.168.7.3`], ["eth0"]],
  ["an IPv6 multipath route", ["route add ::/0 nexthop via fd07::2 nexthop via fd08::2"], UPLINKS],
  ["a nexthop group", [...NEXTHOPS, "route add default nhid 3"], UPLINKS],
  ["a rule for the source", [...TABLE, `rule add pref 9 from ${POD} lookup 100`], ["fabric"]],
  [
    "a rule for the interface, and no main route",
    [...TABLE.slice(1), "rule add pref 9 iif calia lookup 100"],
    ["fabric"],
  ],
  ["a rule for the port", [...TABLE, "rule add pref 9 ipproto tcp dport 80-81 lookup 100"], ["fabric"]],
  ["a rule for a packet mark", [...TABLE, "rule add pref 9 fwmark 1 lookup 100"], UPLINKS],
];

kernelTests(import.meta.filename, () => {
  const options = { timeout: 120_000 };
  const lab = new KernelLab();
  const conntrack = openConntrack();
  let dataplane: KernelDataplane;
  const ip = (...commands: readonly string[]): string => lab.run("ip -batch -", `${commands.join("\n")}\n`);
  const hasVrf = spawnSync("ip", "link add red up type vrf table 100".split(" ")).status === 0;
  /** Returns the messages that deny one port at the given uplinks, or at the pod. */
  const denying = (places: readonly string[]) => [
    profile("pod", ALLOW, places.includes("pod") ? DENY : ALLOW),
    ...UPLINKS.map((name) => {
      const rules = places.includes(name) ? DENY : ALLOW;
      return policy(policyId(`gnp/${name}`), rules, rules);
    }),
  ];

  /** Opens two connections, denies one of them, and returns what became of it. */
  async function revoke(client: string, address: string, places: readonly string[]): Promise<string> {
    await dataplane.send(...denying([]));
    conntrack.deleteFlowsWhere(() => true);
    for (const port of [ALLOWED, DENIED]) assert.equal(await lab.connect(client, address, port), "connected");
    const uncertain = (): number => dataplane.status()?.counters.uncertainFlows ?? 0;
    const before = uncertain();
    await dataplane.send(...denying(places));
    // An open connection keeps its entry while it is blocked.
    const blocked = (["ip", "ip6"] as const).flatMap((family) => [
      ...(dataplane.kernel.nft.readTable(family, "calico-blocklist")?.sets.get("blocked-flows")?.elements ?? []),
    ]);
    const ports = conntrack
      .flows({ originalDestination: address })
      .map(({ original }) => original)
      .filter(
        ({ source, sourcePort }) =>
          !blocked.some((element) => element.startsWith(`tcp . ${source} . ${sourcePort} . `)),
      )
      .map(({ destinationPort }) => destinationPort);
    assert.ok(ports.includes(ALLOWED), "the allowed connection is kept");
    if (!ports.includes(DENIED)) return "ended";
    return uncertain() > before ? "uncertain" : "kept";
  }

  async function assertVerdicts(client: string, address: string, uplinks: readonly string[]): Promise<void> {
    const at = (name: string): string =>
      uplinks.includes(name) ? (uplinks.length > 1 ? "uncertain" : "ended") : "kept";
    assert.deepEqual(
      [
        await revoke(client, address, UPLINKS),
        await revoke(client, address, ["eth0"]),
        await revoke(client, address, ["fabric"]),
      ],
      ["ended", at("eth0"), at("fabric")],
    );
  }

  function route(t: TestContext, commands: readonly string[]): void {
    ip(...commands);
    t.after(() => {
      const undo = commands
        .toReversed()
        .map((command) => command.replace(" add ", " del ").replace(/( id \d) .*/, "$1"));
      ip(...undo);
    });
  }

  before(async () => {
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    lab.addPod("a", POD, POD6);
    for (const prefix of ["", "ip netns exec ext "])
      lab.run(`${prefix}sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv4.conf.all.rp_filter=0`);
    ip(
      "link add fabric up type veth peer name fabric netns ext",
      "addr add 192.168.8.1/24 dev fabric",
      "addr add fd08::1/64 dev fabric",
    );
    const addresses = [
      "192.168.8.2/24 dev fabric",
      "fd08::2/64 dev fabric",
      "192.168.7.3/24 dev eth0",
      `${REMOTE} dev lo`,
      `${REMOTE6} dev lo`,
    ];
    lab.run(
      "ip -n ext -batch -",
      `link set fabric up\n${addresses.map((address) => `addr add ${address}\n`).join("")}`,
    );
    await Promise.all(["ext", "a"].map((name) => lab.serve(name, ALLOWED, DENIED)));
    dataplane = startKernelDataplane({ TerminateDeniedConnections: "true" });
    const pod = workload("a", { ipv4_nets: [`${POD}/32`], ipv6_nets: [`${POD6}/128`], profile_ids: ["pod"] });
    await dataplane.send(...denying([]), pod, IN_SYNC);
  });
  after(async () => {
    await dataplane.stop();
    conntrack.close();
    lab.close();
  });

  test("stops a pod's denied connection behind a multipath route, and keeps its allowed one", options, async (t) => {
    route(t, [`route add default nexthop ${ETH0} nexthop ${FABRIC}`]);
    const [allowed, denied] = [
      await lab.openConnection("a", REMOTE, ALLOWED),
      await lab.openConnection("a", REMOTE, DENIED),
    ];
    assert.equal(await denied("one"), "one");
    await dataplane.send(...denying(["pod"]));
    assert.deepEqual([await allowed("two"), await denied("two"), dataplane.warnings], ["two", "", []]);
  });

  test("ends a pod's denied connection behind a nexthop group that routes do not list", options, async (t) => {
    lab.run("sysctl -qw net.ipv4.nexthop_compat_mode=0");
    t.after(() => lab.run("sysctl -qw net.ipv4.nexthop_compat_mode=1"));
    route(t, [...NEXTHOPS, "route add default nhid 3"]);
    assert.equal(await revoke("a", REMOTE, ["pod"]), "ended");
  });

  test("with a host endpoint on each uplink", { timeout: 600_000 }, async (t) => {
    await dataplane.send(
      ...UPLINKS.map((name) => {
        const ids = [policyId(`gnp/${name}`)];
        return hostEndpoint(name, { name, profile_ids: ["pod"], forward_tiers: [tier("default", ids, ids)] });
      }),
    );
    for (const [description, commands, uplinks] of ROUTING)
      await t.test(`ends a connection only if all its uplinks deny it, given ${description}`, async (t) => {
        route(t, commands);
        await assertVerdicts("a", description.includes("IPv6") ? REMOTE6 : REMOTE, uplinks);
      });

    await t.test("warns about the connections that it could not decide", () =>
      assert.ok(dataplane.warnings.some((message) => message.includes("Kept connections that policy may deny"))),
    );

    await t.test("evaluates a connection from a local link only at that link", async (t) => {
      route(t, [`route add default ${FABRIC}`]);
      await assertVerdicts("ext", POD, ["eth0"]);
    });

    const skip = !hasVrf && "this kernel has no VRF devices";
    await t.test("evaluates a connection into a VRF at the VRF device too", { skip }, async (t) => {
      ip("link set fabric master red");
      route(t, [`route add default ${ETH0}`]);
      lab.run("sysctl -qw net.ipv4.tcp_l3mdev_accept=1");
      await lab.serve(undefined, ALLOWED, DENIED);
      const guarded = (name: string, policyName: string) => {
        const ids = [policyId(`gnp/${policyName}`)];
        return hostEndpoint(name, { name, tiers: [tier("default", ids, ids)] });
      };
      await dataplane.send(...UPLINKS.map((name) => guarded(name, name)));
      assert.equal(await revoke("ext", "192.168.8.1", UPLINKS), "uncertain");
      assert.equal(await lab.connect("ext", "192.168.8.1", DENIED), "connected");
      await dataplane.send(guarded("red", "fabric"));
      assert.equal(await revoke("ext", "192.168.8.1", UPLINKS), "ended");
      assert.equal(await lab.connect("ext", "192.168.8.1", DENIED), "timeout");
    });
  });
});
