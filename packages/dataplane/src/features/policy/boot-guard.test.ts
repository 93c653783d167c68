import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { FakeHost } from "../../testing/fake-host.ts";
import { hostEndpoint } from "../../testing/messages.ts";
import { bootGuardFile } from "./boot-guard.ts";

const FILE = bootGuardFile("/state");
const GUARD = { family: "inet", name: "calico-boot" } as const;

/** Boots a new kernel with the guard file of the previous boot, and runs a dataplane until it is in sync. */
async function boot(previous: FakeHost | undefined, hostname: string, ...messages: ToDataplane[]) {
  const host = new FakeHost();
  const saved = previous?.files.read(FILE);
  if (saved !== undefined) {
    host.files.write(FILE, saved);
    host.nft.edit((transaction) =>
      transaction
        .addTable(GUARD)
        .addChain(GUARD, "input", { type: "filter", hook: "input", priority: 0, policy: "accept" })
        .addRule(GUARD, "input", { statements: [{ kind: "verdict", verdict: { kind: "drop" } }] }),
    );
  }
  const dataplane = host.start({ StateDir: "/state", FelixHostname: hostname });
  const send = async (...updates: ToDataplane[]): Promise<void> => {
    await dataplane.send(updates);
    await host.advance(200);
  };
  await send(...messages, { msg: "InSync" });
  return { host, send };
}

const isGuarded = (host: FakeHost): boolean => host.nft.rules(GUARD.family, GUARD.name, "input").length > 0;
const drops = (host: FakeHost): Set<string> =>
  new Set(host.files.read(FILE)?.match(/(?<=\t)[^\t]*goto cali-drop-boot-guard$/gm));

describe("the boot guard", () => {
  const eth7 = hostEndpoint("a", { name: "eth7" });

  it("closes only the interfaces of host endpoints, and is deleted with the last one", async () => {
    const { host, send } = await boot(undefined, "web-1", eth7);
    assert.deepEqual(
      drops(host),
      new Set(['iifname "eth7" counter goto cali-drop-boot-guard', 'oifname "eth7" counter goto cali-drop-boot-guard']),
    );
    await send(hostEndpoint("a", { name: "*" }));
    assert.deepEqual(drops(host), new Set(["counter goto cali-drop-boot-guard"]));
    await send({ msg: "HostEndpointRemove", id: "a" });
    assert.equal(host.files.read(FILE), undefined);
  });

  it("is lifted if the host endpoints were deleted while the host was down", async () => {
    const { host } = await boot((await boot(undefined, "web-1", eth7)).host, "web-1");
    assert.deepEqual([isGuarded(host), host.files.read(FILE)], [false, undefined]);
  });

  it("stays in force under another host name until a host endpoint has that name", async () => {
    const { host, send } = await boot((await boot(undefined, "web-1", eth7)).host, "localhost");
    assert.deepEqual([isGuarded(host), drops(host).size], [true, 2]);
    await send(eth7);
    assert.equal(isGuarded(host), false);
  });

  it("is loaded if the agent restarts under another host name without a reboot", async () => {
    const { host: previous } = await boot(undefined, "web-1", eth7);
    const host = new FakeHost();
    host.files.write(FILE, previous.files.read(FILE) ?? "");
    await host.start({ StateDir: "/state", FelixHostname: "web-2" }).send([{ msg: "InSync" }]);
    await host.advance(200);
    assert.deepEqual([...(host.nft.readTable(GUARD.family, GUARD.name)?.chains.keys() ?? [])].sort(), [
      "cali-drop-boot-guard",
      "cali-keep-conntrack",
      "forward",
      "input",
      "output",
    ]);
  });

  it("keeps an endpoint on its interface across a reboot while no interface has its address", async () => {
    const byAddress = hostEndpoint("a", { expected_ipv4_addrs: ["10.9.9.9"] });
    const { host } = await boot((await boot(undefined, "web-1", eth7)).host, "web-1", byAddress);
    assert.ok(host.table()?.chains.has("filter-cali-fh-eth7"));
  });

  it("is replaced if its file is damaged", async () => {
    const previous = new FakeHost();
    previous.files.write(FILE, "garbage");
    const { host } = await boot(previous, "web-1", eth7);
    assert.deepEqual([isGuarded(host), drops(host).size], [false, 2]);
  });
});
