import { bool, type ConfigTable, defineConfig, oneOf, text } from "@bulrush/config";

/** Settings of pod networking and the CNI gate; see docs/networking.md. */
export interface NetworkSettings {
  readonly NetworkingEnabled: boolean;
  readonly NetworkingVXLANMode: "Always" | "CrossSubnet" | "";
  readonly NetworkingNATOutgoing: boolean;
  readonly CNIGateEnabled: boolean;
  readonly CNIGateFile: string;
  readonly CNIConfDir: string;
  readonly CNIBinDir: string;
  readonly CNIPluginSourceDir: string;
}

/** A mistyped value must not fall back to a default that removes the node's network or its gate. */
const STRICT = { local: true, dieOnFail: true } as const;

export const NETWORK_SETTINGS: ConfigTable<NetworkSettings> = defineConfig<NetworkSettings>({
  NetworkingEnabled: {
    type: bool(),
    default: false,
    doc: "Provide the pod network with the standard CNI plugins and VXLAN. Includes the gate. Requires `CNIConfDir`, the Kubernetes datastore, and `USE_POD_CIDR=true` on Typha and the agent.",
    ...STRICT,
  },
  NetworkingVXLANMode: {
    type: oneOf(["Always", "CrossSubnet"]),
    default: "Always",
    doc: "`CrossSubnet` routes pod traffic without encapsulation between nodes in the same subnet.",
    nonZero: true,
    ...STRICT,
  },
  NetworkingNATOutgoing: {
    type: bool(),
    default: true,
    doc: "Masquerade traffic from pods to destinations outside the pod network.",
    ...STRICT,
  },
  CNIGateEnabled: {
    type: bool(),
    default: false,
    doc: "Delay the pods of another CNI until the agent's rules are in the kernel. Requires `CNIConfDir`.",
    ...STRICT,
  },
  CNIGateFile: {
    type: text(),
    default: "/var/run/calico/bulrush-gate",
    doc: "File that opens the gate. The agent and the container runtime must see it at the same path.",
    nonZero: true,
    ...STRICT,
  },
  CNIConfDir: {
    type: text(),
    default: "",
    doc: "The container runtime's CNI configuration directory. With networking and the gate off, the agent only removes its own files from it.",
    ...STRICT,
  },
  CNIBinDir: {
    type: text(),
    default: "/opt/cni/bin",
    doc: "The container runtime's CNI plugin directory.",
    nonZero: true,
    ...STRICT,
  },
  CNIPluginSourceDir: {
    type: text(),
    default: "/opt/bulrush/cni",
    doc: "Directory from which the standard CNI plugins are installed.",
    nonZero: true,
    ...STRICT,
  },
});

/** Returns one message for each setting that lacks another setting it depends on. */
export function networkSettingProblems(values: NetworkSettings): string[] {
  return (["NetworkingEnabled", "CNIGateEnabled"] as const)
    .filter((name) => values[name] && values.CNIConfDir === "")
    .map((name) => `${name} requires CNIConfDir, usually /etc/cni/net.d`);
}
