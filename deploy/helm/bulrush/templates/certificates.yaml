{{- $certs := .Values.certs }}
{{- if eq $certs.from "values" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list $ "typha-ca" "calico-typha") | nindent 2 }}
data:
  caBundle: {{ quote $certs.typha.caBundle }}
{{- range $name, $identity := dict "typha-certs" $certs.typha "node-certs" $certs.node }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "bulrush.metadata" (list $ $name "calico-typha") | nindent 2 }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $identity.cert | quote }}
  tls.key: {{ b64enc $identity.key | quote }}
{{- end }}
{{- end }}
