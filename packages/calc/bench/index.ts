import type { Update } from "@bulrush/model";
import { CustomerCluster } from "./customer-cluster.ts";
import { customerOperations } from "./customer-operations.ts";
import type { CalcCase, Figure } from "./figure.ts";
import { isolatedCustomersUpdates } from "./isolated-customers.ts";
import { kubernetesUpdates } from "./kubernetes-cluster.ts";
import { countingGraph, type LoadResult, measureLoad, measureStream } from "./measure.ts";
import { checkOutputs, emptyOutputs, type Outputs } from "./outputs.ts";
import { measureEvaluate, measureParse } from "./selector.ts";
import { snapshotUpdates } from "./snapshot.ts";
import { type LoadedGraph, measureOperation, type Operation } from "./steady-state.ts";
import { TagCluster } from "./tag-cluster.ts";
import { tagOperations } from "./tag-operations.ts";

export type { CalcCase, Figure } from "./figure.ts";

/**
 * Expected counts of calculation graph output for 10,000 tenant namespaces with 200 local pods, independent of the
 * total pod count.
 */
const CUSTOMER_OUTPUTS: Partial<Outputs> = {
  ipSets: 400,
  policies: 200,
  rules: 600,
  endpoints: 200,
  ingressEntries: 200,
  egressEntries: 200,
  profiles: 200,
  namespaces: 10_000,
};

/** The sizes of the snapshot cases, and the output counts that each must produce. */
const SNAPSHOTS = [
  {
    name: "snapshot-250k-tag",
    size: { remoteEndpoints: 250_000, tagPolicies: 10_000, netSetPolicies: 0 },
    outputs: {
      ipSets: 29,
      members: 250_200,
      policies: 10_000,
      rules: 50_000,
      endpoints: 200,
      ingressEntries: 72_893,
      egressEntries: 72_893,
      profiles: 100,
      namespaces: 100,
    },
  },
  {
    name: "snapshot-10k-1k-netset",
    size: { remoteEndpoints: 10_000, tagPolicies: 0, netSetPolicies: 1000 },
    outputs: {
      ipSets: 1000,
      members: 111_800,
      policies: 1000,
      rules: 1000,
      endpoints: 200,
      ingressEntries: 200_000,
      egressEntries: 200_000,
      profiles: 100,
      namespaces: 100,
    },
  },
  {
    name: "snapshot-10k-10k-netset",
    size: { remoteEndpoints: 10_000, tagPolicies: 0, netSetPolicies: 10_000 },
    outputs: {
      ipSets: 10_000,
      members: 1_118_000,
      policies: 10_000,
      rules: 10_000,
      endpoints: 200,
      ingressEntries: 2_000_000,
      egressEntries: 2_000_000,
      profiles: 100,
      namespaces: 100,
    },
  },
] as const;

/** Number of runs per load benchmark; the median is reported. */
const LOADS = 3;

/** Returns all benchmark cases of the calculation graph. */
export function calcCases(): CalcCase[] {
  return [
    selectorCase(),
    ...isolatedCases(),
    ...snapshotCases(),
    kubernetesCase(),
    ...steadyStateCases(),
    residentCase(),
  ];
}

function loadFigures(name: string, result: LoadResult, expected: Partial<Outputs>): Figure[] {
  checkOutputs(name, result.outputs, expected);
  // Use the graph after the heap measurement so that it cannot be garbage collected earlier.
  if (result.graph.stats.policies < 0) throw new Error("Graph reports a negative policy count");
  return [
    { metric: "cpu", value: result.cpuMs, unit: "ms" },
    { metric: "live-heap", value: result.heapMB, unit: "MB" },
  ];
}

function snapshotCases(): CalcCase[] {
  return SNAPSHOTS.map((snapshot) => ({
    name: snapshot.name,
    size: { ...snapshot.size },
    quick: false,
    runs: LOADS,
    run: () =>
      loadFigures(
        snapshot.name,
        measureLoad(() => snapshotUpdates(snapshot.size)),
        snapshot.outputs,
      ),
  }));
}

