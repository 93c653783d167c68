import { join } from "node:path";
import type { CancelTimer } from "@bulrush/base";
import { isStaticUid } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { DatastoreError, openPodAddressWriter, type PodAddressWriter } from "@bulrush/datastore";
import { sameValue } from "@bulrush/model";
import { openRouteConnection, type RouteConnection } from "@bulrush/netlink";
import type { Sandbox } from "@bulrush/proto";
import type { Runtime } from "@bulrush/runtime";
import { bootTimeMs } from "../boot-time.ts";
import type { AgentHandle } from "../api/agent-handle.ts";
import type { AgentListener } from "../listener.ts";
import type { ProcessOptions } from "../config/local-settings.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { AddressPublisher } from "./address-publisher.ts";
import { type LiveResult, ResultCache } from "./result-cache.ts";

/**
 * How long a static pod waits for its mirror pod, unless the API server says sooner that there is none. The kubelet
 * creates the mirror pod before the sandbox, so this covers only the delay of the stream.
 */
const MIRROR_POD_WAIT_MS = 2000;

interface TrackerContext extends Pick<ProcessOptions, "env">, Runtime {
  readonly config: FelixConfig;
}

export interface SandboxTracker extends AgentListener {
  /** Gives the agent the current sandboxes before it returns, so that its first ruleset covers them. */
  start(agent: Pick<AgentHandle, "expectPod" | "setSandboxes" | "syncProblem">): void;
  stop(): Promise<void>;
}

/**
 * Tells the agent and the cluster who each local pod is, as soon as the container runtime has created its sandbox.
 *
 *     CNI result cache ──> ResultCache ──sandboxes──┬─> calculation graph ──> dataplane
 *                                                   └─> AddressPublisher ──> pod annotation ──> Typha ──> every node
 */
export function trackSandboxes({ clock, config, env, logger, random }: TrackerContext): SandboxTracker {
  const startedAtMs = clock.nowMs();
  let agent: Parameters<SandboxTracker["start"]>[0] | undefined;
  let kernel: RouteConnection | undefined;
  let writer: Promise<PodAddressWriter> | undefined;
  let results: readonly LiveResult[] = [];
  let sandboxes: readonly Sandbox[] | undefined;
  let cancelWait: CancelTimer | undefined;

  /** Passes the sandboxes on. `missingUid` is that of a pod which the API server does not have. */
  function update(missingUid?: string): void {
    const isMirrorPodDue = ({ uid, writtenAtMs }: LiveResult): boolean =>
      isStaticUid(uid) &&
      (uid === missingUid ||
        writtenAtMs < startedAtMs ||
        sandboxes?.some((old) => old.uid === uid && old.isMirrorPodDue) === true ||
        (clock.nowMs() - writtenAtMs >= MIRROR_POD_WAIT_MS && agent?.syncProblem() === undefined));
    // In other datastores, the CNI plugin or an administrator writes the endpoint, and does not wait for the pod.
    const isUnpublishable = config.DatastoreType === "kubernetes" && !publisher.canPublish;
    const previous = new Map(sandboxes?.map((sandbox) => [sandbox.interface, sandbox]));
    const next = results.map((result): Sandbox => {
      const { addresses, mac, name, namespace, otherVeths, uid, veth } = result;
      const network = { interface: veth, mac, addresses, ...(otherVeths && { otherVeths }) };
      const state = { isMirrorPodDue: isMirrorPodDue(result), ...(isUnpublishable && { isUnpublishable }) };
      const sandbox = { workload: `${namespace}/${name}`, uid, ...network, ...state };
      // The receivers skip their work for an object that they have seen.
      const old = previous.get(veth);
      return old !== undefined && sameValue(old, sandbox) ? old : sandbox;
    });
    cancelWait?.();
    if (next.some((sandbox) => isStaticUid(sandbox.uid) && !sandbox.isMirrorPodDue))
      cancelWait = clock.after(MIRROR_POD_WAIT_MS / 4, update);
    if (sameValue(next, sandboxes)) return;
    sandboxes = next;
    publisher.setSandboxes(next);
    agent?.setSandboxes(next);
  }

  async function openWriter(): Promise<PodAddressWriter> {
    const datastore = datastoreOf(config, env);
    const code = "DATASTORE_BAD_CONFIG";
    if (datastore.type !== "kubernetes")
      throw new DatastoreError(`The ${datastore.type} datastore has no pod annotations`, { code });
    if (datastore.ignoreEarlyAddresses) throw new DatastoreError("BULRUSH_IGNORE_EARLY_ADDRESSES is set", { code });
    return openPodAddressWriter(datastore, clock);
  }

  function sharedWriter(): Promise<PodAddressWriter> {
    writer ??= openWriter().catch((error: unknown) => {
      writer = undefined;
      throw error;
    });
    return writer;
  }

  const publisher = new AddressPublisher({
    hostname: config.FelixHostname,
    clock,
    random,
    logger,
    write: async (pod, addresses) => (await sharedWriter()).write(pod, addresses),
    isPermitted: async () => (await sharedWriter()).isPermitted(),
    expectPod: (revision) => agent?.expectPod(revision) ?? (() => {}),
    onAbilityChange: () => update(),
    onMissing: ({ uid }) => update(uid),
  });
  const cache = new ResultCache({
    // cri-dockerd keeps its cache one level deeper than containerd and CRI-O.
    directories: [config.CNIResultDir, join(config.CNIResultDir, "../cache/results")],
    clock,
    logger,
    bootTimeMs: () => bootTimeMs(clock),
    kernel: () => (kernel ??= openRouteConnection()),
    onResults(live) {
      results = live;
      update();
    },
  });

  return {
    onUpdates: (updates) => publisher.onUpdates(updates),
    onReset: () => publisher.onReset(),
    onInSync: () => publisher.onInSync(),
    start(running) {
      agent = running;
      cache.start();
    },
    async stop() {
      cache.stop();
      publisher.stop();
      cancelWait?.();
      kernel?.close();
      (await writer?.catch(() => undefined))?.close();
    },
  };
}
