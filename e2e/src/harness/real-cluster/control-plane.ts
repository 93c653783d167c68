import { cpSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority, waitFor } from "@bulrush/testkit";
import { raiseRevision } from "../kube/long-revisions.ts";
import { CONTROL_PLANE, configureDeviceScript, POD_CIDRS, SERVICE_CIDRS } from "./addresses.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import type { Sandbox } from "./sandbox.ts";
import { IS_OLDEST_PLATFORM, KUBERNETES_VERSION } from "./tools.ts";

/** Returns a kubeconfig with a client certificate from the cluster's CA. */
export function issueKubeconfig(controlPlane: Sandbox, user: string, ...groups: string[]): Promise<string> {
  const identity = [`--client-name=${user}`, ...groups.map((group) => `--org=${group}`)];
  return controlPlane.run(["kubeadm", "kubeconfig", "user", "--config=kubeadm.yaml", ...identity]);
}

/** How a cluster differs from the default. */
export interface ControlPlaneOptions {
  /** False leaves `spec.podCIDRs` empty, as on EKS and AKS, where the CNI plugin has its own ranges. Default: true. */
  readonly hasPodCidrs?: boolean;
}

async function startEtcd(sandbox: Sandbox): Promise<void> {
  const start = async (): Promise<void> => {
    sandbox.daemon("etcd", ["--data-dir=etcd", "--unsafe-no-fsync"]);
    await waitFor("etcd", () => sandbox.shell("etcdctl endpoint health && echo ready"), CLUSTER_WAIT);
  };
  await start();
  await raiseRevision({
    dataDirectory: join(sandbox.directory, "etcd"),
    etcdctl: (...args) => sandbox.run(["etcdctl", ...args]),
    stop: () => killDaemon(sandbox, "etcd"),
    start,
  });
}

async function killDaemon(sandbox: Sandbox, program: string): Promise<void> {
  await sandbox.shell(`pid=$(cat ${program}.pid); kill -KILL "$pid"; tail --pid="$pid" -s 0.1 -f /dev/null`);
}

async function createCertificates(sandbox: Sandbox): Promise<void> {
  // kubeadm uses a CA that it finds, and otherwise creates a self-signed one.
  const { caFile, keyFile } = CertificateAuthority.intermediate("kubernetes", 365);
  cpSync(caFile, join(sandbox.directory, "pki/ca.crt"));
  cpSync(keyFile, join(sandbox.directory, "pki/ca.key"));
  // v1beta4 needs kubeadm 1.31. In v1beta3, a feature gate selects the key type.
  const [version, keyType] = IS_OLDEST_PLATFORM
    ? ["v1beta3", "featureGates: {PublicKeysECDSA: true}"]
    : ["v1beta4", "encryptionAlgorithm: ECDSA-P256"];
  sandbox.write(
    "kubeadm.yaml",
    `apiVersion: kubeadm.k8s.io/${version}
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: ${CONTROL_PLANE[0]}}
nodeRegistration: {criSocket: "unix:///nonexistent"}
---
apiVersion: kubeadm.k8s.io/${version}
kind: ClusterConfiguration
kubernetesVersion: v${KUBERNETES_VERSION}
certificatesDir: ${sandbox.directory}/pki
${keyType}
networking: {serviceSubnet: "${SERVICE_CIDRS.join()}"}
`,
  );
  await sandbox.shell("kubeadm init phase certs all --config=kubeadm.yaml");
  sandbox.write("admin.conf", await issueKubeconfig(sandbox, "admin", "system:masters"));
}

async function startApiServer(sandbox: Sandbox, address: string): Promise<void> {
  sandbox.daemon("kube-apiserver", [
    "--etcd-servers=http://127.0.0.1:2379",
    `--advertise-address=${address}`,
    "--client-ca-file=pki/ca.crt",
    "--tls-cert-file=pki/apiserver.crt",
    "--tls-private-key-file=pki/apiserver.key",
    "--kubelet-client-certificate=pki/apiserver-kubelet-client.crt",
    "--kubelet-client-key=pki/apiserver-kubelet-client.key",
    "--kubelet-preferred-address-types=InternalIP",
    "--service-account-issuer=https://kubernetes.default.svc",
    "--service-account-key-file=pki/sa.pub",
    "--service-account-signing-key-file=pki/sa.key",
    `--service-cluster-ip-range=${SERVICE_CIDRS.join()}`,
    "--authorization-mode=Node,RBAC",
    "--enable-admission-plugins=NodeRestriction",
    "--allow-privileged",
    // This host has no kube-proxy, so webhooks are called at the endpoints of their Services.
    "--enable-aggregator-routing",
  ]);
  await waitFor("the API server", () => sandbox.shell("kubectl get --raw /readyz"), CLUSTER_WAIT);
}

/** Kills the API server, and starts it again. */
export async function restartApiServer(sandbox: Sandbox, address: string = CONTROL_PLANE[0]): Promise<void> {
  await killDaemon(sandbox, "kube-apiserver");
  await startApiServer(sandbox, address);
}

/** Replaces the API server by one that advertises another address of the control plane, and waits until its Service has only that. */
export async function moveApiServer(sandbox: Sandbox, address: string): Promise<void> {
  await restartApiServer(sandbox, address);
  const command = "kubectl get endpointslice kubernetes -o jsonpath='{.endpoints[*].addresses[*]}'";
  await waitFor("the API server's new endpoint", async () => (await sandbox.shell(command)) === address, CLUSTER_WAIT);
}

/** Starts etcd, the API server, the controller manager and the scheduler, and creates the bridge `br0` for nodes. */
export async function startControlPlane(sandbox: Sandbox, options: ControlPlaneOptions): Promise<void> {
  const { hasPodCidrs = true } = options;
  await sandbox.shell(`
    ip link add br0 address 02:00:00:00:77:01 type bridge mcast_snooping 0
    ${configureDeviceScript("br0", CONTROL_PLANE)}
    ip route add default dev br0  # kubeadm requires a default route
    echo 0 >/proc/sys/net/ipv4/ip_forward  # traffic between nodes must not depend on this host`);
  await startEtcd(sandbox);
  await createCertificates(sandbox);
  await startApiServer(sandbox, CONTROL_PLANE[0]);
  const common = ["--kubeconfig=admin.conf", "--leader-elect=false", "--secure-port=0"];
  sandbox.daemon("kube-scheduler", common);
  sandbox.daemon("kube-controller-manager", [
    ...common,
    "--root-ca-file=pki/ca.crt",
    "--service-account-private-key-file=pki/sa.key",
    "--flex-volume-plugin-dir=volume-plugins",
    ...(hasPodCidrs ? ["--allocate-node-cidrs"] : []),
    `--cluster-cidr=${POD_CIDRS.join()}`,
  ]);
  await sandbox.shell(
    "kubectl create clusterrolebinding kubelet-api --clusterrole=system:kubelet-api-admin --user=kube-apiserver-kubelet-client",
  );
}
