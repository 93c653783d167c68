import { messageOf, setOrDelete } from "@bulrush/base";
import type { WorkloadEndpointID } from "@bulrush/proto";
import type { ApplyContext } from "../../core/reconciler.ts";
import type { LocalWorkload } from "../../core/workload-endpoints.ts";
import type { HostFiles } from "../../kernel/host-files.ts";

/** Returns the directory of the endpoint status files for a value of EndpointStatusPathPrefix. */
export function statusDirectory(prefix: string): string {
  return `${prefix.replace(/\/+$/, "")}/endpoint-status`;
}

/** Interval between resyncs of the status file directory. */
const RESYNC_INTERVAL_MS = 10_000;
const RETRY = { initialMs: 50, maxMs: 5000 } as const;

/** Returns the name of an endpoint's status file, such as "k8s default%2Fpod1 eth0". */
function statusFileName(id: WorkloadEndpointID): string {
  return [id.orchestrator, id.workload, id.endpoint].map(escapeSegment).join(" ");
}

/**
 * Maintains a status file for each workload endpoint whose policy, routes and sysctls are programmed. The CNI plugin
 * waits for this file before it lets the pod start. No file is written or deleted before the dataplane is in sync.
 *
 * Invariant: `#written` holds the last known content of the directory, by file name. It matches `#desired`, except
 * for the names in `#dirty`.
 */
export class StatusFiles {
  readonly #directory: string;
  /** The text of each file that should exist, by file name. */
  readonly #desired = new Map<string, string>();
  readonly #written = new Map<string, string>();
  readonly #dirty = new Set<string>();
  #lastErrors = new Set<string>();
  #nextResyncMs = 0;
  #retryMs: number = RETRY.initialMs;

  /** @param prefix The parent of the `endpoint-status` directory. */
  constructor(prefix: string) {
    this.#directory = statusDirectory(prefix);
  }

  /** Makes the next apply write an endpoint's file, or remove it if `endpoint` is undefined. */
  set(id: WorkloadEndpointID, endpoint: LocalWorkload["endpoint"] | undefined): void {
    const name = statusFileName(id);
    setOrDelete(this.#desired, name, endpoint && statusText(endpoint));
    this.#dirty.add(name);
  }

  /**
   * Writes the files of the endpoints that are set, and removes all other files. Call only once the dataplane is in sync.
   * A failure on one file does not affect the others. Never throws.
   */
  apply(context: ApplyContext): void {
    const { files } = context.kernel;
    const { nowMs } = context;
    const errors = new Set<string>();
    const attempt = (step: () => void): void => {
      try {
        step();
      } catch (error) {
        errors.add(messageOf(error));
      }
    };
    if (nowMs >= this.#nextResyncMs) attempt(() => this.#resync(files, attempt));
    for (const name of this.#dirty) attempt(() => this.#update(files, name));

    // File errors do not fail the apply: a missing file delays only its own pod and has its own retry schedule.
    const newErrors = [...errors].filter((error) => !this.#lastErrors.has(error)).slice(0, 10);
    if (newErrors.length > 0)
      context.log("warn", "Failed to update endpoint status files", { directory: this.#directory, errors: newErrors });
    this.#lastErrors = errors;
    if (errors.size > 0) {
      // The directory's content is unknown after an error, so resync it on the next call.
      this.#nextResyncMs = nowMs;
      context.requeueAt(nowMs + this.#retryMs);
      this.#retryMs = Math.min(RETRY.maxMs, this.#retryMs * 2);
      return;
    }
    this.#retryMs = RETRY.initialMs;
    if (nowMs >= this.#nextResyncMs) this.#nextResyncMs = nowMs + RESYNC_INTERVAL_MS;
    context.requeueAt(this.#nextResyncMs);
  }

  #update(files: HostFiles, name: string): void {
    const text = this.#desired.get(name);
    if (text !== this.#written.get(name)) {
      if (text === undefined) files.remove(this.#pathOf(name));
      else files.write(this.#pathOf(name), text);
    }
    setOrDelete(this.#written, name, text);
    this.#dirty.delete(name);
  }

  /** Reads the directory, removes stale status files, and records which files are already correct. */
  #resync(files: HostFiles, attempt: (step: () => void) => void): void {
    this.#written.clear();
    for (const name of this.#desired.keys()) this.#dirty.add(name);
    for (const name of files.list(this.#directory))
      attempt(() => {
        if (this.#desired.has(name)) setOrDelete(this.#written, name, files.read(this.#pathOf(name)));
        else files.remove(this.#pathOf(name));
      });
  }

  #pathOf(name: string): string {
    return `${this.#directory}/${name}`;
  }
}

function statusText({ ipv4_nets, ipv6_nets, mac, name }: LocalWorkload["endpoint"]): string {
  return JSON.stringify({ ifaceName: name, mac, ipv4Nets: ipv4_nets, ipv6Nets: ipv6_nets });
}

/** Escapes a file name component as a URL path segment. Spaces, which separate the components, are escaped too. */
function escapeSegment(part: string): string {
  // encodeURIComponent() throws on lone surrogates, so replace them with U+FFFD first.
  return encodeURIComponent(part.toWellFormed())
    .replaceAll(/%(?:24|26|2B|3D|3A|40)/g, (code) => decodeURIComponent(code))
    .replaceAll(/[!*'()]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`);
}
