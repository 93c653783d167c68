import type { CalicoGroupVersion } from "@bulrush/datastore";
import type { KubeTransport } from "@bulrush/kube";
import type { Runtime } from "@bulrush/runtime";

/** The dependencies that all components share. */
export interface Context extends Runtime {
  readonly node: string;
  /** Aborts when the process stops. */
  readonly signal: AbortSignal;
  /** Opens the transport on first use. Rejects if no API server is configured. */
  readonly kube: () => Promise<KubeTransport>;
  /** The value of CALICO_API_GROUP. */
  readonly apiGroup?: CalicoGroupVersion | undefined;
}
