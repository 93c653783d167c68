import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { Reader } from "./reader.ts";

const SAVE_CA = "kubectl -n kube-system get configmap typha-ca -o jsonpath='{.data.caBundle}'";

/** Prints each Typha's, manager's and agent's files that differ from their Secret or ConfigMap. */
const OUTDATED_FILES = `
  k() { kubectl -n kube-system "$@"; }
  for pair in calico-typha:typha-certs bulrush-manager:node-certs bulrush-agent:node-certs; do
    expected=$(k get secret "\${pair#*:}" -o jsonpath='{.data.tls\\.crt}' | base64 -d; ${SAVE_CA})
    files=/etc/bulrush/tls
    [ "\${pair%:*}" != bulrush-manager ] || files=/etc/bulrush/client-tls
    for pod in $(k get pods -l "k8s-app=\${pair%:*}" -o name); do
      [ "$(k exec "$pod" -- cat "$files/tls.crt" "$files/ca.crt")" = "$expected" ] && continue
      echo "$pod"
      # The kubelet updates a pod's files once a minute, and whenever the pod changes.
      k annotate --overwrite "$pod" "refreshed=$RANDOM"
    done
  done`;

const ISSUE_CERTIFICATES = `
  request() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@" 2>&1; }
  request -subj /CN=new-ca -days 100 -keyout new-ca.key -out new-ca.crt
  issue() {
    request -subj "/CN=$2" -days 100 -keyout "$1.key" -out "$1.crt" -CA new-ca.crt -CAkey new-ca.key \\
      -addext basicConstraints=CA:false -addext "extendedKeyUsage=$3"
  }
  issue typha typha-server serverAuth,clientAuth
  issue node typha-client clientAuth`;

/** Waits until the pods have the current files and the guide's check passes. */
async function settle(reader: Reader): Promise<void> {
  await waitFor("the pods' files", async () => assert.equal(await reader.shell(OUTDATED_FILES), ""), CLUSTER_WAIT);
  // Typha rereads its files every 10 seconds.
  const check = (): Promise<string> => reader.followGuide("check-certificates", { node: "node-1" });
  await waitFor("the certificate check", check, CLUSTER_WAIT);
}

/** The `operations` scenario checks that the order of the steps interrupts no connection. */
export async function rotateCertificates(reader: Reader): Promise<void> {
  const original = await reader.shell(SAVE_CA);
  assert.match(await reader.followGuide("regenerate-certificates"), /STATUS: deployed/);
  const rotated = await reader.shell(SAVE_CA);
  assert.ok(!rotated.includes(original.trim()), "the old CA must no longer be trusted");
  await settle(reader);

  await reader.shell(`${SAVE_CA} >old-ca.crt; ${ISSUE_CERTIFICATES}`);
  assert.match(await reader.followGuide("trust-both-cas"), /configmap\/typha-ca configured/);
  await settle(reader);
  await reader.followGuide("replace-certificates");
  await settle(reader);
  await reader.followGuide("remove-old-ca");
  await settle(reader);
  // The CA was issued first, so it expires first.
  const expiry = await reader.shell('date -u +%F -d "$(openssl x509 -in new-ca.crt -noout -enddate | cut -d= -f2)"');
  await waitFor(
    "the new expiry date",
    async () => assert.match(await reader.followGuide("show-certificate-expiry"), new RegExp(`expiry ${expiry}`)),
    CLUSTER_WAIT,
  );

  const own = await reader.shell(SAVE_CA);
  await reader.followGuide("replace-all-certificates");
  assert.notEqual(await reader.shell(SAVE_CA), own);
  await settle(reader);
}
