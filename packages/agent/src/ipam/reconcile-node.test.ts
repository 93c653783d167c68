import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { DatastoreErrorCode } from "@bulrush/datastore";
import { type MemoryWriter, memoryWriter } from "@bulrush/datastore/testing";
import { type Block, CALICO_V3, type NodeResource } from "@bulrush/model";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { emptyBlock, type HandleOwner, withOwner } from "./block.ts";
import { reconcileTunnelAddresses, type TunnelAddressOptions } from "./reconcile-node.ts";

const NOW_MS = Date.parse("2026-01-01T00:00:00Z");
const { signal } = new AbortController();

function resource(kind: string, name: string, spec: object, extraFields: object = {}) {
  return { apiVersion: CALICO_V3, kind, metadata: { name }, spec, ...extraFields };
}

interface Fixture {
  readonly node?: object;
  readonly status?: object;
  readonly pool?: object;
  readonly blocks?: readonly Block[];
  readonly handles?: Readonly<Record<string, Readonly<Record<string, number>>>>;
  readonly others?: readonly ReturnType<typeof resource>[];
  readonly fails?: Readonly<Record<string, DatastoreErrorCode>>;
  readonly onFailure?: (writer: MemoryWriter) => void;
}

function createWriter({
  node = {},
  status,
  pool,
  blocks = [],
  handles = {},
  others = [],
  fails,
  onFailure,
}: Fixture = {}) {
  const writer = memoryWriter({ type: "file", ...(fails && { fails }), ...(onFailure && { onFailure }) });
  writer.put(resource("Node", "n1", node, status && { status }));
  writer.put(resource("IPPool", "p", { cidr: "10.0.0.0/24", blockSize: 26, ipipMode: "Always", ...pool }));
  for (const block of blocks) writer.put(resource("IPAMBlock", block.cidr.replaceAll(/[./]/g, "-"), block));
  for (const [id, block] of Object.entries(handles))
    writer.put(resource("IPAMHandle", id.toLowerCase(), { handleID: id, block }));
  for (const other of others) writer.put(other);
  return writer;
}

const reconcile = (writer: MemoryWriter, options: Partial<TunnelAddressOptions> = {}) =>
  reconcileTunnelAddresses(writer, { node: "n1", signal, now: () => NOW_MS, ...options });

function nodeSpec(writer: MemoryWriter): NodeResource["spec"] {
  return writer.find("Node", "n1")?.spec as NodeResource["spec"];
}

function blocksIn(writer: MemoryWriter): Promise<readonly Block[]> {
  return listSpecs(writer, "IPAMBlock") as Promise<readonly Block[]>;
}

async function listSpecs(writer: MemoryWriter, kind: string): Promise<readonly unknown[]> {
  const specs: unknown[] = [];
  for await (const page of writer.list({ apiVersion: CALICO_V3, kind }, signal))
    specs.push(...page.map((entry) => entry.resource.spec));
  return specs;
}

const IPIP: HandleOwner = { handle: "ipip-tunnel-addr-n1", attributes: { node: "n1", type: "ipipTunnelAddress" } };
const POD: HandleOwner = { handle: "k8s-pod-network.1", attributes: { pod: "p", namespace: "s", node: "n1" } };
const ADDRESS = "10.0.0.0";
const EMPTY_BLOCK = emptyBlock("10.0.0.0/26", "n1", 0);
const AFFINITY = resource("BlockAffinity", "n1-10-0-0-0-26", {
  state: "confirmed",
  node: "n1",
  type: "host",
  cidr: "10.0.0.0/26",
});

const allocationsOf = (block: Block): readonly (readonly [number, string, unknown])[] =>
  block.allocations.flatMap((index, ordinal) => {
    const attribute = index === null ? undefined : block.attributes[index];
    return attribute === undefined ? [] : [[ordinal, attribute.handle_id ?? "", attribute.secondary] as const];
  });

