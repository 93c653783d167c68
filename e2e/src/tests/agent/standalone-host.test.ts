/**
 * Follows the standalone host guide with the packages' paths and real packets, and then makes an operator's mistakes.
 * The tests run in order on one host.
 *
 *     outside 192.0.2.2 ── eth0 192.0.2.1 [host] eth1 198.51.100.1 ── container 198.51.100.2
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { before, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { labTests } from "../../harness/lab/lab-test.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { launchAgent } from "../../harness/launcher.ts";
import { type Env, Program } from "../../harness/program.ts";
import { expectOutput, readStep, type ShellBlock } from "../../harness/shell-blocks.ts";

const DIRECTORY = "/etc/bulrush/policy";
const FILE = `${DIRECTORY}/web-1.yaml`;
const HOME = "/run/home";
/** A private /etc that links to the machine's files, except for those that the agent reads. */
const HOST = `
  mkdir /run/etc ${HOME}
  mount --rbind /etc /run/etc
  mount -t tmpfs none /etc
  for path in /run/etc/*; do case $path in */ssh | */bulrush | */calico) ;; *) ln -s $path /etc ;; esac; done
  mount -t tmpfs none /var/lib
  mkdir -p ${DIRECTORY} /etc/ssh
  echo 'Port 2222' >/etc/ssh/sshd_config
  echo 0 >/proc/sys/net/ipv4/ip_forward
  ip link set lo up
  attach() {
    ip netns add $1
    ip link add $2 up type veth peer name eth0 netns $1
    ip address add $3.1/24 dev $2
    ip -n $1 address add $3.2/24 dev eth0
    ip -n $1 link set eth0 up
    ip -n $1 route add default via $3.1
  }
  attach outside eth0 192.0.2
  attach container eth1 198.51.100`;
const PORTS = [80, 443, 2222, 2379, 3306];
const [GUIDE = "", FAILSAFE = ""] = readFileSync(join(REPOSITORY, "docs/how-to/standalone-host.md"), "utf8")
  .matchAll(/^```yaml\n([^]*?)^```$/gm)
  .map(([, text]) => text);
/** The guide's policy as an ordinary one, which applies only to the host's own traffic. */
const ORDINARY = GUIDE.replaceAll(/^ *(preDNAT|applyOnForward): true\n/gm, "");

/** Rules that publish the container's port 80 as 443 and 8080, as Docker's two firewall backends do. */
const PUBLISH = {
  "iptables-nft": `
    iptables-nft -t nat -N DOCKER
    iptables-nft -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
    for port in 443 8080; do iptables-nft -t nat -A DOCKER -p tcp --dport $port -j DNAT --to 198.51.100.2:80; done`,
  nftables: `
    nft add table ip nat
    nft 'add chain ip nat prerouting { type nat hook prerouting priority dstnat; }'
    nft 'add rule ip nat prerouting fib daddr type local tcp dport { 443, 8080 } dnat to 198.51.100.2:80'`,
};

const shell = (script: string): void => void execSync(`set -e\n${script}`);
const ctl = (line: string) => runCli(line.split(" "));
const forwarding = (): string[] =>
  ["ipv4/ip_forward", "ipv6/conf/all/forwarding"].map((path) => readFileSync(`/proc/sys/net/${path}`, "utf8").trim());

async function openPorts(ports = PORTS, address = "192.0.2.1", from = "outside"): Promise<number[]> {
  const connect = (port: number) =>
    execa({ reject: false })`ip netns exec ${from} timeout 0.3 bash --norc -c ${`: </dev/tcp/${address}/${port}`}`;
  const results = await Promise.all(ports.map(connect));
  return ports.filter((_, index) => results[index]?.exitCode === 0);
}

const expectOpen = (expected: readonly number[], ...probe: Parameters<typeof openPorts>) =>
  waitFor(async () => assert.deepEqual(await openPorts(...probe), expected));

async function follow(blocks: readonly ShellBlock[], expectedCode = 0): Promise<void> {
  const { NODE_COMPILE_CACHE = "", PATH } = process.env;
  const env = { HOME, NODE_COMPILE_CACHE, PATH: `${REPOSITORY}/node_modules/.bin:${PATH}` };
  for (const block of blocks) {
    const run = execa({ env, extendEnv: false, all: true, reject: false, stdin: "ignore" });
    const { all, exitCode } = await run`bash --norc -ec ${block.script}`;
    assert.equal(exitCode, expectedCode, `${block.location}: ${all}`);
    expectOutput(block, all);
  }
}

