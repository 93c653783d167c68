/**
 * Every user of a host can connect to its loopback ports. The kernel knows who owns the client's socket, so a server
 * without credentials can still serve only root and its own user. There is no secret to store, and none for another
 * user to capture by listening on the port first.
 */
import { readFile } from "node:fs/promises";
import { isIPv4, type Socket, SocketAddress } from "node:net";
import { ignoreMissing, messageOf } from "@bulrush/base";

/** Resolves with the reason why a connection's owner is not served, or with undefined. Never rejects. */
export type LocalUserCheck = (socket: Socket) => Promise<string | undefined>;

/** The kernel can skip a row of its table while other sockets come and go. */
const MAX_READS = 3;
/** A row of proc_net_tcp(5): the local address and port, the remote ones, four more columns, the UID and the inode. */
const ROW = /^ *\d+: (\w+):(\w{4}) (\w+):(\w{4})(?: +\S+){4} +(\d+) +\S+ +(\d+)/gm;
const WAY_OUT = "To serve every local user, set AdminAuthentication to none";

interface TcpSocket {
  readonly localAddress: string;
  readonly remoteAddress: string;
  readonly uid: number;
}

/** The sockets that a process has open, by their local and remote port. Addresses are in the kernel's notation. */
type SocketTable = ReadonlyMap<string, readonly TcpSocket[]>;

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
}

/** Returns a check that accepts root and `ownUid`. It looks each connection up once. */
export function localUserCheck(ownUid: number | undefined = process.getuid?.()): LocalUserCheck {
  const readTable = sharedReads(readSocketTable);
  const results = new WeakMap<Socket, Promise<string | undefined>>();

  async function check(socket: Socket): Promise<string | undefined> {
    for (let reads = 0; reads < MAX_READS && !socket.destroyed; reads++) {
      const uid = clientUid(await readTable(), socket);
      if (uid === 0 || (uid !== undefined && uid === ownUid)) return undefined;
      if (uid !== undefined)
        return `Only root and the server's own user may connect, not user ${uid}. Run the command with sudo; for the console, run sudo bulrushctl console. ${WAY_OUT}`;
    }
    throw new Error("its socket is not open on this host");
  }

  return (socket) => {
    const result =
      results.get(socket) ??
      check(socket).catch((error: unknown) => `Cannot identify the client's user: ${messageOf(error)}. ${WAY_OUT}`);
    results.set(socket, result);
    return result;
  };
}

/** Returns a function whose simultaneous callers share one read. That read starts after their calls. */
function sharedReads<T>(read: () => Promise<T>): () => Promise<T> {
  let previous: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    next ??= previous.then(() => {
      next = undefined;
      return read();
    });
    previous = next.then(ignore, ignore);
    return next;
  };
}

function ignore(): void {}

async function readSocketTable(): Promise<SocketTable> {
  const ipv4 = await readFile("/proc/net/tcp", "latin1");
  // A kernel without IPv6 has no such file.
  const ipv6 = (await readFile("/proc/net/tcp6", "latin1").catch(ignoreMissing)) ?? "";
  const table = new Map<string, TcpSocket[]>();
  for (const row of (ipv4 + ipv6).matchAll(ROW)) {
    const [, localAddress = "", localPort = "", remoteAddress = "", remotePort = "", uid, inode] = row;
    // A closed socket has no inode, and shows root as its owner.
    if (inode === "0") continue;
    const key = `${Number.parseInt(localPort, 16)} ${Number.parseInt(remotePort, 16)}`;
    table.set(key, [...(table.get(key) ?? []), { localAddress, remoteAddress, uid: Number(uid) }]);
  }
  return table;
}

/** Returns the owner of the other end of an accepted connection. */
function clientUid(table: SocketTable, accepted: Socket): number | undefined {
  const candidates = table.get(`${accepted.remotePort} ${accepted.localPort}`) ?? [];
  const client = candidates.find(
    ({ localAddress, remoteAddress }) =>
      addressText(localAddress) === accepted.remoteAddress && addressText(remoteAddress) === accepted.localAddress,
  );
  return client?.uid;
}

/** The kernel prints an address as 32-bit words in the machine's byte order. */
function addressText(hex: string): string {
  const words = Uint32Array.from(hex.match(/.{8}/g) ?? [], (word) => Number.parseInt(word, 16));
  const bytes = Buffer.from(words.buffer);
  if (bytes.length === 4) return bytes.join(".");
  const groups = bytes.toString("hex").match(/.{4}/g) ?? [];
  const { address } = new SocketAddress({ address: groups.join(":"), family: "ipv6" });
  // An IPv6 socket can connect to an IPv4 address.
  return address.replace(/^::ffff:(?=.*\.)/, "");
}
