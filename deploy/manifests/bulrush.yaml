# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
---
# Source: bulrush/templates/typha/deployment.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: calico-typha
  namespace: "kube-system"
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
spec:
  # Typha removes a replica that no node can run, which would renew a budget of maxUnavailable after each eviction.
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      k8s-app: calico-typha
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    bulrush.io/startup-taint: enabled
    k8s-app: calico-typha
  name: bulrush-typha
  namespace: kube-system
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-viewer
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-viewer
  name: bulrush-viewer
  namespace: kube-system
---
# Source: bulrush/templates/typha/limits.yaml
# Typha reads this through the API, so a change restarts no replica.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bulrush-typha-limits
  namespace: "kube-system"
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
data:
  connectionsPerNode: "0"
  dropIntervalSeconds: "1"
  lower: "1"
  upper: "10000"
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: calico-typha
  name: bulrush-typha
rules:
  - apiGroups:
    - ""
    resources:
    - namespaces
    - nodes
    - pods
    - serviceaccounts
    - services
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - crd.projectcalico.org
    resources:
    - bgpconfigurations
    - bgpfilters
    - bgppeers
    - blockaffinities
    - caliconodestatuses
    - clusterinformations
    - felixconfigurations
    - globalconfigs
    - globalfelixconfigs
    - globalnetworkpolicies
    - globalnetworksets
    - hostendpoints
    - ipamblocks
    - ippools
    - kubecontrollersconfigurations
    - networkpolicies
    - networksets
    - stagedglobalnetworkpolicies
    - stagedkubernetesnetworkpolicies
    - stagednetworkpolicies
    - tiers
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - discovery.k8s.io
    resources:
    - endpointslices
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - networking.k8s.io
    resources:
    - networkpolicies
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - policy.networking.k8s.io
    resources:
    - adminnetworkpolicies
    - baselineadminnetworkpolicies
    - clusternetworkpolicies
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - projectcalico.org
    resources:
    - bgpconfigurations
    - bgpfilters
    - bgppeers
    - blockaffinities
    - caliconodestatuses
    - clusterinformations
    - felixconfigurations
    - globalnetworkpolicies
    - globalnetworksets
    - hostendpoints
    - ipamblocks
    - ippools
    - kubecontrollersconfigurations
    - networkpolicies
    - networksets
    - stagedglobalnetworkpolicies
    - stagedkubernetesnetworkpolicies
    - stagednetworkpolicies
    - tiers
    verbs:
    - get
    - list
    - watch
  # For checking the tokens of agents and API clients. Reviews store nothing.
  - nonResourceURLs: [/openid/v1/jwks]
    verbs: [get]
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # Lets bulrushctl in a Typha pod read the admin API.
  - apiGroups: [bulrush.io]
    resources: [typha-admin]
    verbs: [get]
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: bulrush-viewer
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-viewer
  name: bulrush-viewer
rules:
  - apiGroups: [bulrush.io]
    resources: [typha-admin]
    verbs: [get]
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: calico-typha
  name: bulrush-typha
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-typha
subjects:
  - kind: ServiceAccount
    name: bulrush-typha
    namespace: "kube-system"
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-viewer
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-viewer
  name: bulrush-viewer
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-viewer
subjects:
  - kind: ServiceAccount
    name: bulrush-viewer
    namespace: "kube-system"
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: calico-typha
  name: bulrush-typha
  namespace: kube-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bulrush-typha-limits]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    resources: [deployments/scale]
    resourceNames: [calico-typha]
    verbs: [get, update]
---
# Source: bulrush/templates/typha/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: calico-typha
  name: bulrush-typha
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bulrush-typha
subjects:
  - kind: ServiceAccount
    name: bulrush-typha
    namespace: "kube-system"
---
# Source: bulrush/templates/typha/service.yaml
# Agents and Typha replicas find each other through this Service's EndpointSlices.
apiVersion: v1
kind: Service
metadata:
  name: calico-typha
  namespace: "kube-system"
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
spec:
  selector:
    k8s-app: calico-typha
  ports:
    - name: calico-typha
      port: 5473
      protocol: TCP
      targetPort: calico-typha
    - name: webhook
      port: 5475
      protocol: TCP
      targetPort: webhook
