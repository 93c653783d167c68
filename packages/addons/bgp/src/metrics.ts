import { createMetrics, type Metrics } from "@bulrush/runtime";
import type { SyncClient } from "@bulrush/sync-client";
import { isEstablished } from "./bird/replies.ts";
import type { Router } from "./router.ts";

/** Creates the `bulrush_bgp_*` metrics. Sessions have no series while BIRD does not answer. */
export function bgpMetrics(router: Router, client: SyncClient, problems: () => readonly string[]): Metrics {
  const metrics = createMetrics();
  const sessions = () =>
    (router.state?.sessions ?? []).map((each) => [{ peer: each.address, type: each.type ?? "unknown" }, each] as const);
  metrics.gaugeFamilyFrom(
    { name: "bulrush_bgp_session_up", help: "1 if the BGP session is established", labels: ["peer", "type"] },
    () => sessions().map(([labels, session]) => [labels, Number(isEstablished(session))] as const),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_bgp_session_routes",
      help: "Routes accepted or refused from a peer, or advertised to it",
      labels: ["peer", "type", "direction"],
    },
    function* () {
      for (const [labels, session] of sessions())
        for (const direction of ["imported", "refused", "exported"] as const)
          yield [{ ...labels, direction }, session[direction]];
    },
  );
  metrics.counterFamilyFrom(
    { name: "bulrush_bgp_reconfigurations_total", help: "Configurations given to BIRD", labels: ["result"] },
    () => Object.entries(router.reconfigurations).map(([result, count]) => [{ result }, count] as const),
  );
  metrics.gaugeFrom({ name: "bulrush_bgp_bird_up", help: "1 if BIRD answers on its control socket" }, () =>
    Number(router.state !== undefined),
  );
  metrics.gaugeFrom({ name: "bulrush_bgp_typha_connected", help: "1 if Typha is sending the bgp stream" }, () =>
    Number(client.state().phase === "streaming"),
  );
  metrics.gaugeFrom({ name: "bulrush_bgp_problems", help: "Problems that this node reports" }, () => problems().length);
  return metrics;
}
