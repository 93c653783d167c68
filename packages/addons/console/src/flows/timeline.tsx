import { maxOf, minOf } from "@bulrush/base";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { formatMinute, formatRate } from "../data/format.ts";
import { changedHash } from "../data/use-route.ts";
import type { BucketRates } from "./rates.ts";
import { NO_SELECTION, type Period } from "./use-flows.ts";

/** The rows have different units, so each has its own scale. */
const ROWS = [
  { name: "allowed", noun: "connection" },
  { name: "denied", noun: "packet" },
] as const;
const MAX_TICKS = 7;
const HELP = "Click or drag to select a period. Arrow keys move it, Shift extends it, and Escape clears it.";

interface Props {
  readonly buckets: readonly BucketRates[];
  readonly selection: Period | undefined;
}

/** The indexes of the buckets at the two ends of a period, in any order. */
type Span = readonly [number, number];

/**
 * Draws the rates of allowed and denied traffic, and sets the URL parameters `from` and `to`. All buckets are equally
 * wide, so that five recent minutes can be selected beside 30 days.
 */
export function Timeline({ buckets, selection }: Props): JSX.Element {
  const [dragged, setDragged] = useState<Span>();
  const isSelected = ({ fromMs, toMs }: BucketRates): boolean =>
    selection !== undefined && fromMs < selection.untilMs && toMs > selection.sinceMs;
  const first = dragged ? minOf(dragged) : buckets.findIndex(isSelected);
  const last = dragged ? maxOf(dragged) : buckets.findLastIndex(isSelected);
  const tickStep = Math.ceil(buckets.length / MAX_TICKS);
  const rows = ROWS.map((row) => ({ ...row, peak: maxOf(buckets.map((bucket) => bucket[row.name])) }));

  const clamp = (index: number): number => Math.max(0, Math.min(buckets.length - 1, index));
  const select = (span: Span): void => {
    const from = buckets[clamp(minOf(span))];
    const to = buckets[clamp(maxOf(span))];
    if (from === undefined || to === undefined) return;
    location.replace(changedHash({ from: new Date(from.fromMs).toISOString(), to: new Date(to.toMs).toISOString() }));
  };
  const indexAt = ({ currentTarget, clientX }: PointerEvent): number => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    const share = (clientX - left) / width;
    return clamp(Math.floor(share * buckets.length));
  };
  const onPointerDown = (event: PointerEvent): void => {
    if (event.button !== 0) return;
    (event.currentTarget as Element).setPointerCapture(event.pointerId);
    setDragged([indexAt(event), indexAt(event)]);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    if (event.key === "Escape") location.replace(changedHash(NO_SELECTION));
    const end = buckets.length - 1;
    const hasSelection = first >= 0;
    const targets: Record<string, number> = {
      ArrowLeft: hasSelection ? first - 1 : end,
      ArrowRight: hasSelection ? last + 1 : end,
      Home: 0,
      End: end,
    };
    const target = targets[event.key];
    if (target === undefined) return;
    event.preventDefault();
    select(event.shiftKey && hasSelection ? [Math.min(first, target), Math.max(last, target)] : [target, target]);
  };

  return (
    <div class="timeline small">
      <div>
        {rows.map(({ name, noun, peak }) => (
          <div key={name} class="scale">
            <span class={name}>{name}</span>{" "}
            <span class="dim">{peak > 0 ? `(top bar: ${formatRate(peak, noun)})` : "(none)"}</span>
          </div>
        ))}
        <div class="dim">Drag to select a period</div>
      </div>
      <div
        class="buckets"
        role="listbox"
        aria-label="Timeline"
        aria-description={HELP}
        aria-orientation="horizontal"
        aria-multiselectable="true"
        aria-activedescendant={first >= 0 ? `bucket-${first}` : undefined}
        tabIndex={0}
        onKeyDown={onKeyDown}
        onPointerDown={onPointerDown}
        onPointerMove={(event) => dragged && setDragged([dragged[0], indexAt(event)])}
        onPointerUp={(event) => dragged && select([dragged[0], indexAt(event)])}
        onLostPointerCapture={() => setDragged(undefined)}
      >
        {buckets.map((bucket, index) => (
          <div
            key={bucket.fromMs}
            id={`bucket-${index}`}
            class={bucket.isComplete ? undefined : "counting"}
            role="option"
            aria-selected={first <= index && index <= last}
            title={bucketText(bucket)}
          >
            {rows.map(({ name, peak }) => (
              <div key={name} class={`rate ${name}`}>
                {bucket[name] > 0 && <div style={{ height: `${(100 * bucket[name]) / peak}%` }} />}
              </div>
            ))}
            {index % tickStep === 0 && index + tickStep <= buckets.length && (
              <time class="dim" aria-hidden="true">
                {formatMinute(bucket.fromMs)}
              </time>
            )}
          </div>
        ))}
      </div>
    </div>
  );
}

function bucketText(bucket: BucketRates): string {
  const rates = ROWS.map(({ name, noun }) => `${formatRate(bucket[name], noun)} ${name}`);
  const note = bucket.isComplete ? "" : " (still counting)";
  return `${formatMinute(bucket.fromMs)} to ${formatMinute(bucket.toMs)}: ${rates.join(", ")}${note}`;
}
