import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "@bulrush/base";
import { type Address, addressBytes, parseAddress } from "@bulrush/ip";
import { kernelTests } from "@bulrush/testkit";
import { NETLINK_NETFILTER, NLM_F } from "../message/header.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { writeNfgen } from "../message/nfgen.ts";
import { NetlinkSocket } from "../socket/netlink-socket.ts";
import type { Flow, FlowFilter } from "./flow.ts";
import { openConntrack } from "./open-conntrack.ts";

const CT_NEW = 1 << 8;
/** Conntrack attribute types (linux/netfilter/nfnetlink_conntrack.h). */
const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, TIMEOUT: 7 };

/** Inserts a UDP conntrack entry, as the flow's first packet would. */
function addFlow(socket: NetlinkSocket, source: string, destination: string, port: number): void {
  const [from, to] = [parse(source), parse(destination)];
  socket.request("Add flow", CT_NEW, NLM_F.CREATE | NLM_F.EXCL, (writer) => {
    writeNfgen(writer, from.family === 4 ? 2 : 10);
    writeTuple(writer, CTA.TUPLE_ORIG, from, to, 1000, port);
    writeTuple(writer, CTA.TUPLE_REPLY, to, from, port, 1000);
    writer.attrU32be(CTA.TIMEOUT, 600);
  });
}

function parse(text: string): Address {
  const address = parseAddress(text);
  assert.ok(address !== undefined);
  return address;
}

function writeTuple(
  writer: MessageWriter,
  type: number,
  from: Address,
  to: Address,
  fromPort: number,
  toPort: number,
): void {
  const tuple = writer.nest(type);
  const ip = writer.nest(1);
  writer.attrBytes(from.family === 4 ? 1 : 3, addressBytes(from));
  writer.attrBytes(from.family === 4 ? 2 : 4, addressBytes(to));
  writer.endNest(ip);
  const protocol = writer.nest(2);
  writer.attrU8(1, 17);
  writer.attrU16be(2, fromPort);
  writer.attrU16be(3, toPort);
  writer.endNest(protocol);
  writer.endNest(tuple);
}

/** Resets the conntrack table to five test flows. `listFlows` returns the current flows as "source>destination". */
function seedFlows(): { socket: NetlinkSocket; listFlows: (filter?: FlowFilter) => string[] } {
  const socket = NetlinkSocket.open(NETLINK_NETFILTER);
  const conntrack = openConntrack();
  const listFlows = (filter?: FlowFilter): string[] =>
    conntrack
      .flows(filter)
      .map(({ original }) => `${original.source}>${original.destination}`)
      .sort();
  for (const address of ["10.0.0.1", "10.0.0.2", "10.0.0.3", "fd00::1", "fd00::2", "fd00::3"]) {
    conntrack.deleteFlowsOf([address]);
    conntrack.deleteFlows({ originalDestination: address });
  }
  addFlow(socket, "10.0.0.1", "10.0.0.2", 53);
  addFlow(socket, "10.0.0.2", "10.0.0.1", 54);
  addFlow(socket, "10.0.0.2", "10.0.0.3", 55);
  addFlow(socket, "fd00::1", "fd00::2", 56);
  addFlow(socket, "fd00::3", "fd00::1", 57);
  return { socket, listFlows };
}

const ALL = ["10.0.0.1>10.0.0.2", "10.0.0.2>10.0.0.1", "10.0.0.2>10.0.0.3", "fd00::1>fd00::2", "fd00::3>fd00::1"];