---
# Source: bulrush/templates/typha/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: calico-typha
  namespace: "kube-system"
  labels:
    k8s-app: calico-typha
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: calico-typha
    app.kubernetes.io/version: "0.4.0"
  annotations:
    bulrush.io/replicas-omitted: "true"
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: calico-typha
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 100%
      # Without a spare node, a new replica can start only after an old one has released the host port.
      maxUnavailable: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/component: calico-typha
        app.kubernetes.io/instance: bulrush
        app.kubernetes.io/name: bulrush
        k8s-app: calico-typha
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: bulrush-typha
      terminationGracePeriodSeconds: 300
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
        - {key: CriticalAddonsOnly, operator: Exists}
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node-role.kubernetes.io/master, operator: Exists}
        - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists}
        - {key: node.kubernetes.io/network-unavailable, operator: Exists}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
        - key: startup-taint.cluster-autoscaler.kubernetes.io/bulrush
          operator: Exists
        - key: readiness.k8s.io/bulrush
          operator: Exists
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              k8s-app: calico-typha
      containers:
        - name: calico-typha
          image: "bulrush-typha:0.4.0"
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
            - name: TYPHA_DATASTORETYPE
              value: kubernetes
            - name: TYPHA_INITIALIZEDATASTORE
              value: never
            - name: TYPHA_REPLICANAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TYPHA_LOGFILEPATH
              value: none
            - name: TYPHA_LOGSEVERITYSCREEN
              value: INFO
            - name: TYPHA_HEALTHENABLED
              value: "true"
            - name: TYPHA_HEALTHPORT
              value: "9098"
            - name: TYPHA_SERVERPORT
              value: "5473"
            - name: TYPHA_CONNECTIONREBALANCINGMODE
              value: kubernetes
            - name: TYPHA_LIMITSCONFIGMAPENABLED
              value: "true"
            - name: TYPHA_K8SNAMESPACE
              value: kube-system
            - name: TYPHA_K8SSERVICENAME
              value: calico-typha
            - name: TYPHA_K8SPORTNAME
              value: calico-typha
            - name: TYPHA_SCALEDEPLOYMENT
              value: calico-typha
            - name: TYPHA_AGENTNODESELECTOR
              value: kubernetes.io/os == 'linux'
            - name: TYPHA_AGENTDAEMONSET
              value: bulrush-agent
            - name: TYPHA_SHUTDOWNTIMEOUTSECS
              value: "280"
            - name: TYPHA_MANAGERSERVICEACCOUNT
              value: bulrush-manager
            - name: TYPHA_ADMINAUTHENTICATION
              value: kubernetes
            - name: TYPHA_AGENTSERVICEACCOUNT
              value: bulrush-agent
            - name: BULRUSH_ADMIN_TOKEN_FILE
              value: /etc/bulrush/token/token
            - name: TYPHA_CAFILE
              value: /etc/bulrush/tls/ca.crt
            - name: TYPHA_SERVERCERTFILE
              value: /etc/bulrush/tls/tls.crt
            - name: TYPHA_SERVERKEYFILE
              value: /etc/bulrush/tls/tls.key
            - name: TYPHA_CLIENTCN
              value: typha-client
            - name: TYPHA_CLIENTURISAN
              valueFrom:
                secretKeyRef:
                  key: uri-san
                  name: node-certs
                  optional: true
            - name: TYPHA_WEBHOOKCERTFILE
              value: /etc/bulrush/webhook/tls.crt
            - name: TYPHA_WEBHOOKKEYFILE
              value: /etc/bulrush/webhook/tls.key
            - name: TYPHA_WEBHOOKTOKENFILE
              value: /etc/bulrush/webhook/token
            - name: TYPHA_WEBHOOKPORT
              value: "5475"
          ports:
            - {name: calico-typha, containerPort: 5473, protocol: TCP}
            - {name: webhook, containerPort: 5475, protocol: TCP}
            - {name: health, containerPort: 9098, protocol: TCP}
            - {name: admin, containerPort: 9097, protocol: TCP}
          livenessProbe:
            httpGet:
              host: localhost
              path: /liveness
              port: 9098
            initialDelaySeconds: 120
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              host: localhost
              path: /readiness
              port: 9098
            periodSeconds: 5
            timeoutSeconds: 10
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 450m
              memory: 384Mi
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            - {name: webhook, mountPath: /etc/bulrush/webhook, readOnly: true}
      volumes:
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: typha-certs
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
              - configMap:
                  name: typha-ca
                  items:
                    - {key: caBundle, path: ca.crt}
        - name: token
          projected:
            sources:
              # A long lifetime lets a node that is cut off from the API server keep reconnecting.
              - serviceAccountToken: {path: token, audience: bulrush-admin, expirationSeconds: 86400}
        - name: webhook
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: typha-webhook-certs, optional: true}
              - secret: {name: typha-webhook-token, optional: true}
