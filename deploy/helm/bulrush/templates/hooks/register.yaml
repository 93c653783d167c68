{{- /*
Connects the objects that the initialize hook generated to the release, which does not exist yet when that hook runs.
The webhooks' registration gets the CA and the token, and the objects get an owner, so that an uninstall deletes them.
Helm does not always get this far, so with access to the cluster, the chart also does both without this Job.
*/ -}}
{{- define "bulrush.register.rules" -}}
# Some clusters require "delete" to set an owner.
{{- include "bulrush.secrets.rules" (list . "get, patch, delete") }}
- apiGroups: [""]
  resources: [serviceaccounts]
  resourceNames: [bulrush-typha]
  verbs: [get]
{{- end }}
{{- define "bulrush.register.clusterRules" -}}
{{- if include "bulrush.webhook.enabled" . }}
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
  resourceNames: [bulrush]
  verbs: [get, patch]
{{- end }}
{{- end }}
{{- with include "bulrush.secrets.args" . | fromYamlArray }}
{{- /* Argo CD would likewise reach its PostSync phase only once every object is healthy. */}}
{{- $events := "post-install,post-upgrade,post-rollback" -}}
{{ include "bulrush.rbac" (dict "root" $ "name" "bulrush-register" "hook" $events "argoPhase" "Sync"
  "Role" (include "bulrush.register.rules" $) "ClusterRole" (include "bulrush.register.clusterRules" $)) }}
---
{{ include "bulrush.hookJob" (dict "root" $ "name" "bulrush-register" "hook" $events "argoPhase" "Sync" "args" (concat (list "initialize" "--register") .)) }}
{{- end }}
{{- if include "bulrush.seesCluster" . }}
{{- range $ids := include "bulrush.secrets" . | fromYaml }}
{{- range $ids }}
{{- if include "bulrush.secrets.isOwn" (lookup "v1" (dir .) $.Release.Namespace (base .)) }}
---
{{ include "bulrush.secrets.hook" (list $ . "post-delete") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
