import { type MessageReader, type MessageWriter, NFGEN_BYTES } from "@bulrush/netlink";
import type { FlowtableShape } from "../operation.ts";

/**
 * Constants from linux/netfilter/nf_tables.h:
 * enum nft_flowtable_attributes, nft_flowtable_hook_attributes, nft_devices_attributes, nft_flowtable_flags.
 */
const NFTA_FLOWTABLE = { TABLE: 1, NAME: 2, HOOK: 3, FLAGS: 7 } as const;
const NFTA_FLOWTABLE_HOOK = { NUM: 1, PRIORITY: 2, DEVS: 3 } as const;
const NFTA_DEVICE_NAME = 1;
const NFT_FLOWTABLE_COUNTER = 2;

/** NF_NETDEV_INGRESS, the only hook that flowtables support. */
const INGRESS = 0;
const PRIORITY = 0;

/** Writes the attributes that identify a flowtable. In a dump request, an empty name selects all flowtables. */
export function writeFlowtableRef(writer: MessageWriter, table: string, name: string): void {
  writer.attrString(NFTA_FLOWTABLE.TABLE, table);
  if (name !== "") writer.attrString(NFTA_FLOWTABLE.NAME, name);
}

export function writeFlowtable(writer: MessageWriter, table: string, flowtable: FlowtableShape): void {
  writeFlowtableDevices(writer, table, flowtable);
  writer.attrU32be(NFTA_FLOWTABLE.FLAGS, NFT_FLOWTABLE_COUNTER);
}

/** Writes a flowtable's name, hook and devices, as required to add or remove devices. */
export function writeFlowtableDevices(writer: MessageWriter, table: string, flowtable: FlowtableShape): void {
  writeFlowtableRef(writer, table, flowtable.name);
  const hook = writer.nest(NFTA_FLOWTABLE.HOOK);
  writer.attrU32be(NFTA_FLOWTABLE_HOOK.NUM, INGRESS);
  writer.attrU32be(NFTA_FLOWTABLE_HOOK.PRIORITY, PRIORITY);
  if (flowtable.devices.length > 0) {
    const devices = writer.nest(NFTA_FLOWTABLE_HOOK.DEVS);
    for (const name of flowtable.devices) writer.attrString(NFTA_DEVICE_NAME, name);
    writer.endNest(devices);
  }
  writer.endNest(hook);
}

export interface DecodedFlowtable {
  readonly table: string;
  readonly name: string;
  /** Whether the flowtable has the hook, priority and flags that Bulrush uses. */
  readonly isSupported: boolean;
  readonly devices: readonly string[];
}

export function readFlowtable(message: MessageReader): DecodedFlowtable {
  const attributes = message.attributes(NFGEN_BYTES);
  const hook = attributes.find(NFTA_FLOWTABLE.HOOK)?.nested();
  const devices: string[] = [];
  const names = hook?.find(NFTA_FLOWTABLE_HOOK.DEVS)?.nested();
  while (names?.next()) if (names.type === NFTA_DEVICE_NAME) devices.push(names.string());
  return {
    table: attributes.find(NFTA_FLOWTABLE.TABLE)?.string() ?? "",
    name: attributes.find(NFTA_FLOWTABLE.NAME)?.string() ?? "",
    isSupported:
      hook?.find(NFTA_FLOWTABLE_HOOK.NUM)?.u32be() === INGRESS &&
      (hook.find(NFTA_FLOWTABLE_HOOK.PRIORITY)?.u32be() ?? 0) === PRIORITY &&
      attributes.find(NFTA_FLOWTABLE.FLAGS)?.u32be() === NFT_FLOWTABLE_COUNTER,
    devices,
  };
}
