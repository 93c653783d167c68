{{/* The agent and the cleanup hook share these templates, so that cleanup finds everything the agent wrote. */}}

{{/* Non-empty if the agent installs CNI plugins. During a migration, a node can return to Calico, which never opens the gate. */}}
{{- define "bulrush.agent.installsCni" -}}
{{ if or (include "bulrush.networking" .) (and .Values.cniGate.enabled (not .Values.migration.enabled)) }}true{{ end }}
{{- end }}

{{/*
The host directory through which the agent reaches cni.binDir. A pod cannot start if its host path is missing and cannot
be created, as /opt/cni/bin on a node with a read-only /opt. So an agent that can work without the gate mounts /opt.
*/}}
{{- define "bulrush.agent.cniBinMount" -}}
{{- $isOptional := not (or (include "bulrush.networking" .) .Values.agent.alwaysFailClosed) }}
{{- if and $isOptional (hasPrefix "/opt/" .Values.cni.binDir) }}/opt{{ else }}{{ .Values.cni.binDir }}{{ end }}
{{- end }}

{{/* The labels of the nodes that run the agent, as YAML. */}}
{{- define "bulrush.agent.nodeLabels" -}}
{{ merge (ternary (dict "bulrush.io/agent" "enabled") dict .Values.migration.enabled) (.Values.agent.nodeSelector | default dict) | toYaml }}
{{- end }}

{{- define "bulrush.agent.pod" -}}
{{ include "bulrush.agent.podOn" (list . (include "bulrush.agent.nodeLabels" . | fromYaml)) }}
{{- end }}

{{/* Pod fields of the agent's image. Arguments: root, node selector. */}}
{{- define "bulrush.agent.podOn" -}}
{{- $agent := (first .).Values.agent -}}
{{ include "bulrush.podDefaults" (list (first .) (dict "priorityClassName" $agent.priorityClassName "nodeSelector" (last .))) }}
tolerations:
  {{- include "bulrush.tolerations" $agent.tolerations | nindent 2 }}
{{- /* The host paths belong to root. */}}
{{ include "bulrush.podSecurityContext" (list $agent (dict "runAsUser" 0)) }}
{{- end }}

{{/* The agent's affinity. During a migration, the scheduler holds the agent back until Felix's pod is gone. */}}
{{- define "bulrush.agent.affinity" -}}
{{- $affinity := deepCopy (.Values.agent.affinity | default dict) }}
{{- if .Values.migration.enabled }}
  {{- $felix := dict "key" "k8s-app" "operator" "In" "values" (list "calico-node" "canal") }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "namespaceSelector" dict "labelSelector" (dict "matchExpressions" (list $felix)) }}
  {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $anti := $affinity.podAntiAffinity | default dict }}
  {{- $_ := set $anti $required (append (get $anti $required | default list) $term) | set $affinity "podAntiAffinity" }}
{{- end }}
{{- toYaml $affinity }}
{{- end }}

{{/* Non-empty if the agent writes to a directory of another user: often the CNI binaries', and always the flow record's. */}}
{{- define "bulrush.agent.overridesOwners" -}}
{{ if or (include "bulrush.agent.installsCni" .) (eq (include "bulrush.manager.storage" .) "node") }}true{{ end }}
{{- end }}

{{- define "bulrush.agent.container" -}}
{{- $capabilities := list "NET_ADMIN" }}
{{- if include "bulrush.agent.overridesOwners" . }}{{ $capabilities = append $capabilities "DAC_OVERRIDE" }}{{ end -}}
image: {{ include "bulrush.image" (list . "bulrush-agent") }}
{{ include "bulrush.containerDefaults" (list . $capabilities) }}
resources:
  {{- include "bulrush.resources" (list . "agent") | nindent 2 }}
{{- end }}

{{/* Settings that describe the node and its dataplane. */}}
{{- define "bulrush.agent.nodeEnv" -}}
{{ include "bulrush.datastoreEnv" . }}
- {name: FELIX_DATASTORETYPE, value: kubernetes}
- name: FELIX_FELIXHOSTNAME
  valueFrom:
    fieldRef: {fieldPath: spec.nodeName}
