{{/*
The certificates and the token that the values do not provide, and that the initialize hook therefore creates. Returns
YAML with their KIND/NAME lists, by their name in the hook's --generate option.

Without access to the cluster, the chart itself generates nothing, so that "helm template" is deterministic.
*/}}
{{- define "bulrush.secrets" -}}
{{- $groups := dict }}
{{- $certs := .Values.certs }}
{{- if eq $certs.from "generated" }}
  {{- $_ := set $groups "certificates" (list "ConfigMap/typha-ca" "Secret/typha-certs" "Secret/node-certs") }}
{{- end }}
{{- /* The manager has a CA of its own, so that its certificate can be added without the key of Typha's CA. */}}
{{- if and (include "bulrush.manager.enabled" .) (ne $certs.from "cert-manager") }}
  {{- $_ := set $groups "manager-certificate" (list "ConfigMap/bulrush-manager-ca" "Secret/bulrush-manager-certs") }}
{{- end }}
{{- if include "bulrush.webhook.enabled" . }}
  {{- range include "bulrush.webhook.servers" . | fromYaml }}
    {{- if not .caBundle }}
      {{- if not (include "bulrush.webhook.isInjected" $) }}{{ $_ := set $groups (print .group "-certificate") (list (printf "Secret/%s-certs" .secrets)) }}{{ end }}
      {{- if not .token }}{{ $_ := set $groups (print .group "-token") (list (printf "Secret/%s-token" .secrets)) }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml $groups }}
{{- end }}

{{/* The options of "bulrushctl initialize" that name the generated objects, as a YAML list. */}}
{{- define "bulrush.secrets.args" -}}
{{- with include "bulrush.secrets" . | fromYaml }}
- --namespace={{ $.Release.Namespace }}
{{- range $group, $_ := . }}
- --generate={{ $group }}
{{- end }}
{{- if .certificates }}
- {{ print "--typha-cn=" $.Values.certs.typha.commonName | quote }}
- {{ print "--node-cn=" $.Values.certs.node.commonName | quote }}
{{- end }}
{{- else }}
[]
{{- end }}
{{- end }}

{{/* RBAC rules for the generated objects and no others. Arguments: root, verbs. */}}
{{- define "bulrush.secrets.rules" -}}
{{- range $ids := include "bulrush.secrets" (first .) | fromYaml }}
{{- range $ids }}
- apiGroups: [""]
  resources: [{{ dir . | lower }}s]
  resourceNames: [{{ base . }}]
  verbs: [{{ last $ }}]
{{- end }}
{{- end }}
{{- end }}

{{/* Non-empty if the result of a lookup is missing, or is an object that Bulrush created. */}}
{{- define "bulrush.secrets.isOwn" -}}
{{ if or (not .) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "bulrush") }}true{{ end }}
{{- end }}

{{/* The header of a hook that replaces a generated object. Arguments: root, KIND/NAME, the Helm events. */}}
{{- define "bulrush.secrets.hook" -}}
apiVersion: v1
kind: {{ dir (index . 1) }}
metadata:
  name: {{ base (index . 1) }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: bulrush
  annotations:
    helm.sh/hook: {{ last . }}
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation{{ if eq (last .) "post-delete" }},hook-succeeded,hook-failed{{ end }}
{{- end }}

{{/*
The DNS names of a Certificate. Argument: the name that clients require. cert-manager keeps a Secret from another source
if its certificate has the requested names, whatever its CA. No such certificate has the second name.
*/}}
{{- define "bulrush.secrets.dnsNames" -}}
[{{ quote . }}, cert-manager.bulrush.invalid]
{{- end }}
