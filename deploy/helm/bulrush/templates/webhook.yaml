{{- /*
Each webhook server has a certificate and a token of its own, so that the manager cannot answer for the webhook that checks
it. Typha's other certificate may lack the Service's DNS name, which the API server requires, and its CA may be rotated
without Helm.
*/ -}}
{{- if include "bulrush.webhook.enabled" . }}
{{- $isInjected := include "bulrush.webhook.isInjected" . }}
{{- $clients := dict }}
{{- range $verb, $server := include "bulrush.webhook.servers" . | fromYaml }}
{{- $dnsName := printf "%s.%s.svc" $server.service $.Release.Namespace }}
{{- $certsName := print $server.secrets "-certs" }}
{{- $tokenName := print $server.secrets "-token" }}
{{- $caBundle := b64enc $server.caBundle }}
{{- $token := $server.token }}
{{- if not $caBundle }}
{{- if $isInjected }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bulrush.metadata" (list $ $certsName $server.service) | nindent 2 }}
spec:
  dnsNames: {{ include "bulrush.secrets.dnsNames" $dnsName }}
  secretName: {{ $certsName }}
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
  {{- include "bulrush.metadata" (list $ $tokenName $server.service) | nindent 2 }}
data:
  token: {{ b64enc . | quote }}
{{- end }}
{{- /*
Helm skips the register hook if --wait times out, as it does for a volume that is never provisioned. The registration therefore
gets its CA and token here, if Helm can see the cluster. What is missing is created ahead of the initialize hook, which keeps it.
*/}}
{{- if include "bulrush.seesCluster" $ }}
{{- if not $isInjected }}
  {{- $live := lookup "v1" "Secret" $.Release.Namespace $certsName }}
  {{- $caBundle = dig "data" "ca.crt" "" $live }}
  {{- /* Templates cannot parse a certificate, but DER holds its DNS names as plain text. */}}
  {{- $der := regexReplaceAll `-----[^-]+-----|\s` (dig "data" "tls.crt" "" $live | b64dec) "" | b64dec }}
  {{- if and (include "bulrush.secrets.isOwn" $live) (not (contains $dnsName $der)) }}
    {{- $pair := genSelfSignedCertWithKey $server.secrets list (list $dnsName) 3650 (genPrivateKey "ecdsa") }}
    {{- $caBundle = b64enc $pair.Cert }}
---
{{ include "bulrush.secrets.hook" (list $ (print "Secret/" $certsName) "pre-install,pre-upgrade") }}
type: kubernetes.io/tls
data: {ca.crt: {{ $caBundle }}, tls.crt: {{ $caBundle }}, tls.key: {{ b64enc $pair.Key }}}
  {{- end }}
{{- end }}
{{- if not $token }}
  {{- $live := lookup "v1" "Secret" $.Release.Namespace $tokenName }}
  {{- $token = dig "data" "token" "" $live | b64dec }}
  {{- if not $live }}
    {{- $token = randAlphaNum 40 | lower }}
---
{{ include "bulrush.secrets.hook" (list $ (print "Secret/" $tokenName) "pre-install,pre-upgrade") }}
data: {token: {{ b64enc $token | quote }}}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $_ := set $clients $verb (dict "service" $server.service "port" $server.port "caBundle" $caBundle "token" $token) }}
{{- end }}
{{- /* AKS otherwise adds to every namespaceSelector, which exempts kube-system and makes the next server-side apply fail. */}}
{{- $annotations := dict "admissions.enforcer/disabled" "true" }}
{{- if $isInjected }}
  {{- $_ := set $annotations "cert-manager.io/inject-ca-from" (printf "%s/typha-webhook-certs" .Release.Namespace) }}
{{- end }}
{{- if include "bulrush.seesCluster" . }}
  {{- /* A rollback can restore a CA or token from before a rotation. The register hook corrects that, which Flux must not undo. */}}
  {{- $_ := set $annotations "helm.toolkit.fluxcd.io/driftDetection" "disabled" }}
{{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: bulrush
  labels:
    {{- include "bulrush.labels" (list . "calico-typha") | nindent 4 }}
  annotations:
    {{- toYaml $annotations | nindent 4 }}
webhooks:
  {{- range $verb := keys $clients | sortAlpha | reverse }}
  {{- /* Typha refuses no deletion of a policy, but one can break connections. */}}
  {{- $operations := eq $verb "advise" | ternary "[CREATE, UPDATE, DELETE]" "[CREATE, UPDATE]" }}
  - name: {{ $verb }}.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
    {{- include "bulrush.webhook.clientConfig" (list $ $verb $clients) | nindent 4 }}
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
      {{- if eq $verb "validate" }}
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [DELETE]
        resources: [clusterinformations, tiers]
      {{- end }}
  {{- end }}
  {{- if include "bulrush.webhook.failsClosed" . }}
  # One invalid cluster-scoped policy can deny all traffic. Deletions are not checked, so that an administrator can remove
  # a policy that cuts Typha off.
  - name: require-validation.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    {{- include "bulrush.webhook.clientConfig" (list . "validate" $clients) | nindent 4 }}
    matchConditions:
      {{- include "bulrush.admission.notAComponent" . | nindent 6 }}
      # Like the initialize hook, this one creates the built-in tiers while Typha may be down.
      - name: not-the-rollback-hook
        expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-rollback'
      # Removing a finalizer or confirming a change adds nothing to validate.
      - name: changes-what-is-enforced
        expression: >-
          oldObject == null || dyn(object).?spec != dyn(oldObject).?spec ||
          ['bulrush.io/confirm-by', 'bulrush.io/previous-spec'].exists(key,
          object.metadata.?annotations[?key].hasValue() &&
          object.metadata.?annotations[?key] != oldObject.metadata.?annotations[?key])
    rules:
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha1, v1alpha2, v1beta1]
        operations: [CREATE, UPDATE]
        resources: [adminnetworkpolicies, baselineadminnetworkpolicies, clusternetworkpolicies]
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [CREATE, UPDATE]
        resources: [globalnetworkpolicies, globalnetworksets, tiers]
  {{- end }}
  {{- if include "bulrush.manager.enabled" . }}
  # CEL has no clock and cannot parse JSON, so Typha decides whether a write of the manager is a restore. This fails
  # closed, and is called for no other account.
  - name: restore.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    {{- include "bulrush.webhook.clientConfig" (list . "validate" $clients) | nindent 4 }}
    matchConditions:
      - name: restore-by-manager
        expression: >-
          {{ include "bulrush.admission.isManager" . }} &&
          {{ include "bulrush.admission.isRestore" . | indent 10 | trim }}
    rules:
      {{- include "bulrush.admission.policyKinds" "UPDATE, DELETE" | nindent 6 }}
  {{- end }}
{{- if include "bulrush.startupTaint.isAdded" . }}
{{- $_ := set $clients "taint" $clients.validate }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: bulrush
  labels:
    {{- include "bulrush.labels" (list . "calico-typha") | nindent 4 }}
  annotations:
    {{- toYaml $annotations | nindent 4 }}
webhooks:
  # Nodes must be able to join while Typha is down, because Typha may need one of them.
  - name: startup-taint.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 5
    {{- include "bulrush.webhook.clientConfig" (list . "taint" $clients) | nindent 4 }}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [nodes]
{{- end }}
{{- /* The role is installed with the admission policies and its binding with the webhook, so the right needs both. */}}
{{- if include "bulrush.restore.enabled" . }}
---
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