- {name: FELIX_LOGFILEPATH, value: none}
- {name: FELIX_LOGSEVERITYSCREEN, value: {{ .Values.agent.logLevel }}}
# Traffic from a pod to its own node is governed by the pod's egress policy alone.
- {name: FELIX_DEFAULTENDPOINTTOHOSTACTION, value: ACCEPT}
- {name: FELIX_STATEDIR, value: /var/lib/bulrush}
- {name: FELIX_ENDPOINTSTATUSPATHPREFIX, value: /var/run/calico}
# /proc/sys is read-only in an unprivileged container.
- {name: BULRUSH_PROC_SYS_DIR, value: /host/proc/sys}
# The CNI directory is always set, so that the agent can remove its configuration after the gate is turned off.
- {name: FELIX_CNICONFDIR, value: {{ print "/host" .Values.cni.confDir | quote }}}
- {name: FELIX_CNIRESULTDIR, value: /host/var/lib/cni/results}
{{- if include "bulrush.agent.overridesOwners" . }}
- {name: FELIX_FLOWRECORDDIR, value: /flow-record}
{{- end }}
{{- if include "bulrush.agent.installsCni" . }}
- {name: FELIX_CNIBINDIR, value: {{ print "/host" .Values.cni.binDir | quote }}}
- {name: FELIX_CNIGATEENABLED, value: "true"}
{{- end }}
{{- if include "bulrush.networking" . }}
- {name: FELIX_NETWORKINGENABLED, value: "true"}
- {name: FELIX_NETWORKINGNATOUTGOING, value: {{ .Values.networking.natOutgoing | quote }}}
{{- end }}
{{- if include "bulrush.bgp" . }}
- {name: FELIX_NETWORKINGMODE, value: BGP}
- {name: FELIX_NETWORKINGMTU, value: {{ quote .Values.networking.mtu }}}
{{- else if .Values.networking.enabled }}
- {name: FELIX_NETWORKINGVXLANMODE, value: {{ .Values.networking.vxlanMode }}}
{{- with .Values.networking.mtu }}
- {name: FELIX_VXLANMTU, value: {{ quote . }}}
- {name: FELIX_VXLANMTUV6, value: {{ quote . }}}
{{- end }}
{{- end }}
{{- if .Values.agent.policyOnly }}
- {name: FELIX_ROUTESYNCDISABLED, value: "true"}
- {name: FELIX_REMOVEEXTERNALROUTES, value: "false"}
- {name: FELIX_IPFORWARDING, value: Disabled}
{{- end }}
{{- if or .Values.agent.tunnelAddresses .Values.agent.wireguard }}
- {name: FELIX_TUNNELADDRESSES, value: Enabled}
{{- end }}
{{- if .Values.agent.wireguard }}
- {name: FELIX_WIREGUARDENABLED, value: "true"}
{{- end }}
{{- end }}

{{/* All settings of the running agent. */}}
{{- define "bulrush.agent.env" -}}
{{ include "bulrush.agent.nodeEnv" . }}
- {name: FELIX_TYPHAK8SNAMESPACE, value: {{ .Release.Namespace | quote }}}
- {name: FELIX_TYPHAK8SSERVICENAME, value: calico-typha}
- {name: FELIX_TYPHATOKENFILE, value: /etc/bulrush/token/token}
{{- if include "bulrush.manager.enabled" . }}
- {name: FELIX_MANAGERK8SSERVICENAME, value: bulrush-manager}
- {name: FELIX_MANAGERTOKENFILE, value: /etc/bulrush/token/manager}
- {name: FELIX_MANAGERCN, value: bulrush-manager}
{{- if ne .Values.certs.from "cert-manager" }}
- {name: FELIX_MANAGERCAFILE, value: /etc/bulrush/tls/manager-ca.crt}
{{- end }}
{{- end }}
{{ include "bulrush.clientTlsEnv" . }}
{{- if not (and (include "bulrush.manager.enabled" .) .Values.agent.flowLogs) }}
- {name: FELIX_FLOWLOGSLOCALREPORTER, value: Disabled}
{{- end }}
{{- if .Values.agent.alwaysFailClosed }}
- {name: FELIX_ALWAYSFAILCLOSED, value: "true"}
{{- end }}
{{- /* The agent's default is true. A variable would override the field of a FelixConfiguration. */}}
{{- if not .Values.agent.terminateDeniedConnections }}
- {name: FELIX_TERMINATEDENIEDCONNECTIONS, value: "false"}
{{- end }}
{{- if .Values.admissionPolicies.enabled }}
- {name: FELIX_REMOVESTARTUPTAINT, value: "true"}
{{- end }}
- {name: FELIX_HEALTHENABLED, value: "true"}
- {name: FELIX_HEALTHPORT, value: "9099"}
{{- if .Values.migration.enabled }}
- {name: FELIX_HANDOVERONSTOP, value: "true"}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: FELIX_PROMETHEUSMETRICSENABLED, value: "true"}
- {name: FELIX_PROMETHEUSMETRICSPORT, value: {{ .Values.monitoring.agentPort | quote }}}
{{- end }}
{{- end }}