test("clears the Node's addresses and releases the handle when no pool allows tunnel use", async () => {
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: ADDRESS }, ipv4VXLANTunnelAddr: "10.9.9.9" },
    pool: { allowedUses: ["Workload"] },
    blocks: [withOwner(EMPTY_BLOCK, 0, IPIP)],
    handles: { [IPIP.handle]: { "10.0.0.0/26": 1 } },
    others: [AFFINITY],
  });
  await reconcile(writer);
  assert.deepEqual(nodeSpec(writer), {});
  assert.equal(writer.find("IPAMHandle", IPIP.handle), undefined);
  assert.deepEqual((await blocksIn(writer)).map(allocationsOf), [[]]);
});

test("reclaims an address that has no handle or attributes", async () => {
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: ADDRESS } },
    blocks: [withOwner(EMPTY_BLOCK, 0, { handle: "", attributes: {} })],
    others: [AFFINITY],
  });
  const results = await reconcile(writer);
  assert.deepEqual(results[2], { kind: "ipip", plan: { action: "reclaim" }, before: ADDRESS, after: ADDRESS });
  assert.deepEqual((await blocksIn(writer)).map(allocationsOf), [[[0, IPIP.handle, IPIP.attributes]]]);
  assert.deepEqual(writer.find("IPAMHandle", IPIP.handle)?.spec, {
    handleID: IPIP.handle,
    block: { "10.0.0.0/26": 1 },
    deleted: false,
  });
  assert.ok(!writer.calls.includes("an unchanged Node is not written"), "a node that stays the same is not written");
});

test("assigns a new address when a pod takes the address being reclaimed", async () => {
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: ADDRESS } },
    blocks: [withOwner(EMPTY_BLOCK, 0, { handle: "", attributes: {} })],
    others: [AFFINITY],
    fails: { "update IPAMBlock 10-0-0-0-26": "DATASTORE_CONFLICT" },
    onFailure: (store) => store.put(resource("IPAMBlock", "10-0-0-0-26", withOwner(EMPTY_BLOCK, 0, POD))),
  });
  await reconcile(writer);
  assert.equal(nodeSpec(writer)?.bgp?.ipv4IPIPTunnelAddr, "10.0.0.1");
  assert.deepEqual((await blocksIn(writer)).map(allocationsOf), [
    [
      [0, POD.handle, POD.attributes],
      [1, IPIP.handle, IPIP.attributes],
    ],
  ]);
});

test("assigns a new address when the Node's address belongs to a pod", async () => {
  const writer = createWriter({
    node: { bgp: { asNumber: 64512, ipv4IPIPTunnelAddr: ADDRESS } },
    blocks: [withOwner(EMPTY_BLOCK, 0, POD)],
    others: [AFFINITY],
  });
  await reconcile(writer);
  assert.deepEqual(nodeSpec(writer), { bgp: { asNumber: 64512, ipv4IPIPTunnelAddr: "10.0.0.1" } });
});

test("replaces an address whose pool is no longer eligible", async () => {
  const old = emptyBlock("10.9.0.0/26", "n1", 0);
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: "10.9.0.0" } },
    blocks: [withOwner(old, 0, IPIP)],
    handles: { [IPIP.handle]: { "10.9.0.0/26": 1 } },
    others: [resource("IPPool", "old", { cidr: "10.9.0.0/24", ipipMode: "Never" })],
  });
  await reconcile(writer);
  assert.match(nodeSpec(writer)?.bgp?.ipv4IPIPTunnelAddr ?? "", /^10\.0\.0\.(?:0|64|128|192)$/);
  const oldBlock = (await blocksIn(writer)).find(({ cidr }) => cidr === "10.9.0.0/26");
  assert.deepEqual(oldBlock && allocationsOf(oldBlock), []);
});

