import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { must } from "@bulrush/base";
import type { DatastoreDriver, DatastoreWriter } from "@bulrush/datastore";
import { isOlder, parseRevision } from "@bulrush/proto";
import { CertificateAuthority, FaultProxy, testRandom } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import {
  calico,
  readChanges,
  codeOf,
  listAll,
  nextBookmark,
  openDriver,
  openWriter,
  networkSet,
  timeoutSignal,
  watchFrom,
} from "./fixture.ts";

describe("EtcdDriver on a real etcd", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  let writer: DatastoreWriter;
  const drivers: DatastoreDriver[] = [];
  const open = async (settings: object = {}): Promise<DatastoreDriver> => {
    const driver = await openDriver({ endpoints: [etcd.endpoint], ...settings });
    drivers.push(driver);
    return driver;
  };

  before(async () => {
    etcd = await EtcdServer.start();
    writer = await openWriter({ endpoints: [etcd.endpoint] });
  });
  after(async () => {
    await Promise.all(drivers.map((driver) => driver.close()));
    await writer.close();
    await etcd.stop();
  });

  const create = (...resources: readonly Parameters<DatastoreWriter["create"]>[0][]): Promise<unknown> =>
    Promise.all(resources.map((resource) => writer.create(resource, timeoutSignal())));
  const remove = (kind: string, name: string, namespace = ""): Promise<void> =>
    writer.delete({ apiVersion: "projectcalico.org/v3", kind, namespace, name }, undefined, timeoutSignal());

  test("list() pages through a consistent snapshot despite concurrent writes", async () => {
    const names = Array.from({ length: 230 }, (_, i) => `page-${String(i).padStart(3, "0")}`);
    await create(...names.map((name) => networkSet(name)));
    const driver = await open({ pageItems: 50 });
    const seen: string[] = [];
    let pages = 0;
    for await (const { items } of driver.list({ kind: "GlobalNetworkSet", signal: timeoutSignal() })) {
      if (pages++ === 0) {
        await create(networkSet("page-000a"), networkSet("page-999"));
        await remove("GlobalNetworkSet", "page-200");
      }
      seen.push(...items.map((item) => item.name));
    }
    assert.equal(pages, 5);
    assert.deepEqual(seen, names);
    const { items } = await listAll(driver, "GlobalNetworkSet");
    assert.equal(items.length, 231);
  });

  // When a client moves to another Typha replica, the new replica compares revisions to check that it is not behind the
  // old replica.
  test("lists, events and bookmarks carry comparable revisions", async () => {
    const driver = await open({ watchIdleMs: 100 });
    await create(networkSet("compared"));
    const { revision } = await listAll(driver, "GlobalNetworkSet");
    const listed = parseRevision(revision);
    const stream = await driver.watch({ kind: "GlobalNetworkSet", revision, signal: timeoutSignal() });
    await remove("GlobalNetworkSet", "compared");
    const [event] = must(await stream.next(), "an event");
    assert.ok(event?.type === "deleted");
    assert.ok(isOlder(listed, parseRevision(event.revision)));
    const bookmark = await nextBookmark(await driver.watch({ kind: "Tier", revision, signal: timeoutSignal() }));
    assert.ok(isOlder(listed, parseRevision(bookmark)));
  });

  test("list() fails as expired when its revision is compacted between pages", async () => {
    const driver = await open({ pageItems: 50 });
    const list = async (): Promise<void> => {
      for await (const page of driver.list({ kind: "GlobalNetworkSet", signal: timeoutSignal() })) {
        assert.ok(page.items.length > 0);
        await create(networkSet(`later-${testRandom()}`));
        await etcd.compact();
      }
    };
    assert.equal(await codeOf(list()), "DATASTORE_EXPIRED");
  });

  test("watch() resumes in order from a list revision or an event revision", async () => {
    const driver = await open();
    await create(calico("NetworkSet", "old", "ns"));
    const { items, revision } = await listAll(driver, "NetworkSet");
    assert.deepEqual(
      items.map((item) => item.name),
      ["old"],
    );
    const stream = await watchFrom(driver, "NetworkSet", revision);
    await create(calico("NetworkSet", "new", "ns"));
    await create(networkSet("of-another-kind"));
    const first = await stream.next();
    stream.close();
    assert.ok(first?.[0]?.type === "added");
    await create(calico("NetworkSet", "newer", "ns"));
    await remove("NetworkSet", "old", "ns");
    const resumed = await watchFrom(driver, "NetworkSet", first[0].revision ?? "");
    assert.deepEqual(await readChanges(resumed, 2), ["added ns/newer", "deleted ns/old"]);
    resumed.close();
  });

  test("list() and watch() filter by name", async () => {
    const driver = await open();
    const { revision } = await listAll(driver, "StagedNetworkPolicy");
    const byName = await watchFrom(driver, "StagedNetworkPolicy", revision, { name: "x" });
    for (const [namespace, name] of [
      ["a", "y"],
      ["ab", "x"],
      ["a", "x"],
      ["b", "x"],
    ] as const)
      await create(calico("StagedNetworkPolicy", name, namespace));
    assert.deepEqual(await readChanges(byName, 3), ["added ab/x", "added a/x", "added b/x"]);
    byName.close();
    const listNames = async (request: object): Promise<string[]> =>
      (await listAll(driver, "StagedNetworkPolicy", request)).items.map((item) => `${item.namespace}/${item.name}`);
    assert.deepEqual(await listNames({ name: "x" }), ["a/x", "ab/x", "b/x"]);
  });

  test("watch() from a compacted revision fails as expired", async () => {
    const driver = await open();
    const { revision } = await listAll(driver, "Tier");
    await create(calico("Tier", "compacted-a"), calico("Tier", "compacted-b"));
    await etcd.compact();
    const stream = await watchFrom(driver, "Tier", revision);
    assert.deepEqual(await readChanges(stream, 1), ["error DATASTORE_EXPIRED"]);
    assert.equal(await stream.next(), undefined);
  });

  test("bookmarks advance an idle watch so that it can resume after compaction", async () => {
    const driver = await open({ watchIdleMs: 50 });
    const { revision } = await listAll(driver, "BGPFilter");
    const stream = await watchFrom(driver, "BGPFilter", revision);
    await create(networkSet("noise-1"), networkSet("noise-2"));
    const newest = await etcd.revision();
    let reached = revision;
    while (isOlder(parseRevision(reached), [newest])) reached = await nextBookmark(stream);
    stream.close();
    await etcd.compact();
    const resumed = await watchFrom(driver, "BGPFilter", reached);
    await create(calico("BGPFilter", "after"));
    assert.deepEqual(await readChanges(resumed, 1), ["added after"]);
    resumed.close();
  });

  test("delivers a large watch response in batches without splitting a revision", async () => {
    const driver = await open();
    const { revision } = await listAll(driver, "IPReservation");
    // Each transaction writes three 0.4 MB values, so etcd's 2 MB fragments end in the middle of a transaction.
    const spec = { reservedCIDRs: ["10.0.0.0/8"], padding: "x".repeat(400_000) };
    const script = (tag: string): string => {
      const put = (n: number): string => {
        const value = JSON.stringify(calico("IPReservation", `${tag}-${n}`, "", spec));
        // Use Go-style double quotes, because etcdctl truncates single-quoted values.
        return `put /calico/resources/v3/projectcalico.org/ipreservations/${tag}-${n} ${JSON.stringify(value)}`;
      };
      return `\n${put(1)}\n${put(2)}\n${put(3)}\n\n\n`;
    };
    for (let i = 0; i < 8; i++) await etcd.transaction(script(`t${i}`));
    const countBatches = async (): Promise<number> => {
      const stream = await watchFrom(driver, "IPReservation", revision);
      let count = 0;
      let batches = 0;
      while (count < 24) {
        const events = await stream.next();
        assert.ok(events !== undefined);
        assert.ok(events.every((event) => event.type === "added" && event.item.value !== undefined));
        assert.equal(events.length % 3, 0);
        count += events.length;
        batches++;
      }
      assert.equal(count, 24);
      stream.close();
      return batches;
    };
    // etcd looks for past events every 100 ms, and does not fragment those that it finds before it has confirmed the
    // watch. So every watch must deliver whole revisions, but an occasional one has a single batch.
    const batchCounts: number[] = [];
    for (let i = 0; i < 5; i++) batchCounts.push(await countBatches());
    assert.ok(Math.max(...batchCounts) > 1, "no watch response was fragmented");
  });

  test("a watch times out while etcd is paused and can resume afterward", async () => {
    const driver = await open({ watchIdleMs: 100, watchResponseTimeoutMs: 200 });
    const { revision } = await listAll(driver, "BGPPeer");
    const stream = await watchFrom(driver, "BGPPeer", revision);
    etcd.daemon.pause();
    try {
      assert.deepEqual(await readChanges(stream, 1), ["error DATASTORE_TIMEOUT"]);
    } finally {
      etcd.daemon.resume();
    }
    await create(calico("BGPPeer", "after-pause"));
    const resumed = await watchFrom(driver, "BGPPeer", revision);
    assert.deepEqual(await readChanges(resumed, 1), ["added after-pause"]);
    resumed.close();
  });

  test("a watch times out on a black-holed connection", async () => {
    using proxy = await FaultProxy.start(etcd.port);
    const driver = await open({ endpoints: [proxy.url], watchIdleMs: 100, watchResponseTimeoutMs: 200 });
    const { revision } = await listAll(driver, "BGPPeer");
    const stream = await watchFrom(driver, "BGPPeer", revision);
    proxy.blackHole();
    assert.deepEqual(await readChanges(stream, 1), ["error DATASTORE_TIMEOUT"]);
    assert.equal(await codeOf(watchFrom(driver, "BGPPeer", revision)), "DATASTORE_TIMEOUT");
  });

  test("a watch fails when etcd is killed and resumes from the same revision after a restart", async () => {
    const driver = await open();
    const { revision } = await listAll(driver, "HostEndpoint");
    const stream = await watchFrom(driver, "HostEndpoint", revision);
    await etcd.daemon.kill();
    assert.deepEqual(await readChanges(stream, 1), ["error DATASTORE_CONNECTION_REFUSED"]);
    assert.equal(await codeOf(listAll(driver, "HostEndpoint")), "DATASTORE_CONNECTION_REFUSED");
    assert.equal(await codeOf(driver.probe("Tier", timeoutSignal())), "DATASTORE_CONNECTION_REFUSED");
    await etcd.daemon.restart();
    await driver.probe("Tier", timeoutSignal());
    await create(calico("HostEndpoint", "after-restart"));
    const resumed = await watchFrom(driver, "HostEndpoint", revision);
    assert.deepEqual(await readChanges(resumed, 1), ["added after-restart"]);
    resumed.close();
  });

  test("the built-in allow profile appears in unfiltered lists but not in watches", async () => {
    const driver = await open();
    await create(calico("Profile", "kns.default"));
    const { items, revision } = await listAll(driver, "Profile");
    assert.deepEqual(
      items.map((item) => [item.name, item.revision === "1"]),
      [
        ["kns.default", false],
        ["projectcalico-default-allow", true],
      ],
    );
    assert.equal((await listAll(driver, "Profile", { name: "kns.default" })).items.length, 1);
    const stream = await watchFrom(driver, "Profile", revision);
    await remove("Profile", "kns.default");
    assert.deepEqual(await readChanges(stream, 1), ["deleted kns.default"]);
    stream.close();
  });

  test("Kubernetes-only kinds are not found, and an unused kind lists as empty", async () => {
    const driver = await open();
    assert.equal(await codeOf(listAll(driver, "KubernetesService")), "DATASTORE_NOT_FOUND");
    const { items, revision } = await listAll(driver, "KubeControllersConfiguration");
    assert.deepEqual(items, []);
    assert.match(revision, /^\d+@[0-9a-f]+$/);
  });

  test("reports and skips malformed keys under a kind's prefix", async () => {
    const driver = await open();
    await etcd.ctl("put", "/calico/resources/v3/projectcalico.org/caliconodestatuses/a/b", "{}");
    await create(calico("CalicoNodeStatus", "good"));
    const { items } = await listAll(driver, "CalicoNodeStatus");
    assert.deepEqual(
      items.map((item) => item.name),
      ["good"],
    );
    assert.match(driver.problems()[0]?.message ?? "", /caliconodestatuses\/a\/b/);
    await etcd.ctl("del", "/calico/resources/v3/projectcalico.org/caliconodestatuses/a/b");
    await listAll(driver, "CalicoNodeStatus");
    assert.deepEqual(driver.problems(), []);
  });

  test("rejects old revisions after the cluster is recreated at the same address", async () => {
    await using other = await EtcdServer.start();
    const driver = await open({ endpoints: [other.endpoint] });
    for (let i = 0; i < 5; i++) await other.ctl("put", "/x", String(i));
    const { revision } = await listAll(driver, "Tier");
    const oldRevision = revision.replace(/^\d+/, "6");
    await other.daemon.kill();
    await rm(join(other.directory, "data"), { recursive: true });
    await other.daemon.restart();
    const code = await codeOf(watchFrom(driver, "Tier", oldRevision));
    assert.ok(code === "DATASTORE_EXPIRED" || code === "DATASTORE_REVISION_TOO_LARGE", code);
    assert.deepEqual((await listAll(driver, "Tier")).items, []);
  });
});

