{{- /*
The webhooks have a certificate of their own. Typha's may lack the Services' DNS names, which the API server requires, and
its CA may be rotated without Helm.
*/ -}}
{{- if include "bulrush.webhook.enabled" . }}
{{- $webhook := .Values.webhook }}
{{- $dnsNames := list (printf "calico-typha.%s.svc" .Release.Namespace) (printf "bulrush-manager.%s.svc" .Release.Namespace) }}
{{- $caBundle := b64enc ($webhook.caBundle | default "") }}
{{- $token := $webhook.token }}
{{- $isInjected := and (not $caBundle) (eq .Values.certs.from "cert-manager") }}
{{- if not $caBundle }}
{{- if $isInjected }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bulrush.metadata" (list . "typha-webhook-certs" "calico-typha") | nindent 2 }}
spec:
  dnsNames: {{ toJson $dnsNames }}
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
{{- /*
Helm skips the register hook if --wait times out, as it does for a volume that is never provisioned. The registration therefore
gets its CA and token here, if Helm can see the cluster. What is missing is created ahead of the initialize hook, which keeps it.
*/}}
{{- if include "bulrush.seesCluster" . }}
{{- if not $isInjected }}
  {{- $live := lookup "v1" "Secret" .Release.Namespace "typha-webhook-certs" }}
  {{- $caBundle = dig "data" "ca.crt" "" $live }}
  {{- /* Templates cannot parse a certificate, but DER holds its DNS names as plain text. */}}
  {{- $der := regexReplaceAll `-----[^-]+-----|\s` (dig "data" "tls.crt" "" $live | b64dec) "" | b64dec }}
  {{- if and (include "bulrush.secrets.isOwn" $live) (not (contains (last $dnsNames) $der)) }}
    {{- $pair := genSelfSignedCertWithKey "typha-webhook" list $dnsNames 3650 (genPrivateKey "ecdsa") }}
    {{- $caBundle = b64enc $pair.Cert }}
---
{{ include "bulrush.secrets.hook" (list . "Secret/typha-webhook-certs" "pre-install,pre-upgrade") }}
type: kubernetes.io/tls
data: {ca.crt: {{ $caBundle }}, tls.crt: {{ $caBundle }}, tls.key: {{ b64enc $pair.Key }}}
  {{- end }}
{{- end }}
{{- if not $token }}
  {{- $live := lookup "v1" "Secret" .Release.Namespace "typha-webhook-token" }}
  {{- $token = dig "data" "token" "" $live | b64dec }}
  {{- if not $live }}
    {{- $token = randAlphaNum 40 | lower }}
---
{{ include "bulrush.secrets.hook" (list . "Secret/typha-webhook-token" "pre-install,pre-upgrade") }}
data: {token: {{ b64enc $token | quote }}}
  {{- end }}
{{- end }}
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
  {{- $servers := dict "validate" (list "calico-typha" $webhook.port) "advise" (list "bulrush-manager" .Values.manager.webhookPort) }}
  {{- range $verb := list "validate" "advise" }}
  {{- $server := get $servers $verb }}
  {{- /* Typha refuses no deletion, but one can break connections. */}}
  {{- $operations := eq $verb "advise" | ternary "[CREATE, UPDATE, DELETE]" "[CREATE, UPDATE]" }}
  - name: {{ $verb }}.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service: {namespace: {{ quote $.Release.Namespace }}, name: {{ first $server }}, port: {{ last $server }}{{ with $token }}, path: /{{ $verb }}/{{ . }}{{ end }}}
      {{- with $caBundle }}
      caBundle: {{ . }}
      {{- end }}
    {{- if eq $verb "advise" }}
    # "helm test" creates its policies before their pods, which is no mistake.
    objectSelector:
      matchExpressions:
        - {key: bulrush.io/webhook, operator: DoesNotExist}
    {{- end }}
    matchConditions:
      {{- include "bulrush.admission.notAComponent" $ | nindent 6 }}
      - name: not-garbage-collection
        expression: >-
          !request.userInfo.username.matches('^system:(kube-controller-manager|serviceaccount:kube-system:(namespace-controller|generic-garbage-collector))$')
    rules:
      - apiGroups: [networking.k8s.io]
        apiVersions: [v1]
        operations: {{ $operations }}
        resources: [networkpolicies]
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha1, v1alpha2, v1beta1]
        operations: {{ $operations }}
        resources: [adminnetworkpolicies, baselineadminnetworkpolicies, clusternetworkpolicies]
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: {{ $operations }}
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
          - ipamconfigs
          - ipamconfigurations
          - ippools
          - kubecontrollersconfigurations
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
  {{- end }}
  # CEL has no clock and cannot parse JSON, so Typha decides whether a write of the manager is a restore. This fails
  # closed, and is called for no other account.
  - name: restore.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {namespace: {{ quote .Release.Namespace }}, name: calico-typha, port: {{ $webhook.port }}{{ with $token }}, path: /validate/{{ . }}{{ end }}}
      {{- with $caBundle }}
      caBundle: {{ . }}
      {{- end }}
    matchConditions:
      - name: restore-by-manager
        expression: >-
          {{ include "bulrush.admission.isManager" . }} &&
          {{ include "bulrush.admission.isRestore" . | indent 10 | trim }}
    rules:
      {{- include "bulrush.admission.policyKinds" "UPDATE, DELETE" | nindent 6 }}
{{- if include "bulrush.restore.enabled" . }}
---
# The role is installed with the admission policies and its binding with the webhook, so the manager needs both.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-restore
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-restore
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}