test("claims a block by creating a labeled pending affinity, creating the block, then confirming the affinity", async () => {
  const writer = createWriter({ pool: { cidr: "10.0.0.0/26" } });
  await reconcile(writer);
  assert.deepEqual(writer.calls, [
    "create BlockAffinity n1-10-0-0-0-26",
    "create IPAMBlock 10-0-0-0-26",
    "update BlockAffinity n1-10-0-0-0-26",
    `create IPAMHandle ${IPIP.handle}`,
    "update IPAMBlock 10-0-0-0-26",
    "update Node n1",
  ]);
  const affinity = writer.find("BlockAffinity", "n1-10-0-0-0-26");
  assert.deepEqual(affinity?.spec, AFFINITY.spec);
  assert.deepEqual(Object.keys(affinity?.metadata.labels ?? {}), [
    "projectcalico.org/affinity-type",
    "projectcalico.org/hostname-hash",
    "projectcalico.org/ip-version",
  ]);
});

test("deletes the affinity and borrows an address after losing the race for a block", async () => {
  const otherNodeBlock = emptyBlock("10.0.0.0/26", "n2", 0);
  const writer = createWriter({
    pool: { cidr: "10.0.0.0/26" },
    fails: { "create IPAMBlock 10-0-0-0-26": "DATASTORE_ALREADY_EXISTS" },
    onFailure: (store) => store.put(resource("IPAMBlock", "10-0-0-0-26", otherNodeBlock)),
  });
  await reconcile(writer);
  assert.equal(writer.find("BlockAffinity", "n1-10-0-0-0-26"), undefined);
  assert.equal(nodeSpec(writer)?.bgp?.ipv4IPIPTunnelAddr, ADDRESS);
});

test("does not borrow an address or write the Node with strictAffinity", async () => {
  const writer = createWriter({
    pool: { cidr: "10.0.0.0/26" },
    blocks: [emptyBlock("10.0.0.0/26", "n2", 0)],
    others: [resource("IPAMConfig", "default", { strictAffinity: true, autoAllocateBlocks: true })],
  });
  await assert.rejects(reconcile(writer), {
    code: "DATASTORE_FAILED",
    message: "Cannot assign an address: no free addresses in IP pools: p",
  });
  assert.deepEqual(writer.calls, []);
});

test("does not claim more than maxBlocksPerHost blocks", async () => {
  const full = EMPTY_BLOCK.unallocated.reduce((block, ordinal) => withOwner(block, ordinal, POD), EMPTY_BLOCK);
  const writer = createWriter({
    blocks: [full],
    others: [
      AFFINITY,
      resource("IPAMConfig", "default", { strictAffinity: true, autoAllocateBlocks: true, maxBlocksPerHost: 1 }),
    ],
  });
  await assert.rejects(reconcile(writer), { message: "Cannot assign an address: no free addresses in IP pools: p" });
});

test("does not count the blocks of another IP family toward maxBlocksPerHost", async () => {
  const writer = createWriter({
    others: [
      resource("IPPool", "v6", { cidr: "fd00::/122", vxlanMode: "Always" }),
      resource("IPAMConfig", "default", { strictAffinity: true, maxBlocksPerHost: 1 }),
    ],
  });
  await reconcile(writer);
  assert.equal(nodeSpec(writer)?.ipv6VXLANTunnelAddr, "fd00::");
});

test("finds the unreserved half of a large IPv6 pool", async () => {
  for (const [reserved, expected] of [
    ["fd00::/49", /^fd00:0:0:[89a-f]\w{3}:/],
    ["fd00:0:0:8000::/49", /^fd00:(:|0:0:[1-7]?\w{1,3}:)/],
  ] as const) {
    const writer = createWriter({
      pool: { cidr: "fd00::/48", blockSize: 122, vxlanMode: "Always" },
      others: [resource("IPReservation", "r", { reservedCIDRs: [reserved] })],
    });
    await reconcile(writer);
    assert.match(nodeSpec(writer)?.ipv6VXLANTunnelAddr ?? "", expected);
  }
});

