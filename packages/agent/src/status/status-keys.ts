import { formatKey } from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";

/** Builds the etcd keys of a host's agent and endpoint status reports: `/calico/felix/v2/REGION/host/HOST/...`. */
export class StatusKeys {
  readonly #hostname: string;
  /** The prefix of all status keys of this host, ending in `/`. */
  readonly host: string;

  /** @param region The OpenstackRegion setting, or "" if it is unset. */
  constructor(hostname: string, region: string) {
    this.#hostname = hostname;
    this.host = `/calico/felix/v2/${region === "" ? "no-region" : `region-${region}`}/host/${hostname}/`;
  }

  /** Key of the agent status report that expires after its TTL. */
  get status(): string {
    return `${this.host}status`;
  }

  /** Key of the agent's last status report, which never expires. */
  get lastStatus(): string {
    return `${this.host}last_reported_status`;
  }

  workload({ endpoint, orchestrator, workload }: WorkloadEndpointID): string {
    // Reuse formatKey, so that the status key is escaped in the same way as the endpoint's key.
    const hostname = this.#hostname;
    const path = formatKey({ type: "WorkloadEndpoint", hostname, orchestrator, workload, endpoint });
    return this.host + path.slice(path.indexOf("/workload/") + 1);
  }

  hostEndpoint(endpoint: string): string {
    const path = formatKey({ type: "HostEndpoint", hostname: this.#hostname, endpoint });
    return this.host + path.slice(path.lastIndexOf("/endpoint/") + 1);
  }

  /** Returns whether `key` is the status key of an endpoint on this host. */
  isEndpoint(key: string): boolean {
    return key.startsWith(`${this.host}workload/`) || key.startsWith(`${this.host}endpoint/`);
  }
}
