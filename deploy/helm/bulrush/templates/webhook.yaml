{{- /*
The webhook has a certificate of its own. Typha's may lack the Service's DNS name, which the API server requires, and
its CA may be rotated without Helm.
*/ -}}
{{- if include "bulrush.webhook.enabled" . }}
{{- $webhook := .Values.webhook }}
{{- $dnsName := printf "calico-typha.%s.svc" .Release.Namespace }}
{{- $caBundle := b64enc ($webhook.caBundle | default "") }}
{{- $token := $webhook.token }}
{{- $isInjected := and (not $caBundle) (eq .Values.certs.from "cert-manager") }}
{{- if not $caBundle }}
{{- /* The register hook adds a generated CA and token to the registration. */}}
{{- if $isInjected }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bulrush.metadata" (list . "typha-webhook-certs" "calico-typha") | nindent 2 }}
spec:
  dnsNames: [{{ quote $dnsName }}]
  secretName: typha-webhook-certs
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages: [digital signature, server auth]
  issuerRef:
    kind: Issuer
    name: bulrush-ca
{{- end }}
{{- with $token }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "bulrush.metadata" (list $ "typha-webhook-token" "calico-typha") | nindent 2 }}
data:
  token: {{ b64enc . | quote }}
{{- end }}
{{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: bulrush
  labels:
    {{- include "bulrush.labels" (list . "calico-typha") | nindent 4 }}
  {{- if $isInjected }}
  annotations:
    cert-manager.io/inject-ca-from: {{ printf "%s/typha-webhook-certs" .Release.Namespace | quote }}
  {{- end }}
webhooks:
  - name: validate.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service: {namespace: {{ quote .Release.Namespace }}, name: calico-typha, port: {{ $webhook.port }}{{ with $token }}, path: /validate/{{ . }}{{ end }}}
      {{- with $caBundle }}
      caBundle: {{ . }}
      {{- end }}
    matchConditions:
      {{- include "bulrush.admission.notAComponent" . | nindent 6 }}
      - name: not-garbage-collection
        expression: >-
          !request.userInfo.username.matches('^system:(kube-controller-manager|serviceaccount:kube-system:(namespace-controller|generic-garbage-collector))$')
    rules:
      - apiGroups: [networking.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies]
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha1, v1alpha2, v1beta1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [adminnetworkpolicies, baselineadminnetworkpolicies, clusternetworkpolicies]
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [CREATE, UPDATE, DELETE]
        resources:
          - globalnetworkpolicies
          - globalnetworksets
          - networkpolicies
          - networksets
          - tiers
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [CREATE, UPDATE]
        resources:
          - bgpconfigurations
          - bgpfilters
          - bgppeers
          - felixconfigurations
          - hostendpoints
          - ippools
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
{{- end }}
