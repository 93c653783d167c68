import type { RecordedFlow } from "@bulrush/proto/flows";
import type { JSX } from "preact";
import { formatPolicyKinds, formatRate, formatTime } from "../data/format.ts";

const PRESENT_VERDICTS = {
  deny: "Today's policy still denies it.",
  allow: "Today's policy allows it.",
  unknown: "Today's verdict is unknown.",
} as const;

/** Renders when a denial began, its rate, its present verdict and what changed before it, if the manager knows. */
export function DenialHistory({ flow }: { readonly flow: RecordedFlow }): JSX.Element | null {
  if (flow.denial === undefined) return null;
  const { state, startMs, lastMs, perMinute, policyVerdict, allowedMs, changes } = flow.denial;
  const isStaged = flow.decision.verdict === "allow";
  const start = <time dateTime={new Date(startMs).toISOString()}>{formatTime(startMs)}</time>;
  return (
    <div class="history">
      <div>
        {state === "ongoing" ? (
          <strong>Since {start}</strong>
        ) : (
          <>
            From {start} to {formatTime(lastMs)}
          </>
        )}
        {perMinute !== undefined && `, ${formatRate(perMinute, isStaged ? "connection" : "packet")}`}
      </div>
      <div>
        {!isStaged && PRESENT_VERDICTS[policyVerdict]}
        {allowedMs !== undefined && ` Last allowed at ${formatTime(allowedMs)}.`}
      </div>
      {changes.map(({ message, atMs }) => (
        <div key={message} class="change">
          {formatPolicyKinds(message)}
          {atMs !== undefined && <span class="brief"> ({formatTime(atMs)})</span>}
        </div>
      ))}
    </div>
  );
}
