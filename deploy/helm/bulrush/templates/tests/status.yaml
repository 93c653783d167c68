{{- define "bulrush.test.rules" -}}
- apiGroups: [apps]
  resources: [daemonsets, replicasets]
  resourceNames: [bulrush-agent, bulrush-probe]
  verbs: [get]
- apiGroups: [""]
  resources: [pods, events]
  verbs: [list]
# Typha's admin API and the probe pods' API listen on loopback.
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [get, create]
- apiGroups: [""]
  resources: [serviceaccounts/token]
  resourceNames: [bulrush-viewer]
  verbs: [create]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  resourceNames: [bulrush-probe-control]
  verbs: [delete]
# For a dry run that the webhook must refuse.
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  resourceNames: [bulrush-probe]
  verbs: [patch]
{{- end }}

{{- /* A NetworkPolicy that lets the probe pods connect to each other on one port. Arguments: root, name, port. */}}
{{- define "bulrush.test.policy" -}}
{{- $probes := dict "matchLabels" (include "bulrush.podLabels" (list (first .) "bulrush-probe") | fromYaml) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "bulrush.metadata" (list (first .) (index . 1) "bulrush-probe") | nindent 2 }}
    {{- if include "bulrush.webhook.enabled" (first .) }}
    bulrush.io/webhook: expected
    {{- end }}
spec:
  podSelector: {{ toJson $probes }}
  # Both directions, so that the port stays denied in a namespace whose own policies allow one of them.
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [podSelector: {{ toJson $probes }}]
      ports: [port: {{ last . }}]
  egress:
    - to: [podSelector: {{ toJson $probes }}]
      ports: [port: {{ last . }}]
{{- end }}

{{- /* A ReplicaSet, because Helm would wait for a Pod hook to finish before it starts the next hook. */}}
{{- define "bulrush.test.probes" -}}
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-probe") | nindent 2 }}
spec:
  replicas: 2
  selector:
    matchLabels:
      k8s-app: bulrush-probe
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-probe") | nindent 8 }}
    spec:
      {{- $nodes := include "bulrush.agent.nodeLabels" . | fromYaml }}
      {{- omit (include "bulrush.podDefaults" (list . (dict "nodeSelector" $nodes)) | fromYaml) "hostNetwork" | toYaml | nindent 6 }}
      {{- include "bulrush.nonRoot" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      tolerations:
        {{- include "bulrush.tolerations" .Values.agent.tolerations | nindent 8 }}
      affinity:
        {{- with (.Values.agent.affinity).nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    k8s-app: bulrush-probe
      containers:
        - name: probe
          # Every node that runs the agent already has this image.
          image: {{ include "bulrush.image" (list . "bulrush-agent") }}
          command: [bulrushctl, serve-probe]
          {{- include "bulrush.containerDefaults" (list . list) | nindent 10 }}
          resources:
            {{- toYaml .Values.hooks.resources | nindent 12 }}
{{- end }}

{{- $objects := include "bulrush.rbac" (dict "root" . "name" "bulrush-test" "Role" (include "bulrush.test.rules" .)) | splitList "\n---\n" }}
{{- $objects = append $objects (include "bulrush.test.policy" (list . "bulrush-probe" 8080)) }}
{{- $objects = append $objects (include "bulrush.test.policy" (list . "bulrush-probe-control" 8081)) }}
{{- $objects = append $objects (include "bulrush.test.probes" .) }}
{{- $hook := include "bulrush.hookDependency" "test" | fromYaml }}
# "helm test --logs" in Helm 3 and 4.2.0 reads a pod's log for every test hook, by its name, and fails if there is no
# such pod. These objects therefore form one hook, with the test pod's name.
apiVersion: v1
kind: List
metadata:
  name: bulrush-test
  annotations:
    {{- toYaml $hook | nindent 4 }}
items:
  {{- range $objects }}
  {{- $object := fromYaml . }}
  {{- /* The items stay hooks if a post-renderer unwraps the list. */}}
  {{- $_ := set $object.metadata "annotations" $hook }}
  {{- list $object | toYaml | nindent 2 }}
  {{- end }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    # The test pod is kept for "helm test --logs". The cleanup hook deletes it.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- $args := list "status" "--namespace" .Release.Namespace "--probe" "--output" "wide" "--timeout" (toString .Values.testTimeoutSeconds) }}
  {{- include "bulrush.hookPod" (dict "root" . "name" "bulrush-test" "args" $args) | nindent 2 }}
