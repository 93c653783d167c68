import {
  type BGPConfigurationResource,
  type IPPool,
  type NodeResource,
  sameValue,
  type ServiceResource,
  type Wireguard,
} from "@bulrush/model";
import type {
  GlobalBGPConfigUpdate,
  IPAMPoolUpdate,
  WireguardEndpointUpdate,
  WireguardEndpointV6Update,
} from "@bulrush/proto";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import { globalBgpMessage } from "./bgp-config-message.ts";
import { hostMetadata } from "./node-metadata.ts";
import { serviceMessage } from "./service-message.ts";

/**
 * Forwards data that needs no calculation: IP pools, node addresses, services, WireGuard keys and default BGP settings.
 */
export class Passthrough {
  readonly #sequencer: EventSequencer;
  #bgp: GlobalBGPConfigUpdate | undefined;

  constructor(sequencer: EventSequencer) {
    this.#sequencer = sequencer;
  }

  setPool(cidr: string, pool: IPPool | undefined): void {
    const id = cidr.replace("/", "-");
    const message: IPAMPoolUpdate | undefined = pool && {
      msg: "IPAMPoolUpdate",
      id,
      pool: {
        cidr,
        masquerade: pool.masquerade ?? false,
        ipip_mode: pool.ipip_mode ?? "",
        vxlan_mode: pool.vxlan_mode ?? "",
        allowed_uses: pool.allowed_uses ?? [],
      },
    };
    this.#sequencer.pools.set(id, message, { msg: "IPAMPoolRemove", id });
  }

  setNode(hostname: string, node: NodeResource | undefined): void {
    this.#sequencer.hostMetadata.set(hostname, hostMetadata(hostname, node), { msg: "HostMetadataRemove", hostname });
  }

  setService(namespace: string, name: string, service: ServiceResource | undefined): void {
    const message = service && serviceMessage(namespace, name, service);
    this.#sequencer.services.set(`${namespace}/${name}`, message, { msg: "ServiceRemove", name, namespace });
  }

  /** Forwards a host's IPv4 and IPv6 WireGuard endpoints separately. A family without a public key has no endpoint. */
  setWireguard(hostname: string, value: Wireguard | undefined): void {
    const v4: WireguardEndpointUpdate | undefined = value?.publicKey
      ? {
          msg: "WireguardEndpointUpdate",
          hostname,
          public_key: value.publicKey,
          interface_ipv4_addr: value.interfaceIPv4Addr ?? "",
        }
      : undefined;
    const v6: WireguardEndpointV6Update | undefined = value?.publicKeyV6
      ? {
          msg: "WireguardEndpointV6Update",
          hostname,
          public_key_v6: value.publicKeyV6,
          interface_ipv6_addr: value.interfaceIPv6Addr ?? "",
        }
      : undefined;
    this.#sequencer.wireguard.set(hostname, v4, { msg: "WireguardEndpointRemove", hostname });
    this.#sequencer.wireguardV6.set(hostname, v6, { msg: "WireguardEndpointV6Remove", hostname });
  }

  /** Forwards the BGPConfiguration named `default`. */
  setBgpConfiguration(config: BGPConfigurationResource | undefined): void {
    if (config === undefined && this.#bgp === undefined) return;
    const message = globalBgpMessage(config);
    if (sameValue(this.#bgp, message)) return;
    this.#bgp = message;
    this.#sequencer.set(message);
  }
}
