import type { ComponentChildren, JSX } from "preact";
import { Paged } from "./paged.tsx";

interface FrameProps {
  readonly label: string;
  readonly columns: readonly string[];
  /** The titles of the columns that are aligned to the right. */
  readonly numeric?: readonly string[];
  readonly tableClass?: string;
  readonly children: ComponentChildren;
}

/** Renders rows under a header. On a narrow screen, the table scrolls. */
export function TableFrame({ label, columns, numeric, tableClass, children }: FrameProps): JSX.Element {
  return (
    <div class="scroll" role="region" tabIndex={0} aria-label={label}>
      <table class={tableClass}>
        <thead>
          <tr>
            {columns.map((title) => (
              <th key={title} class={numeric?.includes(title) ? "number" : undefined}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

interface Props<Item> extends Pick<FrameProps, "label" | "columns"> {
  readonly items: readonly Item[];
  /** Renders a `tr` element with a key. */
  readonly children: (item: Item) => JSX.Element;
}

/** Renders a paged table. On a narrow screen, each row wraps and the header is hidden. */
export function Table<Item>({ label, columns, items, children }: Props<Item>): JSX.Element {
  return (
    <Paged items={items} size={50}>
      {(visible) => (
        <TableFrame label={label} columns={columns} tableClass="wrapping">
          {visible.map(children)}
        </TableFrame>
      )}
    </Paged>
  );
}
