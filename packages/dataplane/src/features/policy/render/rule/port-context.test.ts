import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { rule } from "../../../../testing/messages.ts";
import { concat, ct, equals, inSet, isProtocol, meta, notInSet } from "../statements.ts";
import { withPortProtocols } from "./port-context.ts";

const ADDRESS = equals(ct("original ip saddr"), "10.0.0.1");
const PORT = equals(ct("reply proto-src"), 80);
const NAMED_PORT_KEY = concat(ct("reply ip saddr"), meta("l4proto"), ct("reply proto-src"));
const NAMED_PORT = inSet(NAMED_PORT_KEY, "web");
const [TCP, UDP, SCTP] = [isProtocol("tcp"), isProtocol("udp"), isProtocol("sctp")];
const ANY_PROTOCOL = rule("allow");
const ONLY_UDP = rule("allow", { protocol: { name: "udp" } });

describe("withPortProtocols()", () => {
  for (const [title, statements, groups, policyRule] of [
    ["conditions without ports", [ADDRESS], [[[ADDRESS]]], ANY_PROTOCOL],
    ["a port in a rule that matches its protocol", [UDP, PORT], [], ONLY_UDP],
    ["an alternative that has its own protocol", [], [[[TCP, PORT]]], ANY_PROTOCOL],
    [
      "a negated lookup, which also matches protocols without ports",
      [notInSet(NAMED_PORT_KEY, "web")],
      [],
      ANY_PROTOCOL,
    ],
  ] as const)
    it(`does not change ${title}`, () => {
      const conditions = { statements: [...statements], groups: [...groups] };
      assert.deepEqual(withPortProtocols(conditions, policyRule), { statements, groups });
    });

  it("tries each protocol that has ports if the rule names none", () => {
    assert.deepEqual(withPortProtocols({ statements: [ADDRESS, NAMED_PORT], groups: [] }, ANY_PROTOCOL), {
      statements: [ADDRESS],
      groups: [[TCP, UDP, SCTP].map((protocol) => [protocol, NAMED_PORT])],
    });
  });

  it("repeats the rule's protocol in each alternative that has a port", () => {
    const { groups } = withPortProtocols({ statements: [UDP], groups: [[[PORT], [NAMED_PORT], [ADDRESS]]] }, ONLY_UDP);
    assert.deepEqual(groups, [[[UDP, PORT], [UDP, NAMED_PORT], [ADDRESS]]]);
  });
});
