import type { ScopeView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { Pending } from "../components/pending.tsx";
import { Table } from "../components/table.tsx";
import { fetchJson } from "../data/fetch-api.ts";
import { formatCount, formatQuantity, formatTime } from "../data/format.ts";
import { authHeaders } from "../data/token.ts";
import { currentValue, useRepeated } from "../data/use-polled.ts";
import { changedHash, useRoute } from "../data/use-route.ts";

/** Typha walks the node's scope for each request. */
const PAUSE_MS = [30_000, 60_000] as const;

/** Renders the size of a node's scope and, with the URL parameter `scope`, the rules and settings that widen it. */
export function Scope({ node, keys }: { readonly node: string; readonly keys: number }): JSX.Element {
  const isRequested = useRoute().query.has("scope");
  const url = `/api/v1/fleet/scope?node=${encodeURIComponent(node)}`;
  const polled = useRepeated(isRequested ? url : undefined, PAUSE_MS, (signal) =>
    fetchJson<ScopeView>(url, { headers: authHeaders(), signal }),
  );
  const causes = currentValue(polled)?.causes;
  return (
    <section>
      <h2>Scope ({formatQuantity(keys, "key")})</h2>
      <p>
        <a href={changedHash({ scope: isRequested ? "" : "1" })}>{isRequested ? "Hide" : "Show"} what makes it wide</a>
      </p>
      {isRequested && <Pending polled={polled} what="the scope" />}
      {causes !== undefined && causes.length > 0 && (
        <Table label="Scope" columns={["Object", "Reason", "Keys"]} numeric={["Keys"]} items={causes}>
          {(cause, i) => (
            <tr key={i}>
              <td>{cause.object}</td>
              <td>{cause.reason}</td>
              <td class="number">{formatCount(cause.keys)}</td>
            </tr>
          )}
        </Table>
      )}
      {causes !== undefined && (
        <p class="dim small">
          {causes.length === 0 ? "No rule or setting widens this scope." : "Causes can overlap."} As of{" "}
          {formatTime(polled.atMs ?? 0)}.
        </p>
      )}
    </section>
  );
}
