import { closing } from "@bulrush/base";
import { openWireguard, type WireguardDevice } from "@bulrush/netlink";

/**
 * Returns the named WireGuard devices without their private keys, omitting missing devices. Throws on netlink errors.
 */
export function readWireguardDevices(names: readonly string[]): readonly Omit<WireguardDevice, "privateKey">[] {
  const connection = openWireguard();
  if (connection === undefined) return [];
  using wireguard = closing(connection);
  return names.flatMap((name) => {
    const device = wireguard.device(name);
    if (device === undefined) return [];
    const { privateKey: _secret, ...publicFields } = device;
    return [publicFields];
  });
}
