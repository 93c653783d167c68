import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { beforeEach, test } from "node:test";
import { openNftConnection } from "@bulrush/nftables";
import { kernelTests, tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { BIN, runCli } from "../testing/run-cli.ts";
import type { CheckResult } from "./finding.ts";

const ARGV = ["preflight", "--host", "-o", "json"];
const POD = `ip link add calia type veth peer name pod0; ip link add eth0 type veth peer name uplink
  for link in calia pod0 eth0 uplink; do ip link set $link up; done
  ip address add 192.168.7.1/24 dev eth0; ip route add default via 192.168.7.2; ip route add 10.65.0.1 dev calia`;
const felix = (program: string): string =>
  `${program} -N cali-FORWARD; ${program} -I FORWARD -j cali-FORWARD; ${program} -A cali-FORWARD -j ACCEPT`;
const chain = (program: string, name: string): string => `${program} -N ${name}; ${program} -A ${name} -j RETURN`;
const device = (name: string): string => `ip link add ${name} type veth peer name other`;

kernelTests(import.meta.filename, () => {
  const sh = (script: string): string => execSync(`set -e; ${script}`, { encoding: "utf8", stdio: "pipe" });
  const directory = tempDirectory();
  // Only the machine's root can open the default lock file of iptables-legacy.
  process.env["XTABLES_LOCKFILE"] = join(tempDirectory(), "xtables.lock");
  const setCni = (...types: string[]): void =>
    writeFileSync(join(directory, "10-a.conflist"), JSON.stringify({ plugins: types.map((type) => ({ type })) }));

  /** Returns the exit code, and the findings of one check as "status message". */
  async function run(name: string, env: Record<string, string> = {}): Promise<{ code: number; text: string }> {
    const { code, out, err } = await runCli(ARGV, "", { FELIX_CNICONFDIR: directory, ...env });
    assert.equal(err, "");
    const results = (JSON.parse(out) as CheckResult[]).filter(({ check }) => check === name);
    for (const { status, remedy } of results) assert.equal(remedy === "", status === "pass");
    return { code, text: results.map(({ status, message }) => `${status} ${message}`).join("\n") };
  }

  beforeEach(() => {
    setCni("calico", "portmap");
    sh(`nft flush ruleset
      for ipt in iptables-legacy ip6tables-legacy; do $ipt -P FORWARD ACCEPT; $ipt -F; $ipt -X; done
      for link in calia eth0 other; do ip link delete $link || true; done
      ${POD}`);
  });

  const cases: readonly [title: string, script: string, check: string, expected: RegExp][] = [
    ["a kernel with nftables", "true", "kernel", /^pass Linux .* has every feature that the agent requires/],
    ["no kube-proxy", "true", "kube-proxy", /^warn /],
    ["kube-proxy in iptables-nft", chain("iptables-nft", "KUBE-FORWARD"), "kube-proxy", /^pass .* iptables mode$/],
    [
      "kube-proxy in iptables-legacy",
      chain("iptables-legacy", "KUBE-FORWARD"),
      "kube-proxy",
      /^pass .* iptables mode$/,
    ],
    ["kube-proxy in nftables", "nft add table ip kube-proxy", "kube-proxy", /^pass .* nftables mode$/],
    ["IPVS", `${device("kube-ipvs0")}; ${chain("iptables-nft", "KUBE-FORWARD")}`, "kube-proxy", /^pass .* ipvs mode$/],
    ["Felix as the only enforcer", felix("iptables-nft"), "other-enforcers", /^pass /],
    ["an enforcer's table", "nft add table inet kube-network-policies", "other-enforcers", /^warn kube-network-pol/],
    ["an enforcer's chain", chain("iptables-legacy", "KUBE-ROUTER-FORWARD"), "other-enforcers", /^warn kube-router/],
    ["an enforcer's device", device("cilium_host"), "other-enforcers", /^warn Cilium/],
    ["no eBPF devices", "true", "ebpf", /^pass /],
    ["Felix's eBPF devices", device("bpfin.cali"), "ebpf", /^fail /],
    ["Felix in iptables-nft", felix("iptables-nft"), "iptables-legacy", /^pass /],
    ["Felix in iptables-legacy", felix("iptables-legacy"), "iptables-legacy", /^fail .* in iptables-legacy/],
    ["Felix in ip6tables-legacy", felix("ip6tables-legacy"), "iptables-legacy", /^fail .* in ip6tables-legacy/],
    ["an open firewall", felix("iptables-nft"), "forward-chain", /^pass /],
    ["a drop policy", "iptables-nft -P FORWARD DROP", "forward-chain", /^fail .*"ip filter FORWARD"/],
    [
      "a drop policy that the agent takes care of",
      `iptables-nft -P FORWARD DROP; ${felix("iptables-nft")}`,
      "forward-chain",
      /^warn .*"ip filter FORWARD"/,
    ],
    [
      "a drop policy on a node without pods",
      "iptables-nft -P FORWARD DROP; ip link delete calia",
      "forward-chain",
      /^warn Not checked: .*"ip filter FORWARD" has a drop policy$/,
    ],
  ];
  for (const [title, script, check, expected] of cases) {
    test(`preflight --host reports ${title}`, async () => {
      sh(script);
      const { code, text } = await run(check);
      assert.match(text, expected);
      assert.equal(code, text.startsWith("fail") ? 1 : 0);
    });
  }

  test("preflight --host fails on a drop policy if the agent may not add accept rules", async () => {
    sh(`iptables-nft -P FORWARD DROP; ${felix("iptables-nft")}`);
    assert.match((await run("forward-chain", { FELIX_IPTABLESACCEPTRULES: "Disabled" })).text, /^fail /);
    assert.match((await run("forward-chain", { FELIX_IPTABLESFILTERALLOWACTION: "RETURN" })).text, /^fail /);
  });

  test("preflight --host checks the first CNI configuration, including chained plugins", async () => {
    writeFileSync(join(directory, "20-b.conf"), '{"type": "macvlan"}');
    assert.match((await run("cni")).text, /^pass Calico CNI is supported[^\n]*$/);
    setCni("aws-cni", "cilium-cni");
    assert.match((await run("cni")).text, /^fail Cilium/m);
    setCni("unheard-of", "bridge");
    assert.match((await run("cni")).text, /^warn Not checked/);
  });

  test("preflight --host repeats the agent's verdict on the CNI gate", async (t) => {
    const env = { FELIX_CNIGATEENABLED: "true", FELIX_ADMINSOCKETPATH: join(directory, "agent.sock") };
    assert.match((await run("cni", env)).text, /^warn Not checked: Failed to query the agent/m);
    const cni = { name: "CNI", ready: true, detail: "the detail" };
    const agent = createServer((_, response) => response.end(JSON.stringify({ components: [cni] })));
    agent.listen(env.FELIX_ADMINSOCKETPATH);
    t.after(() => agent.close());
    assert.match((await run("cni", env)).text, /^pass the detail$/m);
    cni.ready = false;
    assert.match((await run("cni", env)).text, /^fail the detail$/m);
    Object.assign(cni, { ready: true, detail: "Gate is inactive: a reason" });
    assert.match((await run("cni", env)).text, /^warn Gate is inactive: a reason$/m);
  });

  test("preflight --host fails if the agent cannot learn the addresses of domain names", async (t) => {
    const env = { FELIX_ADMINSOCKETPATH: join(directory, "dns.sock") };
    assert.deepEqual(await run("domain-names", env), { code: 0, text: "" });
    assert.doesNotMatch((await run("kernel")).text, /cannot queue/);
    const report = (...kinds: string[]) => kinds.map((kind) => ({ kind, message: kind, remedy: "r" }));
    const [problems, notices] = [report("UnprotectedPod", "DomainNamesUnavailable"), report("DomainNamesIgnored")];
    const agent = createServer((_, response) => response.end(JSON.stringify({ problems, notices })));
    agent.listen(env.FELIX_ADMINSOCKETPATH);
    t.after(() => agent.close());
    assert.deepEqual(await run("domain-names", env), {
      code: 1,
      text: "fail DomainNamesUnavailable\nfail DomainNamesIgnored",
    });
  });

  test("preflight --host commits no nftables transaction and changes no rule or device", async () => {
    sh(`iptables-nft -P FORWARD DROP; ${felix("iptables-nft")}; ${felix("iptables-legacy")}`);
    const nft = openNftConnection();
    const state = () => [nft.generation(), sh("nft -s list ruleset; iptables-legacy -S; ip -o link | cut -d: -f2")];
    const before = state();
    await run("kernel");
    assert.deepEqual(state(), before);
    nft.close();
  });

  test("preflight --host fails every kernel check without CAP_NET_ADMIN", async () => {
    // A new user namespace has no capabilities over the network namespace.
    const { exitCode, stdout } = await execa({
      reject: false,
    })`unshare -Ur ${process.execPath} --conditions=bulrush-source ${BIN} ${ARGV}`;
    const results = (JSON.parse(stdout) as CheckResult[]).filter(({ check }) => check !== "cni");
    assert.deepEqual([exitCode, results.length], [1, 6]);
    for (const { status, message } of results) assert.match(`${status} ${message}`, /^fail Could not check: .*EPERM/);
  });
});
