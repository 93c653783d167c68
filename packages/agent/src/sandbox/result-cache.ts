import { type FSWatcher, lstatSync, readFileSync, statSync, watch } from "node:fs";
import { join } from "node:path";
import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import { listDirectory } from "@bulrush/base/files";
import type { Link, Route, RouteConnection } from "@bulrush/netlink";
import type { Sandbox } from "@bulrush/proto";
import type { Logger } from "@bulrush/runtime";
import { type CniResult, parseCniResult } from "./cni-result.ts";

/** Interval between reads of the directory: for interfaces that vanish, and instead of inotify while that fails. */
const INTERVAL_MS = { watched: 10_000, polled: 1000 } as const;
const RETRY_MS = 50;
/** For more results than this, one listing of the links is cheaper than a request for each. */
const MAX_SINGLE_LOOKUPS = 20;
/** A file has the CNI configuration and the pod's annotations, which Kubernetes limits to 256 KiB. */
const MAX_FILE_BYTES = 4 * 1024 * 1024;
/** RTPROT_KERNEL. The kernel adds such a route for the host's own address on a veth. */
const KERNEL_PROTOCOL = 2;

/** A CNI result of this boot whose veth exists. */
export interface LiveResult extends CniResult, Pick<Sandbox, "otherVeths"> {
  /** The name of the host's end of the pod's veth. */
  readonly veth: string;
  /** When the runtime wrote the result, in milliseconds since the epoch. */
  readonly writtenAtMs: number;
}

type StoredResult = Omit<LiveResult, "veth" | "otherVeths">;

export interface ResultCacheOptions {
  /** The caches of all runtimes. Any of them may be missing. */
  readonly directories: readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the time of the host's boot, in milliseconds since the epoch. */
  readonly bootTimeMs: () => number;
  /** Returns a connection to the kernel. Called only while there are results. */
  readonly kernel: () => Pick<RouteConnection, "link" | "links" | "routes">;
  /** Receives the live results after each read. No two have the same veth, address, or pod and UID. */
  readonly onResults: (results: readonly LiveResult[]) => void;
}

/**
 * Follows the container runtime's CNI result cache, which it only reads. The cache is not a promised API: its files
 * survive a reboot or a failed teardown, and are not written atomically. A file therefore counts only if it is complete,
 * was written in this boot, and names an interface that exists and that no newer file names.
 */
export class ResultCache {
  readonly #options: ResultCacheOptions;
  /** The files that have been read completely, by path. The value is `undefined` for a file that identifies no pod. */
  readonly #files = new Map<string, StoredResult | undefined>();
  /**
   * The results that the last read found live. A change of another file does not ask the kernel about them again,
   * because listing the links costs more with every pod. Each tick does.
   */
  #live = new Map<StoredResult, LiveResult>();
  #watchers: readonly FSWatcher[] = [];
  #cancelTick: CancelTimer | undefined;
  #cancelRead: CancelTimer | undefined;
  #failure = "";

  constructor(options: ResultCacheOptions) {
    this.#options = options;
  }

