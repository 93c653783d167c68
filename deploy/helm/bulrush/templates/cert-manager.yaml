{{- if eq .Values.certs.from "cert-manager" -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-self-signed" "calico-typha") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-ca" "calico-typha") | nindent 2 }}
spec:
  isCA: true
  commonName: bulrush-ca
  secretName: bulrush-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    # Certificates issued before the CA is renewed must stay valid.
    rotationPolicy: Never
  issuerRef:
    kind: Issuer
    name: bulrush-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-ca" "calico-typha") | nindent 2 }}
spec:
  ca:
    secretName: bulrush-ca
{{- /* Typha also needs client auth, because replicas poll each other's load. */}}
{{- $usages := dict "typha-certs" "client auth, server auth" "node-certs" "client auth" "bulrush-manager-certs" "server auth" }}
{{- $identities := dict "typha-certs" .Values.certs.typha "node-certs" .Values.certs.node }}
{{- if include "bulrush.manager.enabled" . }}{{ $_ := set $identities "bulrush-manager-certs" (dict "commonName" "bulrush-manager") }}{{ end }}
{{- range $name, $identity := $identities }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bulrush.metadata" (list $ $name "calico-typha") | nindent 2 }}
spec:
  commonName: {{ quote $identity.commonName }}
  dnsNames: {{ include "bulrush.secrets.dnsNames" $identity.commonName }}
  secretName: {{ $name }}
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages: [digital signature, {{ get $usages $name }}]
  issuerRef:
    kind: Issuer
    name: bulrush-ca
{{- end }}
{{- end }}
