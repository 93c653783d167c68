import type { ComponentChildren, JSX } from "preact";

export interface Stat {
  readonly name: string;
  readonly value: ComponentChildren;
  /** A short caption shown below the value. */
  readonly note?: string;
  readonly tone?: "good" | "warn" | "bad";
}

/** Renders a row of labeled statistics. */
export function Stats({ items }: { readonly items: readonly Stat[] }): JSX.Element {
  return (
    <dl class="figures">
      {items.map(({ name, value, note, tone }) => (
        <div key={name} class={tone}>
          <dt>{name}</dt>
          <dd>{value}</dd>
          {note !== undefined && <dd class="dim note">{note}</dd>}
        </div>
      ))}
    </dl>
  );
}
