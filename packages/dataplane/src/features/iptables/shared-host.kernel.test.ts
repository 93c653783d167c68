import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { after, before, beforeEach, type TestContext, test } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { closing } from "@bulrush/base";
import { openConntrack } from "@bulrush/netlink";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { cleanKernel } from "../../cleanup/clean-kernel.ts";
import { findHandOverTables, hasPolicyRules } from "../../cleanup/hand-over.ts";
import { testConfig } from "../../testing/config.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { encapsulation, IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";
import { inspectHostFirewall } from "./inspect-host-firewall.ts";

const ADDRESSES = {
  4: { a: "10.65.0.1", b: "10.65.0.2", host: "192.168.7.1" },
  6: { a: "fd65::1", b: "fd65::2", host: "fd07::1" },
} as const;

/** Policy admits port 80 and denies all other ingress. */
const PODS: readonly ToDataplane[] = [
  profile("web", [rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 80 }] })], [rule("allow")]),
  ...(["a", "b"] as const).map((name) =>
    workload(name, {
      profile_ids: ["web"],
      ipv4_nets: [`${ADDRESSES[4][name]}/32`],
      ipv6_nets: [`${ADDRESSES[6][name]}/128`],
    }),
  ),
];

/** The structure of Felix's filter rules: jumps at the top, and an accept by mark at the end of FORWARD. */
const FELIX = `-N cali-FORWARD; -I FORWARD -j cali-FORWARD; -A cali-FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT;
  -A cali-FORWARD -i cali+ -j MARK --or-mark 0x10000; -A cali-FORWARD -o cali+ -j MARK --or-mark 0x10000;
  -A FORWARD -m comment --comment cali:0123456789abcdef -m mark --mark 0x10000/0x10000 -j ACCEPT;
  -N cali-INPUT; -I INPUT -j cali-INPUT; -A cali-INPUT -i cali+ -j ACCEPT`;
const DOCKER = `-P FORWARD DROP; -N DOCKER-USER; -A FORWARD -j DOCKER-USER;
  -A DOCKER-USER -p tcp --dport 80 -d BLOCKED -j DROP`;
const UFW = `-P FORWARD DROP; -P INPUT DROP; -N ufw-input; -A INPUT -j ufw-input; -A ufw-input -p ipv6-icmp -j ACCEPT;
  -A ufw-input -m conntrack --ctstate ESTABLISHED -j ACCEPT`;

