import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Link, Route } from "@bulrush/netlink";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { type LiveResult, ResultCache } from "./result-cache.ts";

const BOOT_SECONDS = 1_000_000;
const MAC = "0a:58:0a:f4:00:05";
const POD_SIDE = { name: "eth0", mac: MAC, sandbox: "/var/run/netns/cni-1" };
/** A result of the `bridge` plugin, in the form of https://www.cni.dev/docs/spec/#add-success. */
const BRIDGED = {
  cniVersion: "0.4.0",
  interfaces: [{ name: "cni0", mac: "0a:58:0a:f4:00:01" }, { name: "veth1", mac: "0a:00:00:00:00:01" }, POD_SIDE],
  ips: [
    { version: "4", interface: 2, address: "10.244.0.5/24", gateway: "10.244.0.1" },
    { version: "6", interface: 2, address: "fd00:244:0:0::5/64" },
  ],
};
const WEB = {
  namespace: "shop",
  name: "web",
  uid: "u1",
  veth: "veth1",
  mac: MAC,
  addresses: ["10.244.0.5", "fd00:244::5"],
};

function cacheFile(result: object, fields: object = {}, name = "web", uid = "u1"): string {
  const args = { IgnoreUnknown: "1", K8S_POD_NAMESPACE: "shop", K8S_POD_NAME: name, K8S_POD_UID: uid };
  return JSON.stringify({ kind: "cniCacheV1", ifName: "eth0", cniArgs: Object.entries(args), result, ...fields });
}

const link = (index: number, name: string, fields: Partial<Link>): Link => ({
  index,
  name,
  up: true,
  running: true,
  flags: 0,
  mtu: 1500,
  ...fields,
});
const LINKS = [
  // The uplink of a node that is a container, as in kind.
  link(2, "eth0", { kind: "veth", parentNamespaceId: 0 }),
  link(3, "cni0", { kind: "bridge" }),
  link(4, "veth1", { kind: "veth", parentNamespaceId: 1, master: 3 }),
  link(5, "veth2", { kind: "veth", parentNamespaceId: 2 }),
  link(6, "veth3", { kind: "veth", parentNamespaceId: 2 }),
  link(7, "bwp1", { kind: "ifb" }),
];
const ROUTES: Route[] = [
  { destination: "10.244.0.5/32", device: 5 },
  { destination: "169.254.172.2/32", device: 6 },
  { destination: "fd00::ac:2/128", device: 6 },
  // The host's own address, a network, and an address behind the pod.
  { destination: "fd00::ac:1/128", device: 6, protocol: 2 },
  { destination: "2001:db8::/32", device: 6 },
  { destination: "192.0.2.9/32", device: 6, via: "169.254.172.2" },
];

/** Starts a cache on a new directory. Files get modification times in the order in which they are listed. */
function start(
  context: TestContext,
  files: Readonly<Record<string, string>>,
  prepare = (_directory: string) => {},
  links = () => LINKS,
) {
  const directory = join(tempDirectory(), "results");
  mkdirSync(directory);
  for (const [i, [name, text]] of Object.entries(files).entries()) {
    writeFileSync(join(directory, name), text);
    utimesSync(join(directory, name), 0, BOOT_SECONDS + 1 + i);
  }
  prepare(directory);
  const clock = new ManualClock();
  let results: readonly LiveResult[] = [];
  const cache = new ResultCache({
    directories: [directory, join(directory, "../cache/results")],
    clock,
    logger: recordingLogger(),
    bootTimeMs: () => BOOT_SECONDS * 1000,
    kernel: () => ({
      links,
      link: (key) => links().find(({ index, name }) => index === key || name === key),
      routes: () => ROUTES,
    }),
    onResults: (live) => (results = live),
  });
  cache.start();
  context.after(() => cache.stop());
  const pods = () =>
    results.map(({ addresses, mac, name, namespace, uid, veth }) => ({ namespace, name, uid, veth, mac, addresses }));
  return { clock, directory, pods, otherVeths: () => results.map(({ otherVeths }) => otherVeths) };
}

test("identifies a bridged pod's UID, veth, MAC address and addresses", (context) => {
  assert.deepEqual(start(context, { a: cacheFile(BRIDGED) }).pods(), [WEB]);
});

test("finds the veth by route if the plugin names no interface", (context) => {
  const { pods } = start(context, { a: cacheFile({ ips: [{ address: "10.244.0.5/32" }] }) });
  assert.deepEqual(pods(), [{ ...WEB, veth: "veth2", mac: "", addresses: ["10.244.0.5"] }]);
});

test("does not take the node's eth0 for the veth if the plugin omits the sandbox of the pod's eth0", (context) => {
  const result = { interfaces: [{ name: "eth0" }], ips: [{ address: "10.244.0.5/32" }] };
  assert.equal(start(context, { a: cacheFile(result) }).pods()[0]?.veth, "veth2");
});

const withHostSide = (...names: string[]): object => ({
  interfaces: [POD_SIDE, ...names.map((name) => ({ name }))],
  ips: [{ interface: 0, address: "10.244.0.5/24" }],
});

