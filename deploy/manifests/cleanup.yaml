# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-cleanup
  name: bulrush-cleanup
  namespace: kube-system
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: bulrush-node-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-node-cleanup
  name: bulrush-node-cleanup
  namespace: kube-system
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: bulrush-cleanup
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-cleanup
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/version: "0.4.0"
data:
  daemonset.yaml: |
    apiVersion: apps/v1
    kind: DaemonSet
    metadata:
      name: bulrush-node-cleanup
      namespace: "kube-system"
    spec:
      selector:
        matchLabels:
          k8s-app: bulrush-node-cleanup
      template:
        metadata:
          labels:
            k8s-app: bulrush-node-cleanup
            app.kubernetes.io/name: bulrush
            app.kubernetes.io/instance: "bulrush"
            app.kubernetes.io/component: bulrush-node-cleanup
        spec:
          serviceAccountName: bulrush-node-cleanup
          terminationGracePeriodSeconds: 1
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
          affinity:
            # The scheduler holds this pod back until the node's agent and BIRD have exited. It never runs next to
            # Calico, whose tables and devices have the same names as Bulrush's.
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  namespaceSelector: {}
                  labelSelector:
                    matchExpressions:
                      - {key: k8s-app, operator: In, values: [bulrush-agent, bulrush-bgp, calico-node, canal]}
          initContainers:
            - name: cleanup
              command: [bulrush-agent, cleanup]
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
              volumeMounts:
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
            - name: delete-flow-record
              image: "bulrush-agent:0.4.0"
              command: [sh, -c, "node -e 'fetch(`http://localhost:9086`)' 2>/dev/null || find /flow-record -mindepth 1 -delete"]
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
                - {name: flow-record, mountPath: /flow-record}
          # The pod becomes ready once the node is clean.
          containers:
            - name: done
              command: [sleep, infinity]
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
          volumes:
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
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-cleanup
  name: bulrush-cleanup
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  # Removes the status, which would say that the policies are still enforced.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, patch]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
    verbs: [list]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies/status, adminnetworkpolicies/status, baselineadminnetworkpolicies/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, patch]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [bulrush]
    verbs: [get]
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-cleanup
  name: bulrush-cleanup
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-cleanup
subjects:
  - kind: ServiceAccount
    name: bulrush-cleanup
    namespace: "kube-system"
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-cleanup
  name: bulrush-cleanup
  namespace: kube-system
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [bulrush-node-cleanup]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [bulrush-agent]
    verbs: [get]
  - apiGroups: [batch]
    resources: [jobs]
    resourceNames: [bulrush-cleanup]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # Helm does not delete the objects that other hooks leave behind.
  - apiGroups: ["", apps, batch, networking.k8s.io, rbac.authorization.k8s.io]
    resources: [pods, serviceaccounts, replicasets, jobs, networkpolicies, roles, rolebindings]
    resourceNames: [bulrush-test, bulrush-probe, bulrush-probe-control, bulrush-initialize, bulrush-register, bulrush-rollback]
    verbs: [delete]
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/instance: bulrush
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/version: 0.4.0
    k8s-app: bulrush-cleanup
  name: bulrush-cleanup
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bulrush-cleanup
subjects:
  - kind: ServiceAccount
    name: bulrush-cleanup
    namespace: "kube-system"
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: bulrush-cleanup
  namespace: "kube-system"
  labels:
    k8s-app: bulrush-cleanup
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-cleanup
    app.kubernetes.io/version: "0.4.0"
spec:
  backoffLimit: 0
  # Ends the Job even if its pod never starts, as after an install with a wrong image.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        k8s-app: bulrush-cleanup
        app.kubernetes.io/name: bulrush
        app.kubernetes.io/instance: "bulrush"
        app.kubernetes.io/component: bulrush-cleanup
    spec:
      serviceAccountName: bulrush-cleanup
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
          args: ["cleanup-nodes","-f","/etc/bulrush/daemonset.yaml","--owner-job","bulrush-cleanup","--timeout","180","--free-nodes"]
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
          volumeMounts:
            - name: config
              mountPath: /etc/bulrush
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: bulrush-cleanup
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-cleanup
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes]
  matchConditions:
    # Matches the account in any namespace, so that it stays confined if a tool such as Kustomize moves it.
    - name: account
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-cleanup$')
  validations:
    - expression: >-
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(field,
        field in ['managedFields'] ||
        dyn(object.metadata)[?field] == dyn(oldObject.metadata)[?field])) &&
        [dyn(oldObject.spec), dyn(object.spec)].all(fields, fields.all(field,
        field in ['taints'] ||
        dyn(object.spec)[?field] == dyn(oldObject.spec)[?field])) &&
        dyn(object.spec).?taints.orValue([]) == dyn(oldObject.spec).?taints.orValue([]).filter(taint,
        !(taint.key in ["startup-taint.cluster-autoscaler.kubernetes.io/bulrush","readiness.k8s.io/bulrush"] && taint.?value.orValue('') == 'added-by-typha'))
      message: This account may change a Node only by removing the startup taint that Typha added
      reason: Forbidden
---
# Source: bulrush/templates/hooks/cleanup.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-cleanup
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-cleanup
  validationActions: [Deny]