describe("EtcdDriver on a real etcd with TLS", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  before(async () => {
    etcd = await EtcdServer.start({ tls: true });
  });
  after(() => etcd.stop());

  const probeWith = async (settings: object): Promise<string> => {
    const driver = await openDriver({ endpoints: [etcd.endpoint], ...settings });
    const code = await codeOf(driver.probe("Tier", timeoutSignal()));
    await driver.close();
    return code;
  };

  test("connects with certificates from files or inline PEM", async () => {
    const { caFile: ca, certFile: cert, keyFile: key } = etcd.tls ?? assert.fail("TLS is off");
    assert.equal(await probeWith({ caFile: ca, certFile: cert, keyFile: key }), "done");
    const pem = (file: string): string => readFileSync(file, "utf8");
    assert.equal(await probeWith({ caPem: pem(ca), certPem: pem(cert), keyPem: pem(key) }), "done");
    const hostPort = etcd.endpoint.replace("https://", "");
    assert.equal(await probeWith({ endpoints: [hostPort], caFile: ca, certFile: cert, keyFile: key }), "done");
  });

  test("fails without a client certificate, with an untrusted CA or without TLS", async () => {
    const { caFile: ca, certFile: cert, keyFile: key } = etcd.tls ?? assert.fail("TLS is off");
    const untrustedCa = new CertificateAuthority("untrusted");
    const identity = untrustedCa.issue({ commonName: "bulrush" });
    const refused = "DATASTORE_CONNECTION_REFUSED";
    assert.equal(await probeWith({ caFile: ca }), refused);
    const pem = (file: string): string => readFileSync(file, "utf8");
    assert.equal(await probeWith({ caPem: pem(untrustedCa.caFile), certPem: pem(cert), keyPem: pem(key) }), refused);
    assert.equal(
      await probeWith({ caPem: pem(ca), certPem: pem(identity.certFile), keyPem: pem(identity.keyFile) }),
      refused,
    );
    assert.equal(await probeWith({ endpoints: [etcd.endpoint.replace("https", "http")] }), refused);
    assert.equal(await probeWith({ caFile: join(etcd.directory, "none") }), "DATASTORE_BAD_CONFIG");
  });

  test("requires the server certificate to match the endpoint's hostname or IP address", async () => {
    const { caFile: ca, certFile: cert, keyFile: key } = etcd.tls ?? assert.fail("TLS is off");
    const files = { caFile: ca, certFile: cert, keyFile: key };
    assert.equal(await probeWith({ ...files, endpoints: [`https://localhost:${etcd.port}`] }), "done");
    using proxy = await FaultProxy.start(etcd.port, { listenHost: "127.0.0.2" });
    const mismatchedEndpoint = `https://127.0.0.2:${proxy.port}`;
    assert.equal(await probeWith({ ...files, endpoints: [mismatchedEndpoint] }), "DATASTORE_CONNECTION_REFUSED");
  });
});

