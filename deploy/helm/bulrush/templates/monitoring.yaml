{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "grafana-dashboards-config" "bulrush") | nindent 2 }}
    grafana_dashboard: "1"
data:
  {{- (.Files.Glob "files/*.json").AsConfig | nindent 2 }}
{{- $ports := dict "calico-typha" $monitoring.typhaPort "bulrush-agent" $monitoring.agentPort }}
{{- if include "bulrush.manager.enabled" . }}{{ $_ := set $ports "bulrush-manager" $monitoring.managerPort }}{{ end }}
{{- if include "bulrush.bgp" . }}{{ $_ := set $ports "bulrush-bgp" $monitoring.bgpPort }}{{ end }}
{{- range $component, $port := $ports }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "bulrush.metadata" (list $ (print $component "-metrics") $component) | nindent 2 }}
  annotations:
    prometheus.io/scrape: "true"
    prometheus.io/port: {{ quote $port }}
spec:
  clusterIP: None
  # The metrics of an unready pod explain why it is unready.
  publishNotReadyAddresses: true
  selector:
    k8s-app: {{ $component }}
  ports:
    - name: metrics
      port: {{ $port }}
      protocol: TCP
      targetPort: metrics
{{- if $monitoring.operator }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- mergeOverwrite (include "bulrush.metadata" (list $ $component) | fromYaml) (pick $monitoring "labels") | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      k8s-app: {{ $component }}
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      relabelings:
        # The dashboards select by these job names.
        - targetLabel: job
          replacement: {{ $component }}
      {{- if eq $component "bulrush-agent" }}
      metricRelabelings:
        # The operator replaces a metric's namespace label with the namespace of the agent's pod.
        - sourceLabels: [__name__, exported_namespace]
          regex: bulrush_denied_connections_total;(.*)
          targetLabel: namespace
      {{- end }}
{{- end }}
{{- end }}
{{- /* A relative runbook_url would be a dead link, so without a URL the alerts name the page in another annotation. */}}
{{- $alerts := .Files.Get "files/alerts.yaml" }}
{{- with include "bulrush.runbookUrl" . }}
  {{- $alerts = regexReplaceAllLiteral "runbook_url: [^#]+" $alerts (print "runbook_url: " .) }}
{{- else }}
  {{- $alerts = replace "runbook_url: " "runbook: " $alerts }}
{{- end }}
{{- if not (include "bulrush.manager.enabled" .) }}
  {{- $groups := list }}
  {{- range (fromYaml $alerts).groups }}
    {{- if ne .name "bulrush-manager" }}{{ $groups = append $groups . }}{{ end }}
  {{- end }}
  {{- $alerts = dict "groups" $groups | toYaml }}
{{- end }}
---
{{- if $monitoring.operator }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- mergeOverwrite (include "bulrush.metadata" (list . "bulrush") | fromYaml) (pick $monitoring "labels") | toYaml | nindent 2 }}
spec:
  {{- $alerts | nindent 2 }}
{{- else }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-alerts" "bulrush") | nindent 2 }}
data:
  alerts.yaml: |
    {{- $alerts | nindent 4 }}
{{- end }}
{{- end }}
