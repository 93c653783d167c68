# Agents and Typha replicas find each other through this Service's EndpointSlices.
apiVersion: v1
kind: Service
metadata:
  {{- include "bulrush.metadata" (list . "calico-typha") | nindent 2 }}
spec:
  selector:
    k8s-app: calico-typha
  ports:
    - name: calico-typha
      port: {{ .Values.typha.port }}
      protocol: TCP
      targetPort: calico-typha
    {{- if include "bulrush.webhook.enabled" . }}
    - name: webhook
      port: {{ .Values.webhook.port }}
      protocol: TCP
      targetPort: webhook
    {{- end }}
