{{- /* Checks that involve several values. values.schema.json checks each value alone. Renders nothing. */}}
{{- $certs := .Values.certs }}
{{- range $field, $pem := dict "typha.cert" $certs.typha.cert "typha.key" $certs.typha.key "typha.caBundle" $certs.typha.caBundle "node.cert" $certs.node.cert "node.key" $certs.node.key }}
  {{- if and (eq $certs.from "values") (not $pem) }}
    {{- fail (printf "certs.%s is required when certs.from is \"values\"" $field) }}
  {{- else if and (ne $certs.from "values") $pem }}
    {{- fail (printf "certs.%s would be ignored because certs.from is %q; set certs.from=values" $field $certs.from) }}
  {{- end }}
{{- end }}
{{- if eq $certs.typha.commonName $certs.node.commonName }}
  {{- fail "certs.node.commonName must differ from certs.typha.commonName, or any agent could impersonate Typha" }}
{{- end }}
{{- if has "bulrush-manager" (list $certs.typha.commonName $certs.node.commonName) }}
  {{- fail "certs.typha.commonName and certs.node.commonName must differ from the manager's name, bulrush-manager" }}
{{- end }}
{{- if and .Values.webhook.token (eq (toString .Values.webhook.token) (toString .Values.manager.webhookToken)) }}
  {{- fail "manager.webhookToken must differ from webhook.token" }}
{{- end }}

{{- $mode := include "bulrush.networking" . }}
{{- $networking := eq $mode "bgp" | ternary "networking.mode=bgp" "networking.enabled" }}
{{- /* Running pods keep their MTU, and only the uninstall hook removes BIRD's routes. */}}
{{- $installed := toJson (lookup "apps/v1" "DaemonSet" .Release.Namespace "bulrush-agent").spec }}
{{- $wasBgp := contains `{"name":"FELIX_NETWORKINGMODE","value":"BGP"}` $installed }}
{{- if and (contains "FELIX_NETWORKINGENABLED" $installed) (ne $wasBgp (eq $mode "bgp")) }}
  {{- fail (printf "networking.mode cannot change in an upgrade; keep networking.mode=%s, or uninstall first: see %s" (ternary "bgp" "vxlan" $wasBgp) (include "bulrush.docsLink" (list . "how-to/pod-networking.md#change-the-networking-mode"))) }}
{{- end }}
{{- if and (eq $mode "bgp") (ne .Values.networking.vxlanMode "Always") }}
  {{- fail "networking.vxlanMode would be ignored, because networking.mode=bgp never encapsulates" }}
{{- end }}
{{- range .Values.networking.bgp.secrets }}
  {{- if ne $mode "bgp" }}
    {{- fail "networking.bgp.secrets requires networking.mode=bgp" }}
  {{- else if or (hasPrefix "typha-" .) (hasPrefix "bulrush-manager-" .) (hasPrefix "sh.helm." .) }}
    {{- fail (printf "networking.bgp.secrets: every node could read %s, and such names are reserved for Typha, the manager and Helm" .) }}
  {{- end }}
{{- end }}
{{- range $field := list "policyOnly" "tunnelAddresses" "wireguard" }}
  {{- if and $mode (get $.Values.agent $field) }}
    {{- fail (printf "agent.%s cannot be combined with %s; it is for clusters that have a CNI plugin" $field $networking) }}
  {{- end }}
{{- end }}

{{- range splitList "," .Values.agent.interfacePrefix }}
  {{- if or (hasPrefix . "veth") (hasPrefix "veth" .) }}
    {{- fail (printf "agent.interfacePrefix %q also matches veths that are not pods; keep the default, which discovers ptp and bridge pods" .) }}
  {{- end }}
{{- end }}

{{- if and .Values.monitoring.operator (not .Values.monitoring.enabled) }}
  {{- fail "monitoring.operator requires monitoring.enabled=true" }}
{{- end }}

{{- $hostPorts := dict "9097" "Typha's admin API" "9099" "the agent's health server" "9086" "the manager's health server" "9087" "the manager's API" }}
{{- if .Values.migration.enabled }}
  {{- $hint := "; pass -f deploy/migration/values.yaml" }}
  {{- $_ := merge $hostPorts (dict "9096" "the shadow agent's health server" "5473" (print "Calico's Typha" $hint) "9098" (print "Calico's Typha" $hint)) }}
  {{- if has .Release.Namespace (list "kube-system" "calico-system") }}
    {{- fail (printf "migration.enabled needs a namespace of its own, because Calico's Typha has the same object names; do not use %s" .Release.Namespace) }}
  {{- end }}
  {{- range $field, $isSet := dict $networking $mode "agent.tunnelAddresses" .Values.agent.tunnelAddresses }}
    {{- if $isSet }}
      {{- fail (printf "%s cannot be combined with migration.enabled, because calico-node keeps providing the pod network" $field) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $portFields := list "typha.port" "typha.healthPort" "webhook.port" "manager.port" "manager.webhookPort" "monitoring.typhaPort" "monitoring.managerPort" "monitoring.agentPort" }}
{{- if eq $mode "bgp" }}
  {{- $_ := set $hostPorts "9089" "the health server of bulrush-bgp" }}
  {{- $portFields = append $portFields "monitoring.bgpPort" }}
{{- end }}
{{- range $field := $portFields }}
  {{- $path := splitList "." $field }}
  {{- $port := index $.Values (first $path) (last $path) | toString }}
  {{- with get $hostPorts $port }}
    {{- fail (printf "%s: host port %s is already used by %s" $field $port .) }}
  {{- end }}
  {{- $_ := set $hostPorts $port $field }}
{{- end }}
{{- $manager := .Values.manager }}
{{- if and (or $manager.flowExport.file $manager.flowExport.otlpEndpoint) (not .Values.agent.flowLogs) }}
  {{- fail "manager.flowExport needs agent.flowLogs=true" }}
{{- end }}
{{- if and (gt (int $manager.replicas) 1) (not $manager.postgresql.secret) }}
  {{- fail "manager.replicas must be 1 without manager.postgresql.secret, because replicas cannot share SQLite" }}
{{- end }}
