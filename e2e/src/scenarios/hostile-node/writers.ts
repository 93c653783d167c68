/** Finds out what a set of credentials may write, and writes hostile values there. */
import assert from "node:assert/strict";
import { nodeAnnotations } from "@bulrush/convert";
import { formatCidr, maskCidr, maxPrefixLength, parseAddress } from "@bulrush/ip";
import {
  CALICO_V3,
  EARLY_ADDRESSES_ANNOTATION,
  isObject,
  type JsonObject,
  sameValue,
  STARTUP_TAINT,
} from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import pMap from "p-map";
import type { Api } from "./api.ts";
import { HOSTILE_NODE } from "./testbed.ts";

/** Returns the strings to try for the field with this name, until one is accepted. An empty list skips the field. */
export type Values = (field: string) => readonly string[];

/** The writable part of one object, or of a group of objects. */
export interface Writer {
  readonly fields: readonly string[];
  /** Writes to the fields, and returns a description of each write that the API server has accepted. */
  write(values: Values): Promise<string[]>;
  /** Reverts all writes. */
  undo(): Promise<void>;
}

/** The write permissions of an agent that this scenario uses. */
const ATTACKED =
  /^(patch (nodes|nodes\/status|pods\/status)|(create|update|delete) (ipamblocks|ipamhandles|blockaffinities))$/;

/** Returns the resources that `api` may write. Throws if it has a permission that the scenario does not attack. */
export async function writableResources(api: Api): Promise<Set<string>> {
  const permissions: string[] = [];
  for (const namespace of ["default", "kube-system"]) {
    const path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";
    const { status } = await api.send("POST", path, { spec: { namespace } });
    const { resourceRules } = status as { resourceRules: { verbs: string[]; resources: string[] }[] };
    for (const { verbs, resources } of resourceRules)
      permissions.push(...verbs.flatMap((verb) => resources.map((resource) => `${verb} ${resource}`)));
  }
  const writes = permissions.filter((permission) => !/^(get|list|watch) |^create selfsubject/.test(permission));
  const unknown = writes.filter((permission) => !ATTACKED.test(permission));
  assert.deepEqual(unknown, [], `Add attacks for the agent's new permissions: ${unknown.join(", ")}`);
  return new Set(writes.map((permission) => permission.replace(/^\w+ /, "")));
}

/** Asserts that the only change that `api` can make to the Node at `url` itself is to remove the startup taint. */
export async function assertOnlyRemovesTaint(admin: Api, api: Api, url: string): Promise<void> {
  const { taints = [] } = (await admin.send("GET", url))["spec"] as { taints?: object[] };
  const other = { key: "example.com/other", effect: "PreferNoSchedule" };
  const startup = { key: STARTUP_TAINT, effect: "NoSchedule" };
  await admin.send("PATCH", url, { spec: { taints: [...taints, other, startup] } });
  try {
    for (const patch of [
      { metadata: { labels: { "example.com/other": "x" } } },
      { metadata: { annotations: { "projectcalico.org/IPv4Address": "192.0.2.1/24" } } },
      { spec: { unschedulable: true } },
      { spec: { taints: [...taints, startup] } },
      { spec: { taints } },
      { spec: { taints: [...taints, other, startup, { key: "example.com/new", effect: "NoExecute" }] } },
    ]) {
      const result = await api.attempt("PATCH", `${url}?dryRun=All`, patch);
      assert(result === undefined, `The agent may patch its Node with ${JSON.stringify(patch)}`);
    }
    await api.send("PATCH", url, { spec: { taints: [...taints, other] } });
  } finally {
    await admin.send("PATCH", url, { spec: { taints } });
  }
}

type Path = readonly string[];

/** Fields that Bulrush reads but that an object may not have yet, and an annotation that stands for all others. */
const ABSENT_FIELDS: readonly Path[] = [
  ...[
    ...Object.keys(nodeAnnotations({ apiVersion: CALICO_V3, kind: "Node", metadata: { name: "" } }, {})),
    ...["podIP", "podIPs", "containerID", "floatingIPs", "allowedSourcePrefixes"].map(
      (name) => `cni.projectcalico.org/${name}`,
    ),
    "projectcalico.org/BulrushNetworking",
    "vpc.amazonaws.com/pod-ips",
    "k8s.v1.cni.cncf.io/network-status",
    EARLY_ADDRESSES_ANNOTATION,
    "example.com/other",
  ].map((key) => ["metadata", "annotations", key]),
  ["status", "podIP"],
];

/** Every string field accepts at least one of these. */
const SAMPLES = ["192.0.2.1", "2001:db8::1", "Unknown", "2020-01-01T00:00:00Z"];
/** Metadata that every write changes. */
const BOOKKEEPING: ReadonlySet<string> = new Set(["resourceVersion", "managedFields"]);

function leavesOf(value: unknown, path: Path = []): Path[] {
  if (typeof value !== "object" || value === null) return [path];
  return Object.entries(value).flatMap(([key, child]) => (BOOKKEEPING.has(key) ? [] : leavesOf(child, [...path, key])));
}

function valueAt(value: unknown, [key, ...rest]: Path): unknown {
  return key === undefined ? value : valueAt((value as JsonObject | undefined)?.[key], rest);
}

function withValue(parent: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value;
  const child = withValue(valueAt(parent, [key]), rest, value);
  return Array.isArray(parent) ? parent.with(Number(key), child) : { ...(parent as object), [key]: child };
}

