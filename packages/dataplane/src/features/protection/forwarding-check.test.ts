import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, profile, rule, workload } from "../../testing/messages.ts";

test("lists the host's chains after another program's transaction, but not after the agent's own", async (t) => {
  const host = new FakeHost();
  const list = t.mock.fn(() => []);
  host.firewall = { list, read: () => undefined, readLegacy: () => [], close() {} };
  const pods = ["a", "b"].map((name, i) => {
    host.routes.setLink(5 + i, `cali${name}`);
    return workload(name, { ipv4_nets: [`10.65.0.${i + 1}/32`], profile_ids: ["p"] });
  });
  const dataplane = host.start();
  await host.send(dataplane, profile("p", [], []), ...pods, IN_SYNC);
  await host.send(dataplane, profile("p", [], [rule("allow")]));
  await host.advance(2000);
  assert.equal(list.mock.callCount(), 1);
  host.nft.edit((transaction) => transaction.addTable({ family: "inet", name: "firewalld" }));
  await host.advance(2000);
  assert.equal(list.mock.callCount(), 2);
});
