{{/* Non-empty unless manager.enabled is false. */}}
{{- define "bulrush.manager.enabled" -}}
{{ if .Values.manager.enabled }}true{{ end }}
{{- end }}

{{/*
Where the record is kept: postgresql, volume, node, ephemeral, or none without a manager. "auto" keeps what is installed, so that an
upgrade never loses the record, unless that is ephemeral. It resolves to node in "helm template", which cannot see the cluster.
*/}}
{{- define "bulrush.manager.storage" -}}
{{- $storage := .Values.manager.storage }}
{{- $installed := dig "metadata" "annotations" "bulrush.io/storage" "" (lookup "apps/v1" "Deployment" .Release.Namespace "bulrush-manager") }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "bulrush-manager" }}
{{- if not (include "bulrush.manager.enabled" .) }}none
{{- else if .Values.manager.postgresql.secret }}postgresql
{{- else if ne $storage.type "auto" }}{{ $storage.type }}
{{- else if eq $installed "postgresql" }}
  {{- fail "manager.postgresql.secret is empty, but the record is in PostgreSQL; set it again, or set manager.storage.type to start a new record" }}
{{- else if $storage.className }}volume
{{- else if has $installed (list "volume" "node") }}{{ $installed }}
{{- else if or (eq (dig "status" "phase" "" $claim) "Bound") (include "bulrush.hasDefaultClass" .) }}volume
{{- else }}node
{{- end }}
{{- end }}

{{/* The volume of a record in a directory of the manager's node. A standalone manager's package has /var/lib/bulrush-manager. */}}
{{- define "bulrush.manager.nodeVolume" -}}
hostPath: {path: /var/lib/bulrush-flow-record, type: DirectoryOrCreate}
{{- end }}

{{/* A pod affinity term for the node of the pods with this k8s-app label. See anchor.yaml. */}}
{{- define "bulrush.manager.sameNodeAs" -}}
topologyKey: kubernetes.io/hostname
labelSelector:
  matchLabels: {k8s-app: {{ . }}}
{{- end }}

{{/* A container that runs a shell command as root on the manager's host paths. Takes a dict: root, name, image, command, mount. */}}
{{- define "bulrush.manager.rootContainer" -}}
- name: {{ .name }}
  image: {{ include "bulrush.image" (list .root .image) }}
  command: [sh, -c, {{ quote .command }}]
  {{- $asRoot := dict "securityContext" (dict "runAsUser" 0 "runAsNonRoot" false) }}
  {{- merge $asRoot (include "bulrush.containerDefaults" (list .root (list "CHOWN" "DAC_OVERRIDE")) | fromYaml) | toYaml | nindent 2 }}
  resources:
    {{- toYaml .root.Values.hooks.resources | nindent 4 }}
  volumeMounts:
    - {{ .mount }}
{{- end }}

{{/*
The init container with which the uninstall deletes a record from a node. It needs the volume flow-record. An operator can
also clean one node of a running installation, so the record stays if a manager answers on that node.
*/}}
{{- define "bulrush.manager.deleteRecord" -}}
{{- $findManager := "node -e 'fetch(`http://localhost:9086`)' 2>/dev/null" -}}
{{ include "bulrush.manager.rootContainer" (dict "root" . "name" "delete-flow-record" "image" "bulrush-agent"
  "command" (print $findManager " || find /flow-record -mindepth 1 -delete") "mount" "{name: flow-record, mountPath: /flow-record}") }}
{{- end }}

{{/* The options of "bulrushctl initialize" for the claim, as a YAML list. Arguments: root, "create" or "update". */}}
{{- define "bulrush.manager.claimArgs" -}}
{{- $root := first . }}
{{- if eq (include "bulrush.manager.storage" $root) "volume" }}
- --claim={{ last . }}
{{- with $root.Values.manager.storage.className }}
- --storage-class={{ . }}
{{- end }}
{{- with $root.Values.manager.storage.size }}
- --storage-size={{ toJson . | trimAll "\"" }}
{{- end }}
{{- else }}
[]
{{- end }}
{{- end }}

{{/* The size that the record stays below. A volume that is a directory of its node cannot tell the manager its size. */}}
{{- define "bulrush.manager.storageSize" -}}
{{- $claim := dict }}
{{- if eq (include "bulrush.manager.storage" .) "volume" }}
  {{- $claim = lookup "v1" "PersistentVolumeClaim" .Release.Namespace "bulrush-manager" }}
{{- end }}
{{- .Values.manager.storage.size | default (dig "spec" "resources" "requests" "storage" "10Gi" $claim) | toJson | trimAll "\"" }}
{{- end }}

