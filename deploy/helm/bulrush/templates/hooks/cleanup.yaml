{{- /*
Cleans the nodes after uninstall. Unlike a pre-delete hook, a post-delete hook cannot block the uninstall: Helm reports
its failure and still removes the release. The Job creates and owns the DaemonSet, because Helm does not wait for
DaemonSet hooks and would leave one behind if interrupted.
*/ -}}
{{- define "bulrush.cleanup.rules" -}}
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [bulrush-node-cleanup]
  verbs: [get, create, patch, delete]
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [bulrush-agent]
  verbs: [get]
- apiGroups: [batch]
  resources: [jobs]
  resourceNames: [bulrush-cleanup]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
# Helm does not delete the objects that other hooks leave behind.
- apiGroups: ["", apps, batch, networking.k8s.io, rbac.authorization.k8s.io]
  resources: [pods, serviceaccounts, replicasets, jobs, networkpolicies, roles, rolebindings]
  resourceNames: [bulrush-test, bulrush-probe, bulrush-probe-control, bulrush-initialize, bulrush-register, bulrush-rollback]
  verbs: [delete]
{{- end }}
{{- define "bulrush.cleanup.clusterRules" -}}
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
# Removes the status, which would say that the policies are still enforced.
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, patch]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
  verbs: [list]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies/status, adminnetworkpolicies/status, baselineadminnetworkpolicies/status]
  verbs: [patch]
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.startupTaint.hookRules" . }}
{{- end }}
{{- end }}
{{- if .Values.cleanupOnUninstall -}}
{{- $freesNodes := .Values.admissionPolicies.enabled }}
{{- if $freesNodes -}}
{{ include "bulrush.startupTaint.confinement" (dict "root" . "name" "bulrush-cleanup" "account" "bulrush-cleanup" "hook" "post-delete") }}
---
{{ end -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-cleanup" "hook" "post-delete"
  "Role" (include "bulrush.cleanup.rules" .) "ClusterRole" (include "bulrush.cleanup.clusterRules" .)) }}
---
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-node-cleanup" "hook" "post-delete"
  "ClusterRole" (include "bulrush.agent.clusterRules" .)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-cleanup") | nindent 2 }}
  annotations:
    {{- include "bulrush.hookDependency" "post-delete" | nindent 4 }}
data:
  daemonset.yaml: |
    apiVersion: apps/v1
    kind: DaemonSet
    metadata:
      name: bulrush-node-cleanup
      namespace: {{ .Release.Namespace | quote }}
    spec:
      selector:
        matchLabels:
          k8s-app: bulrush-node-cleanup
      template:
        metadata:
          labels:
            {{- include "bulrush.podLabels" (list . "bulrush-node-cleanup") | nindent 12 }}
        spec:
          serviceAccountName: bulrush-node-cleanup
          terminationGracePeriodSeconds: 1
          {{- include "bulrush.agent.pod" . | nindent 10 }}
          affinity:
            {{- with (.Values.agent.affinity).nodeAffinity }}
            nodeAffinity:
              {{- toYaml . | nindent 14 }}
            {{- end }}
            # The scheduler holds this pod back until the node's agent and BIRD have exited. It never runs next to
            # Calico, whose tables and devices have the same names as Bulrush's.
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  namespaceSelector: {}
                  labelSelector:
                    matchExpressions:
                      - {key: k8s-app, operator: In, values: [bulrush-agent, bulrush-bgp, calico-node, canal]}
          initContainers:
            - name: cleanup
              command: [bulrush-agent, cleanup]
              {{- include "bulrush.agent.container" . | nindent 14 }}
              env:
                {{- /* Helm has already deleted the certificates, and an incomplete set of Typha's TLS settings is an error. */}}
                {{- $extraEnv := list }}
                {{- range .Values.agent.extraEnv }}
                  {{- if not (upper .name | regexMatch "^FELIX_(TYPHA|MANAGER)") }}{{ $extraEnv = append $extraEnv . }}{{ end }}
                {{- end }}
                {{- include "bulrush.mergeEnv" (list (include "bulrush.agent.nodeEnv" .) $extraEnv) | nindent 16 }}
              volumeMounts:
                {{- include "bulrush.agent.volumeMounts" . | nindent 16 }}
                {{- if include "bulrush.bgp" . }}
                - {name: run, mountPath: /run/bulrush}
                {{- end }}
            {{- include "bulrush.manager.deleteRecord" . | nindent 12 }}
          # The pod becomes ready once the node is clean.
          containers:
            - name: done
              command: [sleep, infinity]
              {{- include "bulrush.agent.container" . | nindent 14 }}
          volumes:
            {{- include "bulrush.agent.volumes" . | nindent 12 }}
            {{- if include "bulrush.bgp" . }}
            - name: run
              hostPath: {path: /run/bulrush, type: DirectoryOrCreate}
            {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-cleanup") | nindent 2 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Ends the Job even if its pod never starts, as after an install with a wrong image.
  activeDeadlineSeconds: {{ add .Values.cleanupTimeoutSeconds 60 }}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-cleanup") | nindent 8 }}
    spec:
      {{- $args := list "cleanup-nodes" "-f" "/etc/bulrush/daemonset.yaml" "--owner-job" "bulrush-cleanup" "--timeout" (toString .Values.cleanupTimeoutSeconds) }}
      {{- if $freesNodes }}{{ $args = append $args "--free-nodes" }}{{ end }}
      {{- include "bulrush.hookPod" (dict "root" . "name" "bulrush-cleanup" "args" $args "configMap" "bulrush-cleanup") | nindent 6 }}
{{- end }}
