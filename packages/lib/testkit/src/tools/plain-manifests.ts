import { join } from "node:path";
import { template } from "./helm.ts";
import { CHART, DEPLOY } from "./paths.ts";
import { helmBinary } from "./programs.ts";

const HEADER = '# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.\n';
/** Includes the annotation for which `bulrushctl status` would recommend a Helm command. */
const HELM_METADATA =
  /^(?: +annotations:\n)?(?: +(?:helm\.sh\/.*|bulrush\.io\/sized-for-nodes: .*|app\.kubernetes\.io\/managed-by: Helm)\n)+/gm;

/** Chart templates to render into each manifest file. Hooks get their own files because they are applied separately. */
const FILES = {
  "initialize.yaml": ["hooks/initialize.yaml"],
  "bulrush.yaml": ["typha/*", "agent/*", "manager/*", "user-roles.yaml"],
  "admission.yaml": ["admission/*"],
  "webhook.yaml": ["webhook.yaml"],
  "cleanup.yaml": ["hooks/cleanup.yaml"],
};

/** deploy/certificates/make-webhook.sh replaces these values. */
const PLACEHOLDERS = [
  "--set=webhook.caBundle=placeholder,webhook.token=tokenplaceholder",
  "--set=manager.webhookCaBundle=placeholder,manager.webhookToken=managerplaceholder",
];

/** Renders the files of `deploy/manifests` from `chart`, keyed by absolute path. The files contain no certificates. */
export async function plainManifests(
  chart: string = CHART,
  deploy: string = DEPLOY,
): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>();
  for (const [name, templates] of Object.entries(FILES)) {
    const selection = templates.map((path) => `--show-only=templates/${path}`);
    const args = ["--set=certs.from=existing", "--kube-version=1.30.0", ...PLACEHOLDERS, ...selection];
    const documents = (await template(args, helmBinary, chart)).split(/^(?=---$)/m);
    // Only Helm runs a rollback.
    const text = documents.filter((document) => !document.includes("helm.sh/hook: pre-rollback")).join("");
    files.set(join(deploy, "manifests", name), `${HEADER}${text.replaceAll(HELM_METADATA, "").trim()}\n`);
  }
  return files;
}
