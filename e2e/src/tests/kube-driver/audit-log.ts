import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tempDirectory } from "@bulrush/testkit";

/** An API request and its outcome, summarized from an audit.k8s.io/v1 `Event`. */
export interface AuditedRequest {
  readonly verb: string;
  readonly group: string;
  readonly resource: string;
  /** HTTP status code of the response. */
  readonly status: number;
}

interface AuditEvent {
  readonly stage: string;
  readonly verb: string;
  readonly user: { readonly username: string };
  readonly requestURI: string;
  readonly objectRef?: { readonly resource?: string; readonly apiGroup?: string };
  readonly responseStatus?: { readonly code?: number };
}

/** Reads a kube-apiserver audit log. Pass `args` to the API server to enable the log. */
export class AuditLog {
  readonly args: readonly string[];
  readonly #file: string;
  readonly #directory: string;

  constructor() {
    this.#directory = tempDirectory();
    this.#file = join(this.#directory, "audit.log");
    const policy = join(this.#directory, "policy.json");
    // Keep the ResponseStarted stage, so that watches that are still open appear in the log.
    const rules = [{ level: "Metadata", omitStages: ["RequestReceived"] }];
    writeFileSync(policy, JSON.stringify({ apiVersion: "audit.k8s.io/v1", kind: "Policy", rules }));
    this.args = [`--audit-policy-file=${policy}`, `--audit-log-path=${this.#file}`, "--audit-log-mode=blocking"];
  }

  /** Returns the distinct requests of a ServiceAccount. For non-resource requests, `resource` is the URL path. */
  requestsOf(namespace: string, serviceAccount: string): readonly AuditedRequest[] {
    const found = new Map<string, AuditedRequest>();
    for (const { verb, requestURI, objectRef, responseStatus } of this.#eventsOf(namespace, serviceAccount)) {
      const { resource = requestURI.replace(/\?.*/, ""), apiGroup: group = "" } = objectRef ?? {};
      const request = { verb, group, resource, status: responseStatus?.code ?? 0 };
      found.set(JSON.stringify(request), request);
    }
    return [...found.values()];
  }

  /** Counts a ServiceAccount's successful list requests and its open watches, by "group/resource". */
  readsOf(namespace: string, serviceAccount: string): ReadonlyMap<string, { lists: number; openWatches: number }> {
    const reads = new Map<string, { lists: number; openWatches: number }>();
    for (const { stage, verb, requestURI, objectRef, responseStatus } of this.#eventsOf(namespace, serviceAccount)) {
      // A list of one item only checks that the server responds.
      if (!["list", "watch"].includes(verb) || responseStatus?.code !== 200 || /limit=1\b/.test(requestURI)) continue;
      // A scrape of the fleet's gauges looks up the replicas behind Typha's own Service.
      if (verb === "list" && /labelSelector=[^&]*calico-typha/.test(requestURI)) continue;
      const name = `${objectRef?.apiGroup ?? ""}/${objectRef?.resource}`;
      const counts = reads.get(name) ?? { lists: 0, openWatches: 0 };
      reads.set(name, counts);
      if (verb === "list") counts.lists++;
      else counts.openWatches += stage === "ResponseStarted" ? 1 : -1;
    }
    return reads;
  }

  #eventsOf(namespace: string, serviceAccount: string): readonly AuditEvent[] {
    if (!existsSync(this.#file)) return [];
    const lines = readFileSync(this.#file, "utf8").split("\n").slice(0, -1);
    const events = lines.map((line) => JSON.parse(line) as AuditEvent);
    return events.filter(({ user }) => user.username === `system:serviceaccount:${namespace}:${serviceAccount}`);
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
