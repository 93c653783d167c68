import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC } from "../../testing/messages.ts";
import {
  ASH,
  CLUSTER,
  DEVICE,
  ELM_KEY,
  LOCAL_PUBLIC_KEY,
  RULE,
  wireguardEndpoint,
} from "../../testing/wireguard-cluster.ts";

describe("WireGuard threaded NAPI", () => {
  let kernel: FakeHost;
  let dataplane: InspectableDataplane;

  const ON = { WireguardEnabled: "true" } as const;
  const start = async (settings: Record<string, string>, ...messages: readonly ToDataplane[]): Promise<void> => {
    dataplane = kernel.start({ FelixHostname: "oak", ...settings });
    await kernel.send(dataplane, ...messages, IN_SYNC);
    await kernel.advance(1000);
  };

  beforeEach(() => {
    kernel = new FakeHost();
    kernel.routes.setLink(2, "eth0");
  });

  const THREADED = `${DEVICE}/threaded`;
  const THREADS = { ...ON, WireguardThreadingEnabled: "true" } as const;
  const threaded = (): string | undefined => kernel.virtualDevices.read(THREADED);

  it("is disabled by default, even if a previous run enabled it", async () => {
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.deepEqual(kernel.virtualDevices.writes, []);
    await dataplane.stop();
    kernel.virtualDevices.write(THREADED, "1");
    await start(ON, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    assert.equal(threaded(), "0");
    await dataplane.stop();
  });

  it("is enabled on request once the device has its first peer", async () => {
    await start(THREADS, ...CLUSTER);
    assert.deepEqual(kernel.virtualDevices.writes, []);
    await kernel.send(dataplane, ELM_KEY);
    await kernel.advance(1000);
    assert.deepEqual(kernel.virtualDevices.writes, [`${THREADED}=1`]);
    assert.equal(kernel.wireguard.device(DEVICE)?.peers.length, 1);
    await kernel.send(dataplane, wireguardEndpoint("ash", ASH));
    await kernel.advance(60_000);
    assert.equal(kernel.virtualDevices.writes.length, 1, "once for all peers");
    await dataplane.stop();
  });

  it("is reported as drift and restored after another process disables it", async () => {
    await start(THREADS, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
    const drift = kernel.status?.counters.drift.device ?? 0;
    kernel.virtualDevices.write(THREADED, "0");
    const report = dataplane.inspect();
    await kernel.settle();
    const { differences } = await report;
    assert.deepEqual(differences, [{ kind: "device", name: DEVICE, state: "changed", detail: "threaded NAPI" }]);
    await kernel.advance(11_000);
    assert.deepEqual([threaded(), kernel.status?.counters.drift.device], ["1", drift + 1]);
    await dataplane.stop();
  });

  for (const [condition, injectFault] of [
    ["cannot be written", (): void => void (kernel.virtualDevices.failing = "threaded")],
    ["does not exist", (): void => void (kernel.virtualDevices.read = () => undefined)],
  ] as const)
    it(`warns once and reaches in-sync when the sysfs attribute ${condition}`, async () => {
      injectFault();
      await start(THREADS, ...CLUSTER, ELM_KEY, wireguardEndpoint("oak", LOCAL_PUBLIC_KEY));
      await kernel.advance(60_000);
      assert.equal(kernel.status?.phase, "in-sync");
      assert.deepEqual(kernel.routes.rules(4), [RULE]);
      assert.equal(kernel.logs.filter((line) => line.includes("WireguardThreadingEnabled")).length, 1);
      await dataplane.stop();
    });
});