test("keeps a reclaimed address when another device gets no address", async () => {
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: ADDRESS } },
    pool: { vxlanMode: "Always" },
    blocks: [withOwner(EMPTY_BLOCK, 0, { handle: "", attributes: {} })],
    others: [AFFINITY, resource("IPReservation", "r", { reservedCIDRs: ["10.0.0.0/8"] })],
  });
  await assert.rejects(reconcile(writer), /no free addresses/);
  assert.deepEqual((await blocksIn(writer)).flatMap(allocationsOf), [[0, IPIP.handle, IPIP.attributes]]);
});

test("reserved addresses are never assigned", async () => {
  const writer = createWriter({
    blocks: [EMPTY_BLOCK],
    others: [AFFINITY, resource("IPReservation", "r", { reservedCIDRs: ["10.0.0.0/30"] })],
  });
  await reconcile(writer);
  assert.equal(nodeSpec(writer)?.bgp?.ipv4IPIPTunnelAddr, "10.0.0.4");
});

test("a cooldown keeps a released address out of use", async () => {
  const writer = createWriter({
    blocks: [withOwner(EMPTY_BLOCK, 0, IPIP)],
    handles: { [IPIP.handle]: { "10.0.0.0/26": 1 } },
    others: [
      AFFINITY,
      resource("IPAMConfig", "default", { strictAffinity: false, autoAllocateBlocks: true, ipCooldownSeconds: 60 }),
    ],
  });
  // The Node has no tunnel address, so the handle's address is released and a new address is assigned.
  await reconcile(writer);
  assert.equal(nodeSpec(writer)?.bgp?.ipv4IPIPTunnelAddr, "10.0.0.1");
  const [block] = await blocksIn(writer);
  assert.equal(block?.attributes[block.allocations[0] ?? -1]?.releasedAt, "2026-01-01T00:00:00.000Z");
});

describe("releases newly assigned addresses when the Node update fails", () => {
  for (const code of ["DATASTORE_FAILED", "DATASTORE_UNAUTHORIZED", "DATASTORE_TIMEOUT"] as const) {
    test(code, async () => {
      const writer = createWriter({ blocks: [EMPTY_BLOCK], others: [AFFINITY], fails: { "update Node n1": code } });
      await assert.rejects(reconcile(writer), { code });
      assert.deepEqual((await blocksIn(writer)).map(allocationsOf), [[]]);
      assert.deepEqual(await listSpecs(writer, "IPAMHandle"), []);
    });
  }
});

test("preserves a concurrent update to the Node", async () => {
  const writer = createWriter({
    blocks: [EMPTY_BLOCK],
    others: [AFFINITY],
    fails: { "update Node n1": "DATASTORE_CONFLICT" },
    onFailure: (store) => store.put(resource("Node", "n1", { bgp: { asNumber: 7 } })),
  });
  await reconcile(writer);
  assert.deepEqual(nodeSpec(writer), { bgp: { asNumber: 7, ipv4IPIPTunnelAddr: ADDRESS } });
});

test("releases the new address when another writer sets the tunnel address concurrently", async () => {
  const concurrentSpec = { bgp: { ipv4IPIPTunnelAddr: "10.0.0.9" } };
  const writer = createWriter({
    blocks: [EMPTY_BLOCK],
    others: [AFFINITY],
    fails: { "update Node n1": "DATASTORE_CONFLICT" },
    onFailure: (store) => store.put(resource("Node", "n1", concurrentSpec)),
  });
  await assert.rejects(reconcile(writer), { code: "DATASTORE_FAILED" });
  assert.deepEqual(nodeSpec(writer), concurrentSpec);
  assert.deepEqual((await blocksIn(writer)).map(allocationsOf), [[]]);
});