test("finds the further veths of a result and the addresses that are routed to them, but no other interface", (context) => {
  for (const [names, expected] of [
    [["veth2", "dummy1", "veth3"], { names: ["veth3"], addresses: ["169.254.172.2", "fd00::ac:2"] }],
    [["cni0", "veth1", "bwp1", "eth0"], undefined],
    [["veth2", "dummy1", "veth2"], undefined],
  ] as const) {
    const { otherVeths, pods } = start(context, { a: cacheFile(withHostSide(...names)) });
    assert.deepEqual(otherVeths(), [expected]);
    assert.deepEqual(pods()[0]?.addresses, ["10.244.0.5"]);
  }
});

for (const [title, text] of Object.entries({
  "an empty file": "",
  "a truncated file": cacheFile(BRIDGED).slice(0, -20),
  "a file of null bytes": "\0".repeat(100),
  "another JSON value": "[]",
  "an unknown kind": cacheFile(BRIDGED, { kind: "cniCacheV2" }),
  "a secondary interface": cacheFile(BRIDGED, { ifName: "net1" }),
  "a container that is not a pod": cacheFile(BRIDGED, { cniArgs: null }),
  "a name that is not a pod's": cacheFile(BRIDGED, {}, "a/b"),
  "the loopback result": cacheFile({
    interfaces: [{ ...POD_SIDE, name: "lo" }],
    ips: [{ interface: 0, address: "127.0.0.1/8" }],
  }),
  "a malformed address": cacheFile({ ...BRIDGED, ips: [{ address: "10.244.0.5/24" }, { address: "x" }] }),
  "a deleted veth whose address is routed to a new one": cacheFile(withHostSide("veth9")),
  "a bridged pod without a MAC address": cacheFile({
    interfaces: [{ name: "veth1" }],
    ips: [{ address: "10.244.0.5/24" }],
  }),
}))
  test(`identifies nothing from ${title}`, (context) => {
    assert.deepEqual(start(context, { a: text }).pods(), []);
  });

test("ignores a file from before the boot, a directory and a FIFO", (context) => {
  const { pods } = start(context, { a: cacheFile(BRIDGED) }, (directory) => {
    utimesSync(join(directory, "a"), 0, BOOT_SECONDS - 1);
    mkdirSync(join(directory, "b"));
    execFileSync("mkfifo", [join(directory, "c")]);
  });
  assert.deepEqual(pods(), []);
});

test("prefers the newer of two files that claim one veth, address or pod", (context) => {
  const other = { interfaces: [{ name: "veth2" }], ips: [{ address: "10.244.0.6/32" }] };
  for (const older of [
    cacheFile({ ...BRIDGED, ips: other.ips }, {}, "old", "u0"),
    cacheFile(withHostSide("veth2"), {}, "old", "u0"),
    cacheFile(other),
  ])
    assert.deepEqual(start(context, { z: older, a: cacheFile(BRIDGED) }).pods(), [WEB]);
});

test("follows a file that is completed and then removed, without polling", async (context) => {
  const { clock, directory, pods } = start(context, { a: "" });
  const reaches = (expected: readonly object[]) =>
    waitFor("the change is seen", async () => {
      await clock.advance(0);
      assert.deepEqual(pods(), expected);
    });
  writeFileSync(join(directory, "a"), cacheFile(BRIDGED));
  await reaches([WEB]);
  rmSync(join(directory, "a"));
  await reaches([]);
});

test("asks the kernel only about a new pod, and notices a vanished veth at the next tick", async (context) => {
  let present = LINKS;
  const links = context.mock.fn(() => present);
  const { clock, directory, pods } = start(context, { a: cacheFile(BRIDGED) }, undefined, links);
  const names = (): string[] => pods().map(({ name }) => name);
  links.mock.resetCalls();
  const result = { interfaces: [{ name: "veth2" }], ips: [{ address: "10.244.0.6/32" }] };
  writeFileSync(join(directory, "b"), cacheFile(result, {}, "db", "u2"));
  await waitFor(() => assert.deepEqual(names(), ["db", "web"]), { onRetry: () => clock.advance(0) });
  assert.equal(links.mock.callCount(), 1);
  present = LINKS.filter(({ name }) => name !== "veth1");
  await clock.advance(10_000);
  assert.deepEqual(names(), ["db"]);
});

test("finds a pod among many leftover files with one listing of the links", (context) => {
  const links = context.mock.fn(() => LINKS);
  const leftovers = Array.from({ length: 50 }, (_, i) => [`old-${i}`, cacheFile(withHostSide(`gone${i}`))] as const);
  const { pods } = start(context, { a: cacheFile(BRIDGED), ...Object.fromEntries(leftovers) }, undefined, links);
  assert.deepEqual(pods(), [WEB]);
  assert.equal(links.mock.callCount(), 1);
});

test("finds a directory that the runtime creates later", async (context) => {
  const { clock, directory, pods } = start(context, {}, (path) => rmSync(path, { recursive: true }));
  mkdirSync(directory);
  writeFileSync(join(directory, "a"), cacheFile(BRIDGED));
  await clock.advance(1000);
  assert.deepEqual(pods(), [WEB]);
});

test("reads again soon if the links cannot be listed", async (context) => {
  let attempts = 0;
  const links = (): Link[] => (attempts++ === 0 ? assert.fail("interrupted") : LINKS);
  const { clock, pods } = start(context, { a: cacheFile(BRIDGED) }, undefined, links);
  await clock.advance(100);
  assert.deepEqual(pods(), [WEB]);
});
