import type { Policy, Update } from "@bulrush/model";
import { customerPod, customerProfile } from "./isolated-customers.ts";
import { copyString, ipv4Address, newUpdate } from "./workload.ts";

const LOCAL_PODS = 200;

/**
 * A simulated multi-tenant cluster with one namespace, profile and policy per tenant ("customer"). 200 tenants each
 * have one pod on the local host.
 */
export class CustomerCluster {
  readonly customers: number;
  readonly podsPerCustomer: number;

  constructor(customers: number, podsPerCustomer: number) {
    this.customers = customers;
    this.podsPerCustomer = podsPerCustomer;
  }

  get pods(): number {
    return this.customers * this.podsPerCustomer;
  }

  /** Distance between the indexes of consecutive local pods. */
  get localStride(): number {
    return this.pods / LOCAL_PODS;
  }

  isLocal(i: number): boolean {
    return i % this.localStride === 0;
  }

  customerOf(i: number): number {
    return Math.floor(i / this.podsPerCustomer);
  }

  pod(i: number): Update {
    return customerPod(i, this.customerOf(i), this.isLocal(i) ? "localhost" : "remotehost", ipv4Address(i + 1));
  }

  /** Returns the policy of simulated tenant `c`, which allows ingress to the tenant's pods on TCP `port`. */
  policy(c: number, port = 8080): Update {
    const namespaceSelector = `pcns.projectcalico.org/name == 'customer-${c}'`;
    const namespace = copyString(`customer-${c}`);
    const value: Policy = {
      namespace,
      tier: "default",
      selector: copyString(namespaceSelector),
      types: ["ingress", "egress"],
      inbound_rules: [
        {
          action: "allow",
          protocol: "tcp",
          src_selector: copyString(`${namespaceSelector} && enabled == '1'`),
          dst_ports: [port],
        },
      ],
      outbound_rules: [
        { action: "allow", dst_selector: copyString(namespaceSelector) },
        { action: "allow", protocol: "udp", dst_nets: ["10.96.0.10/32"], dst_ports: [53] },
      ],
    };
    return newUpdate({ type: "Policy", kind: "NetworkPolicy", namespace, name: "isolate" }, value);
  }

  *updates(): Generator<Update> {
    for (let c = 0; c < this.customers; c++) yield this.policy(c);
    for (let c = 0; c < this.customers; c++) yield* customerProfile(c);
    for (let i = 0; i < this.pods; i++) if (!this.isLocal(i)) yield this.pod(i);
    for (let i = 0; i < this.pods; i += this.localStride) yield this.pod(i);
  }

  localPods(): number[] {
    return Array.from({ length: LOCAL_PODS }, (_, n) => n * this.localStride);
  }

  /** Returns the indexes of remote pods in namespaces that also have a local pod. */
  remotePodsInActiveNamespaces(): number[] {
    const out: number[] = [];
    for (const local of this.localPods()) {
      const first = this.customerOf(local) * this.podsPerCustomer;
      for (let i = first; i < first + this.podsPerCustomer; i++) if (!this.isLocal(i)) out.push(i);
    }
    return out;
  }
}
