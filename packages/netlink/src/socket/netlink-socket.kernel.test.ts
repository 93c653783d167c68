import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { hasCode } from "@bulrush/base";
import { kernelTests } from "@bulrush/testkit";
import { NetlinkError } from "../errors.ts";
import { NETLINK_ROUTE, NLM_F } from "../message/header.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { writeLinkBody } from "../route/link-codec.ts";
import { openRouteConnection } from "../route/open-route-connection.ts";
import { NetlinkSocket } from "./netlink-socket.ts";

const RTM_GETLINK = 18;
const RTM_DELLINK = 17;

function open(options: Parameters<typeof NetlinkSocket.open>[1] = {}): NetlinkSocket {
  return NetlinkSocket.open(NETLINK_ROUTE, options);
}

/** Builds requests that all fail because their links do not exist. Only the last request has NLM_F_ACK. */
function failingRequests(socket: NetlinkSocket, count: number): { bytes: Uint8Array; seqs: Set<number>; last: number } {
  const writer = new MessageWriter();
  const seqs = new Set<number>();
  let last = 0;
  for (let i = 0; i < count; i++) {
    last = socket.nextSeq();
    seqs.add(last);
    writer.message(RTM_DELLINK, NLM_F.REQUEST | (i === count - 1 ? NLM_F.ACK : 0), last);
    writeLinkBody(writer, 1_000_000 + i);
    writer.endMessage();
  }
  return { bytes: writer.bytes, seqs, last };
}

function listLinks(socket: NetlinkSocket, limit?: number): number[] {
  return socket.dump(
    "List links",
    RTM_GETLINK,
    (writer) => writeLinkBody(writer),
    ({ type }) => type,
    limit,
  );
}

/** Runs a function while there are so many links that their dump needs several datagrams. */
function withManyLinks(run: () => void): void {
  const commands = Array.from({ length: 60 }, (_, i) => `link add many${i} group 7 type veth peer name peer${i}\n`);
  execFileSync("ip", ["-batch", "-"], { input: commands.join("") });
  try {
    run();
  } finally {
    execFileSync("ip", ["link", "del", "group", "7"]);
  }
}

