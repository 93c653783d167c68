{{- /*
Installs the CRDs and creates the initial resources. This cannot be a post-install hook: Helm runs those after --wait,
and Typha is not ready before the datastore is initialized. The CRDs cannot be in crds/: Helm never upgrades those, and
would add a second API group next to the one that holds Calico's policies.
*/ -}}
{{- define "bulrush.initialize.rules" -}}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [clusterinformations]
  verbs: [get, create, update]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [tiers]
  verbs: [get, create]
# Detects data from Calico v2.
- apiGroups: [crd.projectcalico.org]
  resources: [globalconfigs]
  verbs: [get, list]
{{- if .Values.crds.install }}
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get, create, patch]
# Detects which API group holds the policies.
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [networkpolicies, globalnetworkpolicies]
  verbs: [list]
{{- end }}
{{- end }}
{{- $events := "pre-install,pre-upgrade" -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-initialize" "hook" $events "ClusterRole" (include "bulrush.initialize.rules" .)) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-initialize") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-initialize") | nindent 8 }}
    spec:
      {{- $args := list "initialize" (ternary "--install-crds" "" .Values.crds.install) | compact }}
      {{- include "bulrush.hookPod" (dict "root" . "name" "bulrush-initialize" "args" $args) | nindent 6 }}