describe("EtcdDriver on a real etcd with authentication", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  before(async () => {
    etcd = await EtcdServer.start({ rootPassword: "secret", extraArgs: ["--auth-token-ttl=1"] });
    await etcd.ctl("role", "add", "reader");
    const tiers = "/calico/resources/v3/projectcalico.org/tiers/";
    await etcd.ctl("role", "grant-permission", "--prefix", "reader", "read", tiers);
    await etcd.ctl("user", "add", "bulrush:pw");
    await etcd.ctl("user", "grant-role", "bulrush", "reader");
  });
  after(() => etcd.stop());

  test("reports requests outside the user's role as unauthorized", async () => {
    const driver = await openDriver({ endpoints: [etcd.endpoint], username: "bulrush", password: "pw" });
    const { revision } = await listAll(driver, "Tier");
    const stream = await watchFrom(driver, "Tier", revision);
    assert.equal(await codeOf(listAll(driver, "Node")), "DATASTORE_UNAUTHORIZED");
    assert.equal(await codeOf(watchFrom(driver, "Node", revision)), "DATASTORE_UNAUTHORIZED");
    stream.close();
    const writer = await openWriter({ endpoints: [etcd.endpoint], username: "bulrush", password: "pw" });
    assert.equal(await codeOf(writer.create(calico("Tier", "t"), timeoutSignal())), "DATASTORE_UNAUTHORIZED");
    await writer.close();
    await driver.close();
  });

  test("renews a token that an auth change or a restart invalidated", async () => {
    const driver = await openDriver({ endpoints: [etcd.endpoint], username: "bulrush", password: "pw" });
    await listAll(driver, "Tier");
    // Adding a user increments etcd's auth revision, which makes existing tokens stale.
    await etcd.ctl("user", "add", "somebody:else");
    await listAll(driver, "Tier");
    // etcd keeps simple tokens in memory, so a restart invalidates them.
    await etcd.daemon.restart();
    await codeOf(listAll(driver, "Tier"));
    await listAll(driver, "Tier");
    await driver.close();
  });

  test("reports a wrong or missing password as unauthorized", async () => {
    for (const login of [{ username: "bulrush", password: "wrong" }, { username: "bulrush" }, {}]) {
      const driver = await openDriver({ endpoints: [etcd.endpoint], ...login });
      assert.equal(await codeOf(listAll(driver, "Tier")), "DATASTORE_UNAUTHORIZED");
      await driver.close();
    }
  });
});
