/** Collects the facts about a fleet for `status` and `wait`. `assessFleet` alone decides what they mean. */
import { messageOf, printable, sleep, systemClock } from "@bulrush/base";
import { TypedKubeClient } from "@bulrush/kube/typed-client";
import { assessFleet, type ClusterFacts, type FleetFacts, type HealthScope } from "@bulrush/fleet";
import {
  type CompareRequest,
  type CompareResponse,
  type FleetState,
  type FleetView,
  type PeerState,
  ROUTES,
} from "@bulrush/proto/admin";
import type { V1Pod } from "@kubernetes/client-node";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import type { Installation } from "../cluster/installation.ts";
import { isReady, podName, unreadyReason, unreadyRemedy } from "../cluster/pods.ts";
import { readDaemonSetState } from "../install/daemon-set-state.ts";
import { type AdminClient, anyTypha, findTyphas, type Replicas } from "./admin-client.ts";
import { findJoiningNodes } from "./joining-nodes.ts";
import { reviewFailureOf } from "./review-failure.ts";

/** The poll interval grows from the first to the second value, because a large fleet's state is large. */
const MIN_POLL_MS = 250;
/** The interval between polls grows with the time waited, up to this value. */
const MAX_POLL_MS = 3000;
/** How often a wait prints its progress and looks for new Typha pods. */
const PROGRESS_MS = 10_000;
/** How long a rollout is awaited while no Typha responds. It includes one search for a replacement. */
const UNREACHABLE_MS = 15_000;

type Replica = FleetFacts["replicas"][number];

/**
 * Compares one Typha's cache with the manifests. `replica` identifies it across calls, and `send` reaches it. Throws
 * CTL_INPUT if Typha does not respond.
 */
export type CompareManifests = (
  replica: string,
  send: (request: CompareRequest) => Promise<CompareResponse>,
) => Promise<NonNullable<Replica["compared"]>>;

interface Question {
  readonly scope?: HealthScope;
  /** Required if the scope has manifests. */
  readonly compare?: CompareManifests;
}

interface Observation {
  readonly facts: FleetFacts;
  readonly view: FleetView;
  readonly installation: Installation | undefined;
  /** Typha's pods. Empty outside a cluster. */
  readonly pods: readonly V1Pod[];
}

/** Observes and assesses the fleet once. Whatever cannot be reached is reported as a problem, not thrown. */
export async function observeFleet(
  typhas: Replicas,
  args: Arguments,
  io: CommandIo,
  { scope, compare }: Question = {},
): Promise<Observation> {
  const { admins, installation, pods } = typhas;
  // One Typha reports on the replicas that it knows, but its copy may be seconds old, and it cannot know every --admin URL.
  const queried = compare !== undefined || args.all("admin").length > 1 ? admins : [];
  const relay = anyTypha(args, io, typhas);
  const [known, direct, cluster] = await Promise.all([
    relay
      .get<FleetState>("/api/v1/fleet/state")
      .catch((error: unknown): FleetState & Pick<FleetFacts, "reviewFailure"> => ({
        replicas: [],
        discoveryError: messageOf(error),
        reviewFailure: reviewFailureOf(error),
      })),
    Promise.all(queried.map((admin, index) => readReplica(admin, pods[index], compare))),
    installation && readCluster(installation, pods),
  ]);
  const isSame = (a: Replica, b: Replica): boolean =>
    a.value === undefined || b.value === undefined ? a.name === b.name : a.value.instance === b.value.instance;
  const others = known.replicas.filter((other) => !direct.some((own) => isSame(own, other)));
  const replicas = [
    ...direct.map((own) => {
      const { name, address } = known.replicas.find((other) => isSame(own, other)) ?? own;
      return { ...own, name, address };
    }),
    ...(await Promise.all(others.map((other) => compareThrough(relay, other, compare)))),
  ];
  const facts = { ...known, replicas: known.replicas.length > 0 ? replicas : [], cluster, nowMs: Date.now() };
  return { facts, view: assessFleet(facts, scope), installation, pods };
}

/**
 * Observes the fleet until it is healthy or `timeoutMs` has passed, at least once, and returns the last observation.
 * Prints its progress to standard error. Throws like {@link findTyphas}.
 */
