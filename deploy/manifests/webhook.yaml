# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
---
# Source: bulrush/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-restore
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-restore
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: "kube-system"
---
# Source: bulrush/templates/webhook.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: bulrush
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
  annotations:
    admissions.enforcer/disabled: "true"
webhooks:
  # Nodes must be able to join while Typha is down, because Typha may need one of them.
  - name: startup-taint.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 5
    clientConfig:
      service: {namespace: "kube-system", name: calico-typha, port: 5475, path: /taint/tokenplaceholder}
      caBundle: cGxhY2Vob2xkZXI=
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [nodes]
---
# Source: bulrush/templates/webhook.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: bulrush
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
  annotations:
    admissions.enforcer/disabled: "true"
webhooks:
  - name: validate.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service: {namespace: "kube-system", name: calico-typha, port: 5475, path: /validate/tokenplaceholder}
      caBundle: cGxhY2Vob2xkZXI=
    matchConditions:
      - name: not-a-component
        expression: >-
          !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
          '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
      - name: not-garbage-collection
        expression: >-
          !request.userInfo.username.matches('^system:(kube-controller-manager|serviceaccount:kube-system:(namespace-controller|generic-garbage-collector))$')
    rules:
      - apiGroups: [networking.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies]
      - apiGroups: [policy.networking.k8s.io]
        apiVersions: [v1alpha1, v1alpha2, v1beta1]
        operations: [CREATE, UPDATE]
        resources: [adminnetworkpolicies, baselineadminnetworkpolicies, clusternetworkpolicies]
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [CREATE, UPDATE]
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
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: [v1, v3]
        operations: [DELETE]
        resources: [clusterinformations, tiers]
  - name: advise.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service: {namespace: "kube-system", name: bulrush-manager, port: 5476, path: /advise/managerplaceholder}
      caBundle: cGxhY2Vob2xkZXI=
    # "helm test" creates its policies before their pods, which is no mistake.
    objectSelector:
      matchExpressions:
        - {key: bulrush.io/webhook, operator: DoesNotExist}
    matchConditions:
      - name: not-a-component
        expression: >-
          !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
          '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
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
          - ipamconfigs
          - ipamconfigurations
          - ippools
          - kubecontrollersconfigurations
          - stagedglobalnetworkpolicies
          - stagedkubernetesnetworkpolicies
          - stagednetworkpolicies
  # One invalid cluster-scoped policy can deny all traffic. Deletions are not checked, so that an administrator can remove
  # a policy that cuts Typha off.
  - name: require-validation.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {namespace: "kube-system", name: calico-typha, port: 5475, path: /validate/tokenplaceholder}
      caBundle: cGxhY2Vob2xkZXI=
    matchConditions:
      - name: not-a-component
        expression: >-
          !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
          '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
      # Like the initialize hook, this one creates the built-in tiers while Typha may be down.
      - name: not-the-rollback-hook
        expression: request.userInfo.username != 'system:serviceaccount:kube-system:bulrush-rollback'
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
  # CEL has no clock and cannot parse JSON, so Typha decides whether a write of the manager is a restore. This fails
  # closed, and is called for no other account.
  - name: restore.bulrush.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {namespace: "kube-system", name: calico-typha, port: 5475, path: /validate/tokenplaceholder}
      caBundle: cGxhY2Vob2xkZXI=
    matchConditions:
      - name: restore-by-manager
        expression: >-
          request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$') &&
          (object == null || dyn(object).?spec != dyn(oldObject).?spec ||
          ['bulrush.io/confirm-by', 'bulrush.io/previous-spec', 'kubectl.kubernetes.io/last-applied-configuration'].exists(key,
          object.metadata.?annotations[?key] != oldObject.metadata.?annotations[?key]))
    rules:
      - apiGroups: [networking.k8s.io, policy.networking.k8s.io, crd.projectcalico.org, projectcalico.org]
        apiVersions: ["*"]
        operations: [UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
