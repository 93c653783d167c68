import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, it } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import type { LocalWorkload } from "../../core/workload-endpoints.ts";
import { hostFiles } from "../../kernel/host-files.ts";
import { runApply } from "../../testing/apply.ts";
import { FakeFiles } from "../../testing/fake-files.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload, workloadRemove } from "../../testing/messages.ts";
import { StatusFiles } from "./status-files.ts";

const FIELDS = { mac: "ee:00:00:00:00:01", ipv4_nets: ["10.65.0.2/32"], ipv6_nets: ["fd65::2/128"] } as const;
const { endpoint, id } = workload("a", FIELDS);
const A = { id, endpoint };
const PATH = "/var/run/calico/endpoint-status/k8s default%2Fa eth0";
const TEXT = '{"ifaceName":"calia","mac":"ee:00:00:00:00:01","ipv4Nets":["10.65.0.2/32"],"ipv6Nets":["fd65::2/128"]}';

describe("status file names", () => {
  const NAMES = [
    [{ orchestrator: "k8s", workload: "default/pod1", endpoint: "eth0" }, "k8s default%2Fpod1 eth0"],
    [{ orchestrator: "k 8", workload: "a%b;c,d?e", endpoint: "é" }, "k%208 a%25b%3Bc%2Cd%3Fe %C3%A9"],
    [{ orchestrator: "o", workload: "$&+=:@-_.~", endpoint: "!*'()" }, "o $&+=:@-_.~ %21%2A%27%28%29"],
  ] as const;
  for (const [parts, name] of NAMES)
    it(`encodes an endpoint ID as "${name}"`, () => {
      const files = new FakeFiles();
      const status = new StatusFiles("/run");
      status.set(parts, endpoint);
      runApply({ files }, (context) => status.apply(context));
      assert.deepEqual(files.list("/run/endpoint-status"), [name]);
    });
});

