{{/* Non-empty if Typha sets its Deployment's scale. */}}
{{- define "bulrush.typha.scalesItself" -}}
{{ if eq (toString .Values.typha.replicas) "auto" }}true{{ end }}
{{- end }}

{{/*
The installed Deployment, as YAML. Empty if there is none.
  replicas       Its replica count.
  isApplied      Helm manages it by server-side apply.
  hasOtherOwner  Another client owns the count.
  wouldReset     A manifest without a count would reset the count to 1.
*/}}
{{- define "bulrush.typha.live" -}}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace "calico-typha" }}
  {{- $hadCount := not (dig "metadata" "annotations" "bulrush.io/replicas-omitted" "" .) }}
  {{- $live := dict "replicas" .spec.replicas "wouldReset" $hadCount }}
  {{- $canApply := not (hasPrefix "v3" $.Capabilities.HelmVersion.Version) }}
  {{- range .metadata.managedFields }}
    {{- $fields := dig "fieldsV1" "f:spec" dict . }}
    {{- if and $canApply (eq .operation "Apply") (hasKey $fields "f:selector") }}
      {{- $_ := set $live "isApplied" true }}
      {{- $_ = set $live "wouldReset" (hasKey $fields "f:replicas") }}
    {{- else if hasKey $fields "f:replicas" }}
      {{- $_ := set $live "hasOtherOwner" true }}
    {{- end }}
  {{- end }}
  {{- toYaml $live }}
{{- end }}
{{- end }}

{{/* The replica count in the manifest. With "auto" there is none, unless omitting it would reset the current count. */}}
{{- define "bulrush.typha.replicas" -}}
{{- $live := include "bulrush.typha.live" . | fromYaml }}
{{- if not (include "bulrush.typha.scalesItself" .) }}
  {{- int .Values.typha.replicas }}
{{- else if $live.wouldReset }}
  {{- /* Replicas that fit on no node would stall the rollout before a Typha that can remove them has started. */}}
  {{- $scheduled := 0 }}
  {{- $isFull := false }}
  {{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
    {{- if eq (dig "metadata" "labels" "k8s-app" "" .) "calico-typha" }}
      {{- if .spec.nodeName }}{{ $scheduled = add1 $scheduled }}{{ end }}
      {{- range .status.conditions }}{{ if eq (get . "reason") "Unschedulable" }}{{ $isFull = true }}{{ end }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $isFull | ternary (min $live.replicas (max 1 $scheduled)) (int $live.replicas) }}
{{- end }}
{{- end }}
