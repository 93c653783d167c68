import { convertResources } from "@bulrush/convert";
import { CALICO_V3, formatKey, type Key, type Resource, type SyncerType, type Value } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { contentsOf } from "../../harness/lab/contents.ts";

/** The expected state of each syncer type, as a map from key path to content hash. */
export type ExpectedState = Readonly<Record<SyncerType, ReadonlyMap<string, string>>>;

/** Resource kinds that the felix syncer ignores and other syncers emit unconverted. */
const RAW = ["BGPFilter", "CalicoNodeStatus"] as const;

/** For each syncer type except felix, a predicate for the keys that both it and the felix syncer emit. */
const SHARED: Readonly<Record<Exclude<SyncerType, "felix">, (key: Key) => boolean>> = {
  bgp: (key) =>
    key.type === "IPPool" || (key.type === "Resource" && ["Node", "BGPConfiguration", "BGPPeer"].includes(key.kind)),
  "tunnel-ip-allocation": (key) => key.type === "IPPool" || (key.type === "Resource" && key.kind === "Node"),
  "node-status": () => false,
};

/**
 * Computes the expected state of each syncer from API server lists that bypass the datastore driver under test.
 *
 * @param felix The current resources of the kinds that the felix syncer watches.
 */
export async function freshList(admin: KubeAdmin, felix: readonly Resource[]): Promise<ExpectedState> {
  const { updates } = convertResources(felix);
  const hashByPath = (list: readonly { readonly key: Key; readonly value: Value | undefined }[]): Map<string, string> =>
    new Map(
      list.map(({ key, value }) => {
        const path = formatKey(key);
        return [path, Buffer.from(hashValue(path, contentsOf(value)), "latin1").toString("hex")];
      }),
    );
  const [filters = [], statuses = []] = await Promise.all(RAW.map((kind) => listRaw(admin, kind)));
  const affinities = (await admin.list(CALICO_V3, "BlockAffinity")).map(affinityOf);
  return {
    felix: hashByPath(updates),
    bgp: hashByPath([...updates.filter(({ key }) => SHARED.bgp(key)), ...filters, ...affinities]),
    "tunnel-ip-allocation": hashByPath(updates.filter(({ key }) => SHARED["tunnel-ip-allocation"](key))),
    "node-status": hashByPath(statuses),
  };
}

async function listRaw(admin: KubeAdmin, kind: (typeof RAW)[number]): Promise<{ key: Key; value: Value }[]> {
  const items = await admin.list(CALICO_V3, kind);
  return items.map((item) => {
    const value = { ...item, apiVersion: CALICO_V3, kind } as unknown as Resource;
    return { key: { type: "Resource", kind, namespace: "", name: value.metadata.name }, value };
  });
}

function affinityOf(object: KubeObject): { key: Key; value: Value } {
  const { node, cidr, state } = object["spec"] as {
    readonly node: string;
    readonly cidr: string;
    readonly state: string;
  };
  return { key: { type: "BlockAffinity", affinityType: "host", host: node, cidr }, value: { state } };
}
