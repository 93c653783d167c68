import assert from "node:assert/strict";
import { test } from "node:test";
import { gobStructDefinition } from "@bulrush/testkit";
import { CALICO_PREFIX_BYTES, calicoProbe, isCalicoProtocol } from "./calico-protocol.ts";

test("isCalicoProtocol() recognizes the envelope under any type identifier, but not a part of it", () => {
  for (const id of [64, 65, 300] as const) {
    const head = gobStructDefinition("Envelope", id);
    assert.ok(head.length <= CALICO_PREFIX_BYTES);
    assert.ok(isCalicoProtocol(head), `${id}`);
    assert.ok(isCalicoProtocol(Buffer.concat([head, Buffer.from("more")])));
    for (let length = 0; length < head.length; length++) assert.ok(!isCalicoProtocol(head.subarray(0, length)));
  }
});

test("isCalicoProtocol() rejects other protocols, other gob streams and Bulrush's own probe", () => {
  const others = ["GET /Envelope/Message HTTP/1.1\r\n\r\n", "SSH-2.0-OpenSSH_9.2\r\n", "\x16\x03\x01\x02\x00\x01"];
  for (const head of [...others.map((text) => Buffer.from(text)), gobStructDefinition("Response"), calicoProbe()])
    assert.ok(!isCalicoProtocol(head), Buffer.from(head).toString("latin1"));
});

test("calicoProbe() is a gob stream of two type definitions and one hello", () => {
  const expected = [
    gobStructDefinition("Probe", 65).toString("latin1"),
    // Type 66, a struct of two strings (type 6) and a boolean (type 1).
    "\x48\xff\x83\x03\x01\x01\x05Hello\x01\xff\x84\x00\x01\x03",
    "\x01\x04Info\x01\x0c\x00\x01\x0aSyncerType\x01\x0c\x00\x01\x18SupportsModernPolicyKeys\x01\x02\x00\x00\x00",
    // A value of type 65. Its interface field has the registered name, the type and the length of the hello.
    "\x6b\xff\x82\x01\x3bgithub.com/projectcalico/typha/pkg/syncproto.MsgClientHello\xff\x84\x28",
    "\x01\x16Bulrush protocol probe\x01\x0bnode-status\x01\x01\x00\x00",
  ];
  assert.equal(Buffer.from(calicoProbe()).toString("latin1"), expected.join(""));
});
