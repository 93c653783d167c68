{{/*
The requests for each cluster size, as YAML. A step covers up to `nodes` nodes with 30 pods each. The steps are few,
because moving to another one restarts every pod. docs/how-to/scale-typha.md has the same table.
*/}}
{{- define "bulrush.sizes" -}}
- {nodes: 25, typha: [250m, 192Mi], agent: [250m, 144Mi], manager: [50m, 232Mi]}
- {nodes: 100, typha: [250m, 256Mi], agent: [250m, 176Mi], manager: [50m, 352Mi]}
- {nodes: 500, typha: [450m, 384Mi], agent: [250m, 224Mi], manager: [100m, 480Mi]}
- {nodes: 2000, typha: [450m, 672Mi], agent: [250m, 288Mi], manager: [400m, 800Mi]}
- {nodes: 5000, typha: [450m, 1088Mi], agent: [250m, 320Mi], manager: [1000m, 1344Mi]}
{{- end }}

{{/* The value nodeCount, or else the number of Nodes. It is 0 if the chart cannot see the cluster. */}}
{{- define "bulrush.nodeCount" -}}
{{- /* Listing the Nodes of a large cluster takes seconds, so the root context keeps the count. */}}
{{- if not (hasKey . "countedNodes") }}
  {{- $_ := set . "countedNodes" (int .Values.nodeCount) }}
  {{- if not .countedNodes }}{{ $_ = set . "countedNodes" ((lookup "v1" "Node" "" "").items | default list | len) }}{{ end }}
{{- end }}
{{- .countedNodes }}
{{- end }}

{{/*
The cluster's step, as YAML. Every Node counts, because Typha and the manager hold the pods of all of them. A cluster
that has no nodes yet, or that the chart cannot see, gets the step for 500.
*/}}
{{- define "bulrush.size" -}}
{{- if not (hasKey . "sizedNodes") }}
  {{- $_ := set . "sizedNodes" (int .Values.nodeCount) }}
  {{- /* An upgrade that changes the connection limit must restart nothing, so it stays on the installed step. */}}
  {{- if and (not .sizedNodes) (include "bulrush.typha.limits" . | fromYaml).isChanged }}
    {{- $agents := lookup "apps/v1" "DaemonSet" .Release.Namespace "bulrush-agent" }}
    {{- $_ = set . "sizedNodes" (dig "metadata" "annotations" "bulrush.io/sized-for-nodes" "0" $agents | int) }}
  {{- end }}
  {{- if not .sizedNodes }}{{ $_ = set . "sizedNodes" (include "bulrush.nodeCount" . | int | default 500) }}{{ end }}
{{- end }}
{{- $sizes := include "bulrush.sizes" . | fromYamlArray }}
{{- $size := last $sizes }}
{{- range reverse $sizes }}
  {{- if le $.sizedNodes (int .nodes) }}{{ $size = . }}{{ end }}
{{- end }}
{{- toYaml $size }}
{{- end }}

{{/* The number that a Kubernetes quantity stands for. */}}
{{- define "bulrush.quantity" -}}
{{- $text := toJson . | trimAll "\"" }}
{{- $suffix := regexFind "[a-zA-Z]*$" $text }}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 }}
{{- /* The remaining suffixes are T and above, which exceed every step. */}}
{{- mulf (trimSuffix $suffix $text) (get $factors $suffix | default 1e12) }}
{{- end }}

{{/*
A component's resources, with each "auto" request resolved. The API server refuses a request above its limit, so a lower
limit takes its place. Arguments: root, "typha", "agent" or "manager".
*/}}
{{- define "bulrush.resources" -}}
{{- $resources := deepCopy ((get (first .).Values (last .)).resources | default dict) }}
{{- $step := get (include "bulrush.size" (first .) | fromYaml) (last .) }}
{{- range $name, $request := dict "cpu" (first $step) "memory" (last $step) }}
  {{- if eq (get ($resources.requests | default dict) $name | toString) "auto" }}
    {{- with get ($resources.limits | default dict) $name }}
      {{- if lt (include "bulrush.quantity" . | float64) (include "bulrush.quantity" $request | float64) }}{{ $request = . }}{{ end }}
    {{- end }}
    {{- $_ := set $resources.requests $name $request }}
  {{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* The most nodes that the "auto" requests cover. Empty if there are none, or if no larger step exists. */}}
{{- define "bulrush.sizedForNodes" -}}
{{- $requests := list (.Values.typha.resources).requests (.Values.agent.resources).requests (.Values.manager.resources).requests }}
{{- $nodes := (include "bulrush.size" . | fromYaml).nodes }}
{{- if and (toJson $requests | contains "\"auto\"") (lt $nodes (include "bulrush.sizes" . | fromYamlArray | last).nodes) }}{{ $nodes }}{{ end }}
{{- end }}
