import { setOrDelete } from "@bulrush/base";
import type { Update, ValueOf } from "@bulrush/model";

/** Tracks the optional features that the objects of the `felix` stream use, for the local usage report. */
export class FeaturesInUse {
  readonly #byPath = new Map<string, readonly string[]>();

  onUpdate(update: Update): void {
    const features = update.value === undefined ? undefined : featuresOf(update);
    if (features !== undefined || update.value === undefined)
      setOrDelete(this.#byPath, update.path, features?.length ? features : undefined);
  }

  list(): string[] {
    return [...new Set([...this.#byPath.values()].flat())];
  }
}

/** Returns undefined for a kind of key that never has features. */
function featuresOf({ key, value }: Update): string[] | undefined {
  switch (key.type) {
    case "Policy": {
      const { outbound_rules, rollback } = value as ValueOf["Policy"];
      return used({
        "cluster network policies": /^Kubernetes.+NetworkPolicy$/.test(key.kind),
        "staged policies": key.kind.startsWith("Staged"),
        "domain names": outbound_rules?.some(({ dst_domains }) => dst_domains?.length),
        "unconfirmed changes": rollback,
      });
    }
    case "IPPool": {
      const { ipip_mode, vxlan_mode } = value as ValueOf["IPPool"];
      return used({ IPIP: ipip_mode, VXLAN: vxlan_mode, "IPv6 pools": key.cidr.includes(":") });
    }
    case "Wireguard": {
      const { publicKey, publicKeyV6 } = value as ValueOf["Wireguard"];
      return used({ WireGuard: publicKey || publicKeyV6 });
    }
    case "HostEndpoint":
      return ["host endpoints"];
    case "NetworkSet":
      return ["network sets"];
    default:
      return undefined;
  }
}

function used(features: Readonly<Record<string, unknown>>): string[] {
  return Object.keys(features).filter((name) => features[name]);
}
