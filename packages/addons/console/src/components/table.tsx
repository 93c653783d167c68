import type { JSX } from "preact";
import { Paged } from "./paged.tsx";

interface Props<Item> {
  readonly label: string;
  readonly columns: readonly string[];
  /** The titles of the columns that are aligned to the right. */
  readonly numeric?: readonly string[];
  /** The column by which `items` are in descending order, and the link that sorts by each sortable column. */
  readonly sort?: { readonly by: string; readonly links: ReadonlyMap<string, string> };
  readonly items: readonly Item[];
  /** The number of rows to show at a time. Defaults to 50. */
  readonly pageSize?: number;
  /** Renders a `tr` element with a key. */
  readonly children: (item: Item, index: number) => JSX.Element;
}

/**
 * Renders a paged table. On a narrow screen, each row wraps and the header is hidden. A table with numeric columns
 * scrolls instead, because numbers need their titles.
 */
export function Table<Item>({
  label,
  columns,
  numeric,
  sort,
  items,
  pageSize = 50,
  children,
}: Props<Item>): JSX.Element {
  return (
    <Paged items={items} size={pageSize}>
      {(visible) => (
        <div class="scroll" role="region" tabIndex={0} aria-label={label}>
          <table class={numeric ? undefined : "wrapping"}>
            <thead>
              <tr>
                {columns.map((title) => (
                  <th
                    key={title}
                    class={numeric?.includes(title) ? "number" : undefined}
                    aria-sort={title === sort?.by ? "descending" : undefined}
                  >
                    {sort?.links.has(title) ? <a href={sort.links.get(title) ?? ""}>{title}</a> : title}
                  </th>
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