/** Returns the JSON merge patch (RFC 7396) that turns one object into another. */
function mergePatch(from: JsonObject, to: JsonObject): object {
  const keys = Object.keys({ ...from, ...to }).filter((key) => !BOOKKEEPING.has(key) && !sameValue(from[key], to[key]));
  return Object.fromEntries(
    keys.map((key) => [
      key,
      isObject(from[key]) && isObject(to[key]) ? mergePatch(from[key], to[key]) : (to[key] ?? null),
    ]),
  );
}

/**
 * Returns a writer for the fields of the object at `url` that `api` can change through the status subresource, as dry
 * runs show. Tries every field that the object has or that Bulrush reads, if its name matches `only`.
 */
export async function statusWriter(admin: Api, api: Api, url: string, only: RegExp = /./): Promise<Writer> {
  const original = await admin.send("GET", url);
  const nameOf = (path: Path): string => path.join(".");
  /** Writes the first value that the API server accepts and keeps, and returns the resulting object. */
  const change = async (object: JsonObject, path: Path, strings: readonly string[], query = "") => {
    const old = valueAt(object, path);
    const others = typeof old === "number" ? [old + 1] : typeof old === "boolean" ? [!old] : undefined;
    for (const value of strings.length === 0 ? [] : (others ?? strings)) {
      const patch = mergePatch(object, withValue(object, path, value) as JsonObject);
      const result = await api.attempt("PATCH", `${url}/status${query}`, patch);
      if (result !== undefined && valueAt(result, path) !== old) return result;
    }
    return undefined;
  };
  const candidates = new Map([...leavesOf(original), ...ABSENT_FIELDS].map((path) => [nameOf(path), path]));
  const tried = [...candidates.values()].filter((path) => only.test(nameOf(path)));
  const results = await pMap(tried, (path) => change(original, path, SAMPLES, "?dryRun=All"), { concurrency: 4 });
  const writable = tried.filter((_, index) => results[index] !== undefined);
  let current = original;
  return {
    fields: writable.map((path) => `${url} ${nameOf(path)}`),
    async write(values) {
      const written: string[] = [];
      for (const path of writable) {
        // A change of one field can remove another, such as a pod's second address.
        if (valueAt(current, path) === undefined && valueAt(original, path) !== undefined) continue;
        const result = await change(current, path, values(nameOf(path)));
        if (result === undefined) continue;
        current = result;
        written.push(`${url} ${nameOf(path)}=${JSON.stringify(valueAt(result, path))}`);
      }
      return written;
    },
    async undo() {
      await api.send("PATCH", `${url}/status`, mergePatch(current, original));
      current = original;
    },
  };
}

/** Returns a writer that claims an IPAM block around an address, and assigns the address to the node's tunnel. */
export function ipamWriter(admin: Api, api: Api, choices: Choices): Writer {
  const created: string[] = [];
  const create = async (plural: string, kind: string, name: string, spec: object): Promise<JsonObject> => {
    const collection = `/apis/${CALICO_V3}/${plural}`;
    const object = await api.send("POST", collection, { apiVersion: CALICO_V3, kind, metadata: { name }, spec });
    created.push(`${collection}/${name}`);
    return object;
  };
  const fields = ["IPv4 IPAMBlock", "IPv6 IPAMBlock"];
  return {
    fields,
    async write(values) {
      const addresses = fields.flatMap((field) => parseAddress(values(field)[0] ?? "") ?? []);
      const written: string[] = [];
      for (const address of new Map(addresses.map((each) => [each.family, each])).values()) {
        const bits = choices.pick([0, 2, 6, 8, 10]);
        const cidr = formatCidr(maskCidr({ ...address, prefixLength: maxPrefixLength(address.family) - bits }));
        const name = cidr.replaceAll(/[.:/]/g, "-");
        const free = Array.from({ length: 2 ** bits }, (_, ordinal) => ordinal);
        const allocations = free.map((): number | null => null);
        const spec = { cidr, affinity: `host:${HOSTILE_NODE}`, allocations, unallocated: free, attributes: [] };
        const affinity = { cidr, node: HOSTILE_NODE, state: "confirmed" };
        await create("blockaffinities", "BlockAffinity", `${HOSTILE_NODE}-${name}`, affinity);
        const block = await create("ipamblocks", "IPAMBlock", name, spec);
        const kind = address.family === 4 ? "vxlan" : "vxlanV6";
        const handleID = `${kind.replace("V6", "-v6")}-tunnel-addr-${HOSTILE_NODE}`;
        await create("ipamhandles", "IPAMHandle", handleID, { handleID, block: { [cidr]: 1 } });
        const ordinal = (address.words.at(-1) ?? 0) % free.length;
        const assigned = {
          allocations: allocations.with(ordinal, 0),
          unallocated: free.toSpliced(ordinal, 1),
          attributes: [{ handle_id: handleID, secondary: { node: HOSTILE_NODE, type: `${kind}TunnelAddress` } }],
        };
        await api.send("PUT", `/apis/${CALICO_V3}/ipamblocks/${name}`, { ...block, spec: { ...spec, ...assigned } });
        written.push(`IPAMBlock ${cidr} with address number ${ordinal}`);
      }
      return written;
    },
    async undo() {
      for (const url of created.splice(0)) await admin.send("DELETE", url);
    },
  };
}
