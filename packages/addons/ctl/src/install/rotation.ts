/**
 * Kubelets update each pod's files at a different time, so certificates that are replaced at once disconnect the pods
 * that are ahead from those that are behind. A rotation trusts both CAs, replaces one certificate at a time, and then
 * drops the old CA. The chart's first hook starts it and the last one finishes it, so that each fits Helm's timeout.
 */
import { randomBytes } from "node:crypto";
import { createAuthority, isIssued } from "./certificates.ts";

/** The decoded data of a Secret or ConfigMap. */
export type Files = Readonly<Record<string, string>>;

/** The key of the CA's ConfigMap that has the new CA during a rotation. No pod mounts it. */
const NEXT_CA = "nextCa";

export interface Rotation {
  /** The name of the CA's ConfigMap. */
  readonly authority: string;
  /** The common name of each certificate, by the name of its Secret. */
  readonly commonNames: Readonly<Record<string, string>>;
  readonly nowMs: number;
  read(name: string): Promise<Files | undefined>;
  write(name: string, files: Files): Promise<void>;
  /** Resolves once every pod uses what was written. `what` completes "Waiting for every pod to". */
  settle(what: string): Promise<void>;
}

/**
 * Replaces the certificates if one is missing or a rotation was interrupted, and leaves both CAs trusted. Returns false,
 * and writes nothing, if there is nothing to replace or no working connection to preserve.
 */
export async function startRotation(rotation: Rotation): Promise<boolean> {
  const { authority, nowMs } = rotation;
  const { caBundle, nextCa, certificates, isIssuedBy } = await readState(rotation);
  const missing = certificates.filter(({ files }) => files === undefined);
  const present = certificates.filter(({ files }) => files !== undefined);
  const isWorking = present.length > 0 && present.every(isIssuedBy(caBundle));
  const isInterrupted = nextCa !== undefined && !certificates.every(isIssuedBy(nextCa));
  if (!isWorking || (missing.length === 0 && !isInterrupted)) return false;

  // OpenSSL tries only the first trusted CA of a name.
  const ca = await createAuthority(`bulrush-ca-${randomBytes(4).toString("hex")}`, nowMs);
  await rotation.write(authority, { caBundle: `${caBundle.trimEnd()}\n${ca.certificate}`, [NEXT_CA]: ca.certificate });
  // A kubelet updates no file of a volume whose Secret is missing. Those pods get the new CA only with their certificate.
  for (const { name, commonName } of [...missing, ...present]) {
    await rotation.settle(`trust the new CA before ${name} is replaced`);
    await rotation.write(name, await ca.issue(commonName));
  }
  return true;
}

/** Ends the trust in the old CA, if a rotation has replaced every certificate. */
export async function finishRotation(rotation: Rotation): Promise<void> {
  const { nextCa, certificates, isIssuedBy } = await readState(rotation);
  if (nextCa === undefined || !certificates.every(isIssuedBy(nextCa))) return;
  await rotation.settle("use its new certificate before the old CA is removed");
  await rotation.write(rotation.authority, { caBundle: nextCa });
}

interface Certificate {
  readonly name: string;
  readonly commonName: string;
  readonly files: Files | undefined;
}

interface State {
  readonly caBundle: string;
  readonly nextCa: string | undefined;
  readonly certificates: readonly Certificate[];
  readonly isIssuedBy: (bundle: string) => (certificate: Certificate) => boolean;
}

async function readState(rotation: Rotation): Promise<State> {
  const { caBundle = "", [NEXT_CA]: nextCa } = (await rotation.read(rotation.authority)) ?? {};
  const certificates: Certificate[] = [];
  for (const [name, commonName] of Object.entries(rotation.commonNames))
    certificates.push({ name, commonName, files: await rotation.read(name) });
  return {
    caBundle,
    // A user who has replaced the bundle has abandoned the rotation.
    nextCa: nextCa !== undefined && caBundle.includes(nextCa) ? nextCa : undefined,
    certificates,
    isIssuedBy: (bundle) => (each) => isIssued(each.files, each.commonName, bundle, rotation.nowMs),
  };
}
