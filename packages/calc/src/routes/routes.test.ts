import { HOST, type State } from "../testing/harness.ts";
import { workload } from "../testing/fixtures.ts";
import { sequence } from "../testing/sequence.ts";
import {
  bgpNode,
  block,
  BLOCK_1,
  HOST_KVS,
  HOST_ROUTES,
  hostRoute,
  node,
  NODE_1,
  ON_R2,
  pool,
  POOL,
  POOL_ROUTE,
  R1,
  R1_MAC,
  R2,
  R2_ROUTE,
  REMOTE,
  routes,
  toNode,
  tunnel,
  TUNNEL_1,
  vtep,
  VTEP_1,
  VXLAN,
  without,
  WORKLOAD_R1,
} from "./testing/route-fixtures.ts";

sequence(
  "updates a remote route and VTEP as the block, node and tunnel address change",
  [
    {
      name: "all resources present",
      kvs: REMOTE,
      expect: {
        others: { routes: routes({ ...HOST_ROUTES, ...POOL_ROUTE, "10.0.1.0/29": WORKLOAD_R1 }), vteps: VTEP_1 },
      },
    },
    {
      name: "without the block",
      kvs: without(REMOTE, BLOCK_1),
      expect: { others: { routes: routes({ ...HOST_ROUTES, ...POOL_ROUTE }), vteps: VTEP_1 } },
    },
    {
      name: "without the tunnel's address",
      kvs: without(REMOTE, TUNNEL_1),
      expect: { others: { routes: routes({ ...HOST_ROUTES, ...POOL_ROUTE, "10.0.1.0/29": WORKLOAD_R1 }), vteps: {} } },
    },
    {
      name: "without the node",
      kvs: without(REMOTE, NODE_1),
      expect: {
        others: {
          routes: routes({
            "192.168.0.1/32": hostRoute(HOST, "192.168.0.1"),
            ...POOL_ROUTE,
            "10.0.1.0/29": { ...WORKLOAD_R1, dst_node_ip: "" },
          }),
          vteps: {},
          hostMetadata: {
            [HOST]: {
              msg: "HostMetadataUpdate",
              hostname: HOST,
              ipv4_addr: "192.168.0.1/32",
              ipv6_addr: "",
              asnumber: "",
            },
          },
        },
      },
    },
    {
      name: "node address changed",
      kvs: [...without(REMOTE, NODE_1), bgpNode(R1, "192.168.0.9/32")],
      expect: {
        others: {
          routes: routes({
            "192.168.0.1/32": hostRoute(HOST, "192.168.0.1"),
            "192.168.0.9/32": hostRoute(R1, "192.168.0.9"),
            ...POOL_ROUTE,
            "10.0.1.0/29": { ...WORKLOAD_R1, dst_node_ip: "192.168.0.9" },
          }),
          vteps: vtep(R1, "192.168.0.9", "10.0.1.0", R1_MAC),
        },
      },
    },
    {
      name: "explicit MAC address",
      kvs: [...REMOTE, tunnel(R1, "66:00:00:00:00:2a", "VXLANTunnelMACAddr")],
      expect: { others: { vteps: vtep(R1, "192.168.0.2", "10.0.1.0", "66:00:00:00:00:2a") } },
    },
  ],
  VXLAN,
);

sequence(
  "computes IPv6 routes alongside IPv4 routes",
  [
    {
      name: "unencapsulated pool and block on a node without an IPv6 address",
      kvs: [...REMOTE, pool("fd20:30::/64"), block("fd20:30::/122", R1)],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...POOL_ROUTE,
            "10.0.1.0/29": WORKLOAD_R1,
            "fd20:30::/64": { ip_pool_type: "NO_ENCAP" },
            "fd20:30::/122": { types: ["REMOTE_WORKLOAD"], ip_pool_type: "NO_ENCAP", dst_node_name: R1 },
          }),
        },
      },
    },
    {
      name: "IPv6 only",
      kvs: [
        node(R1, { bgp: { ipv6Address: "2001:db8:1::2/96" } }),
        pool("fd20:30::/64", { vxlan_mode: "always" }),
        block("fd20:30::/122", R1),
        tunnel(R1, "fd20:30::1", "IPv6VXLANTunnelAddr"),
      ],
      expect: {
        others: {
          routes: routes({
            "2001:db8:1::2/128": hostRoute(R1, "2001:db8:1::2"),
            "fd20:30::/64": { ip_pool_type: "VXLAN" },
            "fd20:30::/122": { types: ["REMOTE_WORKLOAD"], ip_pool_type: "VXLAN", ...toNode(R1, "2001:db8:1::2") },
          }),
          vteps: {
            [R1]: {
              msg: "VXLANTunnelEndpointUpdate",
              node: R1,
              mac: "",
              ipv4_addr: "",
              parent_device_ip: "",
              mac_v6: "66:37:ac:c9:f5:74",
              ipv6_addr: "fd20:30::1",
              parent_device_ipv6: "2001:db8:1::2",
            },
          },
        },
      },
    },
  ],
  VXLAN,
);

const R2_KVS: State = [bgpNode(R2, "192.168.0.3/32"), tunnel(R2, "10.0.2.0")];
const BORROWED_R2 = {
  ...toNode(R2, "192.168.0.3"),
  types: ["REMOTE_WORKLOAD" as const],
  ip_pool_type: "VXLAN" as const,
  borrowed: true,
};
const BORROWED_R1 = { ...BORROWED_R2, ...toNode(R1, "192.168.0.2") };