kernelTests(import.meta.filename, () => {
  test("stays usable after a dump that reached its limit", () =>
    withManyLinks(() => {
      const socket = open();
      assert.equal(listLinks(socket, 2).length, 2);
      assert.ok(listLinks(socket).length > 120);
      socket.close();
    }));

  test("reopens a socket after three consecutive failures", () => {
    // The kernel assigns the lowest free descriptor, so the socket gets the one that was just closed.
    open().close();
    const fd = openSync("/dev/null", "r");
    closeSync(fd);
    const socket = open();
    closeSync(fd);
    assert.equal(openSync("/dev/null", "r"), fd);
    for (let i = 0; i < 3; i++) assert.throws(() => listLinks(socket), { errnoName: "EBADF" });
    assert.notEqual(listLinks(socket).length, 0);
    socket.close();
  });

  test("request() throws NETLINK_REFUSED with the errno and the operation", () => {
    const socket = open();
    assert.throws(
      () => socket.request("Delete link", RTM_DELLINK, 0, (writer) => writeLinkBody(writer, 999)),
      (error) =>
        error instanceof NetlinkError &&
        error.code === "NETLINK_REFUSED" &&
        error.errnoName === "ENODEV" &&
        error.errno === 19 &&
        error.op === "Delete link",
    );
    assert.equal(
      socket.dump(
        "List links",
        RTM_GETLINK,
        (writer) => writeLinkBody(writer),
        () => 1,
      ).length,
      1,
    );
    socket.close();
  });

  test("request() ignores responses to an abandoned earlier request", () => {
    const socket = open();
    socket.send("Abandoned", failingRequests(socket, 3).bytes);
    let messages = 0;
    socket.request(
      "Get link",
      RTM_GETLINK,
      0,
      (writer) => writeLinkBody(writer, 1),
      () => messages++,
    );
    assert.equal(messages, 1);
    socket.close();
  });

  test("exchange() returns every rejection with its sequence number", () => {
    const socket = open();
    const { bytes, seqs, last } = failingRequests(socket, 50);
    const { rejections, lost } = socket.exchange("Delete links", bytes, last, (seq) => seqs.has(seq));
    assert.deepEqual(
      rejections.map(({ seq }) => seq),
      [...seqs],
    );
    assert.ok(!lost);
    socket.close();
  });

  test("send() rejects an oversized write with its size and the limit, and the socket remains usable", () => {
    const socket = open({ sendBufferBytes: 1 });
    assert.throws(
      () => socket.send("Send oversized message", new Uint8Array(socket.maxSendBytes + 1)),
      (error) =>
        error instanceof NetlinkError &&
        error.code === "NETLINK_TOO_LARGE" &&
        error.errnoName === "EMSGSIZE" &&
        error.data["bytes"] === socket.maxSendBytes + 1 &&
        error.data["limit"] === socket.maxSendBytes,
    );
    assert.equal(
      socket.dump(
        "List links",
        RTM_GETLINK,
        (writer) => writeLinkBody(writer),
        () => 1,
      ).length,
      1,
    );
    socket.close();
  });

  test("a write of exactly maxSendBytes is accepted", () => {
    const socket = open({ sendBufferBytes: 1 });
    const message = failingRequests(socket, 1).bytes;
    const bytes = new Uint8Array(socket.maxSendBytes);
    bytes.set(message);
    socket.send("Send largest message", bytes);
    socket.close();
  });

  test("exchange() reports a receive buffer overflow, and the socket remains usable", () => {
    const socket = open({ receiveBufferBytes: 1 });
    const { bytes, seqs, last } = failingRequests(socket, 500);
    const { rejections, lost } = socket.exchange("Delete links", bytes, last, (seq) => seqs.has(seq));
    assert.ok(lost);
    assert.ok(rejections.length > 0 && rejections.length < 500);
    assert.equal(
      socket.dump(
        "List links",
        RTM_GETLINK,
        (writer) => writeLinkBody(writer),
        () => 1,
      ).length,
      1,
    );
    socket.close();
  });

  test("receive() throws NETLINK_OVERRUN once, then returns the remaining datagrams", () => {
    const socket = open({ receiveBufferBytes: 1 });
    socket.send("Delete links", failingRequests(socket, 500).bytes);
    assert.throws(
      () => socket.receive("Receive"),
      (error) => hasCode(error, "NETLINK_OVERRUN"),
    );
    assert.ok(socket.receive("Receive") !== undefined);
    socket.drain();
    assert.equal(socket.receive("Receive"), undefined);
    socket.close();
  });

  test("dump() drains the response when the decoder throws, so that the next dump succeeds", () => {
    const socket = open();
    for (let i = 0; i < 3; i++)
      assert.throws(
        () =>
          socket.dump(
            "List links",
            RTM_GETLINK,
            (writer) => writeLinkBody(writer),
            () => {
              throw new Error("bad link");
            },
          ),
        /bad link/,
      );
    assert.equal(
      socket.dump(
        "List links",
        RTM_GETLINK,
        (writer) => writeLinkBody(writer),
        () => 1,
      ).length,
      1,
    );
    socket.close();
  });

  describe("a dump interrupted by concurrent changes", () => {
    /** Enough veth pairs that a link dump spans several datagrams. */
    const PAIRS = 40;
    const otherConnection = openRouteConnection();
    let changes = 0;
    /** Dumps the links, and adds a link during each of the first `interruptions` attempts to interrupt the dump. */
    const list = (socket: NetlinkSocket, interruptions: number): { attempts: number; links: number } => {
      let attempts = 0;
      let seen = 0;
      const links = socket.dump(
        "List links",
        RTM_GETLINK,
        (writer) => writeLinkBody(writer),
        (message) => {
          if (message.i32(4) !== 1) return ++seen;
          attempts++;
          if (attempts <= interruptions)
            otherConnection.write({ kind: "add-veth", veth: { name: `c${changes++}`, peer: { name: `d${changes}` } } });
          return ++seen;
        },
      );
      return { attempts, links: links.length };
    };

    before(() => {
      for (let i = 0; i < PAIRS; i++)
        otherConnection.write({ kind: "add-veth", veth: { name: `a${i}`, peer: { name: `b${i}` } } });
    });
    after(() => {
      for (const { index, name } of otherConnection.links())
        if (/^[ac][0-9]/.test(name)) otherConnection.write({ kind: "delete-link", link: index });
      otherConnection.close();
    });

    test("is retried and returns every current link exactly once", () => {
      const socket = open();
      assert.deepEqual(list(socket, 0), { attempts: 1, links: 1 + 2 * PAIRS });
      assert.deepEqual(list(socket, 2), { attempts: 3, links: 1 + 2 * (PAIRS + 2) });
      socket.close();
    });

    test("does not keep links() from listing every lasting link, although every pass is interrupted", (t) => {
      const lasting = otherConnection.links().map(({ name }) => name);
      const churn = openRouteConnection();
      t.after(() => churn.close());
      // oxlint-disable-next-line typescript/unbound-method -- The wrapper passes its own `this`.
      const { receive } = NetlinkSocket.prototype;
      t.mock.method(NetlinkSocket.prototype, "receive", function (this: NetlinkSocket, op: string) {
        if (op === "List links")
          churn.write({ kind: "add-veth", veth: { name: `c${changes++}`, peer: { name: `d${changes}` } } });
        return receive.call(this, op);
      });
      const listed = otherConnection.links().map(({ name }) => name);
      assert.deepEqual(listed.filter((name) => lasting.includes(name)).sort(), lasting.sort());
    });

    test("fails after eight attempts without a partial result, and the socket remains usable", () => {
      const socket = open();
      assert.throws(
        () => list(socket, 8),
        (error) => hasCode(error, "NETLINK_DUMP_INTERRUPTED"),
      );
      assert.equal(list(socket, 0).links, otherConnection.links().length);
      socket.close();
    });
  });

  test("a request on a closed socket throws NETLINK_CLOSED", () => {
    const socket = open();
    socket.close();
    socket.close();
    assert.throws(
      () => socket.request("Get link", RTM_GETLINK, 0, (writer) => writeLinkBody(writer, 1)),
      (error) => hasCode(error, "NETLINK_CLOSED"),
    );
  });

  test("maxSendBytes reflects the buffer size that the kernel granted", () => {
    const socket = open({ sendBufferBytes: 256 * 1024 * 1024 });
    // SO_SNDBUFFORCE is not permitted in a user namespace, so net.core.wmem_max caps the buffer.
    assert.ok(socket.maxSendBytes >= 200 * 1024);
    assert.ok(socket.maxSendBytes < 256 * 1024 * 1024);
    socket.close();
  });
});
