import assert from "node:assert/strict";
import { test } from "node:test";
import { hasErrno } from "../errors.ts";
import type { WireguardConnection } from "../wireguard/wireguard.ts";
import { wireguardPublicKey } from "./fake-wireguard.ts";

/** A private key that is already clamped (RFC 7748, section 5), so that the kernel returns it unchanged. */
const PRIVATE = Buffer.alloc(32, 0x40).toString("base64");
const OTHER = Buffer.from(Buffer.alloc(32, 0x48)).toString("base64");
const NONE = Buffer.alloc(32).toString("base64");
const PEER_1 = wireguardPublicKey(Buffer.alloc(32, 0x50).toString("base64"));
const PEER_2 = wireguardPublicKey(Buffer.alloc(32, 0x58).toString("base64"));

const NAME = "wg0";

/** Registers the tests that every WireguardConnection must pass. `open` must provide an unconfigured device "wg0". */
export function wireguardCompliance(open: () => WireguardConnection, skip: string | false = false): void {
  const peersOf = (wireguard: WireguardConnection): unknown =>
    wireguard
      .device(NAME)
      ?.peers.map(({ allowedIps, endpoint, keepaliveSeconds, publicKey }) => ({
        publicKey,
        endpoint,
        keepaliveSeconds,
        allowedIps: allowedIps.toSorted(),
      }))
      .sort((a, b) => (a.publicKey < b.publicKey ? -1 : 1));

  void test("device() returns undefined for a missing device", { skip }, () => {
    const wireguard = open();
    assert.equal(wireguard.device("none"), undefined);
    wireguard.close();
  });

  void test("change() fails with ENODEV for a missing device", { skip }, () => {
    const wireguard = open();
    assert.throws(
      () => wireguard.change({ name: "none", port: 1 }),
      (error) => hasErrno(error, "ENODEV"),
    );
    wireguard.close();
  });

  void test("a fresh device has no key, no mark and no peers", { skip }, () => {
    const wireguard = open();
    const device = wireguard.device(NAME);
    assert.deepEqual([device?.privateKey ?? NONE, device?.mark, device?.peers], [NONE, 0, []]);
    wireguard.close();
  });

  void test("change() updates only the specified settings and derives the public key", { skip }, () => {
    const wireguard = open();
    wireguard.change({ name: NAME, privateKey: PRIVATE, port: 51820, mark: 0x200000 });
    wireguard.change({ name: NAME, port: 51821 });
    const device = wireguard.device(NAME);
    assert.deepEqual(
      [device?.privateKey, device?.publicKey, device?.port, device?.mark],
      [PRIVATE, wireguardPublicKey(PRIVATE), 51821, 0x200000],
    );
    wireguard.change({ name: NAME, privateKey: OTHER });
    assert.equal(wireguard.device(NAME)?.publicKey, wireguardPublicKey(OTHER));
    wireguard.change({ name: NAME, privateKey: NONE });
    assert.equal(wireguard.device(NAME)?.privateKey ?? NONE, NONE);
    wireguard.close();
  });

  void test("change() adds, updates and removes peers", { skip }, () => {
    const wireguard = open();
    const first = { publicKey: PEER_1, endpoint: "192.0.2.1:51820", keepaliveSeconds: 25, allowedIps: ["10.0.0.0/26"] };
    const second = {
      publicKey: PEER_2,
      endpoint: "[fd00::9]:51821",
      keepaliveSeconds: 0,
      allowedIps: ["fd00:1::/122"],
    };
    wireguard.change({ name: NAME, privateKey: PRIVATE, peers: [first, second] });
    const both = [first, second].sort((a, b) => (a.publicKey < b.publicKey ? -1 : 1));
    assert.deepEqual(peersOf(wireguard), both);
    wireguard.change({ name: NAME, peers: [{ publicKey: PEER_1, allowedIps: ["10.0.0.64/26", "10.0.0.1/32"] }] });
    wireguard.change({ name: NAME, peers: [{ publicKey: PEER_2, remove: true }] });
    assert.deepEqual(peersOf(wireguard), [{ ...first, allowedIps: ["10.0.0.1/32", "10.0.0.64/26"] }]);
    wireguard.change({ name: NAME, peers: [{ publicKey: PEER_2, remove: true }] });
    wireguard.change({ name: NAME, peers: [{ publicKey: PEER_1, remove: true }, second] });
    assert.deepEqual(peersOf(wireguard), [second]);
    wireguard.close();
  });

  void test("assigning an allowed IP to a peer removes it from its previous peer", { skip }, () => {
    const wireguard = open();
    const allowedIps = ["10.0.0.0/26", "10.0.0.64/26"];
    wireguard.change({ name: NAME, privateKey: PRIVATE, peers: [{ publicKey: PEER_1, allowedIps }] });
    wireguard.change({ name: NAME, peers: [{ publicKey: PEER_2, allowedIps: ["10.0.0.64/26"] }] });
    const networks = new Map(wireguard.device(NAME)?.peers.map((peer) => [peer.publicKey, peer.allowedIps]));
    assert.deepEqual([networks.get(PEER_1), networks.get(PEER_2)], [["10.0.0.0/26"], ["10.0.0.64/26"]]);
    wireguard.close();
  });

  void test("a peer with the device's own public key is dropped", { skip }, () => {
    const wireguard = open();
    const selfPeer = { publicKey: wireguardPublicKey(PRIVATE), allowedIps: ["10.0.0.0/26"] };
    wireguard.change({ name: NAME, peers: [selfPeer] });
    wireguard.change({ name: NAME, privateKey: PRIVATE });
    assert.deepEqual(peersOf(wireguard), []);
    wireguard.change({ name: NAME, peers: [selfPeer] });
    assert.deepEqual(peersOf(wireguard), []);
    wireguard.close();
  });
}
