{{/*
The limit settings as YAML: "data" for the ConfigMap, the values "before" and in "effect" afterward, and the names whose tuning by
"bulrushctl limits set" is "kept" or "replaced". "isChanged" is true if this upgrade changes a value.
packages/fleet/src/limits/limit-settings.ts describes the keys.
*/}}
{{- define "bulrush.typha.limits" -}}
{{- $values := .Values.typha.connectionLimit | default dict }}
{{- $data := dict
  "lower" ($values.lower | default 1 | int64 | toString)
  "upper" ($values.upper | default 10000 | int64 | toString)
  "connectionsPerNode" ($values.connectionsPerNode | int64 | toString)
  "dropIntervalSeconds" ($values.dropIntervalSeconds | default 1 | toString) }}
{{- $live := (lookup "v1" "ConfigMap" .Release.Namespace "bulrush-typha-limits").data | default dict }}
{{- $result := dict "effect" (deepCopy $data) "before" dict "kept" list "replaced" list }}
{{- range $name, $value := deepCopy $data }}
  {{- $revision := get $live (print $name ".revision") }}
  {{- $tuned := get $live (print $name ".tuned") }}
  {{- if ne (get $live (print $name ".replaces")) (printf "%s@%s" (get $live $name) $revision) }}{{ $tuned = "" }}{{ end }}
  {{- $_ := set $result.before $name ($tuned | default (get $live $name)) }}
  {{- /* The revision keeps a tuning from applying again if the value later returns to the one that it replaced. */}}
  {{- if and (hasKey $live $name) (ne (get $live $name) $value) }}
    {{- $_ := set $result "isChanged" true }}
    {{- $revision = toString $.Release.Revision }}
    {{- if $tuned }}{{ $_ := set $result "replaced" (append $result.replaced $name) }}{{ end }}
  {{- else if $tuned }}
    {{- $_ := set $result "kept" (append $result.kept $name) }}
    {{- $_ := set $result.effect $name $tuned }}
  {{- end }}
  {{- if $revision }}{{ $_ := set $data (print $name ".revision") $revision }}{{ end }}
{{- end }}
{{- set $result "data" $data | toYaml }}
{{- end }}
