{{- $certs := .Values.certs }}
{{- if has $certs.from (list "generated" "values") }}
{{- $identities := dict "typha-certs" $certs.typha "node-certs" $certs.node }}
{{- $caBundle := $certs.typha.caBundle }}
{{- $data := dict }}
{{- if eq $certs.from "values" }}
  {{- range $name, $identity := $identities }}
    {{- $_ := set $data $name (dict "tls.crt" (b64enc $identity.cert) "tls.key" (b64enc $identity.key)) }}
  {{- end }}
{{- else }}
  {{- /* Reuse existing certificates. The CA's key is not stored, so a missing Secret or CA bundle regenerates all of them. */}}
  {{- $caBundle = lookup "v1" "ConfigMap" .Release.Namespace "typha-ca" | dig "data" "caBundle" "" }}
  {{- range $name, $identity := $identities }}
    {{- $secret := lookup "v1" "Secret" $.Release.Namespace $name }}
    {{- if eq (dig "metadata" "annotations" "bulrush.io/common-name" "" $secret) $identity.commonName }}
      {{- $_ := set $data $name $secret.data }}
    {{- end }}
  {{- end }}
  {{- if or (not $caBundle) (ne (len $data) (len $identities)) }}
    {{- $days := 3650 }}
    {{- $ca := genCAWithKey "bulrush-ca" $days (genPrivateKey "ecdsa") }}
    {{- $caBundle = $ca.Cert }}
    {{- range $name, $identity := $identities }}
      {{- $issued := genSignedCertWithKey $identity.commonName nil (list $identity.commonName) $days $ca (genPrivateKey "ecdsa") }}
      {{- $_ := set $data $name (dict "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key)) }}
    {{- end }}
  {{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bulrush.metadata" (list . "typha-ca" "calico-typha") | nindent 2 }}
data:
  caBundle: {{ quote $caBundle }}
{{- range $name, $identity := $identities }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "bulrush.metadata" (list $ $name "calico-typha") | nindent 2 }}
  annotations:
    bulrush.io/common-name: {{ quote $identity.commonName }}
type: kubernetes.io/tls
data:
  {{- get $data $name | toYaml | nindent 2 }}
{{- end }}
{{- end }}
