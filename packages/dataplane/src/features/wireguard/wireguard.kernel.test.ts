import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, it } from "node:test";
import { openRouteConnection, openWireguard } from "@bulrush/netlink";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { wireguardPublicKey } from "@bulrush/netlink/testing";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { newWireguardKey } from "../../kernel/wireguard-key.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { clusterRoute, IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

const DEVICE = "wireguard.cali";
/** Address of the local pod. The `ext` network namespace acts as the remote node. */
const POD = "10.65.1.2";
const REMOTE_POD = "10.65.2.2";
const REMOTE_HOST = "192.168.7.2";
const REMOTE_NAMESPACE = "/run/netns/ext";

/** Probes with ip(8) whether the kernel supports WireGuard (CONFIG_WIREGUARD). */
function kernelHasWireguard(): boolean {
  try {
    execFileSync("ip", ["link", "add", "probe", "type", "wireguard"], { encoding: "utf8", stdio: "pipe" });
  } catch (error) {
    assert.match(String(error), /Unknown device type|not supported/);
    return false;
  }
  execFileSync("ip", ["link", "delete", "probe"]);
  return true;
}

kernelTests(import.meta.filename, () => {
  const hasWireguard = kernelHasWireguard();
  let lab: KernelLab;
  let dataplane: KernelDataplane;
  const remotePrivateKey = newWireguardKey();
  const remotePublicKey = wireguardPublicKey(remotePrivateKey);

  const key = (hostname: string, publicKey: string): ToDataplane => ({
    msg: "WireguardEndpointUpdate",
    hostname,
    public_key: publicKey,
    interface_ipv4_addr: "",
  });
  const metadata = (hostname: string, address: string): ToDataplane => ({
    msg: "HostMetadataUpdate",
    hostname,
    ipv4_addr: `${address}/24`,
    ipv6_addr: "",
    asnumber: "",
  });
  const ownKey = (): string => {
    const wireguard = openWireguard();
    const publicKey = wireguard?.device(DEVICE)?.publicKey ?? "";
    wireguard?.close();
    return publicKey;
  };
  /** Returns the number of unencrypted TCP packets received on eth0. */
  const plainPackets = (): number =>
    Number(dataplane.kernel.nft.readTable("ip", "probe")?.chains.get("in")?.rules[0]?.counter?.packets ?? 0n);

  const connects = () =>
    waitFor(`${POD} is reachable`, async () => (await lab.connect("ext", POD, 80)) === "connected");

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", POD);
    dataplane = startKernelDataplane({ FelixHostname: "oak", WireguardEnabled: "true" });
    await lab.serve("a", 80);
    await dataplane.send(
      profile("open", [rule("allow")], [rule("allow")]),
      workload("a", { ipv4_nets: [`${POD}/32`], mac: lab.macOf("a"), profile_ids: ["open"] }),
      metadata("oak", "192.168.7.1"),
      metadata("elm", REMOTE_HOST),
      clusterRoute("10.65.1.0/26", { dst_node_name: "oak", types: ["LOCAL_WORKLOAD"], ip_pool_type: "NO_ENCAP" }),
      clusterRoute("10.65.2.0/26", { dst_node_name: "elm", ip_pool_type: "NO_ENCAP" }),
      key("elm", remotePublicKey),
      IN_SYNC,
    );
    await waitFor("the pod has its route", () => lab.run("ip route").includes(`${POD} dev calia`));
    lab.nft(
      `table ip probe { chain in { type filter hook prerouting priority -400; iifname "eth0" meta l4proto tcp counter; }; }`,
    );
  });
  after(async () => {
    lab.close();
    await dataplane.stop();
  });

  it("sends packets unencrypted on a kernel without WireGuard", {
    skip: hasWireguard && "this kernel has WireGuard",
  }, async () => {
    await waitFor("the dataplane is in sync", () => dataplane.status()?.phase === "in-sync");
    assert.deepEqual(
      dataplane.kernel.routes.rules(4).filter(({ table }) => table === 1),
      [],
    );
    await connects();
    assert.ok(plainPackets() > 0);
  });

  it("encrypts traffic with a host that has a key, and repairs external changes", {
    skip: !hasWireguard && "this kernel has no WireGuard",
  }, async () => {
    await waitFor("the device has a key", () => ownKey() !== "");
    // Configure the remote node's WireGuard device manually.
    const routes = withNetworkNamespace(REMOTE_NAMESPACE, openRouteConnection);
    routes.write({ kind: "add-link", plain: { name: "wg0", kind: "wireguard", up: true } });
    routes.close();
    const wireguard = withNetworkNamespace(REMOTE_NAMESPACE, openWireguard) ?? assert.fail("no WireGuard");
    const peer = { publicKey: ownKey(), endpoint: "192.168.7.1:51820", allowedIps: ["10.65.1.0/26"] };
    wireguard.change({ name: "wg0", privateKey: remotePrivateKey, port: 51820, peers: [peer] });
    lab.run(`ip -n ext addr add ${REMOTE_POD}/32 dev wg0`);
    lab.run("ip -n ext route add 10.65.1.0/26 dev wg0 src " + REMOTE_POD);

    await dataplane.send(key("oak", ownKey()));
    await waitFor("the routing rule exists", () =>
      lab.run("ip rule").includes("not from all fwmark 0x20000000/0x20000000 lookup 1"),
    );
    assert.deepEqual(
      lab
        .run("ip route show table 1")
        .trim()
        .split("\n")
        .map((line) => line.trim())
        .sort(),
      [`10.65.2.0/26 dev ${DEVICE} proto 80 scope link`, "throw 10.65.1.0/26 proto 80"],
    );
    await connects();
    assert.equal(plainPackets(), 0, "no unencrypted TCP packets arrived");
    const [peerStats] = wireguard.device("wg0")?.peers ?? [];
    assert.ok((peerStats?.receivedBytes ?? 0n) > 0n && (peerStats?.lastHandshakeSeconds ?? 0) > 0);

    lab.run("ip rule del priority 99");
    lab.run(`ip route del 10.65.2.0/26 dev ${DEVICE} table 1`);
    await waitFor(
      "the rule and route are restored",
      () => lab.run("ip rule").includes("lookup 1") && lab.run("ip route show table 1").includes("10.65.2.0/26"),
    );
    const writes = dataplane.status()?.counters.routeWrites;
    await dataplane.send(key("oak", ownKey()));
    assert.equal(dataplane.status()?.counters.routeWrites, writes);
    wireguard.close();
  });
});
