/** Rules for generating valid test resources that schemas do not express: string syntax and dependent fields. */
import { TENANT, times, unusedAddress } from "./resources.ts";

/** The pod annotations that Bulrush parses or forwards. */
export const POD_ANNOTATIONS: readonly string[] = [
  ...["podIP", "podIPs", "containerID", "allowedSourcePrefixes"].map((name) => `cni.projectcalico.org/${name}`),
  ...["dscp", "ingressBandwidth", "egressPacketRate"].map((name) => `qos.projectcalico.org/${name}`),
  "vpc.amazonaws.com/pod-ips",
  "k8s.v1.cni.cncf.io/network-status",
];

function selector(index: number, size: number, variant: number): string {
  const term = `!has(k${index})`;
  switch (variant % 5) {
    case 0:
      return times(size, (i) => `k${index} != 'v${i}'`).join(" && ");
    case 1:
      return times(size, (i) => `app contains '${index}-${i}'`).join(" || ");
    case 2:
      return `k${index} not in {${times(size, (i) => `'v${i}'`).join()}}`;
    case 3:
      return "(".repeat(size) + term + ")".repeat(size);
    default:
      return "!!".repeat(size) + term;
  }
}

/**
 * Returns a value for a string or port field. It is valid at size 1, and stays valid as it grows if the syntax allows.
 *
 * @param index Makes the values of one field distinct.
 * @param variant Chooses among equivalent forms, such as named and numeric ports.
 */
export function scalar(path: string, index: number, size: number, variant: number): string | number {
  const name = path.slice(path.lastIndexOf(".") + 1);
  if (name.endsWith("elector")) return selector(index, size, variant);
  if (/\/pod-?ips$/i.test(name)) return times(size, unusedAddress).join();
  if (name.endsWith("Prefixes")) return JSON.stringify(times(size, (i) => `${unusedAddress(i)}/32`));
  if (path.includes(".qos.")) return "9".repeat(size);
  if (/^(?:port|ports\[\]|notPorts\[\])$/.test(name) && size === 1 && variant % 3 > 0)
    return 1 + ((2 * index) % 65_535);
  return shortString(name, index, path).padEnd(size, "x");
}

function shortString(name: string, index: number, path: string): string {
  if (/^(?:nets|notNets|except)\[\]$/.test(name)) return `${unusedAddress(index)}/32`;
  if (name.startsWith("clusterIP")) return "None";
  if (/IP|addresses/.test(name)) return unusedAddress(index);
  if (path.endsWith("ontainers[].ports[].name") && index === 0) return "dns";
  if (path.endsWith("initContainers[].name")) return `i${index}`;
  return FIXED[name] ?? `v${index}`;
}

const FIXED: Readonly<Record<string, string>> = {
  cidr: "10.128.0.0/9",
  protocol: "TCP",
  notProtocol: "UDP",
  nodeName: "elm",
  namespace: TENANT,
  tier: "default",
  type: "ClusterIP",
  exact: "/",
  prefix: "/",
};

/**
 * Returns the optional fields that the object at `path` needs in order to be accepted and to have an effect. Fields
 * that its schema lacks are ignored.
 */
export function companionsOf(kind: string, path: string, present: readonly string[], variant: number): string[] {
  if (path === ".spec") return ["nodeName", "containers", "ports", "nets"];
  if (path.endsWith("gress[]"))
    return present.length > 0 ? ["protocol"] : ["protocol", "source", "from", "to", "ports"];
  if (path.endsWith("ports[]") || path.endsWith(".services")) return ["name", "port"];
  if (kind === "Pod" && path.endsWith("[]")) return ["name", "ports"];
  if (path.endsWith("matchExpressions[]")) return ["values"];
  if (path === ".endpoints[]") return ["addresses"];
  if (present.length > 0) return [];
  return variant % 2 === 0
    ? ["ipBlock", "nets", "exact", "matchLabels"]
    : ["podSelector", "selector", "prefix", "matchLabels"];
}
