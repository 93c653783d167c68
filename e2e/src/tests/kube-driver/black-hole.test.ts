/** Tests that a syncer recovers when its connections to kube-apiserver or etcd stay open but drop all data. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import {
  createSyncer,
  type DatastoreConfig,
  type DatastoreDriver,
  openDatastore,
  openDatastoreWriter,
  type Syncer,
} from "@bulrush/datastore";
import type { DatastoreLogger } from "@bulrush/datastore/testing";
import { resourceIdOf } from "@bulrush/convert";
import { CALICO_CRD_V1, CALICO_V3, type Resource, type SyncStatus, type Update } from "@bulrush/model";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const CRDS = join(REPOSITORY, "deploy/crds/crd.projectcalico.org");
const HOST = "127.0.0.1";
const clock = systemClock({ keepAlive: true });
/** Idle time after which the driver considers a watch dead. */
const IDLE_MS = 3000;
/**
 * Deadline for missed updates to arrive. It is below the one-minute response timeout, so the test fails if the driver
 * reuses a dead connection.
 */
const TIMEOUT_MS = 40_000;

interface LogLine {
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

function loggerTo(lines: LogLine[]): DatastoreLogger {
  const write = (message: string, fields: Readonly<Record<string, unknown>> = {}): void => {
    lines.push({ message, fields });
  };
  return { debug: write, info: write, warn: write, error: write };
}

/** Runs a felix syncer and records its updates, statuses and log lines. */
class SyncerRecorder {
  readonly paths: Set<string> = new Set<string>();
  readonly deleted: string[] = [];
  readonly statuses: SyncStatus[] = [];
  readonly log: readonly LogLine[];
  readonly driver: DatastoreDriver;
  readonly syncer: Syncer;

  private constructor(driver: DatastoreDriver, logger: DatastoreLogger, log: readonly LogLine[]) {
    this.driver = driver;
    this.log = log;
    this.syncer = createSyncer("felix", {
      driver,
      clock,
      logger,
      callbacks: {
        onStatusUpdated: (status) => void this.statuses.push(status),
        onUpdates: (updates) => updates.forEach((update) => this.#apply(update)),
      },
    });
    this.syncer.start();
  }

  static async start(config: DatastoreConfig): Promise<SyncerRecorder> {
    const log: LogLine[] = [];
    const logger = loggerTo(log);
    return new SyncerRecorder(await openDatastore(config, { clock, logger }), logger, log);
  }

  #apply({ path, value }: Update): void {
    if (value !== undefined) this.paths.add(path);
    else {
      this.paths.delete(path);
      this.deleted.push(path);
    }
  }

  /**
   * Black-holes all open connections, runs `change`, and asserts that the syncer emits the changes with no spurious
   * delete or status.
   */
  async assertRecovers(
    proxy: FaultProxy,
    change: () => Promise<void>,
    createdPaths: readonly string[],
    deletedPath: string,
  ): Promise<void> {
    await waitFor("in sync", () => this.statuses.at(-1) === "in-sync", { timeoutMs: TIMEOUT_MS });
    await waitFor("the initial state", () => this.paths.has(deletedPath), { timeoutMs: TIMEOUT_MS });
    const statuses = this.statuses.length;
    assert.ok(proxy.serverConnections > 0);
    proxy.silenceConnections();
    await change();
    await waitFor("the resources created during the outage", () => createdPaths.every((path) => this.paths.has(path)), {
      timeoutMs: TIMEOUT_MS,
    });
    await waitFor("the deletion during the outage", () => this.deleted.includes(deletedPath), {
      timeoutMs: TIMEOUT_MS,
    });
    assert.deepEqual(this.deleted.splice(0), [deletedPath]);
    assert.deepEqual(this.statuses.slice(statuses), [], "The syncer must stay in sync during the outage");
  }

