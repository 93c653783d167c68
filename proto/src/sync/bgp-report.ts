/** One BGP session of a node. */
export interface ReportedSession {
  /** The peer's IP address. */
  readonly address: string;
  /** The origin of the session, such as `mesh` or `BGPPeer rack-1`. */
  readonly source: string;
  /** The state of RFC 4271, such as `Established` or `Active`, or another word if BIRD has none. */
  readonly state: string;
  /** The last error of a session that is down, or "". */
  readonly error: string;
}

/** The sessions and problems that `bulrush-bgp` reports for its node. */
export interface BgpState {
  readonly sessions: readonly ReportedSession[];
  /** Sentences that name the object at fault but not this node, so that equal problems of many nodes can be combined. */
  readonly problems: readonly string[];
}

/** A {@link BgpState} that fits in a client frame. The counts include what the lists omit. */
export interface BgpReport extends BgpState {
  readonly sessionCount: number;
  readonly establishedCount: number;
  readonly problemCount: number;
}

/** The lengths of a report's lists, and of its texts in ASCII characters. */
export const BGP_REPORT_LIMITS = { sessions: 32, sessionField: 128, problems: 10, problem: 800 } as const;

/** The `info` in the hello of `bulrush-bgp`. */
export const BGP_INFO = "bulrush-bgp";

/** Truncates a state to {@link BGP_REPORT_LIMITS}. Sessions that are down come first, and the mesh last. */
export function bgpReport({ sessions, problems }: BgpState): BgpReport {
  const clean = (text: string, length: number = BGP_REPORT_LIMITS.sessionField): string =>
    text.slice(0, length).replace(/[^ -~]/g, "?");
  const isUp = ({ state }: ReportedSession): boolean => state === "Established";
  const rank = (session: ReportedSession): number => 2 * Number(isUp(session)) + Number(session.source === "mesh");
  return {
    sessions: sessions
      .toSorted((a, b) => rank(a) - rank(b))
      .slice(0, BGP_REPORT_LIMITS.sessions)
      .map(({ address, source, state, error }) => ({
        address: clean(address),
        source: clean(source),
        state: clean(state),
        error: clean(error),
      })),
    problems: problems.slice(0, BGP_REPORT_LIMITS.problems).map((text) => clean(text, BGP_REPORT_LIMITS.problem)),
    sessionCount: sessions.length,
    establishedCount: sessions.filter(isUp).length,
    problemCount: problems.length,
  };
}
