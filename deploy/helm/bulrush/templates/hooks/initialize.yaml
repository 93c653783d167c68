{{- /*
Checks a new cluster, installs the CRDs, and creates the initial resources, the certificates and the manager's claim.
This cannot be a post-install hook: Helm runs those
after --wait, and Typha is not ready before. The CRDs cannot be in crds/: Helm never upgrades those, and
would add a second API group next to the one that holds Calico's policies.
*/ -}}
{{- define "bulrush.initialize.rules" -}}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [clusterinformations]
  verbs: [get, create, update]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [tiers]
  verbs: [get, create]
# Finds out whether autoCreate is safe to honor.
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [kubecontrollersconfigurations]
  resourceNames: [default]
  verbs: [get]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [hostendpoints]
  verbs: [list]
# Converts the settings of Calico v2.
- apiGroups: [crd.projectcalico.org]
  resources: [globalconfigs, globalfelixconfigs, globalbgpconfigs]
  verbs: [list]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [felixconfigurations, bgpconfigurations]
  verbs: [create]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [felixconfigurations, bgpconfigurations]
  resourceNames: [default]
  verbs: [get, update]
{{- if .Values.crds.install }}
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  resourceNames:
    {{- range $plural, $check := .Files.Get "files/field-checks.yaml" | fromYaml }}
    {{- range $check.resourceRules }}
    {{- range .apiGroups }}
    - {{ $plural }}.{{ . }}
    {{- end }}
    {{- end }}
    {{- end }}
  verbs: [get, create, patch]
# Records who owns the addresses that were applied under the CRDs of 0.2.0.
- apiGroups: [projectcalico.org]
  resources: [networksets, globalnetworksets]
  verbs: [list, patch]
{{- end }}
{{- if not .Values.skipPreflight }}
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
- apiGroups: [apps]
  resources: [daemonsets]
  verbs: [list]
{{- end }}
# Detects which API group holds the policies.
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [networkpolicies, globalnetworkpolicies]
  verbs: [list]
{{- end }}
{{- define "bulrush.initialize.namespaceRules" -}}
{{- include "bulrush.secrets.rules" (list . "get, create, patch") }}
{{- if eq .Values.certs.from "generated" }}
# Certificates are rotated gradually only while agents run.
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [bulrush-agent]
  verbs: [get]
{{- end }}
{{- if include "bulrush.manager.claimArgs" (list . "create") | fromYamlArray }}
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  resourceNames: [bulrush-manager]
  verbs: [get, create, patch]
{{- end }}
{{- end }}
{{- $generate := include "bulrush.secrets.args" . | fromYamlArray }}
{{- $update := include "bulrush.manager.claimArgs" (list . "update") | fromYamlArray }}
{{- $create := include "bulrush.manager.claimArgs" (list . "create") | fromYamlArray }}
{{- if and $create (not $generate) }}{{ $generate = list (print "--namespace=" .Release.Namespace) }}{{ end }}
{{- /* The command itself recognizes a first install. Argo CD renders every sync as one, and Helm a retry as an upgrade. */}}
{{- $preflight := or .Values.skipPreflight .Values.migration.enabled | ternary "" "--preflight" }}
{{- $install := concat (list "initialize" $preflight (ternary "--install-crds" "" .Values.crds.install) | compact) $generate $update }}
{{- $jobs := list (dict "name" "bulrush-initialize" "hook" "pre-install,pre-upgrade" "args" $install) }}
{{- /* A rollback from a revision that has the certificates in its manifest would delete them. It leaves the CRDs alone. */}}
{{- if $generate }}
  {{- $jobs = append $jobs (dict "name" "bulrush-rollback" "hook" "pre-rollback" "args" (concat (list "initialize") $generate $create)) }}
{{- end }}
{{- range $jobs }}
---
{{ include "bulrush.rbac" (dict "root" $ "name" .name "hook" .hook
  "Role" (include "bulrush.initialize.namespaceRules" $) "ClusterRole" (include "bulrush.initialize.rules" $)) }}
---
{{ include "bulrush.hookJob" (set . "root" $) }}
{{- end }}