---
# Source: bulrush/templates/agent/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-agent
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-agent
  name: bulrush-agent
  namespace: kube-system
---
# Source: bulrush/templates/agent/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: bulrush-agent
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-agent
  name: bulrush-agent
  namespace: kube-system
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
---
# Source: bulrush/templates/agent/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-agent
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-agent
  name: bulrush-agent
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bulrush-agent
subjects:
  - kind: ServiceAccount
    name: bulrush-agent
    namespace: "kube-system"
---
# Source: bulrush/templates/agent/daemonset.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: bulrush-agent
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-agent
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-agent
    app.kubernetes.io/version: "0.4.0"
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        app.kubernetes.io/component: bulrush-agent
        app.kubernetes.io/instance: bulrush
        app.kubernetes.io/name: bulrush
        k8s-app: bulrush-agent
    spec:
      serviceAccountName: bulrush-agent
      terminationGracePeriodSeconds: 15
      hostNetwork: true
      dnsPolicy: Default
      enableServiceLinks: false
      priorityClassName: "system-node-critical"
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
        - key: startup-taint.cluster-autoscaler.kubernetes.io/bulrush
          operator: Exists
        - key: readiness.k8s.io/bulrush
          operator: Exists
      securityContext:
        runAsUser: 0
        seLinuxOptions:
          level: s0
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: bulrush-agent
          image: "bulrush-agent:0.4.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, DAC_OVERRIDE]
          envFrom:
            # Overrides KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT on clusters without kube-proxy.
            - configMapRef:
                name: kubernetes-services-endpoint
                optional: true
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 224Mi
          env:
            - name: DATASTORE_TYPE
              value: kubernetes
            - name: FELIX_DATASTORETYPE
              value: kubernetes
            - name: FELIX_FELIXHOSTNAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: FELIX_LOGFILEPATH
              value: none
            - name: FELIX_LOGSEVERITYSCREEN
              value: INFO
            - name: FELIX_DEFAULTENDPOINTTOHOSTACTION
              value: ACCEPT
            - name: FELIX_STATEDIR
              value: /var/lib/bulrush
            - name: FELIX_ENDPOINTSTATUSPATHPREFIX
              value: /var/run/calico
            - name: BULRUSH_PROC_SYS_DIR
              value: /host/proc/sys
            - name: FELIX_CNICONFDIR
              value: /host/etc/cni/net.d
            - name: FELIX_CNIRESULTDIR
              value: /host/var/lib/cni/results
            - name: FELIX_FLOWRECORDDIR
              value: /flow-record
            - name: FELIX_CNIBINDIR
              value: /host/opt/cni/bin
            - name: FELIX_CNIGATEENABLED
              value: "true"
            - name: FELIX_TYPHAK8SNAMESPACE
              value: kube-system
            - name: FELIX_TYPHAK8SSERVICENAME
              value: calico-typha
            - name: FELIX_TYPHATOKENFILE
              value: /etc/bulrush/token/token
            - name: FELIX_MANAGERK8SSERVICENAME
              value: bulrush-manager
            - name: FELIX_MANAGERTOKENFILE
              value: /etc/bulrush/token/manager
            - name: FELIX_MANAGERCN
              value: bulrush-manager
            - name: FELIX_MANAGERCAFILE
              value: /etc/bulrush/tls/manager-ca.crt
            - name: FELIX_TYPHACAFILE
              value: /etc/bulrush/tls/ca.crt
            - name: FELIX_TYPHACERTFILE
              value: /etc/bulrush/tls/tls.crt
            - name: FELIX_TYPHAKEYFILE
              value: /etc/bulrush/tls/tls.key
            - name: FELIX_TYPHACN
              value: typha-server
            - name: FELIX_REMOVESTARTUPTAINT
              value: "true"
            - name: FELIX_HEALTHENABLED
              value: "true"
            - name: FELIX_HEALTHPORT
              value: "9099"
          livenessProbe:
            httpGet:
              host: localhost
              path: /liveness
              port: 9099
            initialDelaySeconds: 120
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              host: localhost
              path: /readiness
              port: 9099
            periodSeconds: 5
            timeoutSeconds: 10
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            - {name: state, mountPath: /var/lib/bulrush}
            - {name: var-run-calico, mountPath: /var/run/calico}
            - {name: var-lib-calico, mountPath: /var/lib/calico}
            - {name: proc-sys-net, mountPath: /host/proc/sys/net}
            - {name: cni-conf, mountPath: "/host/etc/cni/net.d"}
            - {name: cni-results, mountPath: /host/var/lib/cni/results, readOnly: true}
            - {name: cri-dockerd-results, mountPath: /host/var/lib/cni/cache, readOnly: true}
            - {name: cni-bin, mountPath: "/host/opt"}
            - {name: flow-record, mountPath: /flow-record}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: node-certs
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
              - configMap:
                  name: typha-ca
                  items:
                    - {key: caBundle, path: ca.crt}
              # Enforcement must not wait for the manager's CA.
              - configMap:
                  name: bulrush-manager-ca
                  optional: true
                  items:
                    - {key: caBundle, path: manager-ca.crt}
        - name: token
          projected:
            sources:
              # A long lifetime lets a node that is cut off from the API server keep reconnecting.
              - serviceAccountToken: {path: manager, audience: bulrush-manager, expirationSeconds: 86400}
              - serviceAccountToken: {path: token, audience: bulrush-typha, expirationSeconds: 86400}
        - name: state
          hostPath: {path: /var/lib/bulrush, type: DirectoryOrCreate}
        - name: var-run-calico
          hostPath: {path: /var/run/calico, type: DirectoryOrCreate}
        - name: var-lib-calico
          hostPath: {path: /var/lib/calico, type: DirectoryOrCreate}
        - name: proc-sys-net
          hostPath: {path: /proc/sys/net, type: Directory}
        - name: cni-conf
          hostPath: {path: "/etc/cni/net.d", type: DirectoryOrCreate}
        - name: cni-results
          hostPath: {path: "/var/lib/cni/results", type: DirectoryOrCreate}
        - name: cri-dockerd-results
          hostPath: {path: /var/lib/cni/cache, type: DirectoryOrCreate}
        - name: cni-bin
          hostPath: {path: "/opt", type: DirectoryOrCreate}
        - name: flow-record
          hostPath: {path: /var/lib/bulrush-flow-record, type: DirectoryOrCreate}
        - name: tmp
          emptyDir: {}
