import assert from "node:assert/strict";
import { test } from "node:test";
import { type Address, addressBytes, parseAddress } from "@bulrush/ip";
import { kernelTests } from "@bulrush/testkit";
import { NETLINK_NETFILTER, NLM_F } from "../message/header.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { writeNfgen } from "../message/nfgen.ts";
import { NetlinkSocket } from "../socket/netlink-socket.ts";
import type { ConntrackFlow } from "./flow.ts";
import { dumpFlows, openConntrack } from "./open-conntrack.ts";

const CT_NEW = 1 << 8;
/** Conntrack attribute types (linux/netfilter/nfnetlink_conntrack.h). */
const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, PROTOINFO: 4, TIMEOUT: 7, MARK: 8, ZONE: 18 };

/** Inserts a UDP conntrack entry, as the flow's first packet would. */
function addFlow(
  socket: NetlinkSocket,
  source: string,
  destination: string,
  port: number,
  replySource = destination,
  mark = 0,
): void {
  const [from, to] = [parse(source), parse(destination)];
  socket.request("Add flow", CT_NEW, NLM_F.CREATE | NLM_F.EXCL, (writer) => {
    writeNfgen(writer, from.family === 4 ? 2 : 10);
    writeTuple(writer, CTA.TUPLE_ORIG, from, to, 1000, port);
    writeTuple(writer, CTA.TUPLE_REPLY, parse(replySource), from, port, 1000);
    writer.attrU32be(CTA.TIMEOUT, 600);
    writer.attrU32be(CTA.MARK, mark);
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
  writeTupleWith(writer, type, from, to, () => {
    writer.attrU8(1, 17);
    writer.attrU16be(2, fromPort);
    writer.attrU16be(3, toPort);
  });
}

function writeTupleWith(
  writer: MessageWriter,
  type: number,
  from: Address,
  to: Address,
  writeProtocol: () => void,
): void {
  const tuple = writer.nest(type);
  const ip = writer.nest(1);
  writer.attrBytes(from.family === 4 ? 1 : 3, addressBytes(from));
  writer.attrBytes(from.family === 4 ? 2 : 4, addressBytes(to));
  writer.endNest(ip);
  const protocol = writer.nest(2);
  writeProtocol();
  writer.endNest(protocol);
  writer.endNest(tuple);
}

/** Resets the conntrack table to five test flows. `listFlows` returns the current flows as "source>destination". */
function seedFlows(): { socket: NetlinkSocket; listFlows: () => string[] } {
  const socket = NetlinkSocket.open(NETLINK_NETFILTER);
  const conntrack = openConntrack();
  const listFlows = (): string[] =>
    conntrack
      .flows()
      .map(({ original }) => `${original.source}>${original.destination}`)
      .sort();
  conntrack.deleteFlowsWhere(() => true);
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
    const flow = openConntrack()
      .flows()
      .filter(({ original }) => original.source === "10.0.0.1");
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

  // `idAttribute` is CTA_PROTO_ICMP_ID or CTA_PROTO_ICMPV6_ID. The attributes of the type and the code follow it.
  for (const { client, server, protocol, idAttribute, request, response } of [
    { client: "10.0.0.8", server: "10.0.0.9", protocol: 1, idAttribute: 4, request: 8, response: 0 },
    { client: "fd00::8", server: "fd00::9", protocol: 58, idAttribute: 7, request: 128, response: 129 },
  ])
    test(`flows() decodes the type, code, mark and zone of an echo request from ${client}`, () => {
      const [from, to] = [parse(client), parse(server)];
      seedFlows().socket.request("Add flow", CT_NEW, NLM_F.CREATE | NLM_F.EXCL, (writer) => {
        const echo = (type: number) => () => {
          writer.attrU8(1, protocol);
          writer.attrU16be(idAttribute, 77);
          writer.attrU8(idAttribute + 1, type);
          writer.attrU8(idAttribute + 2, 3);
        };
        writeNfgen(writer, from.family === 4 ? 2 : 10);
        writeTupleWith(writer, CTA.TUPLE_ORIG, from, to, echo(request));
        writeTupleWith(writer, CTA.TUPLE_REPLY, to, from, echo(response));
        writer.attrU32be(CTA.TIMEOUT, 600);
        writer.attrU32be(CTA.MARK, 0x8001_0203);
        writer.attrU16be(CTA.ZONE, 0x8102);
      });
      const [flow] = openConntrack().flows({ originalDestination: server });
      assert.deepEqual(
        { ...flow, status: 0 },
        {
          family: from.family,
          protocol,
          original: { source: client, destination: server, icmp: { type: request, code: 3 } },
          reply: { source: server, destination: client, icmp: { type: response, code: 3 } },
          status: 0,
          mark: 0x8001_0203,
          zone: 0x8102,
        },
      );
    });

  test("dumpFlows() can skip the TCP connections that are closed, and only those", () => {
    const { socket } = seedFlows();
    const [from, to] = [parse("10.0.0.8"), parse("10.0.0.9")];
    // Values of enum tcp_conntrack. Each is also its entry's destination port.
    const [established, finWait, timeWait, close] = [3, 4, 7, 8];
    for (const state of [established, finWait, timeWait, close])
      socket.request("Add flow", CT_NEW, NLM_F.CREATE | NLM_F.EXCL, (writer) => {
        const ports = (source: number, destination: number) => () => {
          writer.attrU8(1, 6);
          writer.attrU16be(2, source);
          writer.attrU16be(3, destination);
        };
        writeNfgen(writer, 2);
        writeTupleWith(writer, CTA.TUPLE_ORIG, from, to, ports(1000, state));
        writeTupleWith(writer, CTA.TUPLE_REPLY, to, from, ports(state, 1000));
        writer.attrU32be(CTA.TIMEOUT, 600);
        const info = writer.nest(CTA.PROTOINFO);
        const tcp = writer.nest(1);
        writer.attrU8(1, state);
        writer.endNest(tcp);
        writer.endNest(info);
      });
    const portsOf = (skipsClosed: boolean) =>
      new Set([...dumpFlows({ skipsClosed })].flatMap((flow) => flow?.original.destinationPort ?? []));
    const open = [established, finWait, 53, 54, 55, 56, 57];
    assert.deepEqual(portsOf(true), new Set(open));
    assert.deepEqual(portsOf(false), new Set([...open, timeWait, close]));
  });

  test("forEachFlow() visits the flows of both families whose mark has every bit of the mask", () => {
    const { socket } = seedFlows();
    addFlow(socket, "10.0.0.1", "10.0.0.2", 1, undefined, 0x8010_0000);
    addFlow(socket, "10.0.0.1", "10.0.0.2", 2, undefined, 0x0010_0000);
    addFlow(socket, "fd00::1", "fd00::2", 3, undefined, 0x8010_0001);
    const portsOf = (mask: number): unknown[] => {
      const ports: number[] = [];
      openConntrack().forEachFlow(({ original }) => ports.push(original.destinationPort ?? 0), mask);
      return ports.sort((a, b) => a - b);
    };
    assert.deepEqual(portsOf(0x0010_0000), [1, 2, 3]);
    assert.deepEqual(portsOf(0x8010_0000), [1, 3]);
    assert.deepEqual(portsOf(2), []);
  });

  for (const [method, flowsPerFilter] of [
    ["filtered by the kernel", 0],
    ["unfiltered", Infinity],
  ] as const)
    test(`flowsOf() finds the flows with an address at either end, also behind NAT (${method})`, () => {
      const { listFlows, socket } = seedFlows();
      addFlow(socket, "10.0.0.3", "10.96.0.1", 58, "10.0.0.1");
      addFlow(socket, "fd00::3", "fd96::1", 59, "fd00::2");
      const conntrack = openConntrack({ flowsPerFilter });
      const deleteFlowsOf = (...addresses: string[]): void => {
        for (const part of conntrack.flowsOf(addresses)) for (const entry of part) entry.delete();
      };
      deleteFlowsOf();
      deleteFlowsOf("10.9.9.9", "fd99::9");
      assert.equal(listFlows().length, 7);
      deleteFlowsOf("10.0.0.1", "fd00::2");
      assert.deepEqual(listFlows(), ["10.0.0.2>10.0.0.3", "fd00::3>fd00::1"]);
      deleteFlowsOf(...Array.from({ length: 20 }, (_, i) => `10.0.0.${i + 3}`), "fd00::3");
      assert.deepEqual(listFlows(), []);
    });

  test("flowsOf() lists a large table in parts, and misses nothing while its flows are deleted", () => {
    const { listFlows, socket } = seedFlows();
    for (let port = 1; port <= 2000; port++) addFlow(socket, "10.0.0.9", "10.0.0.2", port);
    const sizes = openConntrack()
      .flowsOf(["10.0.0.9"])
      .map((part) => part.filter((entry) => entry.delete()).length)
      .toArray();
    assert.ok(Math.max(...sizes) < 500);
    assert.deepEqual(listFlows(), ALL);
  });

  test("deleteFlowsWhere() deletes and counts the IPv4 and IPv6 flows that match the predicate", () => {
    const { listFlows } = seedFlows();
    const ports = new Set([54, 55, 57]);
    const shouldDelete = ({ original }: ConntrackFlow): boolean => ports.has(original.destinationPort ?? 0);
    assert.equal(openConntrack().deleteFlowsWhere(shouldDelete), 3);
    assert.deepEqual(listFlows(), ["10.0.0.1>10.0.0.2", "fd00::1>fd00::2"]);
    assert.equal(openConntrack().deleteFlowsWhere(shouldDelete), 0);
  });
});