{{/* Non-empty if the cluster has a default StorageClass. */}}
{{- define "bulrush.hasDefaultClass" -}}
{{- range (lookup "storage.k8s.io/v1" "StorageClass" "" "").items }}
  {{- $marks := pick (.metadata.annotations | default dict) "storageclass.kubernetes.io/is-default-class" "storageclass.beta.kubernetes.io/is-default-class" }}
  {{- /* EKS clusters from before 1.30 have the default class gp2, but its driver is an optional add-on. */}}
  {{- $lacksDriver := and (eq .provisioner "kubernetes.io/aws-ebs") (not (lookup "storage.k8s.io/v1" "CSIDriver" "" "ebs.csi.aws.com")) }}
  {{- if and (has "true" (values $marks)) (not $lacksDriver) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Non-empty if the manager writes policy status. During a migration, Calico enforces policy on some nodes. */}}
{{- define "bulrush.policyStatus.enabled" -}}
{{ if and (include "bulrush.manager.enabled" .) .Values.policyStatus.enabled (not .Values.migration.enabled) }}true{{ end }}
{{- end }}

{{- define "bulrush.manager.env" -}}
{{- $manager := .Values.manager -}}
{{ include "bulrush.datastoreEnv" . }}
- {name: MANAGER_LOGSEVERITYSCREEN, value: {{ $manager.logLevel }}}
- {name: MANAGER_HEALTHENABLED, value: "true"}
- {name: MANAGER_HEALTHPORT, value: "9086"}
- {name: MANAGER_K8SNAMESPACE, value: {{ .Release.Namespace | quote }}}
- {name: MANAGER_TYPHAK8SNAMESPACE, value: {{ .Release.Namespace | quote }}}
- {name: MANAGER_TYPHAK8SSERVICENAME, value: calico-typha}
- {name: MANAGER_TYPHATOKENFILE, value: /etc/bulrush/token/typha}
{{ include "bulrush.clientTlsEnv" . | replace "FELIX_" "MANAGER_" | replace "/etc/bulrush/tls/" "/etc/bulrush/client-tls/" }}
- {name: MANAGER_SERVERPORT, value: {{ $manager.port | quote }}}
{{ include "bulrush.serverEnv" (list . "MANAGER" "client-tls") }}
{{- if include "bulrush.webhook.enabled" . }}
- {name: MANAGER_WEBHOOKPORT, value: {{ $manager.webhookPort | quote }}}
{{- end }}
{{- with $manager.postgresql.secret }}
- name: MANAGER_DATABASEURL
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: uri}
{{- else }}
- {name: MANAGER_STATEDIR, value: /var/lib/bulrush-manager}
# SQLite needs files for large sorts, and the root file system is read-only.
- {name: SQLITE_TMPDIR, value: /var/lib/bulrush-manager}
{{- end }}
{{- if or $manager.storage.size (not $manager.postgresql.secret) }}
- {name: MANAGER_STORAGELIMIT, value: {{ include "bulrush.manager.storageSize" . | quote }}}
{{- end }}
{{- if eq (include "bulrush.manager.storage" .) "ephemeral" }}
- {name: MANAGER_STATEDIRISEPHEMERAL, value: "true"}
{{- end }}
{{- if eq (include "bulrush.manager.storage" .) "node" }}
- name: MANAGER_STATEDIRNODE
  valueFrom:
    fieldRef: {fieldPath: spec.nodeName}
{{- end }}
{{- if include "bulrush.policyStatus.enabled" . }}
- {name: MANAGER_POLICYSTATUS, value: {{ ternary "annotations" "events" .Values.admissionPolicies.enabled }}}
{{- end }}
{{- if not (include "bulrush.restore.enabled" .) }}
- {name: MANAGER_RESTOREEXPIRED, value: "false"}
{{- end }}
{{- if $manager.flowExport.file }}
- {name: MANAGER_FLOWLOGSFILEENABLED, value: "true"}
{{- end }}
{{- with $manager.flowExport.otlpEndpoint }}
- name: NODE_IP
  valueFrom:
    fieldRef: {fieldPath: status.hostIP}
- {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: {{ quote . }}}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: MANAGER_PROMETHEUSMETRICSENABLED, value: "true"}
- {name: MANAGER_PROMETHEUSMETRICSPORT, value: {{ .Values.monitoring.managerPort | quote }}}
{{- end }}
{{- end }}
