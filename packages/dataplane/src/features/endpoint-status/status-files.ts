import { getOrInsert, messageOf } from "@bulrush/base";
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
/** The backoff between attempts to write the status files stops growing at `maxMs`. */
const RETRY = { initialMs: 50, maxMs: 5000 } as const;

/** Every apply needs the name of every endpoint's file. */
const fileNames = new WeakMap<WorkloadEndpointID, string>();

/** Returns the name of an endpoint's status file, such as "k8s default%2Fpod1 eth0". */
function statusFileName(id: WorkloadEndpointID): string {
  return getOrInsert(fileNames, id, () => [id.orchestrator, id.workload, id.endpoint].map(escapeSegment).join(" "));
}

/**
 * Maintains a status file for each workload endpoint whose policy, routes and sysctls are programmed. The CNI plugin
 * waits for this file before it lets the pod start. No file is written or deleted before the dataplane is in sync.
 *
 * Invariant: `#written` holds the last known content of the directory, by file name.
 */
export class StatusFiles {
  readonly #directory: string;
  readonly #written = new Map<string, { readonly endpoint: unknown; readonly text: string }>();
  #lastErrors = new Set<string>();
  #nextResyncMs = 0;
  #retryMs: number = RETRY.initialMs;

  /** @param prefix The parent of the `endpoint-status` directory. */
  constructor(prefix: string) {
    this.#directory = statusDirectory(prefix);
  }

  /**
   * Writes status files for the endpoints in `up` and removes all other files. Call only once the dataplane is in sync.
   * A failure on one file does not affect the others. Never throws.
   */
  apply(context: ApplyContext, up: Iterable<LocalWorkload>): void {
    const { files } = context.kernel;
    const { nowMs } = context;
    const desired = new Map<string, LocalWorkload>();
    for (const workload of up) desired.set(statusFileName(workload.id), workload);
    const errors = new Set<string>();
    const attempt = (step: () => void): void => {
      try {
        step();
      } catch (error) {
        errors.add(messageOf(error));
      }
    };
    if (nowMs >= this.#nextResyncMs) attempt(() => this.#resync(files, desired, attempt));
    for (const name of this.#written.keys())
      if (!desired.has(name))
        attempt(() => {
          files.remove(this.#pathOf(name));
          this.#written.delete(name);
        });
    for (const [name, { endpoint }] of desired) {
      const written = this.#written.get(name);
      if (written?.endpoint === endpoint) continue;
      attempt(() => {
        const text = statusText(endpoint);
        if (written?.text !== text) files.write(this.#pathOf(name), text);
        this.#written.set(name, { endpoint, text });
      });
    }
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

  /** Reads the directory, removes stale status files, and records which files are already correct. */
  #resync(files: HostFiles, desired: ReadonlyMap<string, LocalWorkload>, attempt: (step: () => void) => void): void {
    this.#written.clear();
    for (const name of files.list(this.#directory))
      attempt(() => {
        const workload = desired.get(name);
        if (workload === undefined) {
          files.remove(this.#pathOf(name));
          return;
        }
        const text = files.read(this.#pathOf(name));
        if (text === statusText(workload.endpoint)) this.#written.set(name, { endpoint: workload.endpoint, text });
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
