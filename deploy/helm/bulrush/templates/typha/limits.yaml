{{- $limits := include "bulrush.typha.limits" . | fromYaml }}
{{- range $values := list $limits.data $limits.effect }}
  {{- if gt (int64 $values.lower) (int64 $values.upper) }}
    {{- $origin := eq (toJson (pick $values "lower" "upper")) (toJson (pick $limits.data "lower" "upper")) | ternary "" "; one of them is from \"bulrushctl limits set\", so set both" }}
    {{- fail (printf "typha.connectionLimit.lower (%s) is above typha.connectionLimit.upper (%s)%s" $values.lower $values.upper $origin) }}
  {{- end }}
{{- end }}
{{- $interval := float64 $limits.data.dropIntervalSeconds }}
{{- if or (lt $interval 0.02) (gt $interval 150.0) }}
  {{- fail "typha.connectionLimit.dropIntervalSeconds must be from 0.02 to 150" }}
{{- end }}

{{- $valueOf := dict "TYPHA_MAXCONNECTIONSLOWERLIMIT" "lower" "TYPHA_MAXCONNECTIONSUPPERLIMIT" "upper" "TYPHA_CONNECTIONSPERNODE" "connectionsPerNode" "TYPHA_CONNECTIONDROPINTERVALSECS" "dropIntervalSeconds" }}
{{- range $variable := .Values.typha.extraEnv }}
  {{- with get $valueOf (upper $variable.name) }}
    {{- fail (printf "%s in typha.extraEnv would be ignored; set typha.connectionLimit.%s" $variable.name .) }}
  {{- end }}
{{- end }}

{{- /* Only a lowered bound is checked, so that a cluster that has outgrown its bound can still be upgraded. */}}
{{- $upper := int64 $limits.effect.upper }}
{{- if and (lt $upper (int64 ($limits.before.upper | default 10000))) (not (.Values.typha.connectionLimit).force) }}
  {{- /* Kubernetes lets every DaemonSet run on cordoned nodes. */}}
  {{- $agentTolerations := append (include "bulrush.tolerations" .Values.agent.tolerations | fromYamlArray) (dict "key" "node.kubernetes.io/unschedulable" "operator" "Exists") }}
  {{- $typhaTolerations := include "bulrush.typha.tolerations" . | fromYamlArray }}
  {{- $typhaNodes := 0 }}
  {{- $nodes := 0 }}
  {{- range (lookup "v1" "Node" "" "").items }}
    {{- if not (include "bulrush.excludesNode" (dict "node" . "selector" $.Values.agent.nodeSelector "tolerations" $agentTolerations)) }}
      {{- $nodes = add1 $nodes }}
    {{- end }}
    {{- if not (include "bulrush.excludesNode" (dict "node" . "selector" $.Values.typha.nodeSelector "tolerations" $typhaTolerations)) }}
      {{- $typhaNodes = add1 $typhaNodes }}
    {{- end }}
  {{- end }}
  {{- /* The explicit count, or else the current one. After a new install, Typha can add a replica on every usable node. */}}
  {{- $replicas := int .Values.typha.replicas | default (include "bulrush.typha.live" . | fromYaml).replicas | default $typhaNodes | default $nodes | int64 }}
  {{- /* bulrush-bgp opens two streams besides the agent's. */}}
  {{- if lt (mul (max 1 (sub $replicas 1)) $upper) (mul $nodes (empty (include "bulrush.bgp" .) | ternary 1 3)) }}
    {{- fail (printf "typha.connectionLimit.upper: %d replicas that accept %d connections each cannot hold %d nodes%s; raise it, add replicas, or set typha.connectionLimit.force=true" $replicas $upper $nodes (gt $replicas 1 | ternary " with one replica down" "")) }}
  {{- end }}
{{- end -}}

# Typha reads this through the API, so a change restarts no replica.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-typha-limits" "calico-typha") | nindent 2 }}
  {{- if not (include "bulrush.typha.scalesItself" .) }}
  annotations:
    bulrush.io/replicas: fixed
  {{- end }}
data:
  {{- toYaml $limits.data | nindent 2 }}
