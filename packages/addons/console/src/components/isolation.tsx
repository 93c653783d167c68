import { formatList } from "@bulrush/base";
import { isolationSummary, mostOpenFirst } from "@bulrush/fleet";
import type { IsolationView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { formatCount, formatTime } from "../data/format.ts";
import { currentValue, usePolled } from "../data/use-polled.ts";
import { Pending } from "./pending.tsx";
import { Table } from "./table.tsx";

const COUNTS = ["Workloads", "Ingress isolated", "Egress isolated"];
/** Leaves the policies in sight. */
const PAGE_SIZE = 10;
/** Open workloads that are named without a click. */
const MAX_NAMES = 3;

/** Renders the isolated workloads of the namespaces whose names contain `search`, or nothing if there is none. */
export function Isolation({ search }: { readonly search: string }): JSX.Element | null {
  const polled = usePolled<IsolationView>("/api/v1/isolation");
  const value = currentValue(polled);
  const namespaces = mostOpenFirst(value?.namespaces.filter(({ namespace }) => namespace.includes(search)) ?? []);
  if (search !== "" && namespaces.length === 0) return null;
  return (
    <section>
      <h2>Isolated workloads {value && <span class="dim small">at {formatTime(value.atMs)}</span>}</h2>
      <Pending polled={polled} what="the isolated workloads" />
      {value && <p>{isolationSummary(namespaces)}.</p>}
      {namespaces.length > 0 && (
        <Table
          label="Isolated workloads"
          columns={["Namespace", ...COUNTS, "Open workloads"]}
          numeric={COUNTS}
          items={namespaces}
          pageSize={PAGE_SIZE}
        >
          {({ namespace, workloads, ingress, egress, open }) => (
            <tr key={namespace}>
              <td>{namespace || "-"}</td>
              <td class="number">{formatCount(workloads)}</td>
              <td class={ingress < workloads ? "number text-warn" : "number"}>{formatCount(ingress)}</td>
              <td class={egress < workloads ? "number text-warn" : "number"}>{formatCount(egress)}</td>
              <td class="small">
                <OpenWorkloads title="Ingress" names={open?.ingress ?? []} />
                <OpenWorkloads title="Egress" names={open?.egress ?? []} />
              </td>
            </tr>
          )}
        </Table>
      )}
      <p class="dim">
        A workload is isolated if policy denies by default for all of its pods. Staged policies do not count. Bulrush
        does not enforce this on a node that is paused, in shadow mode or without an agent.
      </p>
    </section>
  );
}

function OpenWorkloads({
  title,
  names,
}: {
  readonly title: string;
  readonly names: readonly string[];
}): JSX.Element | null {
  if (names.length === 0) return null;
  const summary = `${title}: ${formatList(names, MAX_NAMES)}`;
  if (names.length <= MAX_NAMES) return <div>{summary}</div>;
  return (
    <details>
      <summary>{summary}</summary>
      {names.slice(MAX_NAMES).join(", ")}
    </details>
  );
}