  /** Reads the directories before it returns, and from then on whenever they change. Never throws. */
  start(): void {
    const { clock, directories } = this.#options;
    // Watch again on every tick, because a directory may have been replaced.
    const previous = this.#watchers;
    this.#watchers = directories.flatMap((directory) => this.#watch(directory) ?? []);
    this.#live.clear();
    this.#read();
    // Let the previous watchers deliver their pending events.
    setImmediate(() => {
      for (const watcher of previous) watcher.close();
    });
    const intervalMs = INTERVAL_MS[this.#watchers.length > 0 ? "watched" : "polled"];
    this.#cancelTick = clock.after(intervalMs, () => this.start());
  }

  stop(): void {
    for (const watcher of this.#watchers) watcher.close();
    this.#cancelTick?.();
    this.#cancelRead?.();
  }

  #watch(directory: string): FSWatcher | undefined {
    const onChange = (_event: string, name: string | null): void => {
      if (name !== null) this.#files.delete(join(directory, name));
      this.#readAfter(0);
    };
    try {
      return isMissing(directory) ? undefined : watch(directory, { persistent: false }, onChange).on("error", () => {});
    } catch {
      return undefined;
    }
  }

  #readAfter(delayMs: number): void {
    this.#cancelRead ??= this.#options.clock.after(delayMs, () => {
      this.#cancelRead = undefined;
      this.#read();
    });
  }

  #read(): void {
    const { directories, logger, onResults } = this.#options;
    let results: LiveResult[];
    try {
      const paths = new Set(directories.flatMap(listPaths));
      for (const path of this.#files.keys()) if (!paths.has(path)) this.#files.delete(path);
      for (const path of paths) if (!this.#files.has(path)) this.#readFile(path);
      results = this.#liveResults();
      this.#failure = "";
    } catch (error) {
      // Keep the previous results: a failed read is not an empty one.
      if (messageOf(error) !== this.#failure)
        logger.warn("Failed to read the CNI result cache", { directories, error });
      // A burst of new pods can interrupt the listing of links, and their packets are waiting.
      this.#readAfter(this.#failure === "" ? RETRY_MS : INTERVAL_MS.polled);
      this.#failure = messageOf(error);
      return;
    }
    onResults(results);
  }

  #readFile(path: string): void {
    const { bootTimeMs } = this.#options;
    let text: string;
    let writtenAtMs: number;
    try {
      const stat = lstatSync(path);
      writtenAtMs = stat.mtimeMs;
      if (!stat.isFile() || stat.size > MAX_FILE_BYTES || writtenAtMs < bootTimeMs()) {
        this.#files.set(path, undefined);
        return;
      }
      text = readFileSync(path, "utf8");
    } catch {
      // The runtime may have removed the file. Otherwise the pod is reported as not identified by the runtime.
      return;
    }
    const result = parseCniResult(text);
    // The runtime may still be writing a file that does not end its JSON object.
    if (result !== undefined || text.trimEnd().endsWith("}"))
      this.#files.set(path, result && { ...result, writtenAtMs });
  }

  #liveResults(): LiveResult[] {
    const stored = [...this.#files.values()].flatMap((result) => result ?? []);
    if (stored.length === 0) return [];
    const unresolved = stored.filter((result) => !this.#live.has(result));
    const host = viewHost(this.#options.kernel(), unresolved.length);
    const live = new Map<StoredResult, LiveResult>();
    const taken = new Set<string>();
    for (const result of stored.sort((a, b) => b.writtenAtMs - a.writtenAtMs)) {
      const found = this.#live.get(result) ?? findVeths(result, host);
      if (found === undefined) continue;
      const { addresses, name, namespace, otherVeths, uid, veth } = found;
      const claims = [veth, ...(otherVeths?.names ?? []), `${namespace}/${name}/${uid}`, ...addresses];
      if (claims.some((claim) => taken.has(claim))) continue;
      for (const claim of claims) taken.add(claim);
      live.set(result, found);
    }
    this.#live = live;
    return [...live.values()];
  }
}

function listPaths(directory: string): string[] {
  return isMissing(directory) ? [] : listDirectory(directory).map((name) => join(directory, name));
}

/** A host without the directory polls for it, and an exception costs much more than this check. */
function isMissing(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) === undefined;
}

/** The kernel's state during one read. */
interface HostView {
  link(indexOrName: number | string): Link | undefined;
  /** See {@link hostRoutes}. */
  hostRoutes(): ReadonlyMap<string, number | undefined>;
}

/** Returns a view that asks the kernel as little as it can to resolve a number of results. */
function viewHost(kernel: ReturnType<ResultCacheOptions["kernel"]>, results: number): HostView {
  const listed = results > MAX_SINGLE_LOOKUPS ? kernel.links() : undefined;
  const links = new Map<number | string, Link>();
  for (const link of listed ?? []) links.set(link.index, link).set(link.name, link);
  let routes: ReturnType<typeof hostRoutes> | undefined;
  return {
    link: (key) => (listed ? links.get(key) : kernel.link(key)),
    hostRoutes: () => (routes ??= hostRoutes(kernel.routes())),
  };
}

/** Adds a result's veths to it. Returns `undefined` if the pod has none. */
function findVeths(result: StoredResult, host: HostView): LiveResult | undefined {
  const named = [...new Set(result.hostInterfaces)].map((name) =>
    isInterfaceName(name) ? host.link(name) : undefined,
  );
  let link = named.find(isPodVeth);
  // Some plugins name no interface. Their pods are found by route, unless a named interface is gone.
  if (link === undefined && !named.includes(undefined)) {
    const device = host.hostRoutes().get(result.addresses[0] ?? "");
    link = device === undefined ? undefined : host.link(device);
  }
  if (!isPodVeth(link) || (link.master !== undefined && result.mac === "")) return undefined;
  const others = named.filter(isPodVeth).filter((other) => other !== link);
  if (others.length === 0) return { ...result, veth: link.name };
  // The VPC CNI lists its second veth, but not the address on it.
  const addresses = [...host.hostRoutes()].flatMap(([address, device]) =>
    others.some(({ index }) => index === device) && !result.addresses.includes(address) ? address : [],
  );
  return { ...result, veth: link.name, otherVeths: { names: others.map(({ name }) => name), addresses } };
}

/** Returns the device of each address that has a route of its own without a gateway. */
function hostRoutes(routes: readonly Route[]): Map<string, number | undefined> {
  const devices = new Map<string, number | undefined>();
  for (const { destination, device, protocol, via } of routes) {
    const [address = "", length] = destination.split("/");
    const isSingle = length === (address.includes(":") ? "128" : "32");
    if (isSingle && via === undefined && protocol !== KERNEL_PROTOCOL) devices.set(address, device);
  }
  return devices;
}

/** The kernel answers a request for any other name with an error, which would fail the whole read. */
function isInterfaceName(name: string): boolean {
  return /^[!-~]{1,15}$/.test(name);
}

function isPodVeth(link: Link | undefined): link is Link {
  return link?.kind === "veth" && link.parentNamespaceId !== undefined;
}