export async function awaitHealthy(
  args: Arguments,
  io: CommandIo,
  timeoutMs: number,
  question: Question & { readonly typhas?: Replicas },
): Promise<Observation> {
  const clock = systemClock({ keepAlive: true });
  let typhas = question.typhas ?? (await withProgress(io.err, clock, () => "Looking for Typha", findTyphas(args, io)));
  const startMs = clock.monotonicMs();
  let reachedMs = startMs;
  let progressMs = startMs;
  for (;;) {
    const last = await withProgress(io.err, clock, () => "Waiting for Typha", observeFleet(typhas, args, io, question));
    const nowMs = clock.monotonicMs();
    if (question.compare === undefined || last.view.typhas.length > 0) reachedMs = nowMs;
    if (last.view.healthy || nowMs >= Math.min(startMs + timeoutMs, reachedMs + UNREACHABLE_MS)) return last;
    if (nowMs >= progressMs + PROGRESS_MS) {
      progressMs = nowMs;
      await io.err.write(`Waiting: ${printable(last.view.problems[0]?.message ?? "")}\n`);
      await io.err.flush();
      typhas = await findTyphas(args, io).catch(() => typhas);
    }
    await sleep(clock, Math.min(MAX_POLL_MS, MIN_POLL_MS + (nowMs - startMs) / 20));
  }
}

async function readReplica(
  admin: AdminClient,
  pod: V1Pod | undefined,
  compare: CompareManifests | undefined,
): Promise<Replica> {
  try {
    // Compare first. An agent has the compared values once it has applied the sequence number of the comparison.
    const compared = await compare?.(admin.url, (request) => admin.post(ROUTES.compare.url, request));
    const value = await admin.get<PeerState>("/api/v1/state");
    return { name: value.report.status.name, address: null, value, ...(compared && { compared }) };
  } catch (error) {
    const isTerminating = pod?.metadata?.deletionTimestamp !== undefined;
    return {
      name: pod === undefined ? admin.url : podName(pod),
      address: null,
      error: messageOf(error),
      isTerminating,
      reviewFailure: reviewFailureOf(error),
    };
  }
}

/** Compares the cache of a replica that only the other replicas can reach. A failure leaves the replica uncompared. */
async function compareThrough(
  relay: AdminClient,
  replica: Replica,
  compare: CompareManifests | undefined,
): Promise<Replica> {
  if (compare === undefined || replica.value === undefined) return replica;
  const { instance } = replica.value;
  try {
    const compared = await compare(instance, (request) =>
      relay.post(ROUTES.fleetCompare.url, { ...request, instance }),
    );
    return { ...replica, compared };
  } catch {
    return replica;
  }
}

async function readCluster({ transport, namespace }: Installation, typhas: readonly V1Pod[]): Promise<ClusterFacts> {
  const staying = typhas.filter((pod) => pod.metadata?.deletionTimestamp === undefined);
  const readyTyphas = staying.filter(isReady).length;
  const unreadyTyphas = staying
    .filter((pod) => !isReady(pod))
    .map((pod) => ({
      pod: podName(pod),
      reason: unreadyReason(pod),
      remedy: unreadyRemedy(pod, "typha"),
      hasCrashed: pod.status?.containerStatuses?.some(({ restartCount }) => restartCount > 0) === true,
    }));
  try {
    const kube = new TypedKubeClient(transport);
    const agents = await readDaemonSetState(kube, namespace, "bulrush-agent");
    const { unready, rolledOut, annotations } = agents;
    const joiningNodes = await findJoiningNodes(transport, agents, Date.now());
    const pendingRollout = rolledOut ? undefined : "DaemonSet bulrush-agent has not finished its rollout";
    const sizedForNodes = Number(annotations["bulrush.io/sized-for-nodes"]) || undefined;
    return {
      namespace,
      readyTyphas,
      unreadyTyphas,
      unreadyAgents: unready,
      joiningNodes,
      pendingRollout,
      sizedForNodes,
    };
  } catch (error) {
    return { namespace, readyTyphas, unreadyTyphas, unreadyAgents: [], pendingRollout: messageOf(error) };
  }
}