---
# Source: bulrush/templates/manager/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-manager
  name: bulrush-manager
  namespace: kube-system
---
# Source: bulrush/templates/manager/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-manager
  name: bulrush-manager
rules:
  # For checking the tokens of agents and API clients. Reviews store nothing.
  - nonResourceURLs: [/openid/v1/jwks]
    verbs: [get]
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [clusterinformations]
    resourceNames: [default]
    verbs: [get]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, globalnetworkpolicies]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, watch]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
    verbs: [list, watch]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies/status, adminnetworkpolicies/status, baselineadminnetworkpolicies/status]
    verbs: [patch]
  # admission/status-events.yaml confines the writes.
  - apiGroups: [""]
    resources: [events]
    verbs: [list, create, update]
  - apiGroups: [bulrush.io]
    resources: [typha-admin]
    verbs: [get]
---
# Source: bulrush/templates/manager/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-manager
  name: bulrush-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-manager
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: "kube-system"
---
# Source: bulrush/templates/manager/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-manager
  name: bulrush-manager
  namespace: kube-system
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # The manager creates its Leases, because Argo CD leaves Leases out of a sync. The ServiceAccount owns them.
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [bulrush-manager]
    verbs: [get]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bulrush-leader, bulrush-record]
    verbs: [get, create, update, patch]
  # admission/anchor-scale.yaml confines the count.
  - apiGroups: [apps]
    resources: [deployments/scale]
    resourceNames: [bulrush-record-anchor]
    verbs: [patch]