test("reports an inconsistent block by name and writes nothing", async () => {
  const writer = createWriter({
    node: { bgp: { ipv4IPIPTunnelAddr: ADDRESS } },
    blocks: [{ ...EMPTY_BLOCK, allocations: [5] }],
  });
  await assert.rejects(reconcile(writer), { code: "DATASTORE_MALFORMED", message: /10-0-0-0-26/ });
  assert.deepEqual(writer.calls, []);
});

test("assigns a distinct address to every device in one Node update", async () => {
  const writer = createWriter({
    status: { wireguardPublicKey: "k", wireguardPublicKeyV6: "k" },
    pool: { vxlanMode: "CrossSubnet" },
    others: [resource("IPPool", "v6", { cidr: "fd00::/64", vxlanMode: "Always" })],
  });
  const results = await reconcile(writer);
  assert.deepEqual(
    results.map(({ kind, plan }) => [kind, plan.action]),
    ["wireguard", "wireguardV6", "ipip", "vxlan", "vxlanV6"].map((kind) => [kind, "assign"]),
  );
  assert.equal(new Set(results.map(({ after }) => after)).size, 5);
  assert.equal(writer.calls.filter((call) => call === "update Node n1").length, 1);
  const secondResults = await reconcile(writer);
  assert.deepEqual(
    secondResults.map(({ plan, before, after }) => [plan.action, after === before]),
    Array.from({ length: 5 }, () => ["keep", true]),
  );
});

/** Long test runs use a random seed. Normal runs use a fixed seed. */
const PARAMETERS = { numRuns: IS_LONG ? 2000 : 100 };
const MODES = fc.constantFrom("Always", "CrossSubnet", "Never");
const STEP = fc.record({
  node: fc.constantFrom("n1", "n2", "n3"),
  pool: fc.constantFrom("10.0.0.0/28", "10.0.1.0/29"),
  spec: fc.record({ ipipMode: MODES, vxlanMode: MODES, disabled: fc.boolean() }),
});

test("keeps addresses unique and handles, blocks and Nodes consistent under random pool changes", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(STEP, { maxLength: 12 }), async (steps) => {
      const writer = memoryWriter({ type: "file" });
      for (const name of ["n1", "n2", "n3"]) writer.put(resource("Node", name, {}));
      for (const { node, pool, spec } of steps) {
        writer.put(resource("IPPool", pool.replaceAll(/[./]/g, "-"), { cidr: pool, blockSize: 30, ...spec }));
        await reconcile(writer, { node });
      }
      const blocks = await blocksIn(writer);
      const owned = blocks.flatMap((block) => {
        const [network = "", first = ""] = /^(.*\.)(\d+)\//.exec(block.cidr)?.slice(1) ?? [];
        return allocationsOf(block).map(([ordinal, handle]) => `${handle} ${network}${Number(first) + ordinal}`);
      });
      const nodeAddresses = ["n1", "n2", "n3"].flatMap((name) => {
        const spec = writer.find("Node", name)?.spec as NodeResource["spec"];
        const { bgp, ipv4VXLANTunnelAddr: vxlan } = spec ?? {};
        const ipip = bgp?.ipv4IPIPTunnelAddr;
        return [
          ...(ipip === undefined ? [] : [`ipip-tunnel-addr-${name} ${ipip}`]),
          ...(vxlan === undefined ? [] : [`vxlan-tunnel-addr-${name} ${vxlan}`]),
        ];
      });
      assert.deepEqual(owned.sort(), nodeAddresses.sort());
      const handles = (await listSpecs(writer, "IPAMHandle")) as { handleID: string; block: Record<string, number> }[];
      const handleCounts = handles.map(({ handleID, block }) => `${handleID} ${Object.values(block).join()}`);
      assert.deepEqual(
        handleCounts.sort(),
        nodeAddresses.map((entry) => `${entry.split(" ")[0]} 1`),
      );
    }),
    PARAMETERS,
  );
});
