{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "grafana-dashboards-config" "bulrush") | nindent 2 }}
    grafana_dashboard: "1"
data:
  {{- (.Files.Glob "files/*.json").AsConfig | nindent 2 }}
{{- range $component, $port := dict "calico-typha" $monitoring.typhaPort "bulrush-agent" $monitoring.agentPort }}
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
{{- end }}
{{- end }}
{{- if $monitoring.operator }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- mergeOverwrite (include "bulrush.metadata" (list . "bulrush") | fromYaml) (pick $monitoring "labels") | toYaml | nindent 2 }}
spec:
  {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- end }}