{{- define "bulrush.agent.volumeMounts" -}}
- {name: state, mountPath: /var/lib/bulrush}
- {name: var-run-calico, mountPath: /var/run/calico}
- {name: var-lib-calico, mountPath: /var/lib/calico}
- {name: proc-sys-net, mountPath: /host/proc/sys/net}
{{- /* These mounts keep the node's paths, so that the agent's messages name the configured directories. */}}
- {name: cni-conf, mountPath: {{ print "/host" .Values.cni.confDir | quote }}}
- {name: cni-results, mountPath: /host/var/lib/cni/results, readOnly: true}
- {name: cri-dockerd-results, mountPath: /host/var/lib/cni/cache, readOnly: true}
{{- if include "bulrush.agent.installsCni" . }}
- {name: cni-bin, mountPath: {{ print "/host" (include "bulrush.agent.cniBinMount" .) | quote }}}
{{- end }}
- {name: flow-record, mountPath: /flow-record}
- {name: tmp, mountPath: /tmp}
{{- end }}

{{- define "bulrush.agent.volumes" -}}
- name: state
  hostPath: {path: /var/lib/bulrush, type: DirectoryOrCreate}
- name: var-run-calico
  hostPath: {path: /var/run/calico, type: DirectoryOrCreate}
- name: var-lib-calico
  hostPath: {path: /var/lib/calico, type: DirectoryOrCreate}
- name: proc-sys-net
  hostPath: {path: /proc/sys/net, type: Directory}
- name: cni-conf
  hostPath: {path: {{ .Values.cni.confDir | quote }}, type: DirectoryOrCreate}
- name: cni-results
  hostPath: {path: {{ .Values.cni.resultDir | quote }}, type: DirectoryOrCreate}
- name: cri-dockerd-results
  hostPath: {path: /var/lib/cni/cache, type: DirectoryOrCreate}
{{- if include "bulrush.agent.installsCni" . }}
- name: cni-bin
  hostPath: {path: {{ include "bulrush.agent.cniBinMount" . | quote }}, type: DirectoryOrCreate}
{{- end }}
- name: flow-record
  {{ include "bulrush.manager.nodeVolume" . }}
- name: tmp
  emptyDir: {}
{{- end }}

{{/* The volumes with the credentials for Typha and the manager. */}}
{{- define "bulrush.agent.credentials" -}}
{{ include "bulrush.tlsVolume" (list . "node-certs") }}
      {{- if and (include "bulrush.manager.enabled" .) (ne .Values.certs.from "cert-manager") }}
      # Enforcement must not wait for the manager's CA.
      - configMap:
          name: bulrush-manager-ca
          optional: true
          items:
            - {key: caBundle, path: manager-ca.crt}
      {{- end }}
{{- $audiences := dict "token" "bulrush-typha" }}
{{- if include "bulrush.manager.enabled" . }}{{ $_ := set $audiences "manager" "bulrush-manager" }}{{ end }}
{{ include "bulrush.tokenVolume" $audiences }}
{{- end }}

{{/* Lets the agent find Typha and the manager. Its permission on pods is in admission/early-addresses.yaml. */}}
{{- define "bulrush.agent.rules" -}}
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
{{- end }}

{{- define "bulrush.agent.clusterRules" -}}
{{- $ipam := or .Values.agent.tunnelAddresses .Values.agent.wireguard }}
{{- if or $ipam (include "bulrush.networking" .) }}
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
# Lets the agent publish node addresses, WireGuard keys and the NetworkUnavailable condition.
- apiGroups: [""]
  resources: [nodes/status]
  verbs: [patch]
{{- end }}
{{- if $ipam }}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [ippools, ipreservations, ipamconfigs, ipamconfigurations]
  verbs: [get, list]
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [ipamblocks, ipamhandles, blockaffinities]
  verbs: [get, list, create, update, delete]
{{ include "bulrush.apiGroup.rules" . }}
{{- end }}
{{- end }}

{{/*
The nodes that should run an agent, in Calico's selector syntax, for the fleet's health. matchFields, Gt and Lt have no
equivalent and are ignored, so the result can include too many nodes but never too few.
*/}}
{{- define "bulrush.agent.nodeSelector" -}}
{{- $all := list }}
{{- range $key, $value := include "bulrush.agent.nodeLabels" . | fromYaml }}
  {{- $all = append $all (printf "%s == '%s'" $key $value) }}
{{- end }}
{{- $terms := list }}
{{- range (((.Values.agent.affinity).nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution).nodeSelectorTerms }}
  {{- $parts := list }}
  {{- range .matchExpressions }}
    {{- $set := printf "{'%s'}" (join "', '" .values) }}
    {{- $forms := dict "In" (print .key " in " $set) "NotIn" (print .key " not in " $set) "Exists" (printf "has(%s)" .key) "DoesNotExist" (printf "!has(%s)" .key) }}
    {{- $parts = append $parts (get $forms .operator) }}
  {{- end }}
  {{- $terms = append $terms (compact $parts | join " && " | default "all()") }}
{{- end }}
{{- with $terms }}{{ $all = append $all (printf "(%s)" (join " || " .)) }}{{ end }}
{{- join " && " $all | default "all()" }}
{{- end }}