---
# Source: bulrush/templates/manager/rbac.yaml
# Lets a tenant's bulrushctl reach the manager, which authorizes each request itself. The chart binds it to nobody.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bulrush-flows
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-manager
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [""]
    resources: [services/proxy]
    resourceNames: ["https:bulrush-manager:uploads"]
    verbs: [get, create]
---
# Source: bulrush/templates/manager/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-manager
  name: bulrush-manager
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bulrush-manager
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: "kube-system"
---
# Source: bulrush/templates/manager/service.yaml
# Agents find the manager through this Service's EndpointSlices.
apiVersion: v1
kind: Service
metadata:
  name: bulrush-manager
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-manager
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/version: "0.4.0"
spec:
  selector:
    k8s-app: bulrush-manager
  ports:
    - {name: uploads, port: 5474, protocol: TCP, targetPort: uploads}
    - {name: webhook, port: 5476, protocol: TCP, targetPort: webhook}
---
# Source: bulrush/templates/manager/anchor.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bulrush-record-anchor
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-record-anchor
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-record-anchor
    app.kubernetes.io/version: "0.4.0"
spec:
  # The count is left at its default of 1, because the manager scales the anchor down and up to make it follow.
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-record-anchor
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels:
        k8s-app: bulrush-record-anchor
        app.kubernetes.io/name: bulrush
        app.kubernetes.io/instance: "bulrush"
        app.kubernetes.io/component: bulrush-record-anchor
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                k8s-app: bulrush-manager
            topologyKey: kubernetes.io/hostname
      dnsPolicy: Default
      enableServiceLinks: false
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-cluster-critical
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
      containers:
        - name: bulrush-record-anchor
          image: "bulrush-typha:0.4.0"
          command: [sleep, infinity]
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
          resources:
            requests: {cpu: 1m, memory: 16Mi}
            limits: {memory: 32Mi}
---
# Source: bulrush/templates/manager/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bulrush-manager
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-manager
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-manager
    app.kubernetes.io/version: "0.4.0"
  annotations:
    bulrush.io/storage: node
