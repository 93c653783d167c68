{{- if include "bulrush.manager.enabled" . -}}
# Agents find the manager through this Service's EndpointSlices.
apiVersion: v1
kind: Service
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-manager") | nindent 2 }}
spec:
  selector:
    k8s-app: bulrush-manager
  ports:
    - {name: uploads, port: {{ .Values.manager.port }}, protocol: TCP, targetPort: uploads}
    {{- if include "bulrush.webhook.enabled" . }}
    - {name: webhook, port: {{ .Values.manager.webhookPort }}, protocol: TCP, targetPort: webhook}
    {{- end }}
{{- end }}
