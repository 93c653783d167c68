{{/*
Object names do not include the release name. A node can have only one agent, so Helm should refuse a second release.
Templates with several arguments take a list whose first item is the root context.
*/}}

{{/* Labels of a pod. Arguments: root, component. Selectors use k8s-app alone. */}}
{{- define "bulrush.podLabels" -}}
k8s-app: {{ last . }}
app.kubernetes.io/name: bulrush
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Labels of objects other than pods. Arguments: root, component. */}}
{{- define "bulrush.labels" -}}
{{- $root := first . -}}
{{ include "bulrush.podLabels" . }}
app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 }}
{{- end }}

{{/* The URL of the docs directory at the release's tag. It is empty in a clone. */}}
{{- define "bulrush.docsUrl" -}}
{{ index .Chart.Annotations "bulrush.io/docs-url" }}
{{- end }}

{{/* The text with which a message cites a page, as docsLink() gives it in the programs. Arguments: root, page. */}}
{{- define "bulrush.docsLink" -}}
{{- $url := include "bulrush.docsUrl" (first .) -}}
{{ if $url }}{{ $url }}/{{ last . }}{{ else }}docs/{{ last . }} in the Bulrush repository{{ end }}
{{- end }}

{{/* The URL of the page that has a section for each alert, or nothing. */}}
{{- define "bulrush.runbookUrl" -}}
{{- if .Values.monitoring.runbookUrl -}}
{{ .Values.monitoring.runbookUrl }}
{{- else if include "bulrush.docsUrl" . -}}
{{ include "bulrush.docsLink" (list . "how-to/troubleshooting.md") }}
{{- end -}}
{{- end }}

{{/* Metadata of a namespaced object. Arguments: root, name, and the component if it differs from the name. */}}
{{- define "bulrush.metadata" -}}
name: {{ index . 1 }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "bulrush.labels" (list (first .) (last .)) | nindent 2 }}
{{- end }}

{{/* Image reference. Arguments: root, image name. */}}
{{- define "bulrush.image" -}}
{{- $image := (first .).Values.image -}}
{{- /* toJson keeps a numeric tag such as 20260101 out of exponent notation. */ -}}
{{- $tag := toJson $image.tag | trimAll "\"" | default (first .).Chart.AppVersion -}}
{{- $digest := get $image.digests (trimPrefix "bulrush-" (last .)) -}}
{{- /* A release's digests are annotations, because `helm upgrade --reuse-values` keeps the old chart's values. */ -}}
{{- if not (or $digest $image.tag) -}}
{{- $digest = index (first .).Chart.Annotations (printf "bulrush.io/%s-digest" (last .)) -}}
{{- end -}}
{{ printf "%s/%s:%s@%s" (trimSuffix "/" $image.repository) (last .) $tag $digest | trimPrefix "/" | trimSuffix "@" | quote }}
{{- end }}