  async stop(): Promise<void> {
    await this.syncer.stop();
    await this.driver.close();
  }
}

const tierPath = (name: string): string => `/calico/v1/policy/tier/${name}/metadata`;
const setPath = (name: string): string => `/calico/v1/netset/${name}`;

describe("a black-holed connection to a kube-apiserver", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let proxy: FaultProxy;
  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(CRDS);
    proxy = await FaultProxy.start(kube.port);
  });
  after(async () => {
    proxy.close();
    await kube.stop();
  });

  test("restarts idle watches on new connections", async () => {
    const calico = (kind: string, name: string, spec: object = {}) => ({
      apiVersion: CALICO_CRD_V1,
      kind,
      metadata: { name },
      spec,
    });
    await kube.admin.create(calico("Tier", "old", { order: 1 }));
    const recorder = await SyncerRecorder.start({
      type: "kubernetes",
      kubeconfig: [kube.kubeconfig],
      server: `https://${HOST}:${proxy.port}`,
      watchIdleTimeoutMs: IDLE_MS,
      qps: 100,
    });
    try {
      await waitFor("in sync", () => recorder.statuses.at(-1) === "in-sync", { timeoutMs: TIMEOUT_MS });
      // Fill the keep-alive pool so that idle connections are black-holed too.
      await Promise.all(
        Array.from({ length: 12 }, () => recorder.driver.probe("Node", AbortSignal.timeout(TIMEOUT_MS))),
      );
      await recorder.assertRecovers(
        proxy,
        async () => {
          await kube.admin.create(calico("Tier", "new", { order: 2 }));
          await kube.admin.create(calico("GlobalNetworkSet", "new", { nets: ["10.0.0.0/8"] }));
          await kube.admin.delete(calico("Tier", "old"));
        },
        [tierPath("new"), setPath("new")],
        tierPath("old"),
      );
      assert.match(JSON.stringify(recorder.log), /The watch of \w+ has stopped responding/);
    } finally {
      await recorder.stop();
    }
  });
});

describe("a black-holed connection to etcd", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  let proxy: FaultProxy;
  before(async () => {
    etcd = await EtcdServer.start();
    proxy = await FaultProxy.start(etcd.port);
  });
  after(async () => {
    proxy.close();
    await etcd.stop();
  });

  test("restarts watches that do not respond to progress requests", async () => {
    const resource = (kind: string, name: string, spec: object): Resource =>
      ({ apiVersion: CALICO_V3, kind, metadata: { name }, spec }) as Resource;
    const writer = await openDatastoreWriter({ type: "etcdv3", endpoints: [etcd.endpoint] }, { clock });
    const timeoutSignal = (): AbortSignal => AbortSignal.timeout(TIMEOUT_MS);
    const old = resource("Tier", "old", { order: 1 });
    await writer.create(old, timeoutSignal());
    const recorder = await SyncerRecorder.start({
      type: "etcdv3",
      endpoints: [`http://${HOST}:${proxy.port}`],
      watchIdleMs: IDLE_MS / 3,
      watchResponseTimeoutMs: IDLE_MS / 3,
    });
    try {
      await recorder.assertRecovers(
        proxy,
        async () => {
          await writer.create(resource("Tier", "new", { order: 2 }), timeoutSignal());
          await writer.create(resource("GlobalNetworkSet", "new", { nets: ["10.0.0.0/8"] }), timeoutSignal());
          await writer.delete(resourceIdOf(old), undefined, timeoutSignal());
        },
        [tierPath("new"), setPath("new")],
        tierPath("old"),
      );
      const timeoutLogs = recorder.log.filter(({ fields }) => fields["code"] === "DATASTORE_TIMEOUT");
      assert.ok(timeoutLogs.length > 0, "The watch timeout was not logged");
      await waitFor(
        "all resource kinds recover",
        () =>
          recorder.syncer.report().every(({ reason, code }) => reason === undefined || code === "DATASTORE_NOT_FOUND"),
        { timeoutMs: TIMEOUT_MS },
      );
    } finally {
      await recorder.stop();
      await writer.close();
    }
  });
});
