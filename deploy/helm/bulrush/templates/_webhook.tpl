{{/*
The servers of the webhooks as YAML, by the first segment of their path. "secrets" and "group" are the prefixes of their
Secrets' names and of the hook's --generate options.
*/}}
{{- define "bulrush.webhook.servers" -}}
{{- $webhook := .Values.webhook }}
{{- $manager := .Values.manager -}}
validate:
  service: calico-typha
  port: {{ $webhook.port }}
  secrets: typha-webhook
  group: webhook
  caBundle: {{ $webhook.caBundle | default "" | toJson }}
  token: {{ $webhook.token | default "" | toJson }}
{{- if include "bulrush.manager.enabled" . }}
advise:
  service: bulrush-manager
  port: {{ $manager.webhookPort }}
  secrets: bulrush-manager-webhook
  group: manager-webhook
  caBundle: {{ $manager.webhookCaBundle | default "" | toJson }}
  token: {{ $manager.webhookToken | default "" | toJson }}
{{- end }}
{{- end }}

{{/* Non-empty if cert-manager issues the webhooks' certificates. It injects one CA into every webhook of a registration. */}}
{{- define "bulrush.webhook.isInjected" -}}
{{ if and (eq .Values.certs.from "cert-manager") (not .Values.webhook.caBundle) (not .Values.manager.webhookCaBundle) }}true{{ end }}
{{- end }}

{{/* Non-empty if cluster-scoped policies are refused while Typha cannot validate them. Null means the default. */}}
{{- define "bulrush.webhook.failsClosed" -}}
{{ if ne (toString .Values.webhook.failClosed) "false" }}true{{ end }}
{{- end }}

{{/* A webhook's clientConfig. Arguments: root, the first segment of the path, the clients by that segment. */}}
{{- define "bulrush.webhook.clientConfig" -}}
{{- $verb := index . 1 }}
{{- $client := get (last .) $verb -}}
clientConfig:
  service: {namespace: {{ quote (first .).Release.Namespace }}, name: {{ $client.service }}, port: {{ $client.port }}{{ with $client.token }}, path: /{{ $verb }}/{{ . }}{{ end }}}
  {{- with $client.caBundle }}
  caBundle: {{ . }}
  {{- end }}
{{- end }}
