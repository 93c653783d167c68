# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-initialize
  name: bulrush-initialize
  namespace: kube-system
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-initialize
  name: bulrush-initialize
rules:
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [clusterinformations]
    verbs: [get, create, update]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [tiers]
    verbs: [get, create]
  # Finds out whether autoCreate is safe to honor.
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [kubecontrollersconfigurations]
    resourceNames: [default]
    verbs: [get]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [hostendpoints]
    verbs: [list]
  # Converts the settings of Calico v2.
  - apiGroups: [crd.projectcalico.org]
    resources: [globalconfigs, globalfelixconfigs, globalbgpconfigs]
    verbs: [list]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [felixconfigurations, bgpconfigurations]
    verbs: [create]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [felixconfigurations, bgpconfigurations]
    resourceNames: [default]
    verbs: [get, update]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - bgpconfigurations.crd.projectcalico.org
      - bgpconfigurations.projectcalico.org
      - bgpfilters.crd.projectcalico.org
      - bgpfilters.projectcalico.org
      - bgppeers.crd.projectcalico.org
      - bgppeers.projectcalico.org
      - blockaffinities.crd.projectcalico.org
      - blockaffinities.projectcalico.org
      - caliconodestatuses.crd.projectcalico.org
      - caliconodestatuses.projectcalico.org
      - clusterinformations.crd.projectcalico.org
      - clusterinformations.projectcalico.org
      - clusternetworkpolicies.policy.networking.k8s.io
      - felixconfigurations.crd.projectcalico.org
      - felixconfigurations.projectcalico.org
      - globalnetworkpolicies.crd.projectcalico.org
      - globalnetworkpolicies.projectcalico.org
      - globalnetworksets.crd.projectcalico.org
      - globalnetworksets.projectcalico.org
      - hostendpoints.crd.projectcalico.org
      - hostendpoints.projectcalico.org
      - ipamblocks.crd.projectcalico.org
      - ipamblocks.projectcalico.org
      - ipamconfigs.crd.projectcalico.org
      - ipamconfigurations.projectcalico.org
      - ipamhandles.crd.projectcalico.org
      - ipamhandles.projectcalico.org
      - ippools.crd.projectcalico.org
      - ippools.projectcalico.org
      - ipreservations.crd.projectcalico.org
      - ipreservations.projectcalico.org
      - kubecontrollersconfigurations.crd.projectcalico.org
      - kubecontrollersconfigurations.projectcalico.org
      - networkpolicies.crd.projectcalico.org
      - networkpolicies.projectcalico.org
      - networksets.crd.projectcalico.org
      - networksets.projectcalico.org
      - stagedglobalnetworkpolicies.crd.projectcalico.org
      - stagedglobalnetworkpolicies.projectcalico.org
      - stagedkubernetesnetworkpolicies.crd.projectcalico.org
      - stagedkubernetesnetworkpolicies.projectcalico.org
      - stagednetworkpolicies.crd.projectcalico.org
      - stagednetworkpolicies.projectcalico.org
      - tiers.crd.projectcalico.org
      - tiers.projectcalico.org
    verbs: [get, create, patch]
  # Records who owns the addresses that were applied under the CRDs of 0.2.0.
  - apiGroups: [projectcalico.org]
    resources: [networksets, globalnetworksets]
    verbs: [list, patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list]
  # Detects which API group holds the policies.
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, globalnetworkpolicies]
    verbs: [list]
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-initialize
  name: bulrush-initialize
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-initialize
subjects:
  - kind: ServiceAccount
    name: bulrush-initialize
    namespace: "kube-system"
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-initialize
  name: bulrush-initialize
  namespace: kube-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bulrush-manager-ca]
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bulrush-manager-certs]
    verbs: [get, create, patch]
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-initialize
  name: bulrush-initialize
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bulrush-initialize
subjects:
  - kind: ServiceAccount
    name: bulrush-initialize
    namespace: "kube-system"
---
# Source: bulrush/templates/hooks/initialize.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: bulrush-initialize
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-initialize
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-initialize
    app.kubernetes.io/version: "0.4.0"
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        k8s-app: bulrush-initialize
        app.kubernetes.io/name: bulrush
        app.kubernetes.io/instance: "bulrush"
        app.kubernetes.io/component: bulrush-initialize
    spec:
      serviceAccountName: bulrush-initialize
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      hostNetwork: true
      dnsPolicy: Default
      enableServiceLinks: false
      priorityClassName: "system-cluster-critical"
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        fsGroup: 10001
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      tolerations:
        - key: CriticalAddonsOnly
          operator: Exists
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
        - key: node.cloudprovider.kubernetes.io/uninitialized
          operator: Exists
        - key: node.kubernetes.io/network-unavailable
          operator: Exists
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 30
        - key: startup-taint.cluster-autoscaler.kubernetes.io/bulrush
          operator: Exists
        - key: readiness.k8s.io/bulrush
          operator: Exists
        - key: node.kubernetes.io/unschedulable
          operator: Exists
        - key: node.kubernetes.io/not-ready
          operator: Exists
      containers:
        - name: bulrushctl
          image: "bulrush-typha:0.4.0"
          command: [bulrushctl]
          args: ["initialize","--preflight","--install-crds","--namespace=kube-system","--generate=manager-certificate"]
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          envFrom:
            # Overrides KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT on clusters without kube-proxy.
            - configMapRef:
                name: kubernetes-services-endpoint
                optional: true
          env:
            - name: DATASTORE_TYPE
              value: kubernetes
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
