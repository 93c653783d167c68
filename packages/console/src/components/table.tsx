import type { JSX } from "preact";
import { Paged } from "./paged.tsx";

interface Props<Item> {
  readonly label: string;
  readonly columns: readonly string[];
  readonly items: readonly Item[];
  /** Renders a `tr` element with a key. */
  readonly children: (item: Item) => JSX.Element;
}

/** Renders a paged table. On a narrow screen, each row wraps and the header is hidden. */
export function Table<Item>({ label, columns, items, children }: Props<Item>): JSX.Element {
  return (
    <Paged items={items} size={50}>
      {(visible) => (
        <div class="scroll" tabIndex={0} role="region" aria-label={label}>
          <table class="wrapping">
            <thead>
              <tr>
                {columns.map((title) => (
                  <th key={title}>{title}</th>
                ))}
              </tr>
            </thead>
            <tbody>{visible.map(children)}</tbody>
          </table>
        </div>
      )}
    </Paged>
  );
}
