import { type DatastoreKind, isObject, type JsonObject, parseKey } from "@bulrush/model";

/** The IPAM kinds. etcd stores them without metadata, and some of their spec fields are encoded in the key. */
export type IpamKind = (typeof IPAM_KINDS)[number];

const IPAM_KINDS = ["IPAMBlock", "BlockAffinity", "IPAMHandle", "IPAMConfig"] as const;

export function isIpamKind(kind: DatastoreKind): kind is IpamKind {
  return IPAM_KINDS.some((each) => each === kind);
}

/** Builds an IPAM resource's spec from its etcd key and value. */
export function readIpamSpec(kind: IpamKind, path: string, name: string, value: JsonObject): JsonObject {
  switch (kind) {
    case "IPAMBlock":
      return replaceNullLists(value);
    case "BlockAffinity": {
      const key = parseKey(path);
      if (key?.type !== "BlockAffinity") return value;
      return { state: "", ...value, node: key.host, type: key.affinityType, cidr: key.cidr };
    }
    case "IPAMHandle":
      return { ...value, handleID: name };
    case "IPAMConfig": {
      const { strict_affinity = false, auto_allocate_blocks = false, ...rest } = value;
      return { ...rest, strictAffinity: strict_affinity, autoAllocateBlocks: auto_allocate_blocks };
    }
  }
}

const BLOCK_LISTS = ["allocations", "unallocated", "attributes"] as const;

/** Replaces null lists in an IPAM block with empty arrays, because the Kubernetes API rejects null lists. */
function replaceNullLists(block: JsonObject): JsonObject {
  const empty = BLOCK_LISTS.filter((name) => block[name] === null);
  return empty.length === 0 ? block : { ...block, ...Object.fromEntries(empty.map((name) => [name, []])) };
}

/** Converts an IPAM spec to its etcd value. The inverse of {@link readIpamSpec}. */
export function writeIpamValue(kind: IpamKind, spec: unknown): JsonObject {
  const fields = isObject(spec) ? spec : {};
  switch (kind) {
    case "IPAMBlock":
      return fields;
    case "BlockAffinity": {
      const { node: _, type: __, cidr: ___, deleted, ...value } = fields;
      return { ...value, ...((deleted === true || deleted === "true") && { deleted: true }) };
    }
    case "IPAMHandle": {
      const { handleID: _, ...value } = fields;
      return value;
    }
    case "IPAMConfig": {
      const { strictAffinity, autoAllocateBlocks, ...value } = fields;
      return { ...value, strict_affinity: strictAffinity === true, auto_allocate_blocks: autoAllocateBlocks === true };
    }
  }
}
