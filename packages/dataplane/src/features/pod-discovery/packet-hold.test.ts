import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { PacketQueueOptions } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, ipSet, ipSetDelta, profile, workload } from "../../testing/messages.ts";

/** The time that docs/reference/cni.md promises to other nodes. */
const PROMISED_MS = 150;
const ADDRESS = "10.65.0.2";
const POD = workload("a", { ipv4_nets: [`${ADDRESS}/32`] });
const VETH = {
  index: 5,
  name: "veth5",
  kind: "veth",
  parentNamespaceId: 0,
  up: true,
  running: true,
  flags: 0,
  mtu: 1500,
};

function sandboxUpdate(isPublished: boolean): ToDataplane {
  const sandbox = { workload: POD.id.workload, uid: "a", interface: VETH.name, mac: "", addresses: [ADDRESS] };
  const state = { isMirrorPodDue: false, endpoint: "datastore", isPublished } as const;
  return { msg: "SandboxesUpdate", sandboxes: [{ ...sandbox, ...state }] };
}

describe("the first packet of a new pod", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  let queue: PacketQueueOptions | undefined;
  let verdict: string | undefined;

  beforeEach(async () => {
    host = new FakeHost();
    host.openPacketQueue = (options) => {
      queue = options;
      return { close: () => Promise.resolve() };
    };
    dataplane = host.start({ DatastoreType: "kubernetes" });
    await host.send(dataplane, IN_SYNC);
  });
  afterEach(() => dataplane.stop());

  /** Adds the pod's interface, and queues a packet from it. */
  async function startPod(): Promise<void> {
    host.routes.putRoute({ destination: `${ADDRESS}/32`, device: VETH.index });
    host.routes.putLink(VETH);
    await host.settle();
    verdict = undefined;
    const packet = { isPrerouting: true, inputDevice: VETH.index, mark: 0, bytes: new Uint8Array() };
    assert.ok(queue);
    queue.onPacket({ ...packet, setVerdict: (value) => (verdict = value) });
  }

  async function startUnpublishedPod(): Promise<void> {
    await startPod();
    await host.send(dataplane, sandboxUpdate(false), POD);
    await host.advance(1000);
  }

  /** Sends updates until the dataplane postpones one. */
  async function throttleApplies(): Promise<void> {
    for (let sequence = 1; ; sequence++) {
      await host.send(dataplane, profile(`p${sequence}`, [], []));
      dataplane.mark(sequence);
      await host.settle();
      if (!host.applied.includes(sequence)) return;
    }
  }

  async function assertAcceptedAfter(waitMs: number): Promise<void> {
    await host.advance(waitMs - 1);
    assert.equal(verdict, undefined);
    await host.advance(1);
    assert.equal(verdict, "accept");
  }

  it("waits for other nodes once the address is published", async () => {
    await startUnpublishedPod();
    await host.send(dataplane, sandboxUpdate(true));
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("waits no longer if this node's applies are throttled", async () => {
    await startUnpublishedPod();
    await throttleApplies();
    await host.send(dataplane, sandboxUpdate(true));
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("waits from the publication, not from an earlier update that the same apply covers", async () => {
    await startUnpublishedPod();
    await throttleApplies();
    await host.advance(60);
    await host.send(dataplane, sandboxUpdate(true));
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("waits from the arrival of its endpoint if the pod has no sandbox", async () => {
    await host.send(dataplane, { msg: "SandboxesUpdate", sandboxes: [] });
    await startPod();
    await host.advance(1000);
    await throttleApplies();
    await host.send(dataplane, POD);
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("waits in full if the interface follows the endpoint, whose address may be about to change", async () => {
    await host.send(dataplane, sandboxUpdate(true), POD);
    await host.advance(1000);
    await startPod();
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("waits in full if its interface appears after a change of another node's pods", async () => {
    await host.send(dataplane, sandboxUpdate(true), POD, ipSet("peers", "IP"));
    await host.advance(1000);
    await host.send(dataplane, ipSetDelta("peers", ["10.65.1.2"]));
    await host.advance(1000);
    await startPod();
    await assertAcceptedAfter(PROMISED_MS);
  });

  it("is still queued during the apply that admits the pod, however late that apply is", async (context) => {
    await startUnpublishedPod();
    await throttleApplies();
    await host.send(dataplane, sandboxUpdate(true));
    context.mock.method(host.clock, "monotonicMs", () => host.clock.nowMs() + 1000);
    await host.advance(100);
    const openInterfaces = host.nft.readTable("inet", "calico-hold")?.sets.get("open-interfaces");
    assert.equal(openInterfaces?.elements.has(VETH.name), false);
    await assertAcceptedAfter(1);
  });
});
