import type { Policy, Update, WorkloadEndpoint } from "@bulrush/model";
import { copyString, newUpdate, nthAddress, profileUpdates } from "./workload.ts";

const LOCAL_PODS = 100;
const ALPHABET = "abcdefghijklmnopqrstuvwxyz0123456789";

/** Returns a deterministic pseudorandom string of `length` characters for `number`. */
function uniqueText(number: number, salt: number, length: number): string {
  let state = (Math.imul(number + 1, 0x9e3779b1) ^ Math.imul(salt + 1, 0x85ebca6b)) >>> 0;
  let text = "";
  for (let rest = number; text.length < length; rest = Math.floor(rest / 36)) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    // The leading characters of the generated string encode `number` in base 36, to avoid duplicate strings.
    const digit = rest > 0 ? rest % 36 : (state >>> 16) % 36;
    text += ALPHABET.charAt(digit);
  }
  return copyString(text);
}

/** Returns the labels of pod `i`: 5 with unique values, 4 with binary values and 6 with shared values. */
export function customerLabels(i: number): Map<string, string> {
  const labels = new Map<string, string>();
  for (const [salt, length] of [20, 20, 10, 20, 8].entries())
    labels.set(copyString(`unique-${salt}`), uniqueText(i, salt, length));
  for (const [bit, name] of ["enabled", "debug", "canary", "managed"].entries())
    labels.set(copyString(name), copyString(String((i >> bit) & 1)));
  labels.set(copyString("environment"), copyString(`environment-${i % 3}`));
  labels.set(copyString("tier"), copyString(`tier-${i % 4}`));
  labels.set(copyString("region"), copyString(`region-${i % 4}`));
  labels.set(copyString("team"), copyString(`team-${i % 5}`));
  labels.set(copyString("managed-by"), copyString("helm"));
  labels.set(copyString("tenant-id"), uniqueText(i % 5000, 9, 10));
  return labels;
}

export function customerPod(i: number, customer: number, hostname: string, address: string): Update {
  const isIPv6 = address.includes(":");
  const nets = [copyString(`${address}/${isIPv6 ? 128 : 32}`)];
  const value: WorkloadEndpoint = {
    state: "active",
    name: copyString(`cali${i}`),
    profile_ids: [copyString(`kns.customer-${customer}`)],
    ipv4_nets: isIPv6 ? [] : nets,
    ipv6_nets: isIPv6 ? nets : [],
    labels: customerLabels(i),
  };
  const workload = copyString(`customer-${customer}/pod-${i}`);
  return newUpdate({ type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload, endpoint: "eth0" }, value);
}

export function customerProfile(c: number): Update[] {
  return profileUpdates(`kns.customer-${c}`, {
    "pcns.projectcalico.org/name": `customer-${c}`,
    "namespace-id": uniqueText(c, 77, 20),
    production: String(c % 2 === 0),
  });
}

function customerPolicy(c: number): Update {
  const namespaceSelector = `pcns.projectcalico.org/name == 'customer-${c}'`;
  const value: Policy = {
    namespace: copyString(`customer-${c}`),
    tier: "default",
    selector: copyString(namespaceSelector),
    types: ["ingress", "egress"],
    inbound_rules: [{ action: "allow", src_selector: copyString(namespaceSelector) }],
    outbound_rules: [
      { action: "allow", dst_selector: copyString(namespaceSelector) },
      { action: "allow", protocol: "udp", dst_nets: ["10.96.0.10/32"], dst_ports: [53] },
    ],
  };
  const namespace = copyString(`customer-${c}`);
  return newUpdate({ type: "Policy", kind: "NetworkPolicy", namespace, name: "isolate" }, value);
}

/** Returns the updates of Calico's isolated-customers benchmark: one namespace, policy and pod per customer. */
export function isolatedCustomersUpdates(customers: number): Update[] {
  const out: Update[] = [];
  for (let c = 0; c < customers; c++) out.push(customerPolicy(c));
  for (let c = 0; c < customers; c++) out.push(...customerProfile(c));
  const localStride = customers / LOCAL_PODS;
  const isLocal = (i: number): boolean => i % localStride === 0;
  for (let i = 0; i < customers; i++) if (!isLocal(i)) out.push(customerPod(i, i, "remotehost", nthAddress(i + 1)));
  for (let i = 0; i < customers; i++) if (isLocal(i)) out.push(customerPod(i, i, "localhost", nthAddress(i + 1)));
  return out;
}