{{/* Pod fields for running before the cluster has a pod network or DNS. Arguments: root, .Values.typha or .Values.agent. */}}
{{- define "bulrush.podDefaults" -}}
hostNetwork: true
dnsPolicy: Default
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with (last .).priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A pod's security context. Arguments: .Values.typha or .Values.agent, and the fields that its image needs. */}}
{{- define "bulrush.podSecurityContext" -}}
{{- $defaults := merge (dict "seccompProfile" (dict "type" "RuntimeDefault")) (last .) -}}
securityContext:
  {{- mergeOverwrite $defaults ((first .).podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- end }}

{{- define "bulrush.nonRoot" -}}
{{ include "bulrush.podSecurityContext" (list .Values.typha (dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001)) }}
{{- end }}

{{/* Fields of every container. Arguments: root, capabilities. */}}
{{- define "bulrush.containerDefaults" -}}
imagePullPolicy: {{ (first .).Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
    {{- with last . }}
    add: [{{ join ", " . }}]
    {{- end }}
envFrom:
  # Overrides KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT on clusters without kube-proxy.
  - configMapRef:
      name: kubernetes-services-endpoint
      optional: true
{{- end }}

{{/* An env list in which extraEnv replaces entries of the same name. Arguments: the chart's entries as YAML, extraEnv. */}}
{{- define "bulrush.mergeEnv" -}}
{{- $extra := last . | default list }}
{{- $overridden := list }}
{{- range $extra }}{{ $overridden = append $overridden .name }}{{ end }}
{{- $env := list }}
{{- range first . | fromYamlArray }}
  {{- if not (has .name $overridden) }}{{ $env = append $env . }}{{ end }}
{{- end }}
{{- concat $env $extra | toYaml }}
{{- end }}

{{/* The mode of the built-in pod network, vxlan or bgp. Empty if the cluster has its own. */}}
{{- define "bulrush.networking" -}}
{{ if include "bulrush.bgp" . }}bgp{{ else if .Values.networking.enabled }}vxlan{{ end }}
{{- end }}

{{/* Lets a program tell which of Calico's API groups is in use, if the cluster has both. */}}
{{- define "bulrush.apiGroup.rules" -}}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [clusterinformations]
  resourceNames: [default]
  verbs: [get]
{{- end }}

{{/* Settings on which every reader of the datastore must agree. */}}
{{- define "bulrush.datastoreEnv" -}}
- name: DATASTORE_TYPE
  value: kubernetes
{{- with .Values.budget }}
{{- $limits := list }}
{{- range $count, $limit := . }}{{ $limits = append $limits (printf "%s=%d" $count (int64 $limit)) }}{{ end }}
- name: BULRUSH_BUDGET
  value: {{ join "," $limits | quote }}
{{- end }}
{{- with .Values.crds.apiGroup }}
- name: CALICO_API_GROUP
  value: {{ . }}
{{- end }}
{{- if include "bulrush.networking" . }}
- name: USE_POD_CIDR
  value: "true"
{{- end }}
{{- if not .Values.admissionPolicies.enabled }}
- name: BULRUSH_IGNORE_EARLY_ADDRESSES
  value: "true"
{{- end }}
{{- if ne .Values.agent.interfacePrefix "cali" }}
- name: FELIX_INTERFACEPREFIX
  value: {{ .Values.agent.interfacePrefix | quote }}
{{- end }}
{{- end }}

{{/* Liveness and readiness probes. Argument: the health port. */}}
{{- define "bulrush.probes" -}}
livenessProbe:
  httpGet:
    host: localhost
    path: /liveness
    port: {{ . }}
  {{- /* On a busy node, loading the program can take more than a minute. */}}
  initialDelaySeconds: 120
  periodSeconds: 30
  timeoutSeconds: 10
readinessProbe:
  httpGet:
    host: localhost
    path: /readiness
    port: {{ . }}
  periodSeconds: 5
  timeoutSeconds: 10
{{- end }}

{{/* The volume with tls.crt, tls.key and ca.crt. Arguments: root, Secret name. */}}
{{- define "bulrush.tlsVolume" -}}
- name: tls
  projected:
    defaultMode: 288 # 0440
    sources:
      - secret:
          name: {{ last . }}
          items:
            - {key: tls.crt, path: tls.crt}
            - {key: tls.key, path: tls.key}
      {{- if eq (first .).Values.certs.from "cert-manager" }}
            - {key: ca.crt, path: ca.crt}
      {{- else }}
      - configMap:
          name: typha-ca
          items:
            - {key: caBundle, path: ca.crt}
      {{- end }}
{{- end }}

{{/* The TLS settings of a client of Typha that mounts the Secret node-certs. */}}
{{- define "bulrush.clientTlsEnv" -}}
- {name: FELIX_TYPHACAFILE, value: /etc/bulrush/tls/ca.crt}
- {name: FELIX_TYPHACERTFILE, value: /etc/bulrush/tls/tls.crt}
- {name: FELIX_TYPHAKEYFILE, value: /etc/bulrush/tls/tls.key}
- {name: FELIX_TYPHACN, value: {{ .Values.certs.typha.commonName | quote }}}
{{- /* A reference to the Secret would let the kubelet of every client read Typha's key. */}}
{{- $uri := .Values.certs.typha.uriSan }}
{{- if and (not $uri) (eq .Values.certs.from "existing") }}
  {{- $uri = lookup "v1" "Secret" .Release.Namespace "typha-certs" | dig "data" "uri-san" "" | b64dec }}
{{- end }}
{{- with $uri }}
- {name: FELIX_TYPHAURISAN, value: {{ quote . }}}
{{- end }}
{{- end }}

{{/*
The settings that Typha and the manager share as servers. Arguments: root, the prefix of the variables, and the volume
that has the CA of the clients.
*/}}
{{- define "bulrush.serverEnv" -}}
{{- $root := first . }}
{{- $prefix := index . 1 -}}
- {name: {{ $prefix }}_ADMINAUTHENTICATION, value: kubernetes}
{{- if $root.Values.nodeIdentity.enabled }}
- {name: {{ $prefix }}_AGENTSERVICEACCOUNT, value: bulrush-agent}
{{- end }}
# For "kubectl exec ... bulrushctl".
- {name: BULRUSH_ADMIN_TOKEN_FILE, value: /etc/bulrush/token/token}
- {name: {{ $prefix }}_CAFILE, value: /etc/bulrush/{{ last . }}/ca.crt}
- {name: {{ $prefix }}_SERVERCERTFILE, value: /etc/bulrush/tls/tls.crt}
- {name: {{ $prefix }}_SERVERKEYFILE, value: /etc/bulrush/tls/tls.key}
- {name: {{ $prefix }}_CLIENTCN, value: {{ $root.Values.certs.node.commonName | quote }}}
{{- if eq $root.Values.certs.from "existing" }}
- name: {{ $prefix }}_CLIENTURISAN
  valueFrom:
    secretKeyRef: {name: node-certs, key: uri-san, optional: true}
{{- end }}
{{- if include "bulrush.webhook.enabled" $root }}
- {name: {{ $prefix }}_WEBHOOKCERTFILE, value: /etc/bulrush/webhook/tls.crt}
- {name: {{ $prefix }}_WEBHOOKKEYFILE, value: /etc/bulrush/webhook/tls.key}
- {name: {{ $prefix }}_WEBHOOKTOKENFILE, value: /etc/bulrush/webhook/token}
{{- end }}
{{- end }}

{{/* Non-empty unless the chart is rendered without access to the cluster, as by "helm template" and Argo CD. */}}
{{- define "bulrush.seesCluster" -}}
{{ if lookup "v1" "Namespace" "" "kube-system" }}true{{ end }}
{{- end }}

{{/* Non-empty if Typha and the manager serve their webhooks. During a migration, every write that Calico accepts must succeed. */}}
{{- define "bulrush.webhook.enabled" -}}
{{ if and .Values.webhook.enabled (not .Values.migration.enabled) }}true{{ end }}
{{- end }}

{{/*
The volume with a webhook's certificate and token. A server starts without them, and listens once it has them.
Argument: the prefix of the Secrets' names.
*/}}
{{- define "bulrush.webhookVolume" -}}
- name: webhook
  projected:
    defaultMode: 288 # 0440
    sources:
      - secret: {name: {{ . }}-certs, optional: true}
      - secret: {name: {{ . }}-token, optional: true}
{{- end }}

{{/* The volume with ServiceAccount tokens that only Bulrush accepts. Argument: a dict of audiences by file name. */}}
{{- define "bulrush.tokenVolume" -}}
- name: token
  projected:
    sources:
      # A long lifetime lets a node that is cut off from the API server keep reconnecting.
      {{- range $path, $audience := . }}
      - serviceAccountToken: {path: {{ $path }}, audience: {{ $audience }}, expirationSeconds: 86400}
      {{- end }}
{{- end }}

{{/*
A ServiceAccount with its roles and bindings. Takes a dict: root, name, and optionally component, Role and ClusterRole
(rules as YAML), hook (the Helm events during which the objects exist) and argoPhase (which Argo CD uses instead).
*/}}
{{- define "bulrush.rbac" -}}
{{- $metadata := include "bulrush.metadata" (list .root .name (.component | default .name)) | fromYaml }}
{{- with .hook }}
  {{- $_ := set $metadata "annotations" (include "bulrush.hookDependency" . | fromYaml) }}
{{- end }}
{{- with .argoPhase }}
  {{- $_ := set $metadata.annotations "argocd.argoproj.io/hook" . }}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- toYaml $metadata | nindent 2 }}
{{- range $kind, $scoped := dict "Role" $metadata "ClusterRole" (omit $metadata "namespace") }}
{{- with get $ $kind | trim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- toYaml $scoped | nindent 2 }}
rules:
  {{- nindent 2 . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- toYaml $scoped | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $.name }}
subjects:
  - kind: ServiceAccount
    name: {{ $.name }}
    namespace: {{ $metadata.namespace | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* Annotations of an object that a hook's pod needs. Argument: the Helm events. */}}
{{- define "bulrush.hookDependency" -}}
helm.sh/hook: {{ . }}
helm.sh/hook-weight: "-1"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end }}

{{/* Fields of an unprivileged pod that may run wherever Typha may. Arguments: root, additional tolerations. */}}
{{- define "bulrush.helperPod" -}}
{{- $root := first . -}}
{{ include "bulrush.podDefaults" (list $root $root.Values.typha) }}
{{ include "bulrush.nonRoot" $root }}
{{- with ($root.Values.typha.affinity).nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
tolerations:
  {{- concat (include "bulrush.typha.tolerations" $root | fromYamlArray) (last .) | toYaml | nindent 2 }}
{{- end }}

{{/* Non-empty if the chart can see a Ready node. Listing Nodes can take seconds, so the root context keeps the answer. */}}
{{- define "bulrush.seesReadyNode" -}}
{{- if not (hasKey . "seesReadyNode") }}
  {{- $_ := set . "seesReadyNode" "" }}
  {{- range (lookup "v1" "Node" "" "").items }}
    {{- range .status.conditions }}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $_ = set $ "seesReadyNode" "true" }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- .seesReadyNode }}
{{- end }}