kernelTests(import.meta.filename, () => {
  test("flows() lists flows of both families with ports and protocol", () => {
    const { listFlows } = seedFlows();
    assert.deepEqual(listFlows(), ALL);
    const flow = openConntrack().flows({ originalSource: "10.0.0.1" });
    assert.equal(flow.length, 1);
    assert.deepEqual(
      { ...flow[0], status: 0 },
      {
        family: 4,
        protocol: 17,
        original: { source: "10.0.0.1", destination: "10.0.0.2", sourcePort: 1000, destinationPort: 53 },
        reply: { source: "10.0.0.2", destination: "10.0.0.1", sourcePort: 53, destinationPort: 1000 },
        status: 0,
        mark: 0,
        zone: 0,
      },
    );
  });

  test("flows() filters by each address of each direction", () => {
    const { listFlows } = seedFlows();
    assert.deepEqual(listFlows({ originalSource: "10.0.0.2" }), ["10.0.0.2>10.0.0.1", "10.0.0.2>10.0.0.3"]);
    assert.deepEqual(listFlows({ originalDestination: "10.0.0.3" }), ["10.0.0.2>10.0.0.3"]);
    assert.deepEqual(listFlows({ replySource: "10.0.0.1" }), ["10.0.0.2>10.0.0.1"]);
    assert.deepEqual(listFlows({ replyDestination: "10.0.0.1" }), ["10.0.0.1>10.0.0.2"]);
    assert.deepEqual(listFlows({ originalSource: "10.0.0.2", originalDestination: "10.0.0.1" }), ["10.0.0.2>10.0.0.1"]);
    assert.deepEqual(listFlows({ originalSource: "fd00::1" }), ["fd00::1>fd00::2"]);
    assert.deepEqual(listFlows({ originalSource: "10.9.9.9" }), []);
  });

  for (const deletion of ["auto", "listed"] as const) {
    test(`deleteFlows() deletes only the matching flows (${deletion})`, () => {
      const { listFlows } = seedFlows();
      const conntrack = openConntrack({ deletion });
      conntrack.deleteFlows({ originalSource: "10.9.9.9" });
      assert.deepEqual(listFlows(), ALL);
      conntrack.deleteFlows({ originalSource: "10.0.0.2", originalDestination: "10.0.0.1" });
      assert.deepEqual(listFlows(), ["10.0.0.1>10.0.0.2", "10.0.0.2>10.0.0.3", "fd00::1>fd00::2", "fd00::3>fd00::1"]);
      conntrack.deleteFlows({ replySource: "fd00::2" });
      assert.deepEqual(listFlows(), ["10.0.0.1>10.0.0.2", "10.0.0.2>10.0.0.3", "fd00::3>fd00::1"]);
    });

    test(`deleteFlowsOf() deletes flows with the address as original or reply source (${deletion})`, () => {
      const { listFlows } = seedFlows();
      openConntrack({ deletion }).deleteFlowsOf(["10.0.0.1"]);
      assert.deepEqual(listFlows(), ["10.0.0.2>10.0.0.3", "fd00::1>fd00::2", "fd00::3>fd00::1"]);
      openConntrack({ deletion }).deleteFlowsOf(["fd00::2"]);
      assert.deepEqual(listFlows(), ["10.0.0.2>10.0.0.3", "fd00::3>fd00::1"]);
    });
  }

  test("deleteFlowsOf() handles short and long dual-stack lists, and rejects an invalid address", () => {
    const unusedAddresses = Array.from({ length: 20 }, (_, i) => `10.9.9.${i}`);
    const { listFlows } = seedFlows();
    openConntrack().deleteFlowsOf([...unusedAddresses, "10.0.0.3", "fd00:0::2"]);
    assert.deepEqual(listFlows(), ["10.0.0.1>10.0.0.2", "10.0.0.2>10.0.0.1", "fd00::3>fd00::1"]);
    openConntrack().deleteFlowsOf(["10.0.0.1", "fd00::3"]);
    assert.deepEqual(listFlows(), []);
    openConntrack().deleteFlowsOf([]);
    assert.throws(
      () => openConntrack().deleteFlowsOf(["10.0.0.2", "10.0.0.0/8"]),
      (error) => hasCode(error, "NETLINK_ARGUMENT"),
    );
  });

  test("deleteFlowsWhere() deletes and counts the IPv4 and IPv6 flows that match the predicate", () => {
    const { listFlows } = seedFlows();
    const ports = new Set([54, 55, 57]);
    const shouldDelete = ({ original }: Flow): boolean => ports.has(original.destinationPort ?? 0);
    assert.equal(openConntrack().deleteFlowsWhere(shouldDelete), 3);
    assert.deepEqual(listFlows(), ["10.0.0.1>10.0.0.2", "fd00::1>fd00::2"]);
    assert.equal(openConntrack().deleteFlowsWhere(shouldDelete), 0);
  });

  test("deleteFlows() rejects an empty, invalid or mixed-family filter", () => {
    const { listFlows } = seedFlows();
    const conntrack = openConntrack();
    const invalidFilters: FlowFilter[] = [
      {},
      { originalSource: "" },
      { originalSource: "10.0.0.1", replySource: "fd00::1" },
    ];
    for (const filter of invalidFilters)
      assert.throws(
        () => conntrack.deleteFlows(filter),
        (error) => hasCode(error, "NETLINK_ARGUMENT"),
      );
    assert.deepEqual(listFlows(), ALL);
  });
});