labTests(import.meta.filename, () => {
  let agent: Program;
  let runs = 0;
  const start = (settings: Env = {}): void => {
    const env = {
      ...settings,
      DATASTORE_TYPE: "file",
      BULRUSH_DATASTORE_DIR: DIRECTORY,
      FELIX_FELIXHOSTNAME: "web-1",
      FELIX_HEALTHENABLED: "true",
      FELIX_PROMETHEUSMETRICSENABLED: "true",
    };
    agent = launchAgent({ env, logFile: `/run/agent-${runs++}.log` });
    agent.child.unref();
  };
  const expectProblem = (kind: string, message: RegExp) =>
    waitFor(`${kind} is in the status, readiness, log and metrics`, async () => {
      agent.assertRunning();
      const { code, out } = await ctl("status");
      assert.match(out, new RegExp(`^error: ${kind}: .*${message.source}`, "ms"));
      assert.doesNotMatch(out, /AgentNotInSync/);
      assert.equal(code, 1);
      const readiness = await fetch("http://localhost:9099/readiness");
      assert.match(await readiness.text(), message);
      assert.equal(readiness.status, 503);
      assert.ok(agent.log().some((entry) => entry["kind"] === kind && message.test(JSON.stringify(entry))));
      const metrics = await (await fetch("http://localhost:9091/metrics")).text();
      assert.match(metrics, new RegExp(`^bulrush_agent_protection_problems\\{kind="${kind}"\\} [1-9]`, "m"));
    });
  const expectApplied = async (): Promise<void> => {
    const { code, err } = await ctl("wait --timeout 60s");
    assert.equal(code, 0, err);
    assert.equal((await fetch("http://localhost:9099/readiness")).status, 200);
  };
  const enforce = (manifests: string): Promise<void> => {
    writeFileSync(FILE, manifests);
    return expectApplied();
  };

  before(() => {
    shell(HOST);
    for (const port of PORTS)
      createServer((socket) => socket.destroy())
        .listen(port)
        .unref();
    const serve = "require('net').createServer((socket) => socket.destroy()).listen(80)";
    for (const name of ["container", "outside"])
      new Program("ip", {
        args: ["netns", "exec", name, process.execPath, "-e", serve],
        logFile: "/run/server.log",
      }).child.unref();
  });

  test("status and wait fail while no agent runs", async () => {
    const { code, out } = await ctl("status");
    assert.match(out, /AgentUnreachable: .*No agent is listening.*\n.*systemctl status bulrush-agent/);
    assert.equal(code, 1);
    assert.equal((await runCli(["wait", "-f", "-", "--timeout", "0s"], GUIDE)).code, 1);
  });

  test("the guide's commands protect the host, leave SSH open and do not enable forwarding", async () => {
    start();
    await expectProblem("UnprotectedHost", /has no HostEndpoint/);
    await expectOpen(PORTS);
    await follow(readStep("host-first-status"), 1);
    writeFileSync(`${HOME}/web-1.yaml`, GUIDE);
    await follow(readStep("host-check"));
    await follow(readStep("host-apply"));
    assert.deepEqual(await openPorts([2379, 3306]), []);
    await expectOpen([80, 443, 2222]);
    await follow(readStep("host-verify"));
    assert.deepEqual(forwarding(), ["0", "0"]);
    assert.match((await ctl("status")).out, /^No policy on: eth1\nFailsafe in: .*tcp:2222$/m);

    await follow(readStep("host-change"));
    await expectOpen([443, 2222]);
    assert.match((await ctl("status")).out, /^warning: ChangePending: GlobalNetworkPolicy web-ingress/m);
    assert.equal((await ctl(`wait -f ${HOME}/web-1.yaml --timeout 0s`)).code, 0);
    await follow(readStep("host-confirm"));
    await expectApplied();
    assert.doesNotMatch((await ctl("status")).out, /ChangePending/);
  });

  test("explain agrees with the packets, and refuses a flow that it cannot place", async () => {
    await enforce(GUIDE);
    for (const port of PORTS) {
      const { out } = await ctl(`explain --from 192.0.2.2 --to 192.0.2.1 --port ${port}`);
      assert.match(out, [80, 443, 2222].includes(port) ? /^allow/ : /^deny/);
    }
    const { code, err } = await ctl("explain --from 192.0.2.2 --to 198.51.100.2 --port 3306");
    assert.match(err, /Neither 192\.0\.2\.2 nor 198\.51\.100\.2/);
    assert.equal(code, 1);
    const offline = await ctl(`explain -f ${FILE} --from 192.0.2.2 --to node:web-1 --port 2379`);
    assert.match(offline.out, /failsafe port \(except on a standalone host\)/);
  });

  test("wait fails for manifests that the agent has not read", async () => {
    const { code, err } = await runCli(["wait", "-f", "-", "--timeout", "0s"], GUIDE.replace("443", "444"));
    assert.match(err, /ManifestsDiffer: .*web-ingress/);
    assert.equal(code, 1);
  });

  test("wait covers a change of settings and its deletion", async () => {
    const failsafePorts = async (): Promise<unknown> =>
      JSON.parse((await ctl("status -o json")).out).host.failsafePorts.inbound;
    await enforce(`${GUIDE}---\n${FAILSAFE}`);
    assert.deepEqual(await failsafePorts(), ["tcp:198.51.100.0/24:22", "udp:68", "udp:546"]);
    assert.deepEqual(await openPorts([2222]), []);
    await enforce(GUIDE);
    assert.deepEqual(await failsafePorts(), ["tcp:22", "udp:68", "udp:546", "tcp:2222"]);
  });

  test("a wrong interface or host name is reported with its cause", async () => {
    const explain = async (): Promise<string> =>
      (await ctl("explain --from 192.0.2.2 --to node:web-1 --port 3306")).out;
    writeFileSync(FILE, GUIDE.replace("interfaceName: eth0", "interfaceName: ens3"));
    await expectProblem("UnmatchedHostEndpoint", /interface ens3 does not exist.*eth0, eth1/s);
    assert.match(await explain(), /^unprotected/);
    writeFileSync(FILE, GUIDE.replace("node: web-1", "node: web-1.example.com"));
    await expectProblem("UnprotectedHost", /has HostEndpoints for web-1\.example\.com/);
    assert.doesNotMatch(await explain(), /^(allow|deny)/);
    assert.equal((await ctl("wait --timeout 0s")).code, 1);
    writeFileSync(FILE, `${GUIDE}---\n${GUIDE.split("---")[0]?.replace("web-1-eth0", "web-1-second")}`);
    await expectProblem("UnmatchedHostEndpoint", /web-1-second is not enforced.*web-1-eth0 also has interface eth0/);
  });

  test("an endpoint on a bridge port is reported until it names the bridge", async (t) => {
    t.after(() => shell("ip link delete br0; ip address add 192.0.2.1/24 dev eth0; ip -n outside neighbor flush all"));
    await enforce(GUIDE);
    shell(`ip link add br0 up type bridge; ip address flush dev eth0 scope global; ip link set eth0 master br0
      ip address add 192.0.2.1/24 dev br0; ip -n outside neighbor flush all`);
    await expectOpen(PORTS);
    await expectProblem("UnmatchedHostEndpoint", /eth0 is a port of br0.*interfaceName to br0/s);
    assert.match((await ctl("status")).out, /web-1-eth0 on eth0 \(not enforced\)/);
    assert.match((await ctl("explain --from 192.0.2.2 --to node:web-1 --port 3306")).out, /^unprotected/);
    await enforce(GUIDE.replace("interfaceName: eth0", "interfaceName: br0"));
    await expectOpen([80, 443, 2222]);
    writeFileSync(FILE, GUIDE.replace("interfaceName: eth0", "interfaceName: ens3"));
    await expectProblem("UnmatchedHostEndpoint", /this host's interfaces: br0, eth1, \W+ for all/);
  });

  test("an endpoint is reported if another interface has its address, unless that is loopback", async (t) => {
    t.after(() => shell("ip address add 192.0.2.1/24 dev eth0; ip address delete 192.0.2.1/32 dev lo"));
    await enforce(GUIDE);
    shell("ip address flush dev eth0 scope global; ip address add 192.0.2.1/32 dev eth1");
    await expectProblem("UnmatchedHostEndpoint", /eth0 has no address, and eth1 has the expected one/);
    // As on a host with unnumbered BGP.
    shell("ip address delete 192.0.2.1/32 dev eth1; ip address add 192.0.2.1/32 dev lo");
    await expectApplied();
  });

  test("an address on loopback matches no endpoint, and the host still reaches itself", async (t) => {
    t.after(() => shell("ip address delete 203.0.113.1/32 dev lo"));
    shell("ip address add 203.0.113.1/32 dev lo");
    const byAddress = ORDINARY.replace("  interfaceName: eth0\n", "").replace("{ action: Allow }", "{ action: Deny }");
    await enforce(byAddress.replace('"2001:db8::1"', "203.0.113.1"));
    for (const to of ["node:web-1", "192.0.2.1", "127.0.0.1"])
      assert.match((await ctl(`explain --from node:web-1 --to ${to} --port 3306`)).out, /^allow/);
    // Another name, because an endpoint keeps its interface while it has no address.
    writeFileSync(FILE, byAddress.replace("web-1-eth0", "vip").replace('192.0.2.1, "2001:db8::1"', "203.0.113.1"));
    await expectProblem("UnmatchedHostEndpoint", /no interface has the address 203\.0\.113\.1, except loopback/);
  });

  test("an endpoint with an alternative name protects its interface", async () => {
    shell("ip link property add dev eth0 altname enp0s3");
    await enforce(
      ORDINARY.replace("interfaceName: eth0", "interfaceName: enp0s3")
        .replace(/ *expectedIPs: .*/, "")
        .replaceAll("selector: role == 'web', ", ""),
    );
    await expectOpen([80, 443, 2222]);
    assert.match((await ctl("status")).out, /web-1-eth0 on eth0 \(up\)\nNo policy on: eth1$/m);
    assert.match((await ctl("explain --from 192.0.2.2 --to 192.0.2.1 --port 3306")).out, /^deny/);
  });

  test("a file that has never been valid is reported as the likely cause of an open host", async () => {
    writeFileSync(`${DIRECTORY}/new.yaml`, GUIDE.replace("name: web-1-eth0,", "$& {"));
    rmSync(FILE);
    await expectProblem("InvalidManifest", /new\.yaml/);
    await expectProblem("UnprotectedHost", /may be in new\.yaml/);
    rmSync(`${DIRECTORY}/new.yaml`);
    await enforce(GUIDE);
  });

  test("the rules survive a syntax error, an emptied directory and a missing one, also across restarts", async () => {
    const restart = async (): Promise<void> => {
      await agent.stop();
      // As after a reboot, so that the probes show what the new process has programmed.
      shell("nft flush ruleset");
      start();
    };
    writeFileSync(FILE, GUIDE.replace("name: web-1-eth0,", "$& {"));
    await expectProblem("InvalidManifest", /web-1\.yaml.*keeping the last valid contents/);
    await restart();
    await expectProblem("InvalidManifest", /web-1\.yaml.*keeping the last valid contents/);
    await expectOpen([80, 443, 2222]);

    rmSync(FILE);
    await expectProblem("InvalidManifest", /The directory has no manifests/);
    await expectOpen([80, 443, 2222]);

    rmSync(DIRECTORY, { recursive: true });
    await restart();
    await expectOpen([80, 443, 2222]);
    await waitFor(async () => assert.match((await ctl("status")).out, /InvalidManifest: .*No such file or directory/));
    mkdirSync(DIRECTORY);
    await waitFor(async () => {
      const { out } = await ctl("status");
      assert.match(out, /InvalidManifest: .*The directory has no manifests/);
      assert.doesNotMatch(out, /AgentNotInSync/);
    });
    await expectOpen([80, 443, 2222]);
  });

  for (const [backend, publish] of Object.entries(PUBLISH))
    test(`ports published with ${backend} are reported until the guide's policy covers them`, async (t) => {
      t.after(() => shell("nft delete table ip nat; echo 0 >/proc/sys/net/ipv4/ip_forward"));
      await enforce(ORDINARY);
      shell(`echo 1 >/proc/sys/net/ipv4/ip_forward\n${publish}`);
      await expectOpen([443, 8080], [443, 8080]);
      await expectProblem("UnprotectedForwarding", /net\.ipv4\.ip_forward.*Docker/);

      // Without its last rule, a pre-DNAT policy denies nothing.
      writeFileSync(FILE, GUIDE.replace("    - { action: Deny }\n", ""));
      await waitFor(async () => assert.doesNotMatch((await ctl("wait --timeout 0s")).err, /ManifestsDiffer|NotInSync/));
      await expectProblem("UnprotectedForwarding", /Docker/);
      await expectOpen([8080], [8080]);

      await enforce(GUIDE);
      await expectOpen([443], [443, 8080]);
      assert.deepEqual(await openPorts([80], "198.51.100.2"), []);
      await expectOpen([80], [80], "192.0.2.2", "container");
      assert.deepEqual(forwarding(), ["1", "0"]);
    });

  test("an ordinary applyOnForward policy covers forwarded traffic too", async () => {
    shell("echo 1 >/proc/sys/net/ipv4/ip_forward");
    // Without its destination selector, the rule also opens the container's own address.
    const anyAddress = GUIDE.replace("selector: role == 'web', ", "");
    await enforce(anyAddress);
    await expectOpen([80], [80], "198.51.100.2");
    await enforce(
      anyAddress.replace("  preDNAT: true\n", "").replace("    - { action: Deny }\n", "").replace("80, ", ""),
    );
    assert.deepEqual(await openPorts([80], "198.51.100.2"), []);
    assert.match((await ctl("explain --from 192.0.2.2 --to node:web-1 --port 443")).out, /note: If DNAT publishes/);
  });

  test("status warns while the settings keep a Kubernetes node's failsafe ports open", async () => {
    await enforce(GUIDE);
    assert.doesNotMatch((await ctl("status")).out, /NodeFailsafePorts/);
    await agent.stop();
    const ports = [22, 179, 2379, 2380, 5473, 5474, 6443, 6666, 6667].map((port) => `tcp:${port}`);
    start({ FELIX_FAILSAFEINBOUNDHOSTPORTS: ports.join() });
    await expectOpen([2379], [2379, 3306]);
    await waitFor(async () => assert.match((await ctl("status")).out, /^warning: NodeFailsafePorts/m));
  });
});
