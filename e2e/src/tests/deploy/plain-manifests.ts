import { join } from "node:path";
import { DEPLOY, template } from "./chart.ts";

const HEADER = '# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.\n';
const HELM_METADATA = /^(?: +annotations:\n)?(?: +(?:helm\.sh\/.*|app\.kubernetes\.io\/managed-by: Helm)\n)+/gm;

/** Chart templates to render into each manifest file. Hooks get their own files because they are applied separately. */
const FILES = {
  "initialize.yaml": ["hooks/initialize.yaml"],
  "bulrush.yaml": ["typha/*", "agent/*", "policy-status.yaml"],
  "admission.yaml": ["admission/*"],
  "webhook.yaml": ["webhook.yaml"],
  "cleanup.yaml": ["hooks/cleanup.yaml"],
};

/** deploy/certificates/make-webhook.sh replaces these values. */
const PLACEHOLDERS = "--set=webhook.caBundle=placeholder,webhook.token=tokenplaceholder";

/** Renders the files of `deploy/manifests`, keyed by absolute path. The files contain no certificates. */
export async function plainManifests(): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>();
  for (const [name, templates] of Object.entries(FILES)) {
    const selection = templates.map((path) => `--show-only=templates/${path}`);
    const text = await template(["--set=certs.from=existing", "--kube-version=1.30.0", PLACEHOLDERS, ...selection]);
    files.set(join(DEPLOY, "manifests", name), `${HEADER}${text.replaceAll(HELM_METADATA, "").trim()}\n`);
  }
  return files;
}