function isolatedCases(): CalcCase[] {
  return [1000, 10_000, 100_000].map((customers) => {
    const name = `isolated-customers-${customers / 1000}k`;
    const expected: Partial<Outputs> = {
      ipSets: 100,
      members: 100,
      policies: 100,
      rules: 300,
      endpoints: 100,
      ingressEntries: 100,
      egressEntries: 100,
      profiles: 100,
      namespaces: customers,
    };
    return {
      name,
      size: { customers },
      quick: customers <= 10_000,
      runs: LOADS,
      run: () =>
        loadFigures(
          name,
          measureLoad(() => isolatedCustomersUpdates(customers)),
          expected,
        ),
    };
  });
}

/** Returns a benchmark case that treats every pod as local, so that all policies are active at once. */
function kubernetesCase(): CalcCase {
  const namespaces = 25_000;
  const name = "kubernetes-25k-namespaces";
  return {
    name,
    size: { namespaces, policies: 3 * namespaces, pods: 4 * namespaces },
    quick: false,
    runs: LOADS,
    run() {
      const result = measureStream(kubernetesUpdates(namespaces), "*");
      checkOutputs(name, result.outputs, {
        ipSets: 2 * namespaces,
        members: 4 * namespaces,
        policies: 3 * namespaces,
        rules: 2 * namespaces,
        endpoints: 4 * namespaces,
        ingressEntries: 8 * namespaces,
        egressEntries: 8 * namespaces,
        profiles: namespaces,
        namespaces,
      });
      return [
        { metric: "cpu", value: result.cpuMs, unit: "ms" },
        { metric: "resident-set", value: result.residentMB, unit: "MB" },
      ];
    },
  };
}

function residentCase(): CalcCase {
  const cluster = new CustomerCluster(10_000, 25);
  const name = "customers-250k";
  return {
    name,
    size: { customers: cluster.customers, pods: cluster.pods },
    quick: false,
    runs: LOADS,
    run() {
      const result = measureStream(cluster.updates());
      checkOutputs(name, result.outputs, { ...CUSTOMER_OUTPUTS, members: 7400 });
      return [{ metric: "resident-set", value: result.residentMB, unit: "MB" }];
    },
  };
}

function steadyStateCases(): CalcCase[] {
  const tag = new TagCluster(100_000, 10_000);
  const customers = new CustomerCluster(10_000, 10);
  return [
    {
      name: "steady-state-tag",
      size: { remoteEndpoints: tag.remote, policies: tag.policies },
      quick: false,
      runs: 1,
      run() {
        const loaded = loadInSync(tag.updates());
        checkOutputs("steady-state-tag", loaded.outputs, {
          ipSets: 29,
          members: 100_200,
          policies: 10_000,
          rules: 50_000,
          endpoints: 200,
          ingressEntries: 73_225,
          egressEntries: 73_225,
          profiles: 100,
          namespaces: 100,
        });
        return steadyStateFigures(loaded, tagOperations(tag));
      },
    },
    {
      name: "steady-state-customers",
      size: { pods: customers.pods, policies: customers.customers },
      quick: false,
      runs: 1,
      run() {
        const loaded = loadInSync(customers.updates());
        checkOutputs("steady-state-customers", loaded.outputs, { ...CUSTOMER_OUTPUTS, members: 3000 });
        return steadyStateFigures(loaded, customerOperations(customers));
      },
    },
  ];
}

function steadyStateFigures(loaded: LoadedGraph, operations: readonly Operation[]): Figure[] {
  return operations.map((operation) => ({
    metric: operation.name,
    value: measureOperation(loaded, operation),
    unit: "us",
  }));
}

function loadInSync(updates: Iterable<Update>): LoadedGraph {
  const outputs = emptyOutputs();
  const graph = countingGraph(outputs);
  for (const update of updates) graph.onUpdates([update]);
  graph.onStatusUpdated("in-sync");
  graph.flush();
  return { graph, outputs };
}

function selectorCase(): CalcCase {
  return {
    name: "selector",
    size: { terms: 3, labels: 8 },
    quick: true,
    runs: 1,
    run: () => [
      { metric: "parse", value: measureParse(), unit: "us" },
      { metric: "evaluate", value: measureEvaluate(), unit: "ns" },
    ],
  };
}
