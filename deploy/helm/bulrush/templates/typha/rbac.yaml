{{- $rules := (.Files.Get "files/typha-role.yaml" | fromYaml).rules | toYaml -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-typha" "component" "calico-typha" "ClusterRole" $rules) }}
