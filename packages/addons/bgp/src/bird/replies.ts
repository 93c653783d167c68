/** Parsers for the replies of BIRD 2, without their codes. Times stay in BIRD's format. */

export interface BirdSession {
  /** The name of the protocol in the configuration. */
  readonly name: string;
  readonly address: string;
  /** A state of RFC 4271, or BIRD's `Passive`, `Close` or `Down`. */
  readonly state: string;
  readonly since: string;
  /** The last error of a session that is down, or "". */
  readonly error: string;
  /** Numbers of routes. */
  readonly imported: number;
  readonly refused: number;
  readonly exported: number;
}

export interface BirdState {
  readonly daemon: Readonly<Record<"version" | "routerID" | "lastBootTime" | "lastReconfigurationTime", string>>;
  /** True after a graceful restart, while BIRD waits for its peers' routes and advertises none. */
  readonly isRecovering: boolean;
  readonly sessions: readonly BirdSession[];
  /** The type of each protocol by name, such as `Static` or `BGP`. */
  readonly protocols: ReadonlyMap<string, string>;
}

export interface BirdRoute {
  readonly destination: string;
  /** The name of the protocol that the route came from. */
  readonly protocol: string;
  readonly isBest: boolean;
  readonly gateway?: string | undefined;
  readonly device?: string | undefined;
}

export function isEstablished({ state }: BirdSession): boolean {
  return state === "Established";
}

/** Compares boot times. BIRD derives them from two clocks, so they can vary by a second. */
export function isSameProcess({ daemon }: BirdState, earlier: BirdState | undefined): boolean {
  return Math.abs(Date.parse(daemon.lastBootTime) - Date.parse(earlier?.daemon.lastBootTime ?? "")) <= 1000;
}

/** Parses the replies to `show status` and `show protocols all`. */
export function parseState(statusLines: readonly string[], protocolLines: readonly string[]): BirdState {
  const status = statusLines.join("\n");
  const protocols = new Map<string, string>();
  const sessions: BirdSession[] = [];
  for (const block of protocolLines.join("\n").split(/\n(?=\S)/)) {
    const [, name = "", type = "", since = ""] = /^(\S+) +(\S+) +\S+ +\S+ +([\d:. -]*)/.exec(block) ?? [];
    protocols.set(name, type);
    if (type !== "BGP") continue;
    const state = field(block, /^ +BGP state: +(\w+)/m);
    sessions.push({
      name,
      state,
      address: field(block, /^ +Neighbor address: +([^\s%]+)/m),
      since: since.trim(),
      error: state === "Established" ? "" : field(block, /^ +Last error: +(.*)/m),
      imported: total(block, /^ +Routes: +(\d+) imported/gm),
      refused: total(block, /^ +Routes:.* (\d+) filtered/gm),
      exported: total(block, /^ +Routes:.* (\d+) exported/gm),
    });
  }
  const daemon = {
    version: field(status, /^BIRD (\S+)/m),
    routerID: field(status, /^Router ID is (.*)/m),
    lastBootTime: field(status, /^Last reboot on (.*)/m),
    lastReconfigurationTime: field(status, /^Last reconfiguration on (.*)/m),
  };
  return { daemon, isRecovering: status.includes("restart recovery in progress"), sessions, protocols };
}

/** Parses the reply to `show route`, in which a route omits its destination if the previous route has the same. */
export function parseRoutes(lines: readonly string[]): BirdRoute[] {
  const routes: BirdRoute[] = [];
  let route: BirdRoute | undefined;
  for (const line of lines) {
    const [, destination, type, protocol, star] = /^(\S+)? +(\w+) \[(\S+) [^\]]*\]( \*)?/.exec(line) ?? [];
    const [, gateway, device] = /^\s+(?:via (\S+) on|dev) (\S+)/.exec(line) ?? [];
    if (protocol !== undefined) {
      route = { destination: destination ?? route?.destination ?? "", protocol, isBest: star !== undefined };
      if (type !== "unicast") routes.push({ ...route, device: type });
    } else if (route !== undefined && device !== undefined) routes.push({ ...route, gateway, device });
  }
  return routes;
}

function field(text: string, pattern: RegExp): string {
  return pattern.exec(text)?.[1] ?? "";
}

function total(text: string, pattern: RegExp): number {
  return text.matchAll(pattern).reduce((sum, [, count]) => sum + Number(count), 0);
}
