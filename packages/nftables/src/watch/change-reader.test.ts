import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageReader } from "@bulrush/netlink";
import { fuzzReader } from "@bulrush/netlink/testing";
import { ChangeReader } from "./change-reader.ts";

/** Builds a netlink notification from its message type, family and hexadecimal attributes. */
function notification(type: number, family: number, attributes: string): Buffer {
  const payload = Buffer.from(attributes.replaceAll(" ", ""), "hex");
  const bytes = Buffer.alloc(20 + payload.length);
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt16LE(type, 4);
  bytes[16] = family;
  payload.copy(bytes, 20);
  return bytes;
}

/** Encoded NFTA_*_TABLE attributes for the tables "calico" and "t". */
const CALICO = "0b000100 63616c69 636f0000";
const T = "06000100 74000000";
/** Encoded attributes for generation 7, committed by the process "nft" with PID 1234. */
const GENERATION = "08000100 00000007 08000200 000004d2 08000300 6e667400";

function read(reader: ChangeReader, ...notifications: readonly Buffer[]): [string[], string][] {
  return reader
    .read(new MessageReader(Buffer.concat(notifications)))
    .map(({ by, tables }) => [[...tables].sort(), by] as [string[], string]);
}

test("read() groups notifications by generation and reports the committing process", () => {
  const reader = new ChangeReader();
  assert.deepEqual(
    read(reader, notification(0x0a06, 2, CALICO), notification(0x0a0c, 10, CALICO), notification(0x0a06, 1, T)),
    [],
  );
  assert.deepEqual(read(reader, notification(0x0a0f, 0, GENERATION)), [
    [["inet t", "ip calico", "ip6 calico"], "nft (1234)"],
  ]);
  assert.deepEqual(read(reader, notification(0x0a02, 2, T), notification(0x0a0f, 0, "08000100 00000008")), [
    [["ip t"], ""],
  ]);
});

test("read() ignores other subsystems and unsupported table families", () => {
  const reader = new ChangeReader();
  assert.deepEqual(
    read(reader, notification(0x0106, 2, CALICO), notification(0x0a00, 99, T), notification(0x0a0f, 0, GENERATION)),
    [[[], "nft (1234)"]],
  );
});

test("reset() discards a partially received transaction", () => {
  const reader = new ChangeReader();
  read(reader, notification(0x0a06, 2, CALICO));
  reader.reset();
  assert.deepEqual(read(reader, notification(0x0a0f, 0, GENERATION)), [[[], "nft (1234)"]]);
});

test("read() tolerates random bytes", () => {
  const reader = new ChangeReader();
  fuzzReader([0x0a00, 0x0a06, 0x0a0c, 0x0a0f], (message) => {
    reader.read(
      new MessageReader(new Uint8Array(message.view.buffer, message.view.byteOffset, message.view.byteLength)),
    );
  });
});
