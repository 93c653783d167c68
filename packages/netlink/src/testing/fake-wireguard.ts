import { createPrivateKey, createPublicKey } from "node:crypto";
import { must } from "@bulrush/base";
import { canonicalCidr } from "@bulrush/ip";
import { NetlinkError } from "../errors.ts";
import type { WireguardChange, WireguardConnection, WireguardDevice, WireguardPeer } from "../wireguard/wireguard.ts";

/** The PKCS #8 prefix that precedes the 32 bytes of an X25519 private key (RFC 8410). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b656e04220420", "hex");
const NO_KEY = Buffer.alloc(32).toString("base64");

type Settings = Omit<WireguardDevice, "index" | "name">;

const DEFAULT_SETTINGS: Settings = { port: 0, mark: 0, peers: [] };

/** Derives the WireGuard public key from a private key. Both are base64-encoded. */
export function wireguardPublicKey(privateKey: string): string {
  const bytes = Buffer.from(privateKey, "base64");
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, bytes]), format: "der", type: "pkcs8" });
  return createPublicKey(key).export({ format: "der", type: "spki" }).subarray(-32).toString("base64");
}

/**
 * In-memory WireGuard that passes the same compliance tests as the kernel. The `find` callback resolves device names to
 * interface indexes, so a recreated device starts unconfigured. Handshake times and byte counters stay zero.
 */
export class FakeWireguard implements WireguardConnection {
  readonly #find: (name: string) => { readonly index: number } | undefined;
  /** Device settings by interface index. */
  readonly #settings = new Map<number, Settings>();
  /** All requested configuration changes, oldest first. */
  readonly changes: WireguardChange[] = [];
  /** If set, the next `device` or `change` call throws this error and clears it. */
  failure: Error | undefined;

  constructor(find: (name: string) => { readonly index: number } | undefined) {
    this.#find = find;
  }

  device(name: string): WireguardDevice | undefined {
    this.#throwInjectedFailure();
    const found = this.#find(name);
    return found === undefined ? undefined : { index: found.index, name, ...this.#settingsOf(found.index) };
  }

  change(change: WireguardChange): void {
    this.#throwInjectedFailure();
    this.changes.push(change);
    const found = this.#find(change.name);
    if (found === undefined)
      throw new NetlinkError(`Change WireGuard device: ENODEV`, {
        code: "NETLINK_REFUSED",
        op: "Change WireGuard device",
        errno: 19,
        errnoName: "ENODEV",
      });
    this.#settings.set(found.index, applyChange(this.#settingsOf(found.index), change));
  }

  close(): void {}

  #settingsOf(index: number): Settings {
    return this.#settings.get(index) ?? DEFAULT_SETTINGS;
  }

  #throwInjectedFailure(): void {
    const { failure } = this;
    this.failure = undefined;
    if (failure !== undefined) throw failure;
  }
}

function applyChange({ privateKey, publicKey, ...previous }: Settings, change: WireguardChange): Settings {
  const keys =
    change.privateKey === undefined
      ? { ...(privateKey === undefined ? {} : { privateKey }), ...(publicKey === undefined ? {} : { publicKey }) }
      : change.privateKey === NO_KEY
        ? {}
        : { privateKey: change.privateKey, publicKey: wireguardPublicKey(change.privateKey) };
  const localKey = "publicKey" in keys ? keys.publicKey : undefined;
  const peers = new Map(previous.peers.map((peer) => [peer.publicKey, peer]));
  for (const update of change.peers ?? []) {
    if (update.remove === true) peers.delete(update.publicKey);
    else if (update.publicKey !== localKey) {
      const existing: WireguardPeer = peers.get(update.publicKey) ?? {
        publicKey: update.publicKey,
        allowedIps: [],
        keepaliveSeconds: 0,
        lastHandshakeSeconds: 0,
        receivedBytes: 0n,
        sentBytes: 0n,
      };
      const { endpoint = existing.endpoint, keepaliveSeconds = existing.keepaliveSeconds } = update;
      const allowedIps = update.allowedIps?.map((cidr) => must(canonicalCidr(cidr), cidr)) ?? existing.allowedIps;
      for (const [key, other] of peers)
        if (key !== update.publicKey)
          peers.set(key, { ...other, allowedIps: other.allowedIps.filter((cidr) => !allowedIps.includes(cidr)) });
      peers.set(update.publicKey, {
        ...existing,
        ...(endpoint === undefined ? {} : { endpoint }),
        keepaliveSeconds,
        allowedIps,
      });
    }
  }
  if (localKey !== undefined) peers.delete(localKey);
  const { mark = previous.mark, port = previous.port } = change;
  return { ...keys, port, mark, peers: [...peers.values()] };
}
