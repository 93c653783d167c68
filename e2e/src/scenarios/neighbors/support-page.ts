import { SETUPS } from "./setups.ts";

/** Returns the contents of docs/reference/neighbors.md. */
export function supportPage(): string {
  const rows = SETUPS.map(
    ({ title, isReal, details, name }) =>
      `| ${title} | ${isReal ? "The real program" : "An imitation"} | ${details} | \`${name}\` |`,
  );
  return `<!-- Generated from e2e/src/scenarios/neighbors/setups.ts by \`BULRUSH_REWRITE=1 npm test -- tests/docs\`. -->
# Other software on the node

\`npm run e2e -- neighbors\` tests each of these setups with real packets, on two nodes with the chart's agent settings:

1. Without Bulrush, pods reach each other, the nodes, an outside host, a host port and a node port, over IPv4 and IPv6.
2. With Bulrush and no policy, the results are the same. The agents are ready, and neither their logs nor \`bulrushctl status\` has a warning.
3. Under a deny-all policy, the pods' traffic is denied, and the other program's own traffic still passes.

An imitation creates the devices, routes and rules of a setup, but does not run its software. No setup runs a kubelet or kube-proxy.

| Setup | Tested with | Configuration and further checks | \`--only\` |
|---|---|---|---|
${rows.join("\n")}

See also the supported [CNI plugins](cni.md), [kube-proxy modes](kube-proxy.md) and [distributions](../how-to/kubernetes.md#distributions).
`;
}
