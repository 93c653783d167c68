/** Configuration of the cluster, the agents and Calico's controllers. */
import { FELIX_FIELD_SCHEMAS, felixResourceProblems } from "@bulrush/config";
import * as v from "valibot";
import {
  boolean,
  celRule,
  type Check,
  constraint,
  describe,
  enforceable,
  type Fields,
  type Infer,
  inspect,
  integer,
  object,
  oneOf,
  openApi,
  record,
  refine,
  string,
  tolerantObject,
} from "../schema/builders.ts";
import { duration, enabledOrDisabled, selector } from "../schema/formats.ts";
import { autoHostEndpointsSpec } from "./auto-host-endpoints.ts";
import type { JsonObject } from "./json-object.ts";
import type { ResourceOf } from "./resource.ts";

export const clusterInformationSpec = tolerantObject({
  clusterGUID: string(),
  clusterType: describe("Comma-separated list of the cluster's components.", string()),
  calicoVersion: string(),
  datastoreReady: describe("While false, agents do not program the dataplane.", boolean),
  variant: string(),
});
export type ClusterInformationSpec = Infer<typeof clusterInformationSpec>;

const settingFields: Fields = Object.fromEntries(
  Object.entries(FELIX_FIELD_SCHEMAS).map(([field, keywords]) => [field, refine(v.unknown(), openApi(keywords))]),
);

export const felixConfigurationSpec = object(
  {
    ...settingFields,
    nodeSelector: describe(
      "The nodes that this configuration applies to. Not allowed in default or node.<name>.",
      selector,
    ),
  },
  celRule(
    "!has(self.routeTableRange) || !has(self.routeTableRanges) || size(self.routeTableRanges) == 0",
    "routeTableRange and routeTableRanges are mutually exclusive",
  ),
);
export type FelixConfigurationResource = ResourceOf<Infer<typeof felixConfigurationSpec> & Readonly<JsonObject>>;

/**
 * Invalid Felix settings are reported but still forwarded, so that the agent keeps its last good value or refuses to
 * start.
 */
export const felixConfigurationChecks: Check<FelixConfigurationResource>[] = [
  enforceable(
    inspect((resource, report) => {
      for (const { path, message } of felixResourceProblems(resource)) report(message, ...path);
    }),
  ),
  enforceable(
    constraint({
      message: "nodeSelector is not allowed in a configuration named default or node.<name>",
      violated: ({ metadata: { name }, spec }) =>
        Boolean(spec?.nodeSelector) && (name === "default" || name.startsWith("node.")) && [["spec", "nodeSelector"]],
      cel: "!has(self.spec) || !has(self.spec.nodeSelector) || self.spec.nodeSelector == '' || !(self.metadata.name == 'default' || self.metadata.name.startsWith('node.'))",
    }),
  ),
];

const period = object({ reconcilerPeriod: duration });

export const controllersSpec = object({
  logSeverityScreen: string(),
  healthChecks: enabledOrDisabled,
  etcdV3CompactionPeriod: duration,
  prometheusMetricsPort: integer(0, 65_535),
  debugProfilePort: integer(0, 65_535),
  controllers: object({
    node: object({
      reconcilerPeriod: duration,
      syncLabels: enabledOrDisabled,
      leakGracePeriod: duration,
      hostEndpoint: autoHostEndpointsSpec,
    }),
    policy: period,
    workloadEndpoint: period,
    serviceAccount: period,
    namespace: period,
    loadBalancer: object({ assignIPs: oneOf("AllServices", "RequestedServicesOnly") }),
    policyMigration: object({ enabled: string() }),
    migration: object({ policyNameMigrator: string() }),
  }),
});

export const controllersStatus = object({
  runningConfig: controllersSpec,
  environmentVars: record(string()),
});
