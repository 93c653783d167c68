import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { hasCode, must } from "@bulrush/base";
import { kernelTests, otherNamespace } from "@bulrush/testkit";
import { openRouteConnection } from "../route/open-route-connection.ts";
import type { RouteConnection } from "../route/route-connection.ts";
import { closeFd } from "../system/socket-fd.ts";
import { openNamespace, withNetworkNamespace } from "../testing/namespace.ts";
import { type NeighborResponder, openNeighborResponder } from "./open-neighbor-responder.ts";

const HOST_MAC = "66:00:00:00:00:01";
const FAMILIES = [
  { family: 4, from: {}, subnet: "192.0.2.9/24", proxied: "192.0.2.77", other: "192.0.2.78" },
  { family: 6, from: { from: "fe80::1" }, subnet: "fd00:9::9/64", proxied: "fd00:9::77", other: "fd00:9::78" },
] as const;

/** Neighbor entry states (linux/neighbour.h). */
const NUD_INCOMPLETE = 1;
const NUD_REACHABLE = 2;

kernelTests(import.meta.filename, () => {
  let host: RouteConnection;
  let neighbor: RouteConnection;
  let device = 0;
  let peerDevice = 0;
  let path = "";
  let done: () => void;

  before(async () => {
    ({ done, path } = await otherNamespace());
    host = openRouteConnection();
    const namespaceFd = openNamespace(path);
    const peer = { name: "m0", mac: "66:00:00:00:00:09", namespaceFd };
    host.write({ kind: "add-veth", veth: { name: "h0", mac: HOST_MAC, up: true, peer } });
    closeFd(namespaceFd);
    neighbor = withNetworkNamespace(path, openRouteConnection);
    neighbor.write({ kind: "change-link", link: "m0", change: { up: true } });
    device = must(host.link("h0"), "h0").index;
    peerDevice = must(neighbor.link("m0"), "m0").index;
    for (const { subnet } of FAMILIES)
      neighbor.write({ kind: "replace-address", address: { device: peerDevice, address: subnet, noDad: true } });
  });
  after(() => {
    neighbor.close();
    host.close();
    done();
  });

  /** Sends a datagram from the peer namespace, which triggers ARP or NDP resolution of the address. */
  const sendTo = (address: string): void => {
    const args = ["--net=" + path, "bash", "--norc", "-c", `echo word > /dev/udp/${address}/9`];
    execFileSync("nsenter", args);
  };
  /** Returns the neighbor entry for `address` in the peer's network namespace. */
  const neighborEntry = (address: string): { mac: string | undefined; state: number } | undefined => {
    const entry = neighbor.neighbors({ device: peerDevice }).find((candidate) => candidate.address === address);
    return entry && { mac: entry.mac, state: entry.state ?? 0 };
  };
  /** Polls the responder until `condition` holds. Resends periodically, because address resolution stops after 3 s. */
  const respondUntil = async (
    responder: NeighborResponder,
    condition: () => boolean,
    resend: () => void = () => undefined,
  ): Promise<void> => {
    for (let attempt = 1; attempt <= 6000; attempt++) {
      responder.respond();
      if (condition()) return;
      if (attempt % 400 === 0) resend();
      await wait(10);
    }
    assert.fail("Timed out waiting for the peer to process a response");
  };

  for (const { family, from, other, proxied } of FAMILIES)
    describe(`openNeighborResponder() for IPv${family}`, () => {
      let responder: NeighborResponder;
      before(() => {
        responder = openNeighborResponder({ family, device, mac: HOST_MAC, ...from });
      });
      after(() => {
        responder.close();
        responder.close();
      });

      test("responds only for its configured addresses", async () => {
        responder.set([proxied]);
        sendTo(other);
        sendTo(proxied);
        await respondUntil(
          responder,
          () => neighborEntry(proxied)?.mac === HOST_MAC,
          () => sendTo(proxied),
        );
        assert.equal(neighborEntry(proxied)?.state, NUD_REACHABLE);
        assert.equal((neighborEntry(other)?.state ?? NUD_INCOMPLETE) & NUD_REACHABLE, 0);
        assert.equal(neighborEntry(other)?.mac, undefined);
      });

      test("corrects stale neighbor entries when an address is added and on announce()", async () => {
        const stale = { device: peerDevice, mac: "66:00:00:00:00:99", state: NUD_REACHABLE };
        for (const [address, announce] of [
          [other, () => responder.set([proxied, other])],
          [proxied, () => responder.announce()],
        ] as const) {
          neighbor.write({ kind: "replace-neighbor", neighbor: { ...stale, address } });
          // Disable locktime, which prevents the kernel from updating a neighbor entry during its first second.
          execFileSync("nsenter", [`--net=${path}`, "sh", "-c", "echo 0 > /proc/sys/net/ipv4/neigh/m0/locktime"]);
          assert.equal(neighborEntry(address)?.mac, stale.mac);
          announce();
          await respondUntil(responder, () => neighborEntry(address)?.mac === HOST_MAC);
        }
      });

      test("stops responding for a removed address", async () => {
        responder.set([other]);
        neighbor.write({ kind: "delete-neighbor", neighbor: { device: peerDevice, address: proxied } });
        neighbor.write({ kind: "delete-neighbor", neighbor: { device: peerDevice, address: other } });
        sendTo(proxied);
        sendTo(other);
        await respondUntil(
          responder,
          () => neighborEntry(other)?.mac === HOST_MAC,
          () => sendTo(other),
        );
        assert.equal(neighborEntry(proxied)?.mac, undefined);
      });
    });

  test("an IPv6 responder stays in a solicited-node group while any of its addresses maps to that group", () => {
    const groups = (): string => execFileSync("ip", ["-6", "maddr", "show", "dev", "h0"], { encoding: "utf8" });
    const responder = openNeighborResponder({ family: 6, device, mac: HOST_MAC, from: "fe80::1" });
    responder.set(["fd00:9::5", "fd00:9:1::5"]);
    assert.match(groups(), /ff02::1:ff00:5\b/);
    responder.set(["fd00:9::5"]);
    assert.match(groups(), /ff02::1:ff00:5\b/);
    responder.set([]);
    assert.doesNotMatch(groups(), /ff02::1:ff00:5\b/);
    const addresses = Array.from({ length: 500 }, (_, i) => `fd00:9::1:${(i + 1).toString(16)}`);
    responder.set(addresses);
    assert.match(groups(), /ff02::1:ff01:1f4\b/);
    responder.close();
    assert.doesNotMatch(groups(), /ff02::1:ff01:/);
  });

  test("an IPv6 responder makes a peer's duplicate address detection fail", async () => {
    const responder = openNeighborResponder({ family: 6, device, mac: HOST_MAC, from: "fe80::1" });
    responder.set(["fd00:9::88"]);
    const listAddresses = (): string =>
      execFileSync("nsenter", [`--net=${path}`, "ip", "-6", "addr", "show", "dev", "m0"], { encoding: "utf8" });
    // Send many DAD probes (one per second), because a busy machine may not respond to a single probe in time.
    execFileSync("nsenter", [`--net=${path}`, "sh", "-c", "echo 60 > /proc/sys/net/ipv6/conf/m0/dad_transmits"]);
    execFileSync("nsenter", [`--net=${path}`, "ip", "addr", "add", "fd00:9::88/64", "dev", "m0"]);
    await respondUntil(responder, () => /fd00:9::88\S* .*dadfailed/.test(listAddresses()));
    responder.close();
  });

  test("a responder throws for a down or missing interface and for invalid arguments", () => {
    const responder = openNeighborResponder({ family: 4, device, mac: HOST_MAC });
    responder.set(["192.0.2.77"]);
    host.write({ kind: "change-link", link: "h0", change: { up: false } });
    assert.throws(
      () => responder.respond(),
      (error) => hasCode(error, "NETLINK_SYSCALL"),
    );
    assert.throws(
      () => responder.announce(),
      (error) => hasCode(error, "NETLINK_SYSCALL"),
    );
    responder.close();
    assert.throws(
      () => openNeighborResponder({ family: 4, device: 99_999, mac: HOST_MAC }),
      (error) => hasCode(error, "NETLINK_SYSCALL"),
    );
    for (const bad of [{ mac: "none" }, { family: 6, from: "192.0.2.1" }] as const)
      assert.throws(
        () => openNeighborResponder({ family: 4, device, mac: HOST_MAC, ...bad }),
        (error) => hasCode(error, "NETLINK_ARGUMENT"),
      );
    const other = openNeighborResponder({ family: 4, device, mac: HOST_MAC });
    assert.throws(
      () => other.set(["fd00::1"]),
      (error) => hasCode(error, "NETLINK_ARGUMENT"),
    );
    other.close();
  });
});
