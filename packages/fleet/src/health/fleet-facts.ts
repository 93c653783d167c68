/** The inputs of a health assessment: what was observed, and which question is asked. */
import type { FleetState } from "@bulrush/proto/admin";
import type { ReviewFailure } from "./review-failure.ts";

export type Replica = FleetState["replicas"][number] & {
  /** The scope's manifests that the replica lacks, and the sequence number at which it first had all of them. */
  readonly compared?: { readonly lacking: readonly string[]; readonly sequence: number };
  /** Set if the replica refused the observer because it could not verify the token. */
  readonly reviewFailure?: ReviewFailure | undefined;
};

/** The observed state. `replicas` is empty, and `discoveryError` gives the reason, if no Typha responds. */
export interface FleetFacts extends FleetState {
  readonly replicas: readonly Replica[];
  readonly cluster?: ClusterFacts | undefined;
  /** Set if `replicas` is empty because Typha could not verify the observer's token. */
  readonly reviewFailure?: ReviewFailure | undefined;
  /** Unix time in milliseconds, against which certificate expiry is checked. */
  readonly nowMs: number;
}

export interface UnreadyPod {
  readonly pod: string;
  /** Has the form "pod NAME is not ready: CAUSE". */
  readonly reason: string;
  /** The next step, if the cause implies one. */
  readonly remedy?: string | undefined;
}

/** The installation's state in Kubernetes. */
export interface ClusterFacts {
  readonly namespace: string;
  /** The number of Typha's pods that are ready. */
  readonly readyTyphas?: number;
  readonly unreadyTyphas: readonly (UnreadyPod & { readonly hasCrashed: boolean })[];
  readonly unreadyAgents: readonly (UnreadyPod & { readonly node: string })[];
  /** The nodes that have just been added to the cluster, and whose first agent is starting. */
  readonly joiningNodes?: readonly string[];
  /** Why some agents may not be up to date. */
  readonly pendingRollout?: string | undefined;
  /** The most nodes that the chart's resource requests cover. Undefined if the user has set them. */
  readonly sizedForNodes?: number | undefined;
}

/** The question to assess. By default, it is whether all nodes and all objects are healthy. */
export interface HealthScope {
  /** Replaces the expected Nodes. The agents of other nodes are ignored. */
  readonly nodes?: readonly string[] | undefined;
  /** Also requires these manifests on every node. The problems of other objects become warnings. */
  readonly manifests?: {
    /** The `objectName` of each resource as written, and of each tier that a policy names. */
    readonly objects: ReadonlySet<string>;
    /** The `objectName` of each policy as agents know it. */
    readonly policies: ReadonlySet<string>;
  };
  /** Also requires up-to-date agents. The problems of single objects, which any tenant can cause, become warnings. */
  readonly isInstallation?: boolean;
  /** Makes the starting agent of a joining node a warning. A caller that waits leaves this unset, to wait for that node. */
  readonly toleratesJoining?: boolean;
}