describe("StatusFiles", () => {
  let files: FakeFiles;
  let status: StatusFiles;
  let wasUp: LocalWorkload[] = [];
  const apply = (up: LocalWorkload[], nowMs: number) => {
    for (const { id } of wasUp) status.set(id, undefined);
    for (const workload of up) status.set(workload.id, workload.endpoint);
    wasUp = up;
    return runApply({ files }, (context) => status.apply(context), nowMs);
  };
  beforeEach(() => {
    files = new FakeFiles();
    status = new StatusFiles("/var/run/calico/");
  });

  it("writes a file for each endpoint that is up, and rewrites it only when its content changes", () => {
    assert.deepEqual(apply([A], 0).requeueAtMs, 10_000);
    assert.deepEqual([...files.contents], [[PATH, TEXT]]);
    apply([{ id, endpoint: { ...endpoint, tiers: [] } }], 1);
    assert.equal(files.writes.length, 1);
    apply([{ id, endpoint: { ...endpoint, ipv6_nets: [] } }], 2);
    assert.equal(files.contents.get(PATH), TEXT.replace('"fd65::2/128"', ""));
  });

  it("removes the file of an endpoint that is no longer up", () => {
    apply([A], 0);
    apply([], 1);
    assert.deepEqual([...files.contents], []);
  });

  it("removes stale files at startup and keeps correct files", () => {
    files.write(PATH, TEXT);
    files.write("/var/run/calico/endpoint-status/k8s default%2Fgone eth0", "{}");
    apply([A], 0);
    assert.deepEqual([...files.contents], [[PATH, TEXT]]);
    assert.equal(files.writes.length, 2);
  });

  it("resyncs the directory every 10 s", () => {
    apply([A], 0);
    files.contents.set(PATH, "something else");
    files.write(`${PATH}2`, "");
    apply([A], 9999);
    assert.equal(files.contents.get(PATH), "something else");
    assert.equal(apply([A], 10_000).requeueAtMs, 20_000);
    assert.deepEqual([...files.contents], [[PATH, TEXT]]);
    files.remove(PATH);
    apply([A], 20_000);
    assert.equal(files.contents.get(PATH), TEXT);
  });

  it("logs a failure once and retries with exponential backoff from 50 ms to 5 s", () => {
    files.isFull = true;
    const delays: number[] = [];
    let nowMs = 0;
    for (let i = 0; i < 9; i++) {
      const { requeueAtMs = 0, logs } = apply([A], nowMs);
      assert.deepEqual(logs, i === 0 ? ["Failed to update endpoint status files"] : []);
      delays.push(requeueAtMs - nowMs);
      nowMs = requeueAtMs;
    }
    assert.deepEqual(delays, [50, 100, 200, 400, 800, 1600, 3200, 5000, 5000]);
    files.isFull = false;
    assert.deepEqual(apply([A], nowMs).requeueAtMs, nowMs + 10_000);
    assert.equal(files.contents.get(PATH), TEXT);
  });

  it("processes the remaining files when one cannot be written or removed", () => {
    const other = { endpoint, id: { ...id, workload: "default/z" } };
    const directory = "/var/run/calico/endpoint-status";
    files.write(`${directory}/k8s long`, "{}");
    files.write(`${directory}/k8s stale`, "{}");
    files.failingPath = "long";
    const long = { endpoint, id: { ...id, workload: `default/long${"x".repeat(240)}` } };
    const { logs } = apply([long, A, other], 0);
    assert.equal(logs.length, 1);
    assert.deepEqual([...files.contents.keys()].sort(), [
      PATH,
      `${directory}/k8s default%2Fz eth0`,
      `${directory}/k8s long`,
    ]);
    apply([long, A], 50);
    assert.deepEqual([...files.contents.keys()].sort(), [PATH, `${directory}/k8s long`]);
  });

  it("createDataplane() writes and removes status files only after in-sync", async () => {
    const host = new FakeHost();
    host.files.write("/run/x/endpoint-status/old", "{}");
    const dataplane = host.start({ EndpointStatusPathPrefix: "/run/x" });
    await host.send(dataplane, workload("a", FIELDS));
    await host.advance(1000);
    assert.deepEqual([...host.files.contents.keys()], ["/run/x/endpoint-status/old"]);
    await host.send(dataplane, IN_SYNC);
    await host.advance(1000);
    assert.deepEqual([...host.files.contents.keys()], [], "the interface does not exist yet");
    host.routes.setLink(5, "calia");
    await host.advance(1000);
    assert.deepEqual([...host.files.contents], [["/run/x/endpoint-status/k8s default%2Fa eth0", TEXT]]);
    host.files.contents.clear();
    await host.advance(11_000);
    assert.equal(host.files.contents.size, 1);
    await host.send(dataplane, workloadRemove("a"));
    await host.advance(1000);
    assert.equal(host.files.contents.size, 0);
    await dataplane.stop();
  });

  it("createDataplane() writes a status file after attempting the routes, even if a route is rejected", async () => {
    const host = new FakeHost();
    host.routes.setLink(5, "calia");
    host.routes.failListings = true;
    const dataplane = host.start({ EndpointStatusPathPrefix: "/run/x" });
    await host.send(dataplane, workload("a", FIELDS), IN_SYNC);
    await host.advance(1000);
    assert.deepEqual([[...host.files.contents], host.status?.ready], [[], true]);
    host.routes.failWritesOf = "fd65::2/128";
    host.routes.failListings = false;
    await host.advance(11_000);
    assert.equal(host.routes.listing().length, 1);
    assert.deepEqual([...host.files.contents.values()], [TEXT]);
    await dataplane.stop();
  });
});

it("hostFiles() writes, lists and removes world-readable files", () => {
  const folder = tempDirectory();
  const files = hostFiles();
  const directory = join(folder, "a/b");
  const path = join(directory, "k8s default%2Fa eth0");
  assert.deepEqual([files.list(directory), files.read(path)], [[], undefined]);
  files.write(path, "one");
  files.write(path, "two");
  assert.deepEqual(
    [files.read(path), files.list(directory), readdirSync(directory).length],
    ["two", ["k8s default%2Fa eth0"], 1],
  );
  assert.equal(readFileSync(path, "utf8"), "two");
  assert.equal(statSync(path).mode & 0o777, 0o644);
  files.remove(path);
  files.remove(path);
  assert.deepEqual(files.list(directory), []);
  assert.throws(() => files.read(directory), /EISDIR/);
});