{{/*
Spec of a hook's pod, which runs bulrushctl once, even if every node is cordoned.
Takes a dict: root, name (of the ServiceAccount), args, and optionally configMap (mounted at /etc/bulrush).
*/}}
{{- define "bulrush.hookPod" -}}
serviceAccountName: {{ .name }}
restartPolicy: Never
terminationGracePeriodSeconds: 1
{{- $tolerations := list (dict "key" "node.kubernetes.io/unschedulable" "operator" "Exists") }}
{{- /* An install may precede that of the CNI plugin. Otherwise, a node that is not ready may never start the hook. */}}
{{- if not (include "bulrush.seesReadyNode" .root) }}
  {{- $tolerations = append $tolerations (dict "key" "node.kubernetes.io/not-ready" "operator" "Exists") }}
{{- end }}
{{ include "bulrush.helperPod" (list .root $tolerations) }}
containers:
  - name: bulrushctl
    image: {{ include "bulrush.image" (list .root "bulrush-typha") }}
    command: [bulrushctl]
    args: {{ toJson .args }}
    {{- include "bulrush.containerDefaults" (list .root list) | nindent 4 }}
    env:
      {{- include "bulrush.datastoreEnv" .root | nindent 6 }}
    resources:
      {{- toYaml .root.Values.hooks.resources | nindent 6 }}
{{- with .configMap }}
    volumeMounts:
      - name: config
        mountPath: /etc/bulrush
        readOnly: true
volumes:
  - name: config
    configMap:
      name: {{ . }}
{{- end }}
{{- end }}

{{/* The Job of an idempotent hook. Takes the dict of bulrush.hookPod, with hook (the Helm events) and optionally argoPhase. */}}
{{- define "bulrush.hookJob" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "bulrush.metadata" (list .root .name) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    {{- with .argoPhase }}
    argocd.argoproj.io/hook: {{ . }}
    {{- end }}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list .root .name) | nindent 8 }}
    spec:
      {{- include "bulrush.hookPod" . | nindent 6 }}
{{- end }}
