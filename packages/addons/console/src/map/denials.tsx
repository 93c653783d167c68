import { maxOf } from "@bulrush/base";
import { decidingFlow } from "@bulrush/proto/flows";
import type { JSX } from "preact";
import { PagedList } from "../components/paged.tsx";
import { formatPolicyKinds, formatTime } from "../data/format.ts";
import { changedHash } from "../data/use-route.ts";
import { DenialHistory } from "../flows/denial-history.tsx";
import type { TrafficStatus } from "../flows/status.ts";
import { ALL_NAMESPACES, NO_SELECTION } from "../flows/use-flows.ts";
import { type Edge, edgeId, edgeLabel, pairId } from "./build-map.ts";

interface Props {
  readonly edges: readonly Edge[];
  /** The other namespaces with current denials, and with idle ones. */
  readonly elsewhere: Readonly<Record<"denied" | "idle", readonly string[]>>;
  /** False if the map may lack the latest flows. */
  readonly isCurrent: boolean;
}

/** Lists the map's denials with their causes, the current ones first and apart from the others. */
export function Denials({ edges, elsewhere, isCurrent }: Props): JSX.Element {
  const edgesWith = (status: TrafficStatus): Edge[] => newestFirst(edges.filter((edge) => edge.status === status));
  return (
    <>
      {!isCurrent && <p>New flows are not arriving, so this map may miss current denials.</p>}
      {isCurrent && edges.length > 0 && edgesWith("denied").length === 0 && <p>This map has no current denials.</p>}
      <EdgeList title="Denied now" edges={edgesWith("denied")} />
      <NamespaceList title="Denied elsewhere" namespaces={elsewhere.denied} />
      <EdgeList title="Staged, not enforced" edges={edgesWith("staged")} />
      <EdgeList title="Denied earlier" edges={edgesWith("idle")} />
      <NamespaceList title="Denied earlier elsewhere" namespaces={elsewhere.idle} />
      <EdgeList title="Fixed" edges={edgesWith("fixed")} />
      <p class="dim small">
        Select an edge for its rules, or a box for only its traffic. Drag to pan, and scroll to zoom.
      </p>
    </>
  );
}

/** Orders edges by when their latest denial began, so that what has just broken comes first. */
function newestFirst(edges: readonly Edge[]): Edge[] {
  const dated = edges.map((edge) => {
    const flows = edge.links.flatMap(({ connection }) => (connection ? decidingFlow(connection) : []));
    return { edge, startMs: maxOf(flows.map(({ denial, firstMs }) => denial?.startMs ?? firstMs)) };
  });
  return dated.sort((a, b) => b.startMs - a.startMs).map(({ edge }) => edge);
}

function EdgeList({ title, edges }: { readonly title: string; readonly edges: readonly Edge[] }): JSX.Element | null {
  if (edges.length === 0) return null;
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      <PagedList items={edges} size={20} listClass="connections">
        {(edge) => (
          <li key={edgeId(edge)}>
            <a href={changedHash({ selected: pairId(edge) })}>
              {edge.source.name} → {edge.target.name}
            </a>{" "}
            <span class={`brief ${edge.status}`}>{edgeLabel(edge)}</span>
            <Cause edge={edge} />
          </li>
        )}
      </PagedList>
    </section>
  );
}

/** Describes the latest of an edge's connections. */
function Cause({ edge: { status, links } }: { readonly edge: Edge }): JSX.Element | null {
  const [link] = links;
  if (link?.connection === undefined) return null;
  const flow = decidingFlow(link.connection);
  if (status === "fixed") return <div class="dim small">Last denied at {formatTime((flow.denial ?? flow).lastMs)}</div>;
  const decision = status === "staged" ? flow.staged : flow.decision;
  return (
    <div class="small">
      <div class="dim">
        {links.length > 1 && `Latest, on ${link.port}: `}
        {formatPolicyKinds(decision?.by ?? "")}
      </div>
      <DenialHistory flow={flow} />
    </div>
  );
}

function NamespaceList({ title, namespaces }: { title: string; namespaces: readonly string[] }): JSX.Element | null {
  if (namespaces.length === 0) return null;
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      <PagedList items={namespaces} size={10} listClass="connections">
        {(namespace) => (
          <li key={namespace}>
            <a href={changedHash({ namespace, workload: "", ...NO_SELECTION })}>
              {namespace === ALL_NAMESPACES ? "Hosts" : namespace}
            </a>
          </li>
        )}
      </PagedList>
    </section>
  );
}
