import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { formatCount } from "../data/format.ts";

interface Props<Item> {
  readonly items: readonly Item[];
  /** The number of items to show at first, and to add with each click. */
  readonly size: number;
  readonly children: (visible: readonly Item[]) => ComponentChildren;
}

/** Renders the start of a long list, and a button that shows more. Rendering thousands of rows is slow. */
export function Paged<Item>({ items, size, children }: Props<Item>): JSX.Element {
  const [count, setCount] = useState(size);
  return (
    <>
      {children(items.slice(0, count))}
      {items.length > count && (
        <p>
          <button type="button" onClick={() => setCount(count + size)}>
            Show more ({formatCount(items.length - count)} remaining)
          </button>
        </p>
      )}
    </>
  );
}

interface ListProps<Item> extends Omit<Props<Item>, "children"> {
  readonly listClass?: string;
  /** Renders one `li`. */
  readonly children: (item: Item, index: number) => JSX.Element;
}

/** A {@link Paged} unordered list. */
export function PagedList<Item>({ listClass, children, ...paging }: ListProps<Item>): JSX.Element {
  return <Paged {...paging}>{(visible) => <ul class={listClass}>{visible.map(children)}</ul>}</Paged>;
}