spec:
  replicas: 1
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-manager
  strategy:
    # The database must have one writer.
    type: Recreate
  template:
    metadata:
      labels:
        app.kubernetes.io/component: bulrush-manager
        app.kubernetes.io/instance: bulrush
        app.kubernetes.io/name: bulrush
        k8s-app: bulrush-manager
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: bulrush-manager
      terminationGracePeriodSeconds: 0
      affinity:
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  k8s-app: bulrush-record-anchor
              topologyKey: kubernetes.io/hostname
            weight: 100
      dnsPolicy: Default
      enableServiceLinks: false
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-cluster-critical
      securityContext:
        fsGroup: 10001
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seLinuxOptions:
          level: s0
          type: spc_t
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
      # The kubelet creates a host path for root. If a chown fails, the manager reports that it cannot write there.
      initContainers:
        - name: own-state
          image: "bulrush-typha:0.4.0"
          command: [sh, -c, "chown -hR 10001:10001 /var/lib/bulrush-manager || true"]
          envFrom:
          - configMapRef:
              name: kubernetes-services-endpoint
              optional: true
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - CHOWN
              - DAC_OVERRIDE
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: false
            runAsUser: 0
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - {name: state, mountPath: /var/lib/bulrush-manager}
      containers:
        - name: bulrush-manager
          image: "bulrush-typha:0.4.0"
          command: [bulrush-manager]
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
            - name: MANAGER_LOGSEVERITYSCREEN
              value: INFO
            - name: MANAGER_HEALTHENABLED
              value: "true"
            - name: MANAGER_HEALTHPORT
              value: "9086"
            - name: MANAGER_K8SNAMESPACE
              value: kube-system
            - name: MANAGER_TYPHAK8SNAMESPACE
              value: kube-system
            - name: MANAGER_TYPHAK8SSERVICENAME
              value: calico-typha
            - name: MANAGER_TYPHATOKENFILE
              value: /etc/bulrush/token/typha
            - name: MANAGER_TYPHACAFILE
              value: /etc/bulrush/client-tls/ca.crt
            - name: MANAGER_TYPHACERTFILE
              value: /etc/bulrush/client-tls/tls.crt
            - name: MANAGER_TYPHAKEYFILE
              value: /etc/bulrush/client-tls/tls.key
            - name: MANAGER_TYPHACN
              value: typha-server
            - name: MANAGER_SERVERPORT
              value: "5474"
            - name: MANAGER_ADMINAUTHENTICATION
              value: kubernetes
            - name: MANAGER_AGENTSERVICEACCOUNT
              value: bulrush-agent
            - name: BULRUSH_ADMIN_TOKEN_FILE
              value: /etc/bulrush/token/token
            - name: MANAGER_CAFILE
              value: /etc/bulrush/client-tls/ca.crt
            - name: MANAGER_SERVERCERTFILE
              value: /etc/bulrush/tls/tls.crt
            - name: MANAGER_SERVERKEYFILE
              value: /etc/bulrush/tls/tls.key
            - name: MANAGER_CLIENTCN
              value: typha-client
            - name: MANAGER_CLIENTURISAN
              valueFrom:
                secretKeyRef:
                  key: uri-san
                  name: node-certs
                  optional: true
            - name: MANAGER_WEBHOOKCERTFILE
              value: /etc/bulrush/webhook/tls.crt
            - name: MANAGER_WEBHOOKKEYFILE
              value: /etc/bulrush/webhook/tls.key
            - name: MANAGER_WEBHOOKTOKENFILE
              value: /etc/bulrush/webhook/token
            - name: MANAGER_WEBHOOKPORT
              value: "5476"
            - name: MANAGER_STATEDIR
              value: /var/lib/bulrush-manager
            - name: SQLITE_TMPDIR
              value: /var/lib/bulrush-manager
            - name: MANAGER_STORAGELIMIT
              value: 10Gi
            - name: MANAGER_STATEDIRNODE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: MANAGER_POLICYSTATUS
              value: annotations
          ports:
            - {name: uploads, containerPort: 5474, protocol: TCP}
            - {name: webhook, containerPort: 5476, protocol: TCP}
            - {name: health, containerPort: 9086, protocol: TCP}
            - {name: admin, containerPort: 9087, protocol: TCP}
          livenessProbe:
            httpGet:
              host: localhost
              path: /liveness
              port: 9086
            initialDelaySeconds: 120
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              host: localhost
              path: /readiness
              port: 9086
            periodSeconds: 5
            timeoutSeconds: 10
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 480Mi
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: client-tls, mountPath: /etc/bulrush/client-tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            - {name: webhook, mountPath: /etc/bulrush/webhook, readOnly: true}
            - {name: state, mountPath: /var/lib/bulrush-manager}
      volumes:
        - name: tls
          secret: {secretName: bulrush-manager-certs, defaultMode: 288} # 0440
        - name: client-tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: node-certs
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
              - configMap:
                  name: typha-ca
                  items:
                    - {key: caBundle, path: ca.crt}
        - name: token
          projected:
            sources:
              # A long lifetime lets a node that is cut off from the API server keep reconnecting.
              - serviceAccountToken: {path: token, audience: bulrush-admin, expirationSeconds: 86400}
              - serviceAccountToken: {path: typha, audience: bulrush-typha, expirationSeconds: 86400}
        - name: webhook
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: bulrush-manager-webhook-certs, optional: true}
              - secret: {name: bulrush-manager-webhook-token, optional: true}
        - name: state
          hostPath: {path: /var/lib/bulrush-flow-record, type: DirectoryOrCreate}
---
# Source: bulrush/templates/user-roles.yaml
# Kubernetes adds the rules of view to edit and admin. No role here covers tiers, status or deadlines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-calico-view
  labels:
    k8s-app: bulrush-users
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-users
    app.kubernetes.io/version: "0.4.0"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, stagednetworkpolicies, stagedkubernetesnetworkpolicies, networksets]
    verbs: [get, list, watch]
---
# Source: bulrush/templates/user-roles.yaml
# A Calico policy's order can override a global deny in its tier, so this role is an opt-in.
# A RoleBinding grants it for one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-calico-edit
  labels:
    k8s-app: bulrush-users
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-users
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, stagednetworkpolicies, stagedkubernetesnetworkpolicies]
    verbs: [create, update, patch, delete, deletecollection]
