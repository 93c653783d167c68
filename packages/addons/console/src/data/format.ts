/** Formats milliseconds in the largest suitable unit, such as `950 ms`, `1.2 s`, `5 min`, `3 h` or `2 d`. Null is a dash. */
export function formatDuration(ms: number | null): string {
  if (ms === null) return "–";
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.floor(ms / 3_600_000)} h`;
  return `${Math.floor(ms / 86_400_000)} d`;
}

/** Formats milliseconds for a chart's axis, on which whole minutes would give several ticks one label. */
export function formatLatency(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${formatCount(ms / 1000)} s`;
}

/** Formats a number with thousands separators and at most one decimal place, such as `12,345`. */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US", { maximumFractionDigits: 1 });
}

/** Formats a size in the largest suitable binary unit, such as `512 B` or `1.5 MiB`. */
export function formatBytes(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.max(
    0,
    units.findLastIndex((_, i) => bytes >= 1024 ** i),
  );
  return `${formatCount(bytes / 1024 ** power)} ${units[power]}`;
}

/** Formats a count with a noun whose plural ends in "s", such as `1 stream` or `12,345 streams`. */
export function formatQuantity(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats Unix milliseconds as a local time, with the date unless it is today. */
export function formatTime(ms: number): string {
  const date = new Date(ms);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

/** Like {@link formatTime}, without the seconds and the year. */
export function formatMinute(ms: number): string {
  const date = new Date(ms);
  const isToday = date.toDateString() === new Date().toDateString();
  const day = isToday ? {} : ({ month: "short", day: "numeric" } as const);
  return date.toLocaleString(undefined, { ...day, hour: "numeric", minute: "2-digit" });
}

/** Formats a rate in a unit in which it does not round to zero, such as `40 packets/min` or `3 packets/day`. */
export function formatRate(perMinute: number, noun: string): string {
  if (perMinute >= 10) return `${formatQuantity(Math.round(perMinute), noun)}/min`;
  if (perMinute >= 1 || perMinute === 0) return `${formatQuantity(perMinute, noun)}/min`;
  const perHour = 60 * perMinute;
  return perHour >= 1 ? `${formatQuantity(perHour, noun)}/h` : `${formatQuantity(24 * perHour, noun)}/day`;
}

/** Marks each Calico `NetworkPolicy/shop/db` in a text. Only a slash tells it from Kubernetes' `NetworkPolicy shop/db`. */
export function formatPolicyKinds(text: string): string {
  return text.replace(/\b(?:Staged)?NetworkPolicy\//g, "Calico $&");
}