sequence(
  "routes a borrowed address to the borrowing host",
  [
    {
      name: "from one remote host by another",
      kvs: [...without(REMOTE, BLOCK_1), ...R2_KVS, block("10.0.1.0/29", R1, { 2: R2 })],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...R2_ROUTE,
            ...POOL_ROUTE,
            "10.0.1.0/29": WORKLOAD_R1,
            "10.0.1.2/32": BORROWED_R2,
          }),
          vteps: { ...VTEP_1, ...vtep(R2, "192.168.0.3", "10.0.2.0", "66:42:c7:19:de:58") },
        },
      },
    },
    {
      name: "owner and borrower swapped",
      kvs: [...without(REMOTE, BLOCK_1), ...R2_KVS, block("10.0.1.0/29", R2, { 2: R1 })],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...R2_ROUTE,
            ...POOL_ROUTE,
            "10.0.1.0/29": ON_R2,
            "10.0.1.2/32": BORROWED_R1,
          }),
        },
      },
    },
    {
      name: "the block's owner has no node",
      kvs: [...without(REMOTE, BLOCK_1, NODE_1), ...R2_KVS, block("10.0.1.0/29", R1, { 2: R2 })],
      expect: {
        others: {
          routes: routes({
            "192.168.0.1/32": hostRoute(HOST, "192.168.0.1"),
            ...R2_ROUTE,
            ...POOL_ROUTE,
            "10.0.1.0/29": { ...WORKLOAD_R1, dst_node_ip: "" },
            "10.0.1.2/32": BORROWED_R2,
          }),
        },
      },
    },
  ],
  VXLAN,
);

const LOCAL_BLOCK = block("10.0.0.0/29", HOST, { 2: R1 });
const ON_HOST = { types: ["LOCAL_WORKLOAD" as const], ip_pool_type: "VXLAN" as const, ...toNode(HOST, "192.168.0.1") };
const BORROWED_FROM_LOCAL = {
  types: ["REMOTE_WORKLOAD" as const, "LOCAL_WORKLOAD" as const],
  ip_pool_type: "VXLAN" as const,
  borrowed: true,
  ...toNode(R1, "192.168.0.2"),
};
const crossSubnet = pool("10.0.0.0/16", { vxlan_mode: "cross-subnet" });
const crossSubnetState = (local: string, remote: string): State => [
  bgpNode(HOST, local),
  bgpNode(R1, remote),
  crossSubnet,
  LOCAL_BLOCK,
];

sequence(
  "routes a local block with an address borrowed by a remote host",
  [
    {
      name: "always encapsulated",
      kvs: [...HOST_KVS, POOL, LOCAL_BLOCK, tunnel(HOST, "10.0.0.0")],
      expect: {
        others: {
          routes: routes({ ...HOST_ROUTES, ...POOL_ROUTE, "10.0.0.0/29": ON_HOST, "10.0.0.2/32": BORROWED_FROM_LOCAL }),
          vteps: vtep(HOST, "192.168.0.1", "10.0.0.0", "66:d9:a6:88:99:8b"),
        },
      },
    },
    {
      name: "cross-subnet, in one subnet",
      kvs: crossSubnetState("192.168.0.1/24", "192.168.0.2/24"),
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...POOL_ROUTE,
            "10.0.0.0/29": { ...ON_HOST, same_subnet: true },
            "10.0.0.2/32": { ...BORROWED_FROM_LOCAL, same_subnet: true },
          }),
        },
      },
    },
    {
      name: "cross-subnet, alone in its subnet",
      kvs: crossSubnetState("192.168.0.1/32", "192.168.0.2"),
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...POOL_ROUTE,
            "10.0.0.0/29": { ...ON_HOST, same_subnet: true },
            "10.0.0.2/32": BORROWED_FROM_LOCAL,
          }),
        },
      },
    },
  ],
  VXLAN,
);

const wl = workload("w", { ipv4_nets: ["10.0.0.5/32"] });

sequence(
  "a local workload has its own route, with or without a block",
  [
    {
      name: "without a block",
      kvs: [...HOST_KVS, wl],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            "10.0.0.5/32": { types: ["LOCAL_WORKLOAD"], local_workload: true, ...toNode(HOST, "192.168.0.1") },
          }),
        },
      },
    },
    {
      name: "in a local block",
      kvs: [...HOST_KVS, POOL, block("10.0.0.0/29", HOST), wl],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...POOL_ROUTE,
            "10.0.0.0/29": ON_HOST,
            "10.0.0.5/32": { ...ON_HOST, local_workload: true },
          }),
        },
      },
    },
    {
      name: "in a remote block",
      kvs: [...HOST_KVS, POOL, block("10.0.0.0/29", R1), wl],
      expect: {
        others: {
          routes: routes({
            ...HOST_ROUTES,
            ...POOL_ROUTE,
            "10.0.0.0/29": WORKLOAD_R1,
            "10.0.0.5/32": {
              ...ON_HOST,
              types: ["REMOTE_WORKLOAD", "LOCAL_WORKLOAD"],
              local_workload: true,
              borrowed: true,
            },
          }),
        },
      },
    },
  ],
  VXLAN,
);
