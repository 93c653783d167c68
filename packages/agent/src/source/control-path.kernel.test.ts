import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { after, before, it, type TestContext } from "node:test";
import { loadFelixConfig } from "@bulrush/config";
import { changeHostPath, type ControlAddress, dataplaneConfig, readHostPaths } from "@bulrush/dataplane";
import { kernelTests, ManualClock, otherNamespace, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { ControlPath } from "./control-path.ts";

const PORT = 5473;
const GATEWAY = "192.0.2.254";
const SERVICE = "10.96.0.1";
/** These addresses are behind the gateway, which also has a server on them. */
const HOSTS = ["172.20.1.9", "172.20.2.9", "172.20.3.9", "fd01::9"] as const;

const ip = (command: string): string => execFileSync("ip", command.split(" "), { encoding: "utf8" });
const deviceTo = (address: string): string | undefined => /dev (\S+)/.exec(ip(`route get ${address}`))?.[1];

const config = dataplaneConfig(loadFelixConfig({ env: {} }).values);

function capture(t: TestContext, prefix: string): void {
  ip(`route add ${prefix} dev vxlan.calico proto 80`);
  t.after(() => ["-4", "-6"].forEach((family) => void ip(`${family} route flush table all proto 80`)));
}

function start(t: TestContext, directory = tempDirectory()) {
  const clock = new ManualClock();
  const { values } = loadFelixConfig({ env: { FELIX_STATEDIR: directory } });
  const source = { isConnected: true };
  const isConnected = (): boolean => source.isConnected;
  const path = new ControlPath({ clock, logger: recordingLogger(), settings: () => values, isConnected });
  t.after(() => path.stop());
  let published: readonly ControlAddress[] = [];
  const summary = (): string[] =>
    published.map(({ address, acceptsPodRoutes, node }) => `${address} ${node ?? (acceptsPodRoutes ? "pod" : "host")}`);
  const attach = (): string[] => {
    path.attach({ setInputs: ({ controlAddresses = [] }) => void (published = controlAddresses) });
    return summary();
  };
  const register = (...hosts: string[]) =>
    path.onServers(
      "Typha",
      hosts.map((host) => ({ host, port: PORT })),
    );
  const ports = () => published.filter(({ port }) => port !== undefined).map(({ address, port }) => [address, port]);
  return { path, clock, source, summary, ports, attach, register, directory };
}

kernelTests(import.meta.filename, () => {
  let server: ChildProcess | undefined;
  before(async () => {
    const router = await otherNamespace();
    const setUp = (commands: string[]): void => commands.forEach((command) => void ip(command));
    setUp([
      "link set lo up",
      `link add eth0 up type veth peer name eth0 netns ${router.path}`,
      "address add 192.0.2.1/24 dev eth0",
      "address add 2001:db8::1/64 dev eth0 nodad",
      "link add vxlan.calico up type vxlan id 1 dstport 4789",
      "address add 10.65.0.0/32 dev vxlan.calico",
      "rule add priority 99 lookup 1",
    ]);
    const addresses = [`${GATEWAY}/24`, "2001:db8::fe/64", ...HOSTS];
    const input = [
      "link set eth0 up",
      ...addresses.map((address) => `address add ${address} dev eth0 ${address.includes(":") ? "nodad" : ""}`),
    ].join("\n");
    execFileSync("nsenter", [`--net=${router.path}`, "ip", "-batch", "-"], { input });
    const program = `require("net").createServer((socket) => socket.destroy()).listen(${PORT}, () => console.log())`;
    const child = spawn("nsenter", [`--net=${router.path}`, process.execPath, "-e", program]);
    server = child;
    await once(child.stdout, "data");
    router.done();
    setUp([`route add default via ${GATEWAY}`, "route add default via 2001:db8::fe"]);
    const rule = `ip daddr ${SERVICE} dnat to ${HOSTS[2]}`;
    execFileSync("nft", [`table ip proxy { chain c { type nat hook output priority -100; ${rule}; }; }`]);
    await waitFor("IPv6 works", () => once(connect(PORT, HOSTS[3]), "connect"));
  });
  after(() => void server?.kill());

  for (const [address, prefix] of [
    [HOSTS[0], "172.20.1.0/24"],
    [HOSTS[3], "fd01::/64"],
  ] as const)
    it(`without saved state, takes ${address} out of a route of the previous run, and protects it`, async (t) => {
      capture(t, prefix);
      const { attach, register, source } = start(t);
      await register(address);
      assert.deepEqual([deviceTo(address), deviceTo(`${address}0`)], ["eth0", "vxlan.calico"]);
      source.isConnected = false;
      assert.deepEqual(attach(), [`${address} host`]);
    });

  it("restores the route of a server that does not answer without it, and follows that server to a new pod", async (t) => {
    capture(t, "10.65.2.0/24");
    const { attach, clock, register, summary } = start(t);
    const registered = register("10.65.2.2");
    await waitFor("the address is released", () => deviceTo("10.65.2.2") === "eth0");
    await clock.advance(2000);
    await registered;
    assert.equal(deviceTo("10.65.2.2"), "vxlan.calico");
    assert.deepEqual(attach(), ["10.65.2.2 pod", `${GATEWAY} host`]);
    await register("10.65.2.2", "10.65.3.3");
    await waitFor("the replica is listed", () => summary().length === 3);
    await clock.advance(60_000);
    assert.deepEqual(summary(), ["10.65.2.2 pod", "10.65.3.3 pod", `${GATEWAY} host`]);
  });

  it("does not conclude from a missing route that an unreachable server is outside the pod network", async (t) => {
    const { attach, clock, register, source, summary } = start(t);
    source.isConnected = false;
    await register("10.65.2.2");
    attach();
    await clock.advance(60_000);
    assert.deepEqual(summary(), ["10.65.2.2 pod"]);
  });

  it("protects a server that moves to a claimed address, and changes no route once there is a dataplane", async (t) => {
    const { attach, clock, path, register, summary } = start(t);
    await register(HOSTS[0]);
    attach();
    capture(t, "172.20.2.0/24");
    await register(HOSTS[1]);
    await waitFor("the server has moved", () => summary()[0] === `${HOSTS[1]} host`);
    await clock.advance(60_000);
    assert.deepEqual([summary(), deviceTo(HOSTS[1])], [[`${HOSTS[1]} host`, `${GATEWAY} host`], "vxlan.calico"]);
    await path.onServers("Typha", [{ host: "2001:DB8:0::2", port: PORT, nodeName: "elm" }]);
    await waitFor("the replica's node is named", () => summary()[0] === "2001:db8::2 elm");
  });

  it("publishes the port of a server, and not that of a DNS resolver or a gateway", async (t) => {
    const { path, register, attach, ports } = start(t);
    await register("198.51.100.7");
    await path.onServers("a DNS resolver", [{ host: "198.51.100.53", port: 53 }]);
    assert.equal(attach().length, 3);
    assert.deepEqual(ports(), [["198.51.100.7", PORT]]);
  });

  it("remembers a Service, its backend and the gateway across a restart, and ignores a damaged file", async (t) => {
    const first = start(t);
    await first.register(SERVICE);
    await once(connect(PORT, SERVICE), "connect");
    const expected = [`${SERVICE} host`, `${HOSTS[2]} host`, `${GATEWAY} host`];
    assert.deepEqual(first.attach(), expected);
    assert.deepEqual(first.ports(), [[SERVICE, PORT]]);
    const file = join(first.directory, "servers.json");
    await waitFor("the file is written", () => existsSync(file) && readFileSync(file, "utf8").includes(GATEWAY));
    const restart = (): string[] => {
      const { attach, source } = start(t, first.directory);
      source.isConnected = false;
      return attach();
    };
    assert.deepEqual(restart(), expected);
    writeFileSync(file, '{"servers":[null]}');
    assert.deepEqual(restart(), []);

    capture(t, "172.20.3.0/24");
    await start(t).register(SERVICE);
    assert.equal(deviceTo(HOSTS[2]), "eth0");
  });

  for (const [address, route] of [
    ["172.21.1.9", "172.21.1.9/32 dev vxlan.calico"],
    ["172.21.2.9", "172.21.2.0/24 dev vxlan.calico"],
    ["172.21.3.9", "172.21.3.0/24 dev vxlan.calico table 1"],
    ["172.21.4.9", "blackhole 172.21.4.0/24"],
    ["192.0.2.9", "192.0.2.8/29 dev vxlan.calico"],
    ["fd03::9", "fd03::9/128 dev vxlan.calico"],
    ["fd02::9", "fd02::/64 dev vxlan.calico"],
  ] as const)
    it(`releases an address from, and restores, the route ${route}`, () => {
      ip(`route add ${route} proto 80`);
      const routes = ip("route show table all proto 80");
      const { release, restore } = readHostPaths(config)(address);
      changeHostPath(release);
      assert.equal(deviceTo(address), "eth0");
      changeHostPath(restore);
      assert.equal(ip("route show table all proto 80"), routes);
    });

  it("removes a server's address from a tunnel device", () => {
    ip("address add 172.21.5.9/32 dev vxlan.calico");
    changeHostPath(readHostPaths(config)("172.21.5.9").release);
    assert.equal(deviceTo("172.21.5.9"), "eth0");
  });

  it("leaves the routes of other programs alone", () => {
    ip("link add vxlan.other up type vxlan id 2 dstport 4789");
    ip("route add 172.21.6.9 dev vxlan.other");
    for (const address of ["172.21.6.9", "192.0.2.254"]) assert.deepEqual(readHostPaths(config)(address).release, []);
  });

  it("tells pod routes from the host's own, and finds the gateway under both", () => {
    ip("route add 172.21.7.0/24 via 10.65.1.0 dev vxlan.calico onlink proto 80");
    assert.deepEqual(
      ["172.21.7.9", "172.21.8.9"]
        .map(readHostPaths(config))
        .map(({ isPodRoute, gateways }) => ({ isPodRoute, gateways })),
      [true, false].map((isPodRoute) => ({ isPodRoute, gateways: ["192.0.2.254"] })),
    );
  });
});
