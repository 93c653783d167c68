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
    if (!existsSync(this.#file)) return [];
    const username = `system:serviceaccount:${namespace}:${serviceAccount}`;
    const found = new Map<string, AuditedRequest>();
    for (const line of readFileSync(this.#file, "utf8").split("\n")) {
      if (line === "") continue;
      const { verb, user, requestURI, objectRef, responseStatus } = JSON.parse(line) as AuditEvent;
      if (user.username !== username) continue;
      const { resource = requestURI.replace(/\?.*/, ""), apiGroup: group = "" } = objectRef ?? {};
      const request = { verb, group, resource, status: responseStatus?.code ?? 0 };
      found.set(JSON.stringify(request), request);
    }
    return [...found.values()];
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