kernelTests(import.meta.filename, () => {
  const lab = new KernelLab();
  const sh = (script: string): string => execSync(`set -e; ${script}`, { encoding: "utf8", stdio: "pipe" });
  const load = (program: string, rules: string): void => {
    const blocked = ADDRESSES[program.startsWith("ip6") ? 6 : 4].a;
    for (const line of rules.split(";")) lab.run(`${program} ${line.trim().replace("BLOCKED", blocked)}`);
  };
  const problems = (dataplane: KernelDataplane) => dataplane.status()?.protection.problems ?? assert.fail();

  async function start(t: TestContext, settings: Record<string, string> = {}, ...more: ToDataplane[]) {
    // Without revocation, a connection's survival shows that a takeover does not count as an enforcement gap.
    const defaults = { DefaultEndpointToHostAction: "ACCEPT", TerminateDeniedConnections: "false" };
    const dataplane = startKernelDataplane({ ...defaults, ...settings });
    let stopped: Promise<void> | undefined;
    const stop = (): Promise<void> => (stopped ??= dataplane.stop());
    t.after(stop);
    await dataplane.send(...PODS, ...more, IN_SYNC);
    return { ...dataplane, stop };
  }

  before(async () => {
    lab.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    for (const name of ["a", "b"] as const) {
      lab.addPod(name, ADDRESSES[4][name], ADDRESSES[6][name]);
      sh(`ip route add ${ADDRESSES[4][name]} dev cali${name}; ip route add ${ADDRESSES[6][name]} dev cali${name}`);
    }
    sh("sysctl -qw net.ipv4.ip_forward=1");
    await Promise.all(["a", "b", undefined].map((name) => lab.serve(name, 80, 81)));
  });
  beforeEach(() => {
    using conntrack = closing(openConntrack());
    conntrack.deleteFlowsWhere(() => true);
    sh(`nft flush ruleset
      for ipt in iptables-legacy ip6tables-legacy; do $ipt -P FORWARD ACCEPT; $ipt -F; $ipt -X; done`);
  });
  after(() => lab.close());

  for (const family of [4, 6] as const) {
    const program = family === 4 ? "iptables-nft" : "ip6tables-nft";
    const { a, b, host } = ADDRESSES[family];

    test(`IPv${family}: policy and Docker's rules both apply after a takeover under FORWARD DROP`, async (t) => {
      load(program, `${DOCKER}; ${FELIX}`);
      assert.deepEqual(inspectHostFirewall(), {
        leftovers: [],
        blocked: [],
        handled: [`${family === 4 ? "ip" : "ip6"} filter FORWARD`],
      });
      const established = await lab.openConnection("a", b, 81);
      const dataplane = await start(t);
      assert.deepEqual(problems(dataplane), []);
      assert.deepEqual(
        sh(`${program} -S`)
          .trim()
          .split("\n")
          .filter((line) => line.includes("cali")),
        [
          "-N cali-bulrush-FORWARD",
          "-A FORWARD -j cali-bulrush-FORWARD",
          "-A cali-bulrush-FORWARD -i cali+ -j ACCEPT",
          "-A cali-bulrush-FORWARD -o cali+ -j ACCEPT",
        ],
      );
      assert.deepEqual(
        await Promise.all([
          lab.connect("a", b, 80),
          lab.connect("ext", b, 80),
          lab.connect("a", b, 81),
          lab.connect("b", a, 80),
        ]),
        ["connected", "connected", "timeout", "timeout"],
      );
      // Only the IPv4 rules show that Felix was enforcing.
      if (family === 4) assert.equal(await established("hello"), "hello");
    });

    test(`IPv${family}: pods and tunnels reach a host with ufw's drop policies, and other hosts do not`, async (t) => {
      load(program, `${UFW}; ${FELIX}`);
      const tunnels = encapsulation({ vxlan_enabled: true, vxlan_enabled_v6: true, ipip_enabled: true });
      await start(t, { VXLANPort: "8472", RouteSyncDisabled: "true" }, tunnels);
      assert.deepEqual(await Promise.all([lab.connect("a", host, 80), lab.connect("ext", host, 80)]), [
        "connected",
        "timeout",
      ]);
      assert.deepEqual(sh(`${program} -S INPUT; ${program} -S cali-bulrush-INPUT`).trim().split("\n"), [
        "-P INPUT DROP",
        "-A INPUT -j cali-bulrush-INPUT",
        "-A INPUT -j ufw-input",
        "-N cali-bulrush-INPUT",
        ...(family === 4 ? ["-A cali-bulrush-INPUT -p ipencap -j ACCEPT"] : []),
        "-A cali-bulrush-INPUT -p udp -m udp --dport 8472 -j ACCEPT",
        "-A cali-bulrush-INPUT -i cali+ -j ACCEPT",
      ]);
    });

    test(`IPv${family}: reports Felix's iptables-legacy rules until the suggested command has removed them`, async (t) => {
      const legacy = program.replace("nft", "legacy");
      load(legacy, `-A FORWARD -i docker0 -j ACCEPT; ${FELIX}`);
      const dataplane = await start(t);
      const [problem, ...others] = problems(dataplane);
      assert.deepEqual([problem?.kind, problem?.subject, others], ["LeftoverRules", legacy, []]);
      assert.deepEqual(inspectHostFirewall().leftovers, [problem]);
      sh(problem?.remedy.split("`")[1] ?? "false");
      await waitFor("the problem to clear", () => problems(dataplane).length === 0);
      assert.equal(sh(`${legacy} -S FORWARD`), "-P FORWARD ACCEPT\n-A FORWARD -i docker0 -j ACCEPT\n");
    });
  }

  test("accepts pod traffic ahead of a final reject if Felix did", async (t) => {
    load(
      "iptables-nft",
      "-N cali-FORWARD; -A cali-FORWARD -j ACCEPT; -A FORWARD -j cali-FORWARD; -A FORWARD -j REJECT",
    );
    assert.deepEqual(problems(await start(t)), []);
    assert.equal(await lab.connect("a", ADDRESSES[4].b, 80), "connected");
  });

  test("restores the accept rules after a reboot and after a firewall reload, and cleanup removes them", async (t) => {
    const StateDir = mkdtempSync("/run/state-");
    load("iptables-nft", `${DOCKER}; ${FELIX}`);
    await (await start(t, { StateDir })).stop();

    sh("nft flush ruleset");
    load("iptables-nft", DOCKER);
    const original = sh("iptables-nft -S");
    const dataplane = await start(t, { StateDir });
    assert.equal(await lab.connect("a", ADDRESSES[4].b, 80), "connected");
    const restored = sh("iptables-nft -S");

    sh("iptables-nft -F; iptables-nft -X");
    load("iptables-nft", DOCKER);
    await waitFor("the accept rules to return", () => assert.equal(sh("iptables-nft -S"), restored));
    await dataplane.stop();

    cleanKernel(testConfig(), { removed() {}, failed: (_, error) => assert.ifError(error) });
    assert.equal(sh("iptables-nft -S"), original);
  });

  test("moves its jump back ahead of a dropping chain that the host inserts at the top of INPUT", async (t) => {
    load("iptables-nft", `${UFW}; ${FELIX}`);
    await start(t);
    load("iptables-nft", "-N site; -A site -j REJECT; -I INPUT -j site");
    await waitFor("the jump to move", () =>
      assert.deepEqual(sh("iptables-nft -S INPUT").trim().split("\n").slice(1), [
        "-A INPUT -j cali-bulrush-INPUT",
        "-A INPUT -j site",
        "-A INPUT -j ufw-input",
      ]),
    );
    assert.equal(await lab.connect("a", ADDRESSES[4].host, 80), "connected");
  });

  test("DefaultEndpointToHostAction=ACCEPT overrides the host firewall even if the allow action is RETURN", async (t) => {
    load("iptables-nft", `${UFW}; ${FELIX}; -P FORWARD ACCEPT`);
    assert.deepEqual(problems(await start(t, { IptablesFilterAllowAction: "RETURN" })), []);
    assert.equal(await lab.connect("a", ADDRESSES[4].host, 80), "connected");
  });

  test("a restart rewrites no accept rule", async (t) => {
    load("iptables-nft", `${UFW}; ${FELIX}`);
    const restart = async () =>
      (await start(t, { RouteSyncDisabled: "true" }, encapsulation({ vxlan_enabled: true }))).stop();
    await restart();
    const handles = () => sh("nft --handle --stateless list table ip filter");
    const first = handles();
    await restart();
    assert.equal(handles(), first);
  });

  for (const [settings, felix, outcome] of [
    [{}, "", "timeout"],
    [{ IptablesAcceptRules: "Enabled" }, "", "connected"],
    [{ IptablesAcceptRules: "Disabled" }, `; ${FELIX}`, "timeout"],
    [{ NftablesFilterAllowAction: "RETURN" }, `; ${FELIX}`, "timeout"],
  ] as const)
    test(`FORWARD DROP ${felix ? "after" : "without"} Felix and with settings ${JSON.stringify(settings)}: ${outcome}`, async (t) => {
      load("iptables-nft", `${DOCKER}${felix}`);
      const kinds = problems(await start(t, settings)).map(({ kind }) => kind);
      assert.deepEqual(kinds, outcome === "timeout" ? ["ForwardingBlocked"] : []);
      assert.equal(await lab.connect("a", ADDRESSES[4].b, 80), outcome);
    });

  test("adds no accept rules for an IP family that it does not police", async (t) => {
    load("ip6tables-nft", `${UFW}; ${FELIX}`);
    await start(t, { Ipv6Support: "false" });
    assert.doesNotMatch(sh("ip6tables-nft -S"), /cali/);
  });

  test("keeps Felix's rules while they admit host traffic that the host firewall would drop", async (t) => {
    load(
      "iptables-nft",
      `${UFW}; ${FELIX}; -N cali-fh-eth0; -A cali-INPUT -i eth0 -g cali-fh-eth0; -A cali-fh-eth0 -p tcp --dport 80 -j ACCEPT`,
    );
    const original = sh("iptables-nft -S");
    const dataplane = await start(t);
    assert.deepEqual(
      problems(dataplane).map(({ kind, subject }) => `${kind} ${subject}`),
      ["LeftoverRules ip filter"],
    );
    assert.deepEqual(inspectHostFirewall().leftovers, problems(dataplane));
    assert.equal(sh("iptables-nft -S"), original);
    assert.equal(await lab.connect("ext", ADDRESSES[4].host, 80), "connected");
    await dataplane.stop();

    assert.deepEqual(problems(await start(t, { IptablesAcceptRules: "Enabled" })), []);
    assert.doesNotMatch(sh("iptables-nft -S"), /cali-fh/);
  });

  test("predicts that a drop policy in iptables-legacy blocks pods once Felix's rules are gone", () => {
    load("iptables-legacy", `${DOCKER}; ${FELIX}`);
    assert.deepEqual(
      inspectHostFirewall().blocked?.map(({ subject }) => subject),
      ["legacy ip filter FORWARD"],
    );
  });

  for (const program of ["iptables-nft", "iptables-legacy"])
    test(`Felix's rules in ${program} count as policy rules at startup, and Docker's do not`, () => {
      load(program, DOCKER);
      assert.equal(hasPolicyRules(), false);
      load(program, FELIX);
      assert.equal(hasPolicyRules(), true);
    });

  test("the empty standby table that a rebuild leaves does not count as policy rules at startup", () => {
    sh("nft 'table ip calico-standby { chain filter-FORWARD { type filter hook forward priority 0; }; }'");
    assert.equal(hasPolicyRules(), false);
  });

  test("with HandOverOnStop, policy outlives the deletion of table calico, and a restart moves the rules back", async (t) => {
    await (await start(t, { HandOverOnStop: "true" })).stop();
    // A starting Felix does this in iptables mode.
    sh("nft add table ip calico; nft delete table ip calico");
    assert.equal(hasPolicyRules(), true);
    const { b } = ADDRESSES[4];
    const probe = () => Promise.all([lab.connect("a", b, 80), lab.connect("a", b, 81)]);
    assert.deepEqual(await probe(), ["connected", "timeout"]);
    const dataplane = await start(t);
    assert.deepEqual(findHandOverTables(dataplane.kernel.nft), [{ family: "inet", name: "calico-flows" }]);
    assert.deepEqual(await probe(), ["connected", "timeout"]);
  });
});
