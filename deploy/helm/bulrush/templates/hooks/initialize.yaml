{{- /*
Installs the CRDs, and creates the initial resources and certificates. This cannot be a post-install hook: Helm runs those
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
{{- end }}
# Detects which API group holds the policies.
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [networkpolicies, globalnetworkpolicies]
  verbs: [list]
{{- end }}
{{- $generate := include "bulrush.secrets.args" . | fromYamlArray }}
{{- if has "--generate=certificates" $generate }}
  {{- $generate = concat $generate (list (print "--typha-cn=" .Values.certs.typha.commonName) (print "--node-cn=" .Values.certs.node.commonName)) }}
{{- end }}
{{- $install := concat (list "initialize" (ternary "--install-crds" "" .Values.crds.install) | compact) $generate }}
{{- $jobs := list (dict "name" "bulrush-initialize" "hook" "pre-install,pre-upgrade" "args" $install) }}
{{- /* A rollback from a revision that has the certificates in its manifest would delete them. It leaves the CRDs alone. */}}
{{- if $generate }}
  {{- $jobs = append $jobs (dict "name" "bulrush-rollback" "hook" "pre-rollback" "args" (prepend $generate "initialize")) }}
{{- end }}
{{- range $jobs }}
---
{{ include "bulrush.rbac" (dict "root" $ "name" .name "hook" .hook
  "Role" (include "bulrush.secrets.rules" (list $ "get, create, patch")) "ClusterRole" (include "bulrush.initialize.rules" $)) }}
---
{{ include "bulrush.hookJob" (set . "root" $) }}
{{- end }}
