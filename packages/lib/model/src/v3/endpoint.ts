/** Host and workload endpoints. */
import { parseDscp } from "@bulrush/config";
import { containsAddress, isHostCidr, parseAddress, parseCidr } from "@bulrush/ip";
import * as v from "valibot";
import {
  constraint,
  describe,
  enforceable,
  expect,
  expected,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  object,
  record,
  refine,
  required,
  strictObject,
  string,
  tolerantObject,
} from "../schema/builders.ts";
import {
  address,
  addressOf,
  dnsSubdomain,
  hostInterface,
  macAddress,
  matching,
  net,
  netWhere,
  nonEmpty,
  orEmpty,
  portName,
  portNumber,
  v1Name,
} from "../schema/formats.ts";
import { hasPorts } from "../v1/protocol.ts";
import type { ResourceOf } from "./resource.ts";

const nodeName = string(nonEmpty, enforceable(dnsSubdomain));
/** The names of an endpoint's profiles, in evaluation order. */
const profiles = list(string(v1Name));

const portFields = {
  protocol: required(
    intOrString(expect("TCP, UDP or SCTP", (name) => typeof name === "string" && hasPorts(name.toLowerCase()))),
  ),
  port: required(portNumber),
};

export const hostEndpointSpec = strictObject(
  {
    node: required(describe("The node that has the interface.", nodeName)),
    interfaceName: describe('The interface name, or "*" for all interfaces.', string(hostInterface)),
    expectedIPs: describe(
      "The addresses of the interface. They identify the interface if interfaceName is not set.",
      list(string(address)),
    ),
    profiles,
    ports: list(tolerantObject({ name: required(string(v1Name, enforceable(portName))), ...portFields })),
  },
  constraint({
    message: "interfaceName or expectedIPs is required",
    field: "interfaceName",
    violated: (spec) => !spec.interfaceName && !spec.expectedIPs?.length,
    cel: "(has(self.interfaceName) && self.interfaceName != '') || (has(self.expectedIPs) && size(self.expectedIPs) > 0)",
  }),
);
export type HostEndpointSpec = Infer<typeof hostEndpointSpec>;

const workloadPort = tolerantObject({
  name: string(orEmpty(v1Name), enforceable(orEmpty(portName))),
  ...portFields,
  hostPort: integer(0, 65_535),
  hostIP: string(),
});
export type EndpointPortSpec = Infer<typeof workloadPort>;

const nat = tolerantObject(
  { internalIP: required(string(address)), externalIP: required(string(address)) },
  constraint({
    message: "Expected an address of the same family as internalIP",
    field: "externalIP",
    violated: ({ internalIP, externalIP }) => internalIP.includes(":") !== externalIP.includes(":"),
  }),
);

/** The QoS limits of a workload endpoint. Conversion clamps each limit to the range that the kernel supports. */
const qosControls = refine(
  record(v.nullish(intOrString())),
  inspect((controls, report) => {
    for (const [name, value] of Object.entries(controls)) {
      const limit = value ?? 0;
      if (name === "dscp" ? parseDscp(limit) === undefined : typeof limit !== "number" || limit < 0)
        report(
          name === "dscp" ? "Expected a DSCP name or a number from 0 to 63" : "Expected a whole number from 0",
          name,
        );
    }
  }),
);

export const workloadEndpointSpec = object(
  {
    orchestrator: expected(string()),
    workload: string(),
    node: required(nodeName),
    containerID: string(),
    pod: string(),
    endpoint: expected(string()),
    serviceAccountName: string(),
    /** The workload's addresses. Subnets are rejected, because they would claim the addresses of other workloads. */
    ipNetworks: list(string(net, netWhere("a single address (/32 or /128)", isHostCidr))),
    /** Floating IPs, which are validated but have no effect. */
    ipNATs: list(nat),
    ipv4Gateway: string(orEmpty(addressOf(4))),
    ipv6Gateway: string(orEmpty(addressOf(6))),
    // An invalid profile name is reported but does not reject the endpoint, because the profile of a service account
    // can have a name that exceeds the v1 length limit.
    profiles: list(string(nonEmpty, enforceable(v1Name))),
    interfaceName: required(
      string(
        nonEmpty,
        enforceable(matching("an interface name of 1 to 15 letters, digits and _ . -", /^[\w.-]{0,15}$/)),
      ),
    ),
    mac: string(orEmpty(macAddress)),
    ports: list(workloadPort),
    /** Source addresses that the workload may use in addition to its own. */
    allowSpoofedSourcePrefixes: list(string(net)),
    qosControls,
  },
  enforceable(
    inspect(({ ipNetworks, ipNATs }, report) => {
      if (!ipNATs?.length) return;
      const networks = ipNetworks?.flatMap((text) => parseCidr(text) ?? []) ?? [];
      for (const [index, { internalIP }] of ipNATs.entries()) {
        const internal = parseAddress(internalIP);
        if (internal !== undefined && !networks.some((network) => containsAddress(network, internal)))
          report(`Expected an address among ipNetworks, found "${internalIP}"`, "ipNATs", index, "internalIP");
      }
    }),
  ),
);
export type WorkloadEndpointSpec = Infer<typeof workloadEndpointSpec>;
export type WorkloadEndpointResource = ResourceOf<WorkloadEndpointSpec>;
