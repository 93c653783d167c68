import type { Direction } from "@bulrush/model";
import { policyName, ruleLabel } from "@bulrush/verdict";
import type { JSX } from "preact";
import { formatCount } from "../data/format.ts";
import { routeHash } from "../data/use-route.ts";
import { type ListedPolicy, type ListedTier, matchesSearch } from "../graph/policy-list.ts";
import { useGraph } from "../graph/use-graph.ts";
import { GraphBar } from "../components/graph-bar.tsx";
import { Isolation } from "../components/isolation.tsx";
import { Paged } from "../components/paged.tsx";
import { SearchInput } from "../components/search-input.tsx";

/** The number of policies per tier to show at a time. */
const PAGE_SIZE = 100;

interface Props {
  /** URL parameters. `policy` is the ID of a policy to search for and expand, and `search` is any text. */
  readonly query: URLSearchParams;
}

/** Renders the isolated workloads, and all policies by tier, in evaluation order. */
export function PoliciesPage({ query }: Props): JSX.Element {
  const graph = useGraph("policies", null);
  const selectedId = query.get("policy") ?? "";
  const search = query.get("search") ?? policyName(selectedId);
  const text = search.trim().toLowerCase();
  const tiers = (graph.value?.result ?? []).map((tier) => ({
    ...tier,
    policies: tier.policies.filter((policy) => matchesSearch(policy, text)),
  }));
  return (
    <>
      <GraphBar query={graph} />
      <div class="row bar">
        <SearchInput
          label="Search"
          placeholder="Name, namespace or selector"
          replaces={{ name: "policy", text: policyName(selectedId) }}
        />
      </div>
      <Isolation search={text} />
      {tiers.map((tier) => (
        <Tier key={tier.name} tier={tier} selectedId={selectedId} />
      ))}
      {graph.value !== undefined && (
        <p class="dim">If no tier decides, the traffic of a pod is allowed. Other endpoints follow their profiles.</p>
      )}
    </>
  );
}

function Tier({ tier, selectedId }: { readonly tier: ListedTier; readonly selectedId: string }): JSX.Element {
  return (
    <section>
      <h2>
        Tier {tier.name} <span class="dim small">order {tier.order ?? "last"}</span>
      </h2>
      <Paged items={tier.policies} size={PAGE_SIZE}>
        {(visible) => (
          <ol class="policies">
            {visible.map((policy) => (
              <li key={policy.id}>
                <PolicyItem policy={policy} isOpen={policy.id === selectedId} />
              </li>
            ))}
          </ol>
        )}
      </Paged>
      <p class="dim">
        {tier.policies.length === 0 ? "No matching policies. " : ""}
        {tier.defaultAction === "Pass"
          ? "Default action: Pass. Unmatched traffic continues to the next tier."
          : "Default action: Deny. Unmatched traffic is denied for endpoints that a policy in this tier selects."}
      </p>
    </section>
  );
}

function PolicyItem({ policy, isOpen }: { readonly policy: ListedPolicy; readonly isOpen: boolean }): JSX.Element {
  return (
    <details open={isOpen}>
      <summary>
        <span class="name">{policyName(policy.id)}</span> <span class="dim small">order {policy.order ?? "last"}</span>{" "}
        {policy.flags.map((flag) => (
          <span key={flag} class="tag">
            {flag}
          </span>
        ))}{" "}
        <span class={`small ${policy.endpoints === 0 ? "text-warn" : "dim"}`}>
          {policy.endpoints === 0 ? "no matching endpoints" : `matching endpoints: ${formatCount(policy.endpoints)}`}
        </span>
      </summary>
      <p>
        Selects <code>{policy.selector}</code>.{" "}
        <a href={routeHash("flows", { policy: policy.id, routine: "1" })}>Show its flows</a>
      </p>
      <Rules policy={policy} direction="ingress" />
      <Rules policy={policy} direction="egress" />
      {policy.examples.length > 0 && (
        <p class="dim small">
          {policy.examples.join(", ")}
          {policy.endpoints > policy.examples.length ? " and others" : ""}
        </p>
      )}
    </details>
  );
}

function Rules({ policy, direction }: { readonly policy: ListedPolicy; readonly direction: Direction }): JSX.Element {
  const rules = policy[direction];
  const title = direction === "ingress" ? "Ingress" : "Egress";
  if (rules === null) return <p class="dim">{title}: not covered by this policy</p>;
  return (
    <>
      <h3>{title}</h3>
      {rules.length === 0 ? (
        <p class="dim">No rules. This policy allows no traffic in this direction.</p>
      ) : (
        <ol class="rules">
          {rules.map((rule, i) => (
            <li key={i}>
              <span class="dim">{ruleLabel(direction, policy.positions[direction][i] ?? i)}</span> <code>{rule}</code>
            </li>
          ))}
        </ol>
      )}
    </>
  );
}
