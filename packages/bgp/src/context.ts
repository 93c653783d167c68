import type { Clock } from "@bulrush/base";
import type { KubeTransport } from "@bulrush/kube";
import type { Logger } from "@bulrush/service";

/** The dependencies that all components share. */
export interface Context {
  readonly node: string;
  readonly clock: Clock;
  readonly random: () => number;
  readonly logger: Logger;
  /** Aborts when the process stops. */
  readonly signal: AbortSignal;
  /** Opens the transport on first use. Rejects if no API server is configured. */
  readonly kube: () => Promise<KubeTransport>;
}
