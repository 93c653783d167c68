import * as v from "valibot";
import { doc, type Infer } from "../schema.ts";
import { ascii, list, uint } from "./schema.ts";

/** The lengths of a report's lists, and of its texts in ASCII characters. */
const BGP_REPORT_LIMITS = { sessions: 32, sessionField: 128, problems: 10, problem: 800 } as const;

const sessionField = ascii(BGP_REPORT_LIMITS.sessionField);
const session = v.object({
  /** The peer's IP address. */
  address: sessionField,
  /** The origin of the session, such as `mesh` or `BGPPeer rack-1`. */
  source: sessionField,
  /** The state of RFC 4271, such as `Established` or `Active`, or another word if BIRD has none. */
  state: sessionField,
  /** The last error of a session that is down, or "". */
  error: sessionField,
});
/** One BGP session of a node. */
type ReportedSession = Infer<typeof session>;

export const bgp = v.object({
  sessions: doc(list(session, BGP_REPORT_LIMITS.sessions), "Those that are not established come first."),
  /** Sentences that name the object at fault but not this node, so that equal problems of many nodes can be combined. */
  problems: list(ascii(BGP_REPORT_LIMITS.problem), BGP_REPORT_LIMITS.problems),
  sessionCount: uint(1_000_000),
  establishedCount: uint(1_000_000),
  problemCount: uint(1_000_000),
});
/** A {@link BgpState} that fits in a client frame. The counts include what the lists omit. */
export type BgpReport = Infer<typeof bgp>;

/** The sessions and problems that `bulrush-bgp` reports for its node. */
type BgpState = Pick<BgpReport, "sessions" | "problems">;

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
