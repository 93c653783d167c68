import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { inNets, netList } from "./net-list.ts";

test("a network that is written with host bits contains its lower addresses too", () => {
  const nets = ["10.0.0.200/24", "10.0.0.8/32", "10.0.0.9/32"];
  assert.ok(inNets(nets, parseAddress("10.0.0.1")));
  assert.ok(!inNets(nets, parseAddress("10.0.1.1")));
});

test("only a /0 counts as every address of its family", () => {
  assert.equal(netList(["10.0.0.0/8", "0.0.0.0/0"])[4]?.isEverything, true);
  assert.equal(netList(["0.0.0.0/1", "::/0"])[4]?.isEverything, false);
});
