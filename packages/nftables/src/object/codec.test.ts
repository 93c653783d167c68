import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageReader, MessageWriter, writeNfgen } from "@bulrush/netlink";
import { fuzzReader } from "@bulrush/netlink/testing";
import { readChain } from "./chain-codec.ts";
import {
  type KernelElement,
  readElements,
  readIPv4Elements,
  writeElements,
  writeElementsHeader,
} from "./element-codec.ts";
import { readRule } from "./rule-codec.ts";
import { readSet } from "./set-codec.ts";
import { readComment, ruleUserData } from "./user-data.ts";

test("decoders terminate on random bytes and throw only NetlinkError", () => {
  fuzzReader([0xa06], (message) => readRule(message));
  fuzzReader([0xa03], (message) => {
    readChain(message, "ip");
    readChain(message, "arp");
  });
  fuzzReader([0xa09], (message) => readSet(message));
  fuzzReader([0xa0c], readElements);
  fuzzReader([0xa0c], (message) => readIPv4Elements(message, new Set()));
});

test("ruleUserData() writes type, length and a NUL, and readComment() reads it", () => {
  assert.deepEqual([...ruleUserData("abc")], [0, 4, 97, 98, 99, 0]);
  for (const comment of ["", "x", "ü", "x".repeat(253)]) assert.equal(readComment(ruleUserData(comment)), comment);
  assert.equal(ruleUserData("x".repeat(253)).length, 256, "the kernel's maximum length");
  assert.throws(() => ruleUserData("x".repeat(254)), /Invalid comment/);
  assert.throws(() => ruleUserData("a\0b"), /Invalid comment/);
});

test("readComment() ignores other user data entries and malformed data", () => {
  assert.equal(readComment(Uint8Array.of()), undefined);
  assert.equal(readComment(Uint8Array.of(1, 2, 9, 9)), undefined);
  assert.equal(readComment(Uint8Array.of(1, 1, 9, 0, 2, 97, 0)), "a");
  assert.equal(readComment(Uint8Array.of(0, 200, 97)), undefined);
  assert.equal(readComment(Uint8Array.of(0)), undefined);
});

test("writeElements() splits a list at the attribute size limit without losing elements", () => {
  const elements = Array.from(
    { length: 20_000 },
    (_, i): KernelElement => ({
      key: Uint8Array.of(10, i >> 16, (i >> 8) & 255, i & 255),
      end: i % 2 === 1,
      ...(i % 3 === 0 ? { verdict: { kind: "goto", chain: "x".repeat(255) } as const } : {}),
    }),
  );
  const decoded: KernelElement[] = [];
  let messages = 0;
  for (let next = 0; next < elements.length; messages++) {
    const writer = new MessageWriter();
    writer.message(0xa0c, 0, 1);
    writeNfgen(writer, 2);
    writeElementsHeader(writer, "t", "s");
    next = writeElements(writer, elements, next);
    writer.endMessage();
    const reader = new MessageReader(writer.bytes);
    assert.ok(reader.next());
    decoded.push(...readElements(reader));
  }
  assert.ok(messages > 1);
  assert.deepEqual(decoded, elements);
});
