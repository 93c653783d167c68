{{/* Non-empty if BIRD routes the pod network. */}}
{{- define "bulrush.bgp" -}}
{{ if eq (toString .Values.networking.mode) "bgp" }}true{{ end }}
{{- end }}

{{- define "bulrush.bgp.env" -}}
{{ include "bulrush.datastoreEnv" . }}
- name: FELIX_FELIXHOSTNAME
  valueFrom:
    fieldRef: {fieldPath: spec.nodeName}
- {name: FELIX_LOGSEVERITYSCREEN, value: {{ .Values.networking.bgp.logLevel }}}
- {name: FELIX_TYPHAK8SNAMESPACE, value: {{ .Release.Namespace | quote }}}
- {name: FELIX_TYPHAK8SSERVICENAME, value: calico-typha}
- {name: FELIX_TYPHATOKENFILE, value: /etc/bulrush/token/token}
{{ include "bulrush.clientTlsEnv" . }}
{{- if .Values.monitoring.enabled }}
- {name: FELIX_PROMETHEUSMETRICSENABLED, value: "true"}
- {name: FELIX_PROMETHEUSMETRICSPORT, value: {{ .Values.monitoring.bgpPort | quote }}}
{{- end }}
{{- end }}

{{/* A rule with an empty list of names would grant every Secret. */}}
{{- define "bulrush.bgp.rules" -}}
{{- if and (include "bulrush.bgp" .) .Values.networking.bgp.secrets }}
- apiGroups: [""]
  resources: [secrets]
  resourceNames: {{ toJson .Values.networking.bgp.secrets }}
  verbs: [get, list, watch]
{{- end }}
{{- end }}

{{- define "bulrush.bgp.clusterRules" -}}
{{- if include "bulrush.bgp" . }}
# Some of Calico's CRDs have no status subresource.
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [caliconodestatuses, caliconodestatuses/status]
  verbs: [patch]
{{ include "bulrush.apiGroup.rules" . }}
{{- end }}
{{- end }}
