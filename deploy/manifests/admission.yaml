# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
---
# Source: bulrush/templates/admission/deadlines.yaml
# The chart binds this role to nobody. A RoleBinding grants it for one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-deadlines
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [bulrush.io]
    resources: [deadlines]
    verbs: [set]
---
# Source: bulrush/templates/admission/early-addresses.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-early-addresses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
---
# Source: bulrush/templates/admission/free-nodes.yaml
# Typha adds the startup taint only while it has this role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-free-nodes
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [bulrush-agent]
    verbs: [get]
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [bulrush-typha]
    verbs: [get]
---
# Source: bulrush/templates/admission/manager.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-restore
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [bulrush.io]
    resources: [deadlines]
    verbs: [restore]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, update, delete]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
    verbs: [get, list, update, delete]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, globalnetworkpolicies]
    verbs: [get, list, update, delete]
  # status-events.yaml confines these.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  # For bulrush-tiers.
  - apiGroups: [projectcalico.org]
    resources: [tiers]
    verbs: [get]
  - apiGroups: [projectcalico.org]
    resources: [tier.networkpolicies, tier.globalnetworkpolicies]
    verbs: [get, list, update, delete]
---
# Source: bulrush/templates/admission/manager.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-status-annotation
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [patch]
---
# Source: bulrush/templates/admission/own-node.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-startup-taint
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
---
# Source: bulrush/templates/admission/early-addresses.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-early-addresses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-early-addresses
subjects:
  - kind: ServiceAccount
    name: bulrush-agent
    namespace: "kube-system"
---
# Source: bulrush/templates/admission/free-nodes.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-free-nodes
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-free-nodes
subjects:
  - kind: ServiceAccount
    name: bulrush-typha
    namespace: "kube-system"
---
# Source: bulrush/templates/admission/manager.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-status-annotation
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-status-annotation
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: "kube-system"
---
# Source: bulrush/templates/admission/own-node.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-startup-taint
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-startup-taint
subjects:
  - kind: ServiceAccount
    name: bulrush-agent
    namespace: "kube-system"
---
# Source: bulrush/templates/admission/anchor-scale.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-anchor-scale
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
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments/scale]
  matchConditions:
    - name: manager
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
  validations:
    - expression: object.?spec.?replicas.orValue(0) <= 1
      message: The manager may not scale the anchor of its record above one replica
      reason: Forbidden
---
# Source: bulrush/templates/admission/deadlines.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-deadlines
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
      - apiGroups: [networking.k8s.io, policy.networking.k8s.io, crd.projectcalico.org, projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, globalnetworkpolicies, clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
  variables:
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # Removing the deadline confirms a change. Removing only the previous spec would make it a deletion.
    - name: needsPrivilege
      expression: >-
        ['bulrush.io/confirm-by', 'bulrush.io/previous-spec'].exists(key, variables.after[?key] != variables.before[?key] &&
        (key in variables.after || 'bulrush.io/confirm-by' in variables.after))
    - name: nested
      expression: variables.after[?'projectcalico.org/metadata'].orValue('')
  validations:
    - expression: >-
        !variables.needsPrivilege ||
        authorizer.group('bulrush.io').resource('deadlines').namespace(request.?namespace.orValue('')).check('set').allowed()
      message: >-
        Adding or changing the annotation bulrush.io/confirm-by or bulrush.io/previous-spec requires the verb set on deadlines
        in the API group bulrush.io. Ask an administrator to bind the ClusterRole bulrush-deadlines to you
      reason: Forbidden
    # Bulrush ignores a deadline there, however it is spelled. This tells the author, whose change would never revert.
    - expression: >-
        !variables.nested.matches('"bulrush[.]io/(confirm-by|previous-spec)"') ||
        variables.nested == variables.before[?'projectcalico.org/metadata'].orValue('')
      message: >-
        A deadline or previous spec inside the annotation projectcalico.org/metadata has no effect. Set it with bulrushctl, or
        on the object in crd.projectcalico.org, which requires the ClusterRole bulrush-deadlines
      reason: Forbidden
---
# Source: bulrush/templates/admission/early-addresses.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-early-addresses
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
        operations: [CREATE, UPDATE]
        # The API server copies the annotations of a Binding to its pod. The other subresources discard metadata.
        resources: [pods, pods/status, pods/binding, bindings]
  # Every write to a pod in the cluster gets this far, and almost none needs the validations.
  matchConditions:
    - name: agent-or-annotation
      expression: >-
        request.userInfo.username.endsWith(':bulrush-agent') ||
        object.metadata.?annotations[?'bulrush.io/pod-ips'] !=
        (oldObject == null ? optional.none() : oldObject.metadata.?annotations[?'bulrush.io/pod-ips'])
  variables:
    - name: key
      expression: "'bulrush.io/pod-ips'"
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # Matches the account in any namespace, so that the agent stays confined if a tool such as Kustomize moves it.
    - name: isConfined
      expression: >-
        request.?subResource.orValue('') == 'status' &&
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-agent$')
    - name: appliedBefore
      expression: dyn(oldObject.metadata).?managedFields.orValue([]).filter(entry, entry.operation == 'Apply')
  validations:
    - expression: >-
        variables.after[?variables.key] == variables.before[?variables.key] || variables.isConfined &&
        request.userInfo.username == 'system:serviceaccount:kube-system:bulrush-agent'
      messageExpression: >-
        'Only the Bulrush agent may set, change or remove the annotation bulrush.io/pod-ips. ' +
        (oldObject == null ? 'Remove it from metadata.annotations of the new pod. For kubectl debug --copy-to, pass --profile=general and omit --keep-annotations' : 'Keep its stored value')
      reason: Forbidden
    - expression: >-
        !variables.isConfined ||
        dyn(oldObject).spec.?nodeName.orValue('') in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
      message: An agent may change only the pods of the node that its ServiceAccount token is bound to
      reason: Forbidden
    # The status subresource discards changes to the spec, but accepts most of the metadata.
    - expression: >-
        !variables.isConfined || dyn(object).?status == dyn(oldObject).?status &&
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(field,
        field in ['annotations', 'managedFields'] ||
        dyn(object.metadata)[?field] == dyn(oldObject.metadata)[?field])) &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key == variables.key || variables.after[?key] == variables.before[?key]))
      message: An agent may change only the annotation bulrush.io/pod-ips of a pod
      reason: Forbidden
    # Server-side apply could make the agent a co-owner of a label, which would then outlive its removal by the real
    # owner. An entry may change only by losing the annotation, which another manager can have applied unchanged.
    - expression: >-
        !variables.isConfined || dyn(object.metadata).?managedFields.orValue([]).all(entry,
        entry.operation != 'Apply' || entry in variables.appliedBefore ||
        variables.appliedBefore.exists(old, old.manager == entry.manager && old.?subresource == entry.?subresource &&
        old.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue() &&
        !entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue()))
      message: An agent may not use server-side apply on a pod
      reason: Forbidden
    # CEL's isIP() needs Kubernetes 1.31.
    - expression: >-
        !variables.isConfined || !(variables.key in variables.after) ||
        [variables.after[variables.key].split(',', 3)].all(addresses, size(addresses) <= 2 && addresses.all(address,
        address.matches('^(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])([.](25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}$') ||
        address.matches('^[0-9a-f]{1,4}(:[0-9a-f]{1,4}){7}$') ||
        address.matches('^([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?::([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?$') && size(address.findAll('[^:]+', 8)) < 8))
      message: The annotation bulrush.io/pod-ips must be one or two IP addresses, separated by a comma
      reason: Forbidden
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-bgpconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["bgpconfigurations"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["bgpconfigurations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['serviceLoadBalancerIPs','serviceExternalIPs','serviceClusterIPs','localWorkloadPeeringIPV4','localWorkloadPeeringIPV6','logSeverityScreen','nodeToNodeMeshEnabled','asNumber','serviceLoadBalancerAggregation','communities','prefixAdvertisements','listenPort','nodeMeshPassword','nodeMeshMaxRestartTime','bindMode','ignoredInterfaces','ipv4NormalRoutePriority','ipv6NormalRoutePriority','programClusterRoutes'])) != [] || has(dyn(object).spec.serviceLoadBalancerIPs) && dyn(object).spec.serviceLoadBalancerIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceLoadBalancerIPs) == list || has(dyn(object).spec.serviceExternalIPs) && dyn(object).spec.serviceExternalIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceExternalIPs) == list || has(dyn(object).spec.serviceClusterIPs) && dyn(object).spec.serviceClusterIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceClusterIPs) == list || has(dyn(object).spec.communities) && dyn(object).spec.communities.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','value'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.communities) == list || has(dyn(object).spec.prefixAdvertisements) && dyn(object).spec.prefixAdvertisements.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','communities'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.prefixAdvertisements) == list || has(dyn(object).spec.nodeMeshPassword) && (dyn(object).spec.nodeMeshPassword.filter(k, !(k in ['secretKeyRef'])) != [] || has(dyn(object).spec.nodeMeshPassword.secretKeyRef) && (dyn(object).spec.nodeMeshPassword.secretKeyRef.filter(k, !(k in ['name','key','optional'])) != []) && type(dyn(object).spec.nodeMeshPassword.secretKeyRef) == map) && type(dyn(object).spec.nodeMeshPassword) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_serviceLoadBalancerIPs_invalid
      expression: >-
        dyn(object).spec.serviceLoadBalancerIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map)
    - name: root_spec_serviceLoadBalancerIPs_item
      expression: >-
        type(variables.root_spec_serviceLoadBalancerIPs_invalid[0]) == map ? variables.root_spec_serviceLoadBalancerIPs_invalid[0].filter(k, !(k in ['cidr'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr')[?0].orValue('') : ''
    - name: root_spec_serviceLoadBalancerIPs
      expression: >-
        type(dyn(object).spec.serviceLoadBalancerIPs) == list && variables.root_spec_serviceLoadBalancerIPs_invalid != [] ? '[' + string(dyn(object).spec.serviceLoadBalancerIPs.indexOf(variables.root_spec_serviceLoadBalancerIPs_invalid[0])) + ']' + variables.root_spec_serviceLoadBalancerIPs_item : ''
    - name: root_spec_serviceExternalIPs_invalid
      expression: >-
        dyn(object).spec.serviceExternalIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map)
    - name: root_spec_serviceExternalIPs_item
      expression: >-
        type(variables.root_spec_serviceExternalIPs_invalid[0]) == map ? variables.root_spec_serviceExternalIPs_invalid[0].filter(k, !(k in ['cidr'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr')[?0].orValue('') : ''
    - name: root_spec_serviceExternalIPs
      expression: >-
        type(dyn(object).spec.serviceExternalIPs) == list && variables.root_spec_serviceExternalIPs_invalid != [] ? '[' + string(dyn(object).spec.serviceExternalIPs.indexOf(variables.root_spec_serviceExternalIPs_invalid[0])) + ']' + variables.root_spec_serviceExternalIPs_item : ''
    - name: root_spec_serviceClusterIPs_invalid
      expression: >-
        dyn(object).spec.serviceClusterIPs.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map)
    - name: root_spec_serviceClusterIPs_item
      expression: >-
        type(variables.root_spec_serviceClusterIPs_invalid[0]) == map ? variables.root_spec_serviceClusterIPs_invalid[0].filter(k, !(k in ['cidr'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr')[?0].orValue('') : ''
    - name: root_spec_serviceClusterIPs
      expression: >-
        type(dyn(object).spec.serviceClusterIPs) == list && variables.root_spec_serviceClusterIPs_invalid != [] ? '[' + string(dyn(object).spec.serviceClusterIPs.indexOf(variables.root_spec_serviceClusterIPs_invalid[0])) + ']' + variables.root_spec_serviceClusterIPs_item : ''
    - name: root_spec_communities_invalid
      expression: >-
        dyn(object).spec.communities.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','value'])) != []) && type(i0) == map)
    - name: root_spec_communities_item
      expression: >-
        type(variables.root_spec_communities_invalid[0]) == map ? variables.root_spec_communities_invalid[0].filter(k, !(k in ['name','value'])).map(k, '.' + string(k) + ': unknown field; expected one of name, value')[?0].orValue('') : ''
    - name: root_spec_communities
      expression: >-
        type(dyn(object).spec.communities) == list && variables.root_spec_communities_invalid != [] ? '[' + string(dyn(object).spec.communities.indexOf(variables.root_spec_communities_invalid[0])) + ']' + variables.root_spec_communities_item : ''
    - name: root_spec_prefixAdvertisements_invalid
      expression: >-
        dyn(object).spec.prefixAdvertisements.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','communities'])) != []) && type(i0) == map)
    - name: root_spec_prefixAdvertisements_item
      expression: >-
        type(variables.root_spec_prefixAdvertisements_invalid[0]) == map ? variables.root_spec_prefixAdvertisements_invalid[0].filter(k, !(k in ['cidr','communities'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, communities')[?0].orValue('') : ''
    - name: root_spec_prefixAdvertisements
      expression: >-
        type(dyn(object).spec.prefixAdvertisements) == list && variables.root_spec_prefixAdvertisements_invalid != [] ? '[' + string(dyn(object).spec.prefixAdvertisements.indexOf(variables.root_spec_prefixAdvertisements_invalid[0])) + ']' + variables.root_spec_prefixAdvertisements_item : ''
    - name: root_spec_nodeMeshPassword_secretKeyRef
      expression: >-
        type(dyn(object).spec.nodeMeshPassword.secretKeyRef) == map ? dyn(object).spec.nodeMeshPassword.secretKeyRef.filter(k, !(k in ['name','key','optional'])).map(k, '.' + string(k) + ': unknown field; expected one of name, key, optional')[?0].orValue('') : ''
    - name: root_spec_nodeMeshPassword
      expression: >-
        type(dyn(object).spec.nodeMeshPassword) == map ? dyn(object).spec.nodeMeshPassword.filter(k, !(k in ['secretKeyRef'])).map(k, '.' + string(k) + ': unknown field; expected one of secretKeyRef')[?0].orValue(has(dyn(object).spec.nodeMeshPassword.secretKeyRef) && variables.root_spec_nodeMeshPassword_secretKeyRef != '' ? '.secretKeyRef' + variables.root_spec_nodeMeshPassword_secretKeyRef : '') : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['serviceLoadBalancerIPs','serviceExternalIPs','serviceClusterIPs','localWorkloadPeeringIPV4','localWorkloadPeeringIPV6','logSeverityScreen','nodeToNodeMeshEnabled','asNumber','serviceLoadBalancerAggregation','communities','prefixAdvertisements','listenPort','nodeMeshPassword','nodeMeshMaxRestartTime','bindMode','ignoredInterfaces','ipv4NormalRoutePriority','ipv6NormalRoutePriority','programClusterRoutes'])).map(k, '.' + string(k) + ': unknown field; expected one of serviceLoadBalancerIPs, serviceExternalIPs, serviceClusterIPs, localWorkloadPeeringIPV4, localWorkloadPeeringIPV6, logSeverityScreen, nodeToNodeMeshEnabled, asNumber, serviceLoadBalancerAggregation, communities, prefixAdvertisements, listenPort, nodeMeshPassword, nodeMeshMaxRestartTime, bindMode, ignoredInterfaces, ipv4NormalRoutePriority, ipv6NormalRoutePriority, programClusterRoutes')[?0].orValue(has(dyn(object).spec.serviceLoadBalancerIPs) && variables.root_spec_serviceLoadBalancerIPs != '' ? '.serviceLoadBalancerIPs' + variables.root_spec_serviceLoadBalancerIPs : has(dyn(object).spec.serviceExternalIPs) && variables.root_spec_serviceExternalIPs != '' ? '.serviceExternalIPs' + variables.root_spec_serviceExternalIPs : has(dyn(object).spec.serviceClusterIPs) && variables.root_spec_serviceClusterIPs != '' ? '.serviceClusterIPs' + variables.root_spec_serviceClusterIPs : has(dyn(object).spec.communities) && variables.root_spec_communities != '' ? '.communities' + variables.root_spec_communities : has(dyn(object).spec.prefixAdvertisements) && variables.root_spec_prefixAdvertisements != '' ? '.prefixAdvertisements' + variables.root_spec_prefixAdvertisements : has(dyn(object).spec.nodeMeshPassword) && variables.root_spec_nodeMeshPassword != '' ? '.nodeMeshPassword' + variables.root_spec_nodeMeshPassword : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-bgpfilters
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["bgpfilters"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["bgpfilters"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['exportV4','importV4','exportV6','importV6'])) != [] || has(dyn(object).spec.exportV4) && dyn(object).spec.exportV4.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.exportV4) == list || has(dyn(object).spec.importV4) && dyn(object).spec.importV4.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.importV4) == list || has(dyn(object).spec.exportV6) && dyn(object).spec.exportV6.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.exportV6) == list || has(dyn(object).spec.importV6) && dyn(object).spec.importV6.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.importV6) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_exportV4_invalid
      expression: >-
        dyn(object).spec.exportV4.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map)
    - name: root_spec_exportV4_item_prefixLength
      expression: >-
        type(variables.root_spec_exportV4_invalid[0].prefixLength) == map ? variables.root_spec_exportV4_invalid[0].prefixLength.filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_exportV4_item_communities
      expression: >-
        type(variables.root_spec_exportV4_invalid[0].communities) == map ? variables.root_spec_exportV4_invalid[0].communities.filter(k, !(k in ['values'])).map(k, '.' + string(k) + ': unknown field; expected one of values')[?0].orValue('') : ''
    - name: root_spec_exportV4_item_operations_invalid
      expression: >-
        variables.root_spec_exportV4_invalid[0].operations.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i0.addCommunity) && (i0.addCommunity.filter(k, !(k in ['value'])) != []) && type(i0.addCommunity) == map || has(i0.prependASPath) && (i0.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i0.prependASPath) == map || has(i0.setPriority) && (i0.setPriority.filter(k, !(k in ['value'])) != []) && type(i0.setPriority) == map) && type(i0) == map)
    - name: root_spec_exportV4_item_operations_item_addCommunity
      expression: >-
        type(variables.root_spec_exportV4_item_operations_invalid[0].addCommunity) == map ? variables.root_spec_exportV4_item_operations_invalid[0].addCommunity.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_exportV4_item_operations_item_prependASPath
      expression: >-
        type(variables.root_spec_exportV4_item_operations_invalid[0].prependASPath) == map ? variables.root_spec_exportV4_item_operations_invalid[0].prependASPath.filter(k, !(k in ['prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of prefix')[?0].orValue('') : ''
    - name: root_spec_exportV4_item_operations_item_setPriority
      expression: >-
        type(variables.root_spec_exportV4_item_operations_invalid[0].setPriority) == map ? variables.root_spec_exportV4_item_operations_invalid[0].setPriority.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_exportV4_item_operations_item
      expression: >-
        type(variables.root_spec_exportV4_item_operations_invalid[0]) == map ? variables.root_spec_exportV4_item_operations_invalid[0].filter(k, !(k in ['addCommunity','prependASPath','setPriority'])).map(k, '.' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority')[?0].orValue(has(variables.root_spec_exportV4_item_operations_invalid[0].addCommunity) && variables.root_spec_exportV4_item_operations_item_addCommunity != '' ? '.addCommunity' + variables.root_spec_exportV4_item_operations_item_addCommunity : has(variables.root_spec_exportV4_item_operations_invalid[0].prependASPath) && variables.root_spec_exportV4_item_operations_item_prependASPath != '' ? '.prependASPath' + variables.root_spec_exportV4_item_operations_item_prependASPath : has(variables.root_spec_exportV4_item_operations_invalid[0].setPriority) && variables.root_spec_exportV4_item_operations_item_setPriority != '' ? '.setPriority' + variables.root_spec_exportV4_item_operations_item_setPriority : '') : ''
    - name: root_spec_exportV4_item_operations
      expression: >-
        type(variables.root_spec_exportV4_invalid[0].operations) == list && variables.root_spec_exportV4_item_operations_invalid != [] ? '[' + string(variables.root_spec_exportV4_invalid[0].operations.indexOf(variables.root_spec_exportV4_item_operations_invalid[0])) + ']' + variables.root_spec_exportV4_item_operations_item : ''
    - name: root_spec_exportV4_item
      expression: >-
        type(variables.root_spec_exportV4_invalid[0]) == map ? variables.root_spec_exportV4_invalid[0].filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations')[?0].orValue(has(variables.root_spec_exportV4_invalid[0].prefixLength) && variables.root_spec_exportV4_item_prefixLength != '' ? '.prefixLength' + variables.root_spec_exportV4_item_prefixLength : has(variables.root_spec_exportV4_invalid[0].communities) && variables.root_spec_exportV4_item_communities != '' ? '.communities' + variables.root_spec_exportV4_item_communities : has(variables.root_spec_exportV4_invalid[0].operations) && variables.root_spec_exportV4_item_operations != '' ? '.operations' + variables.root_spec_exportV4_item_operations : '') : ''
    - name: root_spec_exportV4
      expression: >-
        type(dyn(object).spec.exportV4) == list && variables.root_spec_exportV4_invalid != [] ? '[' + string(dyn(object).spec.exportV4.indexOf(variables.root_spec_exportV4_invalid[0])) + ']' + variables.root_spec_exportV4_item : ''
    - name: root_spec_importV4_invalid
      expression: >-
        dyn(object).spec.importV4.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map)
    - name: root_spec_importV4_item_prefixLength
      expression: >-
        type(variables.root_spec_importV4_invalid[0].prefixLength) == map ? variables.root_spec_importV4_invalid[0].prefixLength.filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_importV4_item_communities
      expression: >-
        type(variables.root_spec_importV4_invalid[0].communities) == map ? variables.root_spec_importV4_invalid[0].communities.filter(k, !(k in ['values'])).map(k, '.' + string(k) + ': unknown field; expected one of values')[?0].orValue('') : ''
    - name: root_spec_importV4_item_operations_invalid
      expression: >-
        variables.root_spec_importV4_invalid[0].operations.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i0.addCommunity) && (i0.addCommunity.filter(k, !(k in ['value'])) != []) && type(i0.addCommunity) == map || has(i0.prependASPath) && (i0.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i0.prependASPath) == map || has(i0.setPriority) && (i0.setPriority.filter(k, !(k in ['value'])) != []) && type(i0.setPriority) == map) && type(i0) == map)
    - name: root_spec_importV4_item_operations_item_addCommunity
      expression: >-
        type(variables.root_spec_importV4_item_operations_invalid[0].addCommunity) == map ? variables.root_spec_importV4_item_operations_invalid[0].addCommunity.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_importV4_item_operations_item_prependASPath
      expression: >-
        type(variables.root_spec_importV4_item_operations_invalid[0].prependASPath) == map ? variables.root_spec_importV4_item_operations_invalid[0].prependASPath.filter(k, !(k in ['prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of prefix')[?0].orValue('') : ''
    - name: root_spec_importV4_item_operations_item_setPriority
      expression: >-
        type(variables.root_spec_importV4_item_operations_invalid[0].setPriority) == map ? variables.root_spec_importV4_item_operations_invalid[0].setPriority.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_importV4_item_operations_item
      expression: >-
        type(variables.root_spec_importV4_item_operations_invalid[0]) == map ? variables.root_spec_importV4_item_operations_invalid[0].filter(k, !(k in ['addCommunity','prependASPath','setPriority'])).map(k, '.' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority')[?0].orValue(has(variables.root_spec_importV4_item_operations_invalid[0].addCommunity) && variables.root_spec_importV4_item_operations_item_addCommunity != '' ? '.addCommunity' + variables.root_spec_importV4_item_operations_item_addCommunity : has(variables.root_spec_importV4_item_operations_invalid[0].prependASPath) && variables.root_spec_importV4_item_operations_item_prependASPath != '' ? '.prependASPath' + variables.root_spec_importV4_item_operations_item_prependASPath : has(variables.root_spec_importV4_item_operations_invalid[0].setPriority) && variables.root_spec_importV4_item_operations_item_setPriority != '' ? '.setPriority' + variables.root_spec_importV4_item_operations_item_setPriority : '') : ''
    - name: root_spec_importV4_item_operations
      expression: >-
        type(variables.root_spec_importV4_invalid[0].operations) == list && variables.root_spec_importV4_item_operations_invalid != [] ? '[' + string(variables.root_spec_importV4_invalid[0].operations.indexOf(variables.root_spec_importV4_item_operations_invalid[0])) + ']' + variables.root_spec_importV4_item_operations_item : ''
    - name: root_spec_importV4_item
      expression: >-
        type(variables.root_spec_importV4_invalid[0]) == map ? variables.root_spec_importV4_invalid[0].filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations')[?0].orValue(has(variables.root_spec_importV4_invalid[0].prefixLength) && variables.root_spec_importV4_item_prefixLength != '' ? '.prefixLength' + variables.root_spec_importV4_item_prefixLength : has(variables.root_spec_importV4_invalid[0].communities) && variables.root_spec_importV4_item_communities != '' ? '.communities' + variables.root_spec_importV4_item_communities : has(variables.root_spec_importV4_invalid[0].operations) && variables.root_spec_importV4_item_operations != '' ? '.operations' + variables.root_spec_importV4_item_operations : '') : ''
    - name: root_spec_importV4
      expression: >-
        type(dyn(object).spec.importV4) == list && variables.root_spec_importV4_invalid != [] ? '[' + string(dyn(object).spec.importV4.indexOf(variables.root_spec_importV4_invalid[0])) + ']' + variables.root_spec_importV4_item : ''
    - name: root_spec_exportV6_invalid
      expression: >-
        dyn(object).spec.exportV6.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map)
    - name: root_spec_exportV6_item_prefixLength
      expression: >-
        type(variables.root_spec_exportV6_invalid[0].prefixLength) == map ? variables.root_spec_exportV6_invalid[0].prefixLength.filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_exportV6_item_communities
      expression: >-
        type(variables.root_spec_exportV6_invalid[0].communities) == map ? variables.root_spec_exportV6_invalid[0].communities.filter(k, !(k in ['values'])).map(k, '.' + string(k) + ': unknown field; expected one of values')[?0].orValue('') : ''
    - name: root_spec_exportV6_item_operations_invalid
      expression: >-
        variables.root_spec_exportV6_invalid[0].operations.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i0.addCommunity) && (i0.addCommunity.filter(k, !(k in ['value'])) != []) && type(i0.addCommunity) == map || has(i0.prependASPath) && (i0.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i0.prependASPath) == map || has(i0.setPriority) && (i0.setPriority.filter(k, !(k in ['value'])) != []) && type(i0.setPriority) == map) && type(i0) == map)
    - name: root_spec_exportV6_item_operations_item_addCommunity
      expression: >-
        type(variables.root_spec_exportV6_item_operations_invalid[0].addCommunity) == map ? variables.root_spec_exportV6_item_operations_invalid[0].addCommunity.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_exportV6_item_operations_item_prependASPath
      expression: >-
        type(variables.root_spec_exportV6_item_operations_invalid[0].prependASPath) == map ? variables.root_spec_exportV6_item_operations_invalid[0].prependASPath.filter(k, !(k in ['prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of prefix')[?0].orValue('') : ''
    - name: root_spec_exportV6_item_operations_item_setPriority
      expression: >-
        type(variables.root_spec_exportV6_item_operations_invalid[0].setPriority) == map ? variables.root_spec_exportV6_item_operations_invalid[0].setPriority.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_exportV6_item_operations_item
      expression: >-
        type(variables.root_spec_exportV6_item_operations_invalid[0]) == map ? variables.root_spec_exportV6_item_operations_invalid[0].filter(k, !(k in ['addCommunity','prependASPath','setPriority'])).map(k, '.' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority')[?0].orValue(has(variables.root_spec_exportV6_item_operations_invalid[0].addCommunity) && variables.root_spec_exportV6_item_operations_item_addCommunity != '' ? '.addCommunity' + variables.root_spec_exportV6_item_operations_item_addCommunity : has(variables.root_spec_exportV6_item_operations_invalid[0].prependASPath) && variables.root_spec_exportV6_item_operations_item_prependASPath != '' ? '.prependASPath' + variables.root_spec_exportV6_item_operations_item_prependASPath : has(variables.root_spec_exportV6_item_operations_invalid[0].setPriority) && variables.root_spec_exportV6_item_operations_item_setPriority != '' ? '.setPriority' + variables.root_spec_exportV6_item_operations_item_setPriority : '') : ''
    - name: root_spec_exportV6_item_operations
      expression: >-
        type(variables.root_spec_exportV6_invalid[0].operations) == list && variables.root_spec_exportV6_item_operations_invalid != [] ? '[' + string(variables.root_spec_exportV6_invalid[0].operations.indexOf(variables.root_spec_exportV6_item_operations_invalid[0])) + ']' + variables.root_spec_exportV6_item_operations_item : ''
    - name: root_spec_exportV6_item
      expression: >-
        type(variables.root_spec_exportV6_invalid[0]) == map ? variables.root_spec_exportV6_invalid[0].filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations')[?0].orValue(has(variables.root_spec_exportV6_invalid[0].prefixLength) && variables.root_spec_exportV6_item_prefixLength != '' ? '.prefixLength' + variables.root_spec_exportV6_item_prefixLength : has(variables.root_spec_exportV6_invalid[0].communities) && variables.root_spec_exportV6_item_communities != '' ? '.communities' + variables.root_spec_exportV6_item_communities : has(variables.root_spec_exportV6_invalid[0].operations) && variables.root_spec_exportV6_item_operations != '' ? '.operations' + variables.root_spec_exportV6_item_operations : '') : ''
    - name: root_spec_exportV6
      expression: >-
        type(dyn(object).spec.exportV6) == list && variables.root_spec_exportV6_invalid != [] ? '[' + string(dyn(object).spec.exportV6.indexOf(variables.root_spec_exportV6_invalid[0])) + ']' + variables.root_spec_exportV6_item : ''
    - name: root_spec_importV6_invalid
      expression: >-
        dyn(object).spec.importV6.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map)
    - name: root_spec_importV6_item_prefixLength
      expression: >-
        type(variables.root_spec_importV6_invalid[0].prefixLength) == map ? variables.root_spec_importV6_invalid[0].prefixLength.filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_importV6_item_communities
      expression: >-
        type(variables.root_spec_importV6_invalid[0].communities) == map ? variables.root_spec_importV6_invalid[0].communities.filter(k, !(k in ['values'])).map(k, '.' + string(k) + ': unknown field; expected one of values')[?0].orValue('') : ''
    - name: root_spec_importV6_item_operations_invalid
      expression: >-
        variables.root_spec_importV6_invalid[0].operations.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i0.addCommunity) && (i0.addCommunity.filter(k, !(k in ['value'])) != []) && type(i0.addCommunity) == map || has(i0.prependASPath) && (i0.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i0.prependASPath) == map || has(i0.setPriority) && (i0.setPriority.filter(k, !(k in ['value'])) != []) && type(i0.setPriority) == map) && type(i0) == map)
    - name: root_spec_importV6_item_operations_item_addCommunity
      expression: >-
        type(variables.root_spec_importV6_item_operations_invalid[0].addCommunity) == map ? variables.root_spec_importV6_item_operations_invalid[0].addCommunity.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_importV6_item_operations_item_prependASPath
      expression: >-
        type(variables.root_spec_importV6_item_operations_invalid[0].prependASPath) == map ? variables.root_spec_importV6_item_operations_invalid[0].prependASPath.filter(k, !(k in ['prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of prefix')[?0].orValue('') : ''
    - name: root_spec_importV6_item_operations_item_setPriority
      expression: >-
        type(variables.root_spec_importV6_item_operations_invalid[0].setPriority) == map ? variables.root_spec_importV6_item_operations_invalid[0].setPriority.filter(k, !(k in ['value'])).map(k, '.' + string(k) + ': unknown field; expected one of value')[?0].orValue('') : ''
    - name: root_spec_importV6_item_operations_item
      expression: >-
        type(variables.root_spec_importV6_item_operations_invalid[0]) == map ? variables.root_spec_importV6_item_operations_invalid[0].filter(k, !(k in ['addCommunity','prependASPath','setPriority'])).map(k, '.' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority')[?0].orValue(has(variables.root_spec_importV6_item_operations_invalid[0].addCommunity) && variables.root_spec_importV6_item_operations_item_addCommunity != '' ? '.addCommunity' + variables.root_spec_importV6_item_operations_item_addCommunity : has(variables.root_spec_importV6_item_operations_invalid[0].prependASPath) && variables.root_spec_importV6_item_operations_item_prependASPath != '' ? '.prependASPath' + variables.root_spec_importV6_item_operations_item_prependASPath : has(variables.root_spec_importV6_item_operations_invalid[0].setPriority) && variables.root_spec_importV6_item_operations_item_setPriority != '' ? '.setPriority' + variables.root_spec_importV6_item_operations_item_setPriority : '') : ''
    - name: root_spec_importV6_item_operations
      expression: >-
        type(variables.root_spec_importV6_invalid[0].operations) == list && variables.root_spec_importV6_item_operations_invalid != [] ? '[' + string(variables.root_spec_importV6_invalid[0].operations.indexOf(variables.root_spec_importV6_item_operations_invalid[0])) + ']' + variables.root_spec_importV6_item_operations_item : ''
    - name: root_spec_importV6_item
      expression: >-
        type(variables.root_spec_importV6_invalid[0]) == map ? variables.root_spec_importV6_invalid[0].filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations')[?0].orValue(has(variables.root_spec_importV6_invalid[0].prefixLength) && variables.root_spec_importV6_item_prefixLength != '' ? '.prefixLength' + variables.root_spec_importV6_item_prefixLength : has(variables.root_spec_importV6_invalid[0].communities) && variables.root_spec_importV6_item_communities != '' ? '.communities' + variables.root_spec_importV6_item_communities : has(variables.root_spec_importV6_invalid[0].operations) && variables.root_spec_importV6_item_operations != '' ? '.operations' + variables.root_spec_importV6_item_operations : '') : ''
    - name: root_spec_importV6
      expression: >-
        type(dyn(object).spec.importV6) == list && variables.root_spec_importV6_invalid != [] ? '[' + string(dyn(object).spec.importV6.indexOf(variables.root_spec_importV6_invalid[0])) + ']' + variables.root_spec_importV6_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['exportV4','importV4','exportV6','importV6'])).map(k, '.' + string(k) + ': unknown field; expected one of exportV4, importV4, exportV6, importV6')[?0].orValue(has(dyn(object).spec.exportV4) && variables.root_spec_exportV4 != '' ? '.exportV4' + variables.root_spec_exportV4 : has(dyn(object).spec.importV4) && variables.root_spec_importV4 != '' ? '.importV4' + variables.root_spec_importV4 : has(dyn(object).spec.exportV6) && variables.root_spec_exportV6 != '' ? '.exportV6' + variables.root_spec_exportV6 : has(dyn(object).spec.importV6) && variables.root_spec_importV6 != '' ? '.importV6' + variables.root_spec_importV6 : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-bgppeers
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["bgppeers"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["bgppeers"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['node','nodeSelector','peerIP','asNumber','peerSelector','localWorkloadSelector','reachableBy','keepOriginalNextHop','nextHopMode','password','sourceAddress','maxRestartTime','keepaliveTime','numAllowedLocalASNumbers','ttlSecurity','filters','reversePeering','localASNumber'])) != [] || has(dyn(object).spec.password) && (dyn(object).spec.password.filter(k, !(k in ['secretKeyRef'])) != [] || has(dyn(object).spec.password.secretKeyRef) && (dyn(object).spec.password.secretKeyRef.filter(k, !(k in ['name','key','optional'])) != []) && type(dyn(object).spec.password.secretKeyRef) == map) && type(dyn(object).spec.password) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_password_secretKeyRef
      expression: >-
        type(dyn(object).spec.password.secretKeyRef) == map ? dyn(object).spec.password.secretKeyRef.filter(k, !(k in ['name','key','optional'])).map(k, '.' + string(k) + ': unknown field; expected one of name, key, optional')[?0].orValue('') : ''
    - name: root_spec_password
      expression: >-
        type(dyn(object).spec.password) == map ? dyn(object).spec.password.filter(k, !(k in ['secretKeyRef'])).map(k, '.' + string(k) + ': unknown field; expected one of secretKeyRef')[?0].orValue(has(dyn(object).spec.password.secretKeyRef) && variables.root_spec_password_secretKeyRef != '' ? '.secretKeyRef' + variables.root_spec_password_secretKeyRef : '') : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','nodeSelector','peerIP','asNumber','peerSelector','localWorkloadSelector','reachableBy','keepOriginalNextHop','nextHopMode','password','sourceAddress','maxRestartTime','keepaliveTime','numAllowedLocalASNumbers','ttlSecurity','filters','reversePeering','localASNumber'])).map(k, '.' + string(k) + ': unknown field; expected one of node, nodeSelector, peerIP, asNumber, peerSelector, localWorkloadSelector, reachableBy, keepOriginalNextHop, nextHopMode, password, sourceAddress, maxRestartTime, keepaliveTime, numAllowedLocalASNumbers, ttlSecurity, filters, reversePeering, localASNumber')[?0].orValue(has(dyn(object).spec.password) && variables.root_spec_password != '' ? '.password' + variables.root_spec_password : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-blockaffinities
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["blockaffinities"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["blockaffinities"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['state','node','type','cidr','deleted'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['state','node','type','cidr','deleted'])).map(k, '.' + string(k) + ': unknown field; expected one of state, node, type, cidr, deleted')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-caliconodestatuses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["caliconodestatuses"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["caliconodestatuses"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['node','classes','updatePeriodSeconds'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','classes','updatePeriodSeconds'])).map(k, '.' + string(k) + ': unknown field; expected one of node, classes, updatePeriodSeconds')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-clusterinformations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["clusterinformations"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["clusterinformations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['clusterGUID','clusterType','calicoVersion','datastoreReady','variant'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['clusterGUID','clusterType','calicoVersion','datastoreReady','variant'])).map(k, '.' + string(k) + ': unknown field; expected one of clusterGUID, clusterType, calicoVersion, datastoreReady, variant')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-clusternetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["policy.networking.k8s.io"],"apiVersions":["v1alpha2","v1beta1"],"operations":["CREATE","UPDATE"],"resources":["clusternetworkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','priority','subject','ingress','egress'])) != [] || has(dyn(object).spec.subject) && (dyn(object).spec.subject.filter(k, !(k in ['namespaces','pods'])) != [] || has(dyn(object).spec.subject.namespaces) && (dyn(object).spec.subject.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.namespaces.matchExpressions) && dyn(object).spec.subject.namespaces.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.namespaces.matchExpressions) == list) && type(dyn(object).spec.subject.namespaces) == map || has(dyn(object).spec.subject.pods) && (dyn(object).spec.subject.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(dyn(object).spec.subject.pods.namespaceSelector) && (dyn(object).spec.subject.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) && dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) == list) && type(dyn(object).spec.subject.pods.namespaceSelector) == map || has(dyn(object).spec.subject.pods.podSelector) && (dyn(object).spec.subject.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.pods.podSelector.matchExpressions) && dyn(object).spec.subject.pods.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.pods.podSelector.matchExpressions) == list) && type(dyn(object).spec.subject.pods.podSelector) == map) && type(dyn(object).spec.subject.pods) == map) && type(dyn(object).spec.subject) == map || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','action','protocols','from'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.from) && i0.from.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['namespaces','pods'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map) && type(i1) == map) != [] && type(i0.from) == list) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','action','protocols','to'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.to) && i0.to.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map || has(i1.nodes) && (i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.nodes.matchExpressions) && i1.nodes.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.nodes.matchExpressions) == list) && type(i1.nodes) == map) && type(i1) == map) != [] && type(i0.to) == list) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_subject_namespaces_matchExpressions_invalid
      expression: >-
        dyn(object).spec.subject.namespaces.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_subject_namespaces_matchExpressions_item
      expression: >-
        type(variables.root_spec_subject_namespaces_matchExpressions_invalid[0]) == map ? variables.root_spec_subject_namespaces_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_subject_namespaces_matchExpressions
      expression: >-
        type(dyn(object).spec.subject.namespaces.matchExpressions) == list && variables.root_spec_subject_namespaces_matchExpressions_invalid != [] ? '[' + string(dyn(object).spec.subject.namespaces.matchExpressions.indexOf(variables.root_spec_subject_namespaces_matchExpressions_invalid[0])) + ']' + variables.root_spec_subject_namespaces_matchExpressions_item : ''
    - name: root_spec_subject_namespaces
      expression: >-
        type(dyn(object).spec.subject.namespaces) == map ? dyn(object).spec.subject.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(dyn(object).spec.subject.namespaces.matchExpressions) && variables.root_spec_subject_namespaces_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_subject_namespaces_matchExpressions : '') : ''
    - name: root_spec_subject_pods_namespaceSelector_matchExpressions_invalid
      expression: >-
        dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_subject_pods_namespaceSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_subject_pods_namespaceSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_subject_pods_namespaceSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_subject_pods_namespaceSelector_matchExpressions
      expression: >-
        type(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) == list && variables.root_spec_subject_pods_namespaceSelector_matchExpressions_invalid != [] ? '[' + string(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.indexOf(variables.root_spec_subject_pods_namespaceSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_subject_pods_namespaceSelector_matchExpressions_item : ''
    - name: root_spec_subject_pods_namespaceSelector
      expression: >-
        type(dyn(object).spec.subject.pods.namespaceSelector) == map ? dyn(object).spec.subject.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) && variables.root_spec_subject_pods_namespaceSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_subject_pods_namespaceSelector_matchExpressions : '') : ''
    - name: root_spec_subject_pods_podSelector_matchExpressions_invalid
      expression: >-
        dyn(object).spec.subject.pods.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_subject_pods_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_subject_pods_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_subject_pods_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_subject_pods_podSelector_matchExpressions
      expression: >-
        type(dyn(object).spec.subject.pods.podSelector.matchExpressions) == list && variables.root_spec_subject_pods_podSelector_matchExpressions_invalid != [] ? '[' + string(dyn(object).spec.subject.pods.podSelector.matchExpressions.indexOf(variables.root_spec_subject_pods_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_subject_pods_podSelector_matchExpressions_item : ''
    - name: root_spec_subject_pods_podSelector
      expression: >-
        type(dyn(object).spec.subject.pods.podSelector) == map ? dyn(object).spec.subject.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(dyn(object).spec.subject.pods.podSelector.matchExpressions) && variables.root_spec_subject_pods_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_subject_pods_podSelector_matchExpressions : '') : ''
    - name: root_spec_subject_pods
      expression: >-
        type(dyn(object).spec.subject.pods) == map ? dyn(object).spec.subject.pods.filter(k, !(k in ['namespaceSelector','podSelector'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector')[?0].orValue(has(dyn(object).spec.subject.pods.namespaceSelector) && variables.root_spec_subject_pods_namespaceSelector != '' ? '.namespaceSelector' + variables.root_spec_subject_pods_namespaceSelector : has(dyn(object).spec.subject.pods.podSelector) && variables.root_spec_subject_pods_podSelector != '' ? '.podSelector' + variables.root_spec_subject_pods_podSelector : '') : ''
    - name: root_spec_subject
      expression: >-
        type(dyn(object).spec.subject) == map ? dyn(object).spec.subject.filter(k, !(k in ['namespaces','pods'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaces, pods')[?0].orValue(has(dyn(object).spec.subject.namespaces) && variables.root_spec_subject_namespaces != '' ? '.namespaces' + variables.root_spec_subject_namespaces : has(dyn(object).spec.subject.pods) && variables.root_spec_subject_pods != '' ? '.pods' + variables.root_spec_subject_pods : '') : ''
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','action','protocols','from'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.from) && i0.from.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['namespaces','pods'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map) && type(i1) == map) != [] && type(i0.from) == list) && type(i0) == map)
    - name: root_spec_ingress_item_protocols_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].protocols.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i0.tcp) && (i0.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.tcp.destinationPort) && (i0.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.tcp.destinationPort.range) && (i0.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.tcp.destinationPort.range) == map) && type(i0.tcp.destinationPort) == map) && type(i0.tcp) == map || has(i0.udp) && (i0.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.udp.destinationPort) && (i0.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.udp.destinationPort.range) && (i0.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.udp.destinationPort.range) == map) && type(i0.udp.destinationPort) == map) && type(i0.udp) == map || has(i0.sctp) && (i0.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.sctp.destinationPort) && (i0.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.sctp.destinationPort.range) && (i0.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.sctp.destinationPort.range) == map) && type(i0.sctp.destinationPort) == map) && type(i0.sctp) == map) && type(i0) == map)
    - name: root_spec_ingress_item_protocols_item_tcp_destinationPort_range
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort.range) == map ? variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_ingress_item_protocols_item_tcp_destinationPort
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort) == map ? variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort.range) && variables.root_spec_ingress_item_protocols_item_tcp_destinationPort_range != '' ? '.range' + variables.root_spec_ingress_item_protocols_item_tcp_destinationPort_range : '') : ''
    - name: root_spec_ingress_item_protocols_item_tcp
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].tcp) == map ? variables.root_spec_ingress_item_protocols_invalid[0].tcp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].tcp.destinationPort) && variables.root_spec_ingress_item_protocols_item_tcp_destinationPort != '' ? '.destinationPort' + variables.root_spec_ingress_item_protocols_item_tcp_destinationPort : '') : ''
    - name: root_spec_ingress_item_protocols_item_udp_destinationPort_range
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort.range) == map ? variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_ingress_item_protocols_item_udp_destinationPort
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort) == map ? variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort.range) && variables.root_spec_ingress_item_protocols_item_udp_destinationPort_range != '' ? '.range' + variables.root_spec_ingress_item_protocols_item_udp_destinationPort_range : '') : ''
    - name: root_spec_ingress_item_protocols_item_udp
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].udp) == map ? variables.root_spec_ingress_item_protocols_invalid[0].udp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].udp.destinationPort) && variables.root_spec_ingress_item_protocols_item_udp_destinationPort != '' ? '.destinationPort' + variables.root_spec_ingress_item_protocols_item_udp_destinationPort : '') : ''
    - name: root_spec_ingress_item_protocols_item_sctp_destinationPort_range
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort.range) == map ? variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_ingress_item_protocols_item_sctp_destinationPort
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort) == map ? variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort.range) && variables.root_spec_ingress_item_protocols_item_sctp_destinationPort_range != '' ? '.range' + variables.root_spec_ingress_item_protocols_item_sctp_destinationPort_range : '') : ''
    - name: root_spec_ingress_item_protocols_item_sctp
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0].sctp) == map ? variables.root_spec_ingress_item_protocols_invalid[0].sctp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].sctp.destinationPort) && variables.root_spec_ingress_item_protocols_item_sctp_destinationPort != '' ? '.destinationPort' + variables.root_spec_ingress_item_protocols_item_sctp_destinationPort : '') : ''
    - name: root_spec_ingress_item_protocols_item
      expression: >-
        type(variables.root_spec_ingress_item_protocols_invalid[0]) == map ? variables.root_spec_ingress_item_protocols_invalid[0].filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])).map(k, '.' + string(k) + ': unknown field; expected one of tcp, udp, sctp, destinationNamedPort')[?0].orValue(has(variables.root_spec_ingress_item_protocols_invalid[0].tcp) && variables.root_spec_ingress_item_protocols_item_tcp != '' ? '.tcp' + variables.root_spec_ingress_item_protocols_item_tcp : has(variables.root_spec_ingress_item_protocols_invalid[0].udp) && variables.root_spec_ingress_item_protocols_item_udp != '' ? '.udp' + variables.root_spec_ingress_item_protocols_item_udp : has(variables.root_spec_ingress_item_protocols_invalid[0].sctp) && variables.root_spec_ingress_item_protocols_item_sctp != '' ? '.sctp' + variables.root_spec_ingress_item_protocols_item_sctp : '') : ''
    - name: root_spec_ingress_item_protocols
      expression: >-
        type(variables.root_spec_ingress_invalid[0].protocols) == list && variables.root_spec_ingress_item_protocols_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].protocols.indexOf(variables.root_spec_ingress_item_protocols_invalid[0])) + ']' + variables.root_spec_ingress_item_protocols_item : ''
    - name: root_spec_ingress_item_from_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].from.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['namespaces','pods'])) != [] || has(i0.namespaces) && (i0.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.namespaces.matchExpressions) && i0.namespaces.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.namespaces.matchExpressions) == list) && type(i0.namespaces) == map || has(i0.pods) && (i0.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i0.pods.namespaceSelector) && (i0.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.pods.namespaceSelector.matchExpressions) && i0.pods.namespaceSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.pods.namespaceSelector.matchExpressions) == list) && type(i0.pods.namespaceSelector) == map || has(i0.pods.podSelector) && (i0.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.pods.podSelector.matchExpressions) && i0.pods.podSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.pods.podSelector.matchExpressions) == list) && type(i0.pods.podSelector) == map) && type(i0.pods) == map) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_namespaces_matchExpressions_invalid
      expression: >-
        variables.root_spec_ingress_item_from_invalid[0].namespaces.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_namespaces_matchExpressions_item
      expression: >-
        type(variables.root_spec_ingress_item_from_item_namespaces_matchExpressions_invalid[0]) == map ? variables.root_spec_ingress_item_from_item_namespaces_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item_namespaces_matchExpressions
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].namespaces.matchExpressions) == list && variables.root_spec_ingress_item_from_item_namespaces_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_ingress_item_from_invalid[0].namespaces.matchExpressions.indexOf(variables.root_spec_ingress_item_from_item_namespaces_matchExpressions_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item_namespaces_matchExpressions_item : ''
    - name: root_spec_ingress_item_from_item_namespaces
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].namespaces) == map ? variables.root_spec_ingress_item_from_invalid[0].namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].namespaces.matchExpressions) && variables.root_spec_ingress_item_from_item_namespaces_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_ingress_item_from_item_namespaces_matchExpressions : '') : ''
    - name: root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector.matchExpressions) == list && variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector.matchExpressions.indexOf(variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions_item : ''
    - name: root_spec_ingress_item_from_item_pods_namespaceSelector
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector) == map ? variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector.matchExpressions) && variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_ingress_item_from_item_pods_namespaceSelector_matchExpressions : '') : ''
    - name: root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_ingress_item_from_invalid[0].pods.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item_pods_podSelector_matchExpressions
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].pods.podSelector.matchExpressions) == list && variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_ingress_item_from_invalid[0].pods.podSelector.matchExpressions.indexOf(variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions_item : ''
    - name: root_spec_ingress_item_from_item_pods_podSelector
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].pods.podSelector) == map ? variables.root_spec_ingress_item_from_invalid[0].pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].pods.podSelector.matchExpressions) && variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_ingress_item_from_item_pods_podSelector_matchExpressions : '') : ''
    - name: root_spec_ingress_item_from_item_pods
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].pods) == map ? variables.root_spec_ingress_item_from_invalid[0].pods.filter(k, !(k in ['namespaceSelector','podSelector'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].pods.namespaceSelector) && variables.root_spec_ingress_item_from_item_pods_namespaceSelector != '' ? '.namespaceSelector' + variables.root_spec_ingress_item_from_item_pods_namespaceSelector : has(variables.root_spec_ingress_item_from_invalid[0].pods.podSelector) && variables.root_spec_ingress_item_from_item_pods_podSelector != '' ? '.podSelector' + variables.root_spec_ingress_item_from_item_pods_podSelector : '') : ''
    - name: root_spec_ingress_item_from_item
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0]) == map ? variables.root_spec_ingress_item_from_invalid[0].filter(k, !(k in ['namespaces','pods'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaces, pods')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].namespaces) && variables.root_spec_ingress_item_from_item_namespaces != '' ? '.namespaces' + variables.root_spec_ingress_item_from_item_namespaces : has(variables.root_spec_ingress_item_from_invalid[0].pods) && variables.root_spec_ingress_item_from_item_pods != '' ? '.pods' + variables.root_spec_ingress_item_from_item_pods : '') : ''
    - name: root_spec_ingress_item_from
      expression: >-
        type(variables.root_spec_ingress_invalid[0].from) == list && variables.root_spec_ingress_item_from_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].from.indexOf(variables.root_spec_ingress_item_from_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['name','action','protocols','from'])).map(k, '.' + string(k) + ': unknown field; expected one of name, action, protocols, from')[?0].orValue(has(variables.root_spec_ingress_invalid[0].protocols) && variables.root_spec_ingress_item_protocols != '' ? '.protocols' + variables.root_spec_ingress_item_protocols : has(variables.root_spec_ingress_invalid[0].from) && variables.root_spec_ingress_item_from != '' ? '.from' + variables.root_spec_ingress_item_from : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','action','protocols','to'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.to) && i0.to.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map || has(i1.nodes) && (i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.nodes.matchExpressions) && i1.nodes.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.nodes.matchExpressions) == list) && type(i1.nodes) == map) && type(i1) == map) != [] && type(i0.to) == list) && type(i0) == map)
    - name: root_spec_egress_item_protocols_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].protocols.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i0.tcp) && (i0.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.tcp.destinationPort) && (i0.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.tcp.destinationPort.range) && (i0.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.tcp.destinationPort.range) == map) && type(i0.tcp.destinationPort) == map) && type(i0.tcp) == map || has(i0.udp) && (i0.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.udp.destinationPort) && (i0.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.udp.destinationPort.range) && (i0.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.udp.destinationPort.range) == map) && type(i0.udp.destinationPort) == map) && type(i0.udp) == map || has(i0.sctp) && (i0.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i0.sctp.destinationPort) && (i0.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i0.sctp.destinationPort.range) && (i0.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i0.sctp.destinationPort.range) == map) && type(i0.sctp.destinationPort) == map) && type(i0.sctp) == map) && type(i0) == map)
    - name: root_spec_egress_item_protocols_item_tcp_destinationPort_range
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort.range) == map ? variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_egress_item_protocols_item_tcp_destinationPort
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort) == map ? variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort.range) && variables.root_spec_egress_item_protocols_item_tcp_destinationPort_range != '' ? '.range' + variables.root_spec_egress_item_protocols_item_tcp_destinationPort_range : '') : ''
    - name: root_spec_egress_item_protocols_item_tcp
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].tcp) == map ? variables.root_spec_egress_item_protocols_invalid[0].tcp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].tcp.destinationPort) && variables.root_spec_egress_item_protocols_item_tcp_destinationPort != '' ? '.destinationPort' + variables.root_spec_egress_item_protocols_item_tcp_destinationPort : '') : ''
    - name: root_spec_egress_item_protocols_item_udp_destinationPort_range
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort.range) == map ? variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_egress_item_protocols_item_udp_destinationPort
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort) == map ? variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort.range) && variables.root_spec_egress_item_protocols_item_udp_destinationPort_range != '' ? '.range' + variables.root_spec_egress_item_protocols_item_udp_destinationPort_range : '') : ''
    - name: root_spec_egress_item_protocols_item_udp
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].udp) == map ? variables.root_spec_egress_item_protocols_invalid[0].udp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].udp.destinationPort) && variables.root_spec_egress_item_protocols_item_udp_destinationPort != '' ? '.destinationPort' + variables.root_spec_egress_item_protocols_item_udp_destinationPort : '') : ''
    - name: root_spec_egress_item_protocols_item_sctp_destinationPort_range
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort.range) == map ? variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort.range.filter(k, !(k in ['start','end'])).map(k, '.' + string(k) + ': unknown field; expected one of start, end')[?0].orValue('') : ''
    - name: root_spec_egress_item_protocols_item_sctp_destinationPort
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort) == map ? variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort.filter(k, !(k in ['number','range'])).map(k, '.' + string(k) + ': unknown field; expected one of number, range')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort.range) && variables.root_spec_egress_item_protocols_item_sctp_destinationPort_range != '' ? '.range' + variables.root_spec_egress_item_protocols_item_sctp_destinationPort_range : '') : ''
    - name: root_spec_egress_item_protocols_item_sctp
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0].sctp) == map ? variables.root_spec_egress_item_protocols_invalid[0].sctp.filter(k, !(k in ['destinationPort'])).map(k, '.' + string(k) + ': unknown field; expected one of destinationPort')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].sctp.destinationPort) && variables.root_spec_egress_item_protocols_item_sctp_destinationPort != '' ? '.destinationPort' + variables.root_spec_egress_item_protocols_item_sctp_destinationPort : '') : ''
    - name: root_spec_egress_item_protocols_item
      expression: >-
        type(variables.root_spec_egress_item_protocols_invalid[0]) == map ? variables.root_spec_egress_item_protocols_invalid[0].filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])).map(k, '.' + string(k) + ': unknown field; expected one of tcp, udp, sctp, destinationNamedPort')[?0].orValue(has(variables.root_spec_egress_item_protocols_invalid[0].tcp) && variables.root_spec_egress_item_protocols_item_tcp != '' ? '.tcp' + variables.root_spec_egress_item_protocols_item_tcp : has(variables.root_spec_egress_item_protocols_invalid[0].udp) && variables.root_spec_egress_item_protocols_item_udp != '' ? '.udp' + variables.root_spec_egress_item_protocols_item_udp : has(variables.root_spec_egress_item_protocols_invalid[0].sctp) && variables.root_spec_egress_item_protocols_item_sctp != '' ? '.sctp' + variables.root_spec_egress_item_protocols_item_sctp : '') : ''
    - name: root_spec_egress_item_protocols
      expression: >-
        type(variables.root_spec_egress_invalid[0].protocols) == list && variables.root_spec_egress_item_protocols_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].protocols.indexOf(variables.root_spec_egress_item_protocols_invalid[0])) + ']' + variables.root_spec_egress_item_protocols_item : ''
    - name: root_spec_egress_item_to_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].to.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i0.namespaces) && (i0.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.namespaces.matchExpressions) && i0.namespaces.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.namespaces.matchExpressions) == list) && type(i0.namespaces) == map || has(i0.pods) && (i0.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i0.pods.namespaceSelector) && (i0.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.pods.namespaceSelector.matchExpressions) && i0.pods.namespaceSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.pods.namespaceSelector.matchExpressions) == list) && type(i0.pods.namespaceSelector) == map || has(i0.pods.podSelector) && (i0.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.pods.podSelector.matchExpressions) && i0.pods.podSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.pods.podSelector.matchExpressions) == list) && type(i0.pods.podSelector) == map) && type(i0.pods) == map || has(i0.nodes) && (i0.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.nodes.matchExpressions) && i0.nodes.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.nodes.matchExpressions) == list) && type(i0.nodes) == map) && type(i0) == map)
    - name: root_spec_egress_item_to_item_namespaces_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].namespaces.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_namespaces_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_namespaces_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_namespaces_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_namespaces_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].namespaces.matchExpressions) == list && variables.root_spec_egress_item_to_item_namespaces_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].namespaces.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_namespaces_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_namespaces_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_namespaces
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].namespaces) == map ? variables.root_spec_egress_item_to_invalid[0].namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].namespaces.matchExpressions) && variables.root_spec_egress_item_to_item_namespaces_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_namespaces_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector.matchExpressions) == list && variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_pods_namespaceSelector
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector) == map ? variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector.matchExpressions) && variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_pods_namespaceSelector_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item_pods_podSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].pods.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_pods_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_pods_podSelector_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].pods.podSelector.matchExpressions) == list && variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].pods.podSelector.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_pods_podSelector
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].pods.podSelector) == map ? variables.root_spec_egress_item_to_invalid[0].pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].pods.podSelector.matchExpressions) && variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_pods_podSelector_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item_pods
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].pods) == map ? variables.root_spec_egress_item_to_invalid[0].pods.filter(k, !(k in ['namespaceSelector','podSelector'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].pods.namespaceSelector) && variables.root_spec_egress_item_to_item_pods_namespaceSelector != '' ? '.namespaceSelector' + variables.root_spec_egress_item_to_item_pods_namespaceSelector : has(variables.root_spec_egress_item_to_invalid[0].pods.podSelector) && variables.root_spec_egress_item_to_item_pods_podSelector != '' ? '.podSelector' + variables.root_spec_egress_item_to_item_pods_podSelector : '') : ''
    - name: root_spec_egress_item_to_item_nodes_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].nodes.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_nodes_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_nodes_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_nodes_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_nodes_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].nodes.matchExpressions) == list && variables.root_spec_egress_item_to_item_nodes_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].nodes.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_nodes_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_nodes_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_nodes
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].nodes) == map ? variables.root_spec_egress_item_to_invalid[0].nodes.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].nodes.matchExpressions) && variables.root_spec_egress_item_to_item_nodes_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_nodes_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0]) == map ? variables.root_spec_egress_item_to_invalid[0].filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])).map(k, '.' + string(k) + ': unknown field; expected one of namespaces, pods, nodes, networks, domainNames')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].namespaces) && variables.root_spec_egress_item_to_item_namespaces != '' ? '.namespaces' + variables.root_spec_egress_item_to_item_namespaces : has(variables.root_spec_egress_item_to_invalid[0].pods) && variables.root_spec_egress_item_to_item_pods != '' ? '.pods' + variables.root_spec_egress_item_to_item_pods : has(variables.root_spec_egress_item_to_invalid[0].nodes) && variables.root_spec_egress_item_to_item_nodes != '' ? '.nodes' + variables.root_spec_egress_item_to_item_nodes : '') : ''
    - name: root_spec_egress_item_to
      expression: >-
        type(variables.root_spec_egress_invalid[0].to) == list && variables.root_spec_egress_item_to_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].to.indexOf(variables.root_spec_egress_item_to_invalid[0])) + ']' + variables.root_spec_egress_item_to_item : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['name','action','protocols','to'])).map(k, '.' + string(k) + ': unknown field; expected one of name, action, protocols, to')[?0].orValue(has(variables.root_spec_egress_invalid[0].protocols) && variables.root_spec_egress_item_protocols != '' ? '.protocols' + variables.root_spec_egress_item_protocols : has(variables.root_spec_egress_invalid[0].to) && variables.root_spec_egress_item_to != '' ? '.to' + variables.root_spec_egress_item_to : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','priority','subject','ingress','egress'])).map(k, '.' + string(k) + ': unknown field; expected one of tier, priority, subject, ingress, egress')[?0].orValue(has(dyn(object).spec.subject) && variables.root_spec_subject != '' ? '.subject' + variables.root_spec_subject : has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-felixconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["felixconfigurations"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["felixconfigurations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['logFilePath','logSeverityFile','logSeverityScreen','debugDisableLogDropping','healthEnabled','healthHost','healthPort','prometheusMetricsEnabled','prometheusMetricsPort','prometheusGoMetricsEnabled','prometheusProcessMetricsEnabled','prometheusMetricsHost','prometheusMetricsCertFile','prometheusMetricsKeyFile','prometheusMetricsCAFile','prometheusMetricsClientAuth','reportingInterval','reportingTTL','endpointReportingEnabled','endpointReportingDelay','openstackRegion','healthTimeoutOverrides','dataplaneWatchdogTimeout','flowLogsFlushInterval','prometheusWireGuardMetricsEnabled','interfacePrefix','interfaceExclude','enforcementPaused','terminateDeniedConnections','ipv6Support','ipForwarding','nftablesMarkMask','nftablesFilterAllowAction','nftablesMangleAllowAction','nftablesFilterDenyAction','defaultEndpointToHostAction','chainInsertMode','disableConntrackInvalidCheck','workloadSourceSpoofing','allowVXLANPacketsFromWorkloads','allowIPIPPacketsFromWorkloads','vxlanPort','vxlanVNI','externalNodesList','failsafeInboundHostPorts','failsafeOutboundHostPorts','wireguardListeningPort','wireguardListeningPortV6','wireguardRoutingRulePriority','routeSyncDisabled','removeExternalRoutes','vxlanMTU','vxlanMTUV6','featureDetectOverride','ipipMTU','wireguardMTU','wireguardMTUV6','mtuIfacePattern','endpointStatusPathPrefix','wireguardInterfaceName','wireguardInterfaceNameV6','wireguardThreadingEnabled','wireguardKeepAlive','routeTableRange','routeTableRanges','natPortRange','natOutgoingAddress','natOutgoingExclusions','iptablesNATOutgoingInterfaceFilter','serviceLoopPrevention','logPrefix','logActionRateLimit','logActionRateLimitBurst','flowLogsLocalReporter','deviceRouteProtocol','deviceRouteSourceAddress','deviceRouteSourceAddressIPv6','ipv4NormalRoutePriority','ipv6NormalRoutePriority','nftablesRefreshInterval','ipsetsRefreshInterval','routeRefreshInterval','interfaceRefreshInterval','routeSource','programClusterRoutes','ipipEnabled','vxlanEnabled','wireguardEnabled','wireguardEnabledV6','iptablesMarkMask','iptablesFilterAllowAction','iptablesMangleAllowAction','iptablesFilterDenyAction','iptablesRefreshInterval','awsSrcDstCheck','bpfAttachType','bpfCTLBLogFilter','bpfConnectTimeLoadBalancing','bpfConnectTimeLoadBalancingEnabled','bpfConntrackMode','bpfConntrackLogLevel','bpfConntrackTimeouts','bpfDSROptoutCIDRs','bpfDataIfacePattern','bpfDisableGROForIfaces','bpfDisableUnprivileged','bpfEnabled','bpfEnforceRPF','bpfExcludeCIDRsFromNAT','bpfExportBufferSizeMB','bpfExtToServiceConnmark','bpfExternalServiceMode','bpfForceTrackPacketsFromIfaces','bpfHostConntrackBypass','bpfHostNetworkedNATWithoutCTLB','bpfIPFragTimeout','bpfIPFragmentReassemblyEnabled','bpfJITHardening','bpfKubeProxyEndpointSlicesEnabled','bpfKubeProxyHealthzPort','bpfKubeProxyIptablesCleanupEnabled','bpfKubeProxyMinSyncPeriod','bpfL3IfacePattern','bpfLogFilters','bpfLogLevel','bpfMaglevMaxEndpointsPerService','bpfMaglevMaxServices','bpfMapSizeConntrack','bpfMapSizeConntrackCleanupQueue','bpfMapSizeConntrackScaling','bpfMapSizeIPSets','bpfMapSizeIfState','bpfMapSizeNATAffinity','bpfMapSizeNATBackend','bpfMapSizeNATFrontend','bpfMapSizePerCpuConntrack','bpfMapSizeRoute','bpfOverlayHostSourceIP','bpfPSNATPorts','bpfPolicyDebugEnabled','bpfProfiling','bpfRedirectToPeer','cgroupV2Path','genericXDPEnabled','sidecarAccelerationEnabled','xdpEnabled','xdpRefreshInterval','iptablesBackend','iptablesLockFilePath','iptablesLockProbeInterval','iptablesLockTimeout','iptablesPostWriteCheckInterval','maxIpsetSize','nftablesMode','netlinkTimeout','floatingIPs','wireguardHostEncryptionEnabled','metadataAddr','metadataPort','nftablesFlowTableDataIfacePattern','nftablesFlowTableOffload','dataplaneDriver','useInternalDataplaneDriver','debugHost','debugMemoryProfilePath','debugPort','debugSimulateCalcGraphHangAfter','debugSimulateDataplaneApplyDelay','debugSimulateDataplaneHangAfter','goGCThreshold','goMaxProcs','goMemoryLimitMB','ipv4ElevatedRoutePriority','ipv6ElevatedRoutePriority','liveMigrationRouteConvergenceTime','istioAmbientMode','istioDSCPMark','localSubnetL2Reachability','localSubnetL2ReachabilityRefreshInterval','featureGates','flowLogsCollectorDebugTrace','flowLogsGoldmaneServer','flowLogsPolicyEvaluationMode','kubeNodePortRanges','logDebugFilenameRegex','logSeveritySys','policySyncPathPrefix','requireMTUFile','usageReportingEnabled','usageReportingInitialDelay','usageReportingInterval','windowsManageFirewallRules','nodeSelector'])) != [] || has(dyn(object).spec.healthTimeoutOverrides) && dyn(object).spec.healthTimeoutOverrides.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','timeout'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.healthTimeoutOverrides) == list || has(dyn(object).spec.failsafeInboundHostPorts) && dyn(object).spec.failsafeInboundHostPorts.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.failsafeInboundHostPorts) == list || has(dyn(object).spec.failsafeOutboundHostPorts) && dyn(object).spec.failsafeOutboundHostPorts.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.failsafeOutboundHostPorts) == list || has(dyn(object).spec.routeTableRange) && (dyn(object).spec.routeTableRange.filter(k, !(k in ['min','max'])) != []) && type(dyn(object).spec.routeTableRange) == map || has(dyn(object).spec.routeTableRanges) && dyn(object).spec.routeTableRanges.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['min','max'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.routeTableRanges) == list || has(dyn(object).spec.bpfConntrackTimeouts) && (dyn(object).spec.bpfConntrackTimeouts.filter(k, !(k in ['creationGracePeriod','tcpSynSent','tcpEstablished','tcpFinsSeen','tcpResetSeen','udpTimeout','genericTimeout','icmpTimeout'])) != []) && type(dyn(object).spec.bpfConntrackTimeouts) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_healthTimeoutOverrides_invalid
      expression: >-
        dyn(object).spec.healthTimeoutOverrides.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','timeout'])) != []) && type(i0) == map)
    - name: root_spec_healthTimeoutOverrides_item
      expression: >-
        type(variables.root_spec_healthTimeoutOverrides_invalid[0]) == map ? variables.root_spec_healthTimeoutOverrides_invalid[0].filter(k, !(k in ['name','timeout'])).map(k, '.' + string(k) + ': unknown field; expected one of name, timeout')[?0].orValue('') : ''
    - name: root_spec_healthTimeoutOverrides
      expression: >-
        type(dyn(object).spec.healthTimeoutOverrides) == list && variables.root_spec_healthTimeoutOverrides_invalid != [] ? '[' + string(dyn(object).spec.healthTimeoutOverrides.indexOf(variables.root_spec_healthTimeoutOverrides_invalid[0])) + ']' + variables.root_spec_healthTimeoutOverrides_item : ''
    - name: root_spec_failsafeInboundHostPorts_invalid
      expression: >-
        dyn(object).spec.failsafeInboundHostPorts.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map)
    - name: root_spec_failsafeInboundHostPorts_item
      expression: >-
        type(variables.root_spec_failsafeInboundHostPorts_invalid[0]) == map ? variables.root_spec_failsafeInboundHostPorts_invalid[0].filter(k, !(k in ['protocol','port','net'])).map(k, '.' + string(k) + ': unknown field; expected one of protocol, port, net')[?0].orValue('') : ''
    - name: root_spec_failsafeInboundHostPorts
      expression: >-
        type(dyn(object).spec.failsafeInboundHostPorts) == list && variables.root_spec_failsafeInboundHostPorts_invalid != [] ? '[' + string(dyn(object).spec.failsafeInboundHostPorts.indexOf(variables.root_spec_failsafeInboundHostPorts_invalid[0])) + ']' + variables.root_spec_failsafeInboundHostPorts_item : ''
    - name: root_spec_failsafeOutboundHostPorts_invalid
      expression: >-
        dyn(object).spec.failsafeOutboundHostPorts.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map)
    - name: root_spec_failsafeOutboundHostPorts_item
      expression: >-
        type(variables.root_spec_failsafeOutboundHostPorts_invalid[0]) == map ? variables.root_spec_failsafeOutboundHostPorts_invalid[0].filter(k, !(k in ['protocol','port','net'])).map(k, '.' + string(k) + ': unknown field; expected one of protocol, port, net')[?0].orValue('') : ''
    - name: root_spec_failsafeOutboundHostPorts
      expression: >-
        type(dyn(object).spec.failsafeOutboundHostPorts) == list && variables.root_spec_failsafeOutboundHostPorts_invalid != [] ? '[' + string(dyn(object).spec.failsafeOutboundHostPorts.indexOf(variables.root_spec_failsafeOutboundHostPorts_invalid[0])) + ']' + variables.root_spec_failsafeOutboundHostPorts_item : ''
    - name: root_spec_routeTableRange
      expression: >-
        type(dyn(object).spec.routeTableRange) == map ? dyn(object).spec.routeTableRange.filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_routeTableRanges_invalid
      expression: >-
        dyn(object).spec.routeTableRanges.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['min','max'])) != []) && type(i0) == map)
    - name: root_spec_routeTableRanges_item
      expression: >-
        type(variables.root_spec_routeTableRanges_invalid[0]) == map ? variables.root_spec_routeTableRanges_invalid[0].filter(k, !(k in ['min','max'])).map(k, '.' + string(k) + ': unknown field; expected one of min, max')[?0].orValue('') : ''
    - name: root_spec_routeTableRanges
      expression: >-
        type(dyn(object).spec.routeTableRanges) == list && variables.root_spec_routeTableRanges_invalid != [] ? '[' + string(dyn(object).spec.routeTableRanges.indexOf(variables.root_spec_routeTableRanges_invalid[0])) + ']' + variables.root_spec_routeTableRanges_item : ''
    - name: root_spec_bpfConntrackTimeouts
      expression: >-
        type(dyn(object).spec.bpfConntrackTimeouts) == map ? dyn(object).spec.bpfConntrackTimeouts.filter(k, !(k in ['creationGracePeriod','tcpSynSent','tcpEstablished','tcpFinsSeen','tcpResetSeen','udpTimeout','genericTimeout','icmpTimeout'])).map(k, '.' + string(k) + ': unknown field; expected one of creationGracePeriod, tcpSynSent, tcpEstablished, tcpFinsSeen, tcpResetSeen, udpTimeout, genericTimeout, icmpTimeout')[?0].orValue('') : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['logFilePath','logSeverityFile','logSeverityScreen','debugDisableLogDropping','healthEnabled','healthHost','healthPort','prometheusMetricsEnabled','prometheusMetricsPort','prometheusGoMetricsEnabled','prometheusProcessMetricsEnabled','prometheusMetricsHost','prometheusMetricsCertFile','prometheusMetricsKeyFile','prometheusMetricsCAFile','prometheusMetricsClientAuth','reportingInterval','reportingTTL','endpointReportingEnabled','endpointReportingDelay','openstackRegion','healthTimeoutOverrides','dataplaneWatchdogTimeout','flowLogsFlushInterval','prometheusWireGuardMetricsEnabled','interfacePrefix','interfaceExclude','enforcementPaused','terminateDeniedConnections','ipv6Support','ipForwarding','nftablesMarkMask','nftablesFilterAllowAction','nftablesMangleAllowAction','nftablesFilterDenyAction','defaultEndpointToHostAction','chainInsertMode','disableConntrackInvalidCheck','workloadSourceSpoofing','allowVXLANPacketsFromWorkloads','allowIPIPPacketsFromWorkloads','vxlanPort','vxlanVNI','externalNodesList','failsafeInboundHostPorts','failsafeOutboundHostPorts','wireguardListeningPort','wireguardListeningPortV6','wireguardRoutingRulePriority','routeSyncDisabled','removeExternalRoutes','vxlanMTU','vxlanMTUV6','featureDetectOverride','ipipMTU','wireguardMTU','wireguardMTUV6','mtuIfacePattern','endpointStatusPathPrefix','wireguardInterfaceName','wireguardInterfaceNameV6','wireguardThreadingEnabled','wireguardKeepAlive','routeTableRange','routeTableRanges','natPortRange','natOutgoingAddress','natOutgoingExclusions','iptablesNATOutgoingInterfaceFilter','serviceLoopPrevention','logPrefix','logActionRateLimit','logActionRateLimitBurst','flowLogsLocalReporter','deviceRouteProtocol','deviceRouteSourceAddress','deviceRouteSourceAddressIPv6','ipv4NormalRoutePriority','ipv6NormalRoutePriority','nftablesRefreshInterval','ipsetsRefreshInterval','routeRefreshInterval','interfaceRefreshInterval','routeSource','programClusterRoutes','ipipEnabled','vxlanEnabled','wireguardEnabled','wireguardEnabledV6','iptablesMarkMask','iptablesFilterAllowAction','iptablesMangleAllowAction','iptablesFilterDenyAction','iptablesRefreshInterval','awsSrcDstCheck','bpfAttachType','bpfCTLBLogFilter','bpfConnectTimeLoadBalancing','bpfConnectTimeLoadBalancingEnabled','bpfConntrackMode','bpfConntrackLogLevel','bpfConntrackTimeouts','bpfDSROptoutCIDRs','bpfDataIfacePattern','bpfDisableGROForIfaces','bpfDisableUnprivileged','bpfEnabled','bpfEnforceRPF','bpfExcludeCIDRsFromNAT','bpfExportBufferSizeMB','bpfExtToServiceConnmark','bpfExternalServiceMode','bpfForceTrackPacketsFromIfaces','bpfHostConntrackBypass','bpfHostNetworkedNATWithoutCTLB','bpfIPFragTimeout','bpfIPFragmentReassemblyEnabled','bpfJITHardening','bpfKubeProxyEndpointSlicesEnabled','bpfKubeProxyHealthzPort','bpfKubeProxyIptablesCleanupEnabled','bpfKubeProxyMinSyncPeriod','bpfL3IfacePattern','bpfLogFilters','bpfLogLevel','bpfMaglevMaxEndpointsPerService','bpfMaglevMaxServices','bpfMapSizeConntrack','bpfMapSizeConntrackCleanupQueue','bpfMapSizeConntrackScaling','bpfMapSizeIPSets','bpfMapSizeIfState','bpfMapSizeNATAffinity','bpfMapSizeNATBackend','bpfMapSizeNATFrontend','bpfMapSizePerCpuConntrack','bpfMapSizeRoute','bpfOverlayHostSourceIP','bpfPSNATPorts','bpfPolicyDebugEnabled','bpfProfiling','bpfRedirectToPeer','cgroupV2Path','genericXDPEnabled','sidecarAccelerationEnabled','xdpEnabled','xdpRefreshInterval','iptablesBackend','iptablesLockFilePath','iptablesLockProbeInterval','iptablesLockTimeout','iptablesPostWriteCheckInterval','maxIpsetSize','nftablesMode','netlinkTimeout','floatingIPs','wireguardHostEncryptionEnabled','metadataAddr','metadataPort','nftablesFlowTableDataIfacePattern','nftablesFlowTableOffload','dataplaneDriver','useInternalDataplaneDriver','debugHost','debugMemoryProfilePath','debugPort','debugSimulateCalcGraphHangAfter','debugSimulateDataplaneApplyDelay','debugSimulateDataplaneHangAfter','goGCThreshold','goMaxProcs','goMemoryLimitMB','ipv4ElevatedRoutePriority','ipv6ElevatedRoutePriority','liveMigrationRouteConvergenceTime','istioAmbientMode','istioDSCPMark','localSubnetL2Reachability','localSubnetL2ReachabilityRefreshInterval','featureGates','flowLogsCollectorDebugTrace','flowLogsGoldmaneServer','flowLogsPolicyEvaluationMode','kubeNodePortRanges','logDebugFilenameRegex','logSeveritySys','policySyncPathPrefix','requireMTUFile','usageReportingEnabled','usageReportingInitialDelay','usageReportingInterval','windowsManageFirewallRules','nodeSelector'])).map(k, '.' + string(k) + ': unknown field; kubectl explain lists the valid fields')[?0].orValue(has(dyn(object).spec.healthTimeoutOverrides) && variables.root_spec_healthTimeoutOverrides != '' ? '.healthTimeoutOverrides' + variables.root_spec_healthTimeoutOverrides : has(dyn(object).spec.failsafeInboundHostPorts) && variables.root_spec_failsafeInboundHostPorts != '' ? '.failsafeInboundHostPorts' + variables.root_spec_failsafeInboundHostPorts : has(dyn(object).spec.failsafeOutboundHostPorts) && variables.root_spec_failsafeOutboundHostPorts != '' ? '.failsafeOutboundHostPorts' + variables.root_spec_failsafeOutboundHostPorts : has(dyn(object).spec.routeTableRange) && variables.root_spec_routeTableRange != '' ? '.routeTableRange' + variables.root_spec_routeTableRange : has(dyn(object).spec.routeTableRanges) && variables.root_spec_routeTableRanges != '' ? '.routeTableRanges' + variables.root_spec_routeTableRanges : has(dyn(object).spec.bpfConntrackTimeouts) && variables.root_spec_bpfConntrackTimeouts != '' ? '.bpfConntrackTimeouts' + variables.root_spec_bpfConntrackTimeouts : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-globalnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["globalnetworkpolicies"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["globalnetworkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_ingress_item_icmp
      expression: >-
        type(variables.root_spec_ingress_invalid[0].icmp) == map ? variables.root_spec_ingress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_notICMP
      expression: >-
        type(variables.root_spec_ingress_invalid[0].notICMP) == map ? variables.root_spec_ingress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.services) == map ? variables.root_spec_ingress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source) == map ? variables.root_spec_ingress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].source.services) && variables.root_spec_ingress_item_source_services != '' ? '.services' + variables.root_spec_ingress_item_source_services : has(variables.root_spec_ingress_invalid[0].source.serviceAccounts) && variables.root_spec_ingress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_source_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_destination_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.services) == map ? variables.root_spec_ingress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination) == map ? variables.root_spec_ingress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].destination.services) && variables.root_spec_ingress_item_destination_services != '' ? '.services' + variables.root_spec_ingress_item_destination_services : has(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) && variables.root_spec_ingress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_http_paths_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_http_paths_item
      expression: >-
        type(variables.root_spec_ingress_item_http_paths_invalid[0]) == map ? variables.root_spec_ingress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_ingress_item_http_paths
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http.paths) == list && variables.root_spec_ingress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].http.paths.indexOf(variables.root_spec_ingress_item_http_paths_invalid[0])) + ']' + variables.root_spec_ingress_item_http_paths_item : ''
    - name: root_spec_ingress_item_http
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http) == map ? variables.root_spec_ingress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_ingress_invalid[0].http.paths) && variables.root_spec_ingress_item_http_paths != '' ? '.paths' + variables.root_spec_ingress_item_http_paths : '') : ''
    - name: root_spec_ingress_item_metadata
      expression: >-
        type(variables.root_spec_ingress_invalid[0].metadata) == map ? variables.root_spec_ingress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_ingress_invalid[0].icmp) && variables.root_spec_ingress_item_icmp != '' ? '.icmp' + variables.root_spec_ingress_item_icmp : has(variables.root_spec_ingress_invalid[0].notICMP) && variables.root_spec_ingress_item_notICMP != '' ? '.notICMP' + variables.root_spec_ingress_item_notICMP : has(variables.root_spec_ingress_invalid[0].source) && variables.root_spec_ingress_item_source != '' ? '.source' + variables.root_spec_ingress_item_source : has(variables.root_spec_ingress_invalid[0].destination) && variables.root_spec_ingress_item_destination != '' ? '.destination' + variables.root_spec_ingress_item_destination : has(variables.root_spec_ingress_invalid[0].http) && variables.root_spec_ingress_item_http != '' ? '.http' + variables.root_spec_ingress_item_http : has(variables.root_spec_ingress_invalid[0].metadata) && variables.root_spec_ingress_item_metadata != '' ? '.metadata' + variables.root_spec_ingress_item_metadata : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_egress_item_icmp
      expression: >-
        type(variables.root_spec_egress_invalid[0].icmp) == map ? variables.root_spec_egress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_notICMP
      expression: >-
        type(variables.root_spec_egress_invalid[0].notICMP) == map ? variables.root_spec_egress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.services) == map ? variables.root_spec_egress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_source
      expression: >-
        type(variables.root_spec_egress_invalid[0].source) == map ? variables.root_spec_egress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].source.services) && variables.root_spec_egress_item_source_services != '' ? '.services' + variables.root_spec_egress_item_source_services : has(variables.root_spec_egress_invalid[0].source.serviceAccounts) && variables.root_spec_egress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_source_serviceAccounts : '') : ''
    - name: root_spec_egress_item_destination_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.services) == map ? variables.root_spec_egress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination) == map ? variables.root_spec_egress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].destination.services) && variables.root_spec_egress_item_destination_services != '' ? '.services' + variables.root_spec_egress_item_destination_services : has(variables.root_spec_egress_invalid[0].destination.serviceAccounts) && variables.root_spec_egress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_egress_item_http_paths_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_http_paths_item
      expression: >-
        type(variables.root_spec_egress_item_http_paths_invalid[0]) == map ? variables.root_spec_egress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_egress_item_http_paths
      expression: >-
        type(variables.root_spec_egress_invalid[0].http.paths) == list && variables.root_spec_egress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].http.paths.indexOf(variables.root_spec_egress_item_http_paths_invalid[0])) + ']' + variables.root_spec_egress_item_http_paths_item : ''
    - name: root_spec_egress_item_http
      expression: >-
        type(variables.root_spec_egress_invalid[0].http) == map ? variables.root_spec_egress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_egress_invalid[0].http.paths) && variables.root_spec_egress_item_http_paths != '' ? '.paths' + variables.root_spec_egress_item_http_paths : '') : ''
    - name: root_spec_egress_item_metadata
      expression: >-
        type(variables.root_spec_egress_invalid[0].metadata) == map ? variables.root_spec_egress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_egress_invalid[0].icmp) && variables.root_spec_egress_item_icmp != '' ? '.icmp' + variables.root_spec_egress_item_icmp : has(variables.root_spec_egress_invalid[0].notICMP) && variables.root_spec_egress_item_notICMP != '' ? '.notICMP' + variables.root_spec_egress_item_notICMP : has(variables.root_spec_egress_invalid[0].source) && variables.root_spec_egress_item_source != '' ? '.source' + variables.root_spec_egress_item_source : has(variables.root_spec_egress_invalid[0].destination) && variables.root_spec_egress_item_destination != '' ? '.destination' + variables.root_spec_egress_item_destination : has(variables.root_spec_egress_invalid[0].http) && variables.root_spec_egress_item_http != '' ? '.http' + variables.root_spec_egress_item_http : has(variables.root_spec_egress_invalid[0].metadata) && variables.root_spec_egress_item_metadata != '' ? '.metadata' + variables.root_spec_egress_item_metadata : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward'])).map(k, '.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, namespaceSelector, doNotTrack, preDNAT, applyOnForward')[?0].orValue(has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-globalnetworksets
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["globalnetworksets"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["globalnetworksets"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['nets','allowedEgressDomains'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['nets','allowedEgressDomains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, allowedEgressDomains')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-hostendpoints
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["hostendpoints"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["hostendpoints"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['node','interfaceName','expectedIPs','profiles','ports'])) != [] || has(dyn(object).spec.ports) && dyn(object).spec.ports.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','protocol','port'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.ports) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_ports_invalid
      expression: >-
        dyn(object).spec.ports.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['name','protocol','port'])) != []) && type(i0) == map)
    - name: root_spec_ports_item
      expression: >-
        type(variables.root_spec_ports_invalid[0]) == map ? variables.root_spec_ports_invalid[0].filter(k, !(k in ['name','protocol','port'])).map(k, '.' + string(k) + ': unknown field; expected one of name, protocol, port')[?0].orValue('') : ''
    - name: root_spec_ports
      expression: >-
        type(dyn(object).spec.ports) == list && variables.root_spec_ports_invalid != [] ? '[' + string(dyn(object).spec.ports.indexOf(variables.root_spec_ports_invalid[0])) + ']' + variables.root_spec_ports_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','interfaceName','expectedIPs','profiles','ports'])).map(k, '.' + string(k) + ': unknown field; expected one of node, interfaceName, expectedIPs, profiles, ports')[?0].orValue(has(dyn(object).spec.ports) && variables.root_spec_ports != '' ? '.ports' + variables.root_spec_ports : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ipamblocks
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["ipamblocks"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["ipamblocks"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['cidr','affinity','affinityClaimTime','allocations','unallocated','attributes','sequenceNumber','sequenceNumberForAllocation','deleted','strictAffinity'])) != [] || has(dyn(object).spec.attributes) && dyn(object).spec.attributes.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.attributes) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_attributes_invalid
      expression: >-
        dyn(object).spec.attributes.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt'])) != []) && type(i0) == map)
    - name: root_spec_attributes_item
      expression: >-
        type(variables.root_spec_attributes_invalid[0]) == map ? variables.root_spec_attributes_invalid[0].filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt'])).map(k, '.' + string(k) + ': unknown field; expected one of handle_id, secondary, alternate, alternateOwnerAttrs, releasedAt')[?0].orValue('') : ''
    - name: root_spec_attributes
      expression: >-
        type(dyn(object).spec.attributes) == list && variables.root_spec_attributes_invalid != [] ? '[' + string(dyn(object).spec.attributes.indexOf(variables.root_spec_attributes_invalid[0])) + ']' + variables.root_spec_attributes_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['cidr','affinity','affinityClaimTime','allocations','unallocated','attributes','sequenceNumber','sequenceNumberForAllocation','deleted','strictAffinity'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, affinity, affinityClaimTime, allocations, unallocated, attributes, sequenceNumber, sequenceNumberForAllocation, deleted, strictAffinity')[?0].orValue(has(dyn(object).spec.attributes) && variables.root_spec_attributes != '' ? '.attributes' + variables.root_spec_attributes : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ipamconfigs
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["ipamconfigs"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence'])).map(k, '.' + string(k) + ': unknown field; expected one of strictAffinity, autoAllocateBlocks, maxBlocksPerHost, ipCooldownSeconds, kubeVirtVMAddressPersistence')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ipamconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["ipamconfigurations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence'])).map(k, '.' + string(k) + ': unknown field; expected one of strictAffinity, autoAllocateBlocks, maxBlocksPerHost, ipCooldownSeconds, kubeVirtVMAddressPersistence')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ipamhandles
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["ipamhandles"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["ipamhandles"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['handleID','block','deleted'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['handleID','block','deleted'])).map(k, '.' + string(k) + ': unknown field; expected one of handleID, block, deleted')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ippools
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["ippools"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["ippools"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['cidr','ipipMode','vxlanMode','natOutgoing','disabled','disableBGPExport','blockSize','nodeSelector','namespaceSelector','allowedUses','assignmentMode'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['cidr','ipipMode','vxlanMode','natOutgoing','disabled','disableBGPExport','blockSize','nodeSelector','namespaceSelector','allowedUses','assignmentMode'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, ipipMode, vxlanMode, natOutgoing, disabled, disableBGPExport, blockSize, nodeSelector, namespaceSelector, allowedUses, assignmentMode')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-ipreservations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["ipreservations"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["ipreservations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['reservedCIDRs'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['reservedCIDRs'])).map(k, '.' + string(k) + ': unknown field; expected one of reservedCIDRs')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-kubecontrollersconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["kubecontrollersconfigurations"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["kubecontrollersconfigurations"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['logSeverityScreen','healthChecks','etcdV3CompactionPeriod','prometheusMetricsPort','debugProfilePort','controllers'])) != [] || has(dyn(object).spec.controllers) && (dyn(object).spec.controllers.filter(k, !(k in ['node','policy','workloadEndpoint','serviceAccount','namespace','loadBalancer','policyMigration','migration'])) != [] || has(dyn(object).spec.controllers.node) && (dyn(object).spec.controllers.node.filter(k, !(k in ['reconcilerPeriod','syncLabels','leakGracePeriod','hostEndpoint'])) != [] || has(dyn(object).spec.controllers.node.hostEndpoint) && (dyn(object).spec.controllers.node.hostEndpoint.filter(k, !(k in ['autoCreate','createDefaultHostEndpoint','templates'])) != [] || has(dyn(object).spec.controllers.node.hostEndpoint.templates) && dyn(object).spec.controllers.node.hostEndpoint.templates.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.controllers.node.hostEndpoint.templates) == list) && type(dyn(object).spec.controllers.node.hostEndpoint) == map) && type(dyn(object).spec.controllers.node) == map || has(dyn(object).spec.controllers.policy) && (dyn(object).spec.controllers.policy.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.policy) == map || has(dyn(object).spec.controllers.workloadEndpoint) && (dyn(object).spec.controllers.workloadEndpoint.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.workloadEndpoint) == map || has(dyn(object).spec.controllers.serviceAccount) && (dyn(object).spec.controllers.serviceAccount.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.serviceAccount) == map || has(dyn(object).spec.controllers.namespace) && (dyn(object).spec.controllers.namespace.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.namespace) == map || has(dyn(object).spec.controllers.loadBalancer) && (dyn(object).spec.controllers.loadBalancer.filter(k, !(k in ['assignIPs'])) != []) && type(dyn(object).spec.controllers.loadBalancer) == map || has(dyn(object).spec.controllers.policyMigration) && (dyn(object).spec.controllers.policyMigration.filter(k, !(k in ['enabled'])) != []) && type(dyn(object).spec.controllers.policyMigration) == map || has(dyn(object).spec.controllers.migration) && (dyn(object).spec.controllers.migration.filter(k, !(k in ['policyNameMigrator'])) != []) && type(dyn(object).spec.controllers.migration) == map) && type(dyn(object).spec.controllers) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_controllers_node_hostEndpoint_templates_invalid
      expression: >-
        dyn(object).spec.controllers.node.hostEndpoint.templates.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector'])) != []) && type(i0) == map)
    - name: root_spec_controllers_node_hostEndpoint_templates_item
      expression: >-
        type(variables.root_spec_controllers_node_hostEndpoint_templates_invalid[0]) == map ? variables.root_spec_controllers_node_hostEndpoint_templates_invalid[0].filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector'])).map(k, '.' + string(k) + ': unknown field; expected one of generateName, interfaceCIDRs, interfacePattern, labels, annotations, nodeSelector')[?0].orValue('') : ''
    - name: root_spec_controllers_node_hostEndpoint_templates
      expression: >-
        type(dyn(object).spec.controllers.node.hostEndpoint.templates) == list && variables.root_spec_controllers_node_hostEndpoint_templates_invalid != [] ? '[' + string(dyn(object).spec.controllers.node.hostEndpoint.templates.indexOf(variables.root_spec_controllers_node_hostEndpoint_templates_invalid[0])) + ']' + variables.root_spec_controllers_node_hostEndpoint_templates_item : ''
    - name: root_spec_controllers_node_hostEndpoint
      expression: >-
        type(dyn(object).spec.controllers.node.hostEndpoint) == map ? dyn(object).spec.controllers.node.hostEndpoint.filter(k, !(k in ['autoCreate','createDefaultHostEndpoint','templates'])).map(k, '.' + string(k) + ': unknown field; expected one of autoCreate, createDefaultHostEndpoint, templates')[?0].orValue(has(dyn(object).spec.controllers.node.hostEndpoint.templates) && variables.root_spec_controllers_node_hostEndpoint_templates != '' ? '.templates' + variables.root_spec_controllers_node_hostEndpoint_templates : '') : ''
    - name: root_spec_controllers_node
      expression: >-
        type(dyn(object).spec.controllers.node) == map ? dyn(object).spec.controllers.node.filter(k, !(k in ['reconcilerPeriod','syncLabels','leakGracePeriod','hostEndpoint'])).map(k, '.' + string(k) + ': unknown field; expected one of reconcilerPeriod, syncLabels, leakGracePeriod, hostEndpoint')[?0].orValue(has(dyn(object).spec.controllers.node.hostEndpoint) && variables.root_spec_controllers_node_hostEndpoint != '' ? '.hostEndpoint' + variables.root_spec_controllers_node_hostEndpoint : '') : ''
    - name: root_spec_controllers_policy
      expression: >-
        type(dyn(object).spec.controllers.policy) == map ? dyn(object).spec.controllers.policy.filter(k, !(k in ['reconcilerPeriod'])).map(k, '.' + string(k) + ': unknown field; expected one of reconcilerPeriod')[?0].orValue('') : ''
    - name: root_spec_controllers_workloadEndpoint
      expression: >-
        type(dyn(object).spec.controllers.workloadEndpoint) == map ? dyn(object).spec.controllers.workloadEndpoint.filter(k, !(k in ['reconcilerPeriod'])).map(k, '.' + string(k) + ': unknown field; expected one of reconcilerPeriod')[?0].orValue('') : ''
    - name: root_spec_controllers_serviceAccount
      expression: >-
        type(dyn(object).spec.controllers.serviceAccount) == map ? dyn(object).spec.controllers.serviceAccount.filter(k, !(k in ['reconcilerPeriod'])).map(k, '.' + string(k) + ': unknown field; expected one of reconcilerPeriod')[?0].orValue('') : ''
    - name: root_spec_controllers_namespace
      expression: >-
        type(dyn(object).spec.controllers.namespace) == map ? dyn(object).spec.controllers.namespace.filter(k, !(k in ['reconcilerPeriod'])).map(k, '.' + string(k) + ': unknown field; expected one of reconcilerPeriod')[?0].orValue('') : ''
    - name: root_spec_controllers_loadBalancer
      expression: >-
        type(dyn(object).spec.controllers.loadBalancer) == map ? dyn(object).spec.controllers.loadBalancer.filter(k, !(k in ['assignIPs'])).map(k, '.' + string(k) + ': unknown field; expected one of assignIPs')[?0].orValue('') : ''
    - name: root_spec_controllers_policyMigration
      expression: >-
        type(dyn(object).spec.controllers.policyMigration) == map ? dyn(object).spec.controllers.policyMigration.filter(k, !(k in ['enabled'])).map(k, '.' + string(k) + ': unknown field; expected one of enabled')[?0].orValue('') : ''
    - name: root_spec_controllers_migration
      expression: >-
        type(dyn(object).spec.controllers.migration) == map ? dyn(object).spec.controllers.migration.filter(k, !(k in ['policyNameMigrator'])).map(k, '.' + string(k) + ': unknown field; expected one of policyNameMigrator')[?0].orValue('') : ''
    - name: root_spec_controllers
      expression: >-
        type(dyn(object).spec.controllers) == map ? dyn(object).spec.controllers.filter(k, !(k in ['node','policy','workloadEndpoint','serviceAccount','namespace','loadBalancer','policyMigration','migration'])).map(k, '.' + string(k) + ': unknown field; expected one of node, policy, workloadEndpoint, serviceAccount, namespace, loadBalancer, policyMigration, migration')[?0].orValue(has(dyn(object).spec.controllers.node) && variables.root_spec_controllers_node != '' ? '.node' + variables.root_spec_controllers_node : has(dyn(object).spec.controllers.policy) && variables.root_spec_controllers_policy != '' ? '.policy' + variables.root_spec_controllers_policy : has(dyn(object).spec.controllers.workloadEndpoint) && variables.root_spec_controllers_workloadEndpoint != '' ? '.workloadEndpoint' + variables.root_spec_controllers_workloadEndpoint : has(dyn(object).spec.controllers.serviceAccount) && variables.root_spec_controllers_serviceAccount != '' ? '.serviceAccount' + variables.root_spec_controllers_serviceAccount : has(dyn(object).spec.controllers.namespace) && variables.root_spec_controllers_namespace != '' ? '.namespace' + variables.root_spec_controllers_namespace : has(dyn(object).spec.controllers.loadBalancer) && variables.root_spec_controllers_loadBalancer != '' ? '.loadBalancer' + variables.root_spec_controllers_loadBalancer : has(dyn(object).spec.controllers.policyMigration) && variables.root_spec_controllers_policyMigration != '' ? '.policyMigration' + variables.root_spec_controllers_policyMigration : has(dyn(object).spec.controllers.migration) && variables.root_spec_controllers_migration != '' ? '.migration' + variables.root_spec_controllers_migration : '') : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['logSeverityScreen','healthChecks','etcdV3CompactionPeriod','prometheusMetricsPort','debugProfilePort','controllers'])).map(k, '.' + string(k) + ': unknown field; expected one of logSeverityScreen, healthChecks, etcdV3CompactionPeriod, prometheusMetricsPort, debugProfilePort, controllers')[?0].orValue(has(dyn(object).spec.controllers) && variables.root_spec_controllers != '' ? '.controllers' + variables.root_spec_controllers : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-networkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["networkpolicies"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["networkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_ingress_item_icmp
      expression: >-
        type(variables.root_spec_ingress_invalid[0].icmp) == map ? variables.root_spec_ingress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_notICMP
      expression: >-
        type(variables.root_spec_ingress_invalid[0].notICMP) == map ? variables.root_spec_ingress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.services) == map ? variables.root_spec_ingress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source) == map ? variables.root_spec_ingress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].source.services) && variables.root_spec_ingress_item_source_services != '' ? '.services' + variables.root_spec_ingress_item_source_services : has(variables.root_spec_ingress_invalid[0].source.serviceAccounts) && variables.root_spec_ingress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_source_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_destination_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.services) == map ? variables.root_spec_ingress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination) == map ? variables.root_spec_ingress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].destination.services) && variables.root_spec_ingress_item_destination_services != '' ? '.services' + variables.root_spec_ingress_item_destination_services : has(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) && variables.root_spec_ingress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_http_paths_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_http_paths_item
      expression: >-
        type(variables.root_spec_ingress_item_http_paths_invalid[0]) == map ? variables.root_spec_ingress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_ingress_item_http_paths
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http.paths) == list && variables.root_spec_ingress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].http.paths.indexOf(variables.root_spec_ingress_item_http_paths_invalid[0])) + ']' + variables.root_spec_ingress_item_http_paths_item : ''
    - name: root_spec_ingress_item_http
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http) == map ? variables.root_spec_ingress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_ingress_invalid[0].http.paths) && variables.root_spec_ingress_item_http_paths != '' ? '.paths' + variables.root_spec_ingress_item_http_paths : '') : ''
    - name: root_spec_ingress_item_metadata
      expression: >-
        type(variables.root_spec_ingress_invalid[0].metadata) == map ? variables.root_spec_ingress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_ingress_invalid[0].icmp) && variables.root_spec_ingress_item_icmp != '' ? '.icmp' + variables.root_spec_ingress_item_icmp : has(variables.root_spec_ingress_invalid[0].notICMP) && variables.root_spec_ingress_item_notICMP != '' ? '.notICMP' + variables.root_spec_ingress_item_notICMP : has(variables.root_spec_ingress_invalid[0].source) && variables.root_spec_ingress_item_source != '' ? '.source' + variables.root_spec_ingress_item_source : has(variables.root_spec_ingress_invalid[0].destination) && variables.root_spec_ingress_item_destination != '' ? '.destination' + variables.root_spec_ingress_item_destination : has(variables.root_spec_ingress_invalid[0].http) && variables.root_spec_ingress_item_http != '' ? '.http' + variables.root_spec_ingress_item_http : has(variables.root_spec_ingress_invalid[0].metadata) && variables.root_spec_ingress_item_metadata != '' ? '.metadata' + variables.root_spec_ingress_item_metadata : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_egress_item_icmp
      expression: >-
        type(variables.root_spec_egress_invalid[0].icmp) == map ? variables.root_spec_egress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_notICMP
      expression: >-
        type(variables.root_spec_egress_invalid[0].notICMP) == map ? variables.root_spec_egress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.services) == map ? variables.root_spec_egress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_source
      expression: >-
        type(variables.root_spec_egress_invalid[0].source) == map ? variables.root_spec_egress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].source.services) && variables.root_spec_egress_item_source_services != '' ? '.services' + variables.root_spec_egress_item_source_services : has(variables.root_spec_egress_invalid[0].source.serviceAccounts) && variables.root_spec_egress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_source_serviceAccounts : '') : ''
    - name: root_spec_egress_item_destination_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.services) == map ? variables.root_spec_egress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination) == map ? variables.root_spec_egress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].destination.services) && variables.root_spec_egress_item_destination_services != '' ? '.services' + variables.root_spec_egress_item_destination_services : has(variables.root_spec_egress_invalid[0].destination.serviceAccounts) && variables.root_spec_egress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_egress_item_http_paths_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_http_paths_item
      expression: >-
        type(variables.root_spec_egress_item_http_paths_invalid[0]) == map ? variables.root_spec_egress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_egress_item_http_paths
      expression: >-
        type(variables.root_spec_egress_invalid[0].http.paths) == list && variables.root_spec_egress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].http.paths.indexOf(variables.root_spec_egress_item_http_paths_invalid[0])) + ']' + variables.root_spec_egress_item_http_paths_item : ''
    - name: root_spec_egress_item_http
      expression: >-
        type(variables.root_spec_egress_invalid[0].http) == map ? variables.root_spec_egress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_egress_invalid[0].http.paths) && variables.root_spec_egress_item_http_paths != '' ? '.paths' + variables.root_spec_egress_item_http_paths : '') : ''
    - name: root_spec_egress_item_metadata
      expression: >-
        type(variables.root_spec_egress_invalid[0].metadata) == map ? variables.root_spec_egress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_egress_invalid[0].icmp) && variables.root_spec_egress_item_icmp != '' ? '.icmp' + variables.root_spec_egress_item_icmp : has(variables.root_spec_egress_invalid[0].notICMP) && variables.root_spec_egress_item_notICMP != '' ? '.notICMP' + variables.root_spec_egress_item_notICMP : has(variables.root_spec_egress_invalid[0].source) && variables.root_spec_egress_item_source != '' ? '.source' + variables.root_spec_egress_item_source : has(variables.root_spec_egress_invalid[0].destination) && variables.root_spec_egress_item_destination != '' ? '.destination' + variables.root_spec_egress_item_destination : has(variables.root_spec_egress_invalid[0].http) && variables.root_spec_egress_item_http != '' ? '.http' + variables.root_spec_egress_item_http : has(variables.root_spec_egress_invalid[0].metadata) && variables.root_spec_egress_item_metadata != '' ? '.metadata' + variables.root_spec_egress_item_metadata : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress'])).map(k, '.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress')[?0].orValue(has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-networksets
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["networksets"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["networksets"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['nets','allowedEgressDomains'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['nets','allowedEgressDomains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, allowedEgressDomains')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-stagedglobalnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["stagedglobalnetworkpolicies"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["stagedglobalnetworkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward','stagedAction'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_ingress_item_icmp
      expression: >-
        type(variables.root_spec_ingress_invalid[0].icmp) == map ? variables.root_spec_ingress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_notICMP
      expression: >-
        type(variables.root_spec_ingress_invalid[0].notICMP) == map ? variables.root_spec_ingress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.services) == map ? variables.root_spec_ingress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source) == map ? variables.root_spec_ingress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].source.services) && variables.root_spec_ingress_item_source_services != '' ? '.services' + variables.root_spec_ingress_item_source_services : has(variables.root_spec_ingress_invalid[0].source.serviceAccounts) && variables.root_spec_ingress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_source_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_destination_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.services) == map ? variables.root_spec_ingress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination) == map ? variables.root_spec_ingress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].destination.services) && variables.root_spec_ingress_item_destination_services != '' ? '.services' + variables.root_spec_ingress_item_destination_services : has(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) && variables.root_spec_ingress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_http_paths_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_http_paths_item
      expression: >-
        type(variables.root_spec_ingress_item_http_paths_invalid[0]) == map ? variables.root_spec_ingress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_ingress_item_http_paths
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http.paths) == list && variables.root_spec_ingress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].http.paths.indexOf(variables.root_spec_ingress_item_http_paths_invalid[0])) + ']' + variables.root_spec_ingress_item_http_paths_item : ''
    - name: root_spec_ingress_item_http
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http) == map ? variables.root_spec_ingress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_ingress_invalid[0].http.paths) && variables.root_spec_ingress_item_http_paths != '' ? '.paths' + variables.root_spec_ingress_item_http_paths : '') : ''
    - name: root_spec_ingress_item_metadata
      expression: >-
        type(variables.root_spec_ingress_invalid[0].metadata) == map ? variables.root_spec_ingress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_ingress_invalid[0].icmp) && variables.root_spec_ingress_item_icmp != '' ? '.icmp' + variables.root_spec_ingress_item_icmp : has(variables.root_spec_ingress_invalid[0].notICMP) && variables.root_spec_ingress_item_notICMP != '' ? '.notICMP' + variables.root_spec_ingress_item_notICMP : has(variables.root_spec_ingress_invalid[0].source) && variables.root_spec_ingress_item_source != '' ? '.source' + variables.root_spec_ingress_item_source : has(variables.root_spec_ingress_invalid[0].destination) && variables.root_spec_ingress_item_destination != '' ? '.destination' + variables.root_spec_ingress_item_destination : has(variables.root_spec_ingress_invalid[0].http) && variables.root_spec_ingress_item_http != '' ? '.http' + variables.root_spec_ingress_item_http : has(variables.root_spec_ingress_invalid[0].metadata) && variables.root_spec_ingress_item_metadata != '' ? '.metadata' + variables.root_spec_ingress_item_metadata : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_egress_item_icmp
      expression: >-
        type(variables.root_spec_egress_invalid[0].icmp) == map ? variables.root_spec_egress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_notICMP
      expression: >-
        type(variables.root_spec_egress_invalid[0].notICMP) == map ? variables.root_spec_egress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.services) == map ? variables.root_spec_egress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_source
      expression: >-
        type(variables.root_spec_egress_invalid[0].source) == map ? variables.root_spec_egress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].source.services) && variables.root_spec_egress_item_source_services != '' ? '.services' + variables.root_spec_egress_item_source_services : has(variables.root_spec_egress_invalid[0].source.serviceAccounts) && variables.root_spec_egress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_source_serviceAccounts : '') : ''
    - name: root_spec_egress_item_destination_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.services) == map ? variables.root_spec_egress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination) == map ? variables.root_spec_egress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].destination.services) && variables.root_spec_egress_item_destination_services != '' ? '.services' + variables.root_spec_egress_item_destination_services : has(variables.root_spec_egress_invalid[0].destination.serviceAccounts) && variables.root_spec_egress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_egress_item_http_paths_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_http_paths_item
      expression: >-
        type(variables.root_spec_egress_item_http_paths_invalid[0]) == map ? variables.root_spec_egress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_egress_item_http_paths
      expression: >-
        type(variables.root_spec_egress_invalid[0].http.paths) == list && variables.root_spec_egress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].http.paths.indexOf(variables.root_spec_egress_item_http_paths_invalid[0])) + ']' + variables.root_spec_egress_item_http_paths_item : ''
    - name: root_spec_egress_item_http
      expression: >-
        type(variables.root_spec_egress_invalid[0].http) == map ? variables.root_spec_egress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_egress_invalid[0].http.paths) && variables.root_spec_egress_item_http_paths != '' ? '.paths' + variables.root_spec_egress_item_http_paths : '') : ''
    - name: root_spec_egress_item_metadata
      expression: >-
        type(variables.root_spec_egress_invalid[0].metadata) == map ? variables.root_spec_egress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_egress_invalid[0].icmp) && variables.root_spec_egress_item_icmp != '' ? '.icmp' + variables.root_spec_egress_item_icmp : has(variables.root_spec_egress_invalid[0].notICMP) && variables.root_spec_egress_item_notICMP != '' ? '.notICMP' + variables.root_spec_egress_item_notICMP : has(variables.root_spec_egress_invalid[0].source) && variables.root_spec_egress_item_source != '' ? '.source' + variables.root_spec_egress_item_source : has(variables.root_spec_egress_invalid[0].destination) && variables.root_spec_egress_item_destination != '' ? '.destination' + variables.root_spec_egress_item_destination : has(variables.root_spec_egress_invalid[0].http) && variables.root_spec_egress_item_http != '' ? '.http' + variables.root_spec_egress_item_http : has(variables.root_spec_egress_invalid[0].metadata) && variables.root_spec_egress_item_metadata != '' ? '.metadata' + variables.root_spec_egress_item_metadata : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward','stagedAction'])).map(k, '.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, namespaceSelector, doNotTrack, preDNAT, applyOnForward, stagedAction')[?0].orValue(has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-stagedkubernetesnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["stagedkubernetesnetworkpolicies"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["stagedkubernetesnetworkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['podSelector','policyTypes','ingress','egress','stagedAction'])) != [] || has(dyn(object).spec.podSelector) && (dyn(object).spec.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.podSelector.matchExpressions) && dyn(object).spec.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.podSelector.matchExpressions) == list) && type(dyn(object).spec.podSelector) == map || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['from','ports'])) != [] || has(i0.from) && i0.from.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.from) == list || has(i0.ports) && i0.ports.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['to','ports'])) != [] || has(i0.to) && i0.to.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.to) == list || has(i0.ports) && i0.ports.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_podSelector_matchExpressions_invalid
      expression: >-
        dyn(object).spec.podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_podSelector_matchExpressions
      expression: >-
        type(dyn(object).spec.podSelector.matchExpressions) == list && variables.root_spec_podSelector_matchExpressions_invalid != [] ? '[' + string(dyn(object).spec.podSelector.matchExpressions.indexOf(variables.root_spec_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_podSelector_matchExpressions_item : ''
    - name: root_spec_podSelector
      expression: >-
        type(dyn(object).spec.podSelector) == map ? dyn(object).spec.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(dyn(object).spec.podSelector.matchExpressions) && variables.root_spec_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_podSelector_matchExpressions : '') : ''
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['from','ports'])) != [] || has(i0.from) && i0.from.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.from) == list || has(i0.ports) && i0.ports.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map)
    - name: root_spec_ingress_item_from_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].from.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i0.podSelector) && (i0.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.podSelector.matchExpressions) && i0.podSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.podSelector.matchExpressions) == list) && type(i0.podSelector) == map || has(i0.namespaceSelector) && (i0.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.namespaceSelector.matchExpressions) && i0.namespaceSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.namespaceSelector.matchExpressions) == list) && type(i0.namespaceSelector) == map || has(i0.ipBlock) && (i0.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i0.ipBlock) == map) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_podSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_ingress_item_from_invalid[0].podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_ingress_item_from_item_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_ingress_item_from_item_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item_podSelector_matchExpressions
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].podSelector.matchExpressions) == list && variables.root_spec_ingress_item_from_item_podSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_ingress_item_from_invalid[0].podSelector.matchExpressions.indexOf(variables.root_spec_ingress_item_from_item_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item_podSelector_matchExpressions_item : ''
    - name: root_spec_ingress_item_from_item_podSelector
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].podSelector) == map ? variables.root_spec_ingress_item_from_invalid[0].podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].podSelector.matchExpressions) && variables.root_spec_ingress_item_from_item_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_ingress_item_from_item_podSelector_matchExpressions : '') : ''
    - name: root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_ingress_item_from_invalid[0].namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item_namespaceSelector_matchExpressions
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].namespaceSelector.matchExpressions) == list && variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_ingress_item_from_invalid[0].namespaceSelector.matchExpressions.indexOf(variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions_item : ''
    - name: root_spec_ingress_item_from_item_namespaceSelector
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].namespaceSelector) == map ? variables.root_spec_ingress_item_from_invalid[0].namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].namespaceSelector.matchExpressions) && variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_ingress_item_from_item_namespaceSelector_matchExpressions : '') : ''
    - name: root_spec_ingress_item_from_item_ipBlock
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0].ipBlock) == map ? variables.root_spec_ingress_item_from_invalid[0].ipBlock.filter(k, !(k in ['cidr','except'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, except')[?0].orValue('') : ''
    - name: root_spec_ingress_item_from_item
      expression: >-
        type(variables.root_spec_ingress_item_from_invalid[0]) == map ? variables.root_spec_ingress_item_from_invalid[0].filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])).map(k, '.' + string(k) + ': unknown field; expected one of podSelector, namespaceSelector, ipBlock')[?0].orValue(has(variables.root_spec_ingress_item_from_invalid[0].podSelector) && variables.root_spec_ingress_item_from_item_podSelector != '' ? '.podSelector' + variables.root_spec_ingress_item_from_item_podSelector : has(variables.root_spec_ingress_item_from_invalid[0].namespaceSelector) && variables.root_spec_ingress_item_from_item_namespaceSelector != '' ? '.namespaceSelector' + variables.root_spec_ingress_item_from_item_namespaceSelector : has(variables.root_spec_ingress_item_from_invalid[0].ipBlock) && variables.root_spec_ingress_item_from_item_ipBlock != '' ? '.ipBlock' + variables.root_spec_ingress_item_from_item_ipBlock : '') : ''
    - name: root_spec_ingress_item_from
      expression: >-
        type(variables.root_spec_ingress_invalid[0].from) == list && variables.root_spec_ingress_item_from_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].from.indexOf(variables.root_spec_ingress_item_from_invalid[0])) + ']' + variables.root_spec_ingress_item_from_item : ''
    - name: root_spec_ingress_item_ports_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].ports.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_ports_item
      expression: >-
        type(variables.root_spec_ingress_item_ports_invalid[0]) == map ? variables.root_spec_ingress_item_ports_invalid[0].filter(k, !(k in ['protocol','port','endPort'])).map(k, '.' + string(k) + ': unknown field; expected one of protocol, port, endPort')[?0].orValue('') : ''
    - name: root_spec_ingress_item_ports
      expression: >-
        type(variables.root_spec_ingress_invalid[0].ports) == list && variables.root_spec_ingress_item_ports_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].ports.indexOf(variables.root_spec_ingress_item_ports_invalid[0])) + ']' + variables.root_spec_ingress_item_ports_item : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['from','ports'])).map(k, '.' + string(k) + ': unknown field; expected one of from, ports')[?0].orValue(has(variables.root_spec_ingress_invalid[0].from) && variables.root_spec_ingress_item_from != '' ? '.from' + variables.root_spec_ingress_item_from : has(variables.root_spec_ingress_invalid[0].ports) && variables.root_spec_ingress_item_ports != '' ? '.ports' + variables.root_spec_ingress_item_ports : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['to','ports'])) != [] || has(i0.to) && i0.to.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, !(i2 in ['']) && (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.to) == list || has(i0.ports) && i0.ports.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map)
    - name: root_spec_egress_item_to_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].to.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i0.podSelector) && (i0.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.podSelector.matchExpressions) && i0.podSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.podSelector.matchExpressions) == list) && type(i0.podSelector) == map || has(i0.namespaceSelector) && (i0.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i0.namespaceSelector.matchExpressions) && i0.namespaceSelector.matchExpressions.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['key','operator','values'])) != []) && type(i1) == map) != [] && type(i0.namespaceSelector.matchExpressions) == list) && type(i0.namespaceSelector) == map || has(i0.ipBlock) && (i0.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i0.ipBlock) == map) && type(i0) == map)
    - name: root_spec_egress_item_to_item_podSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].podSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_podSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_podSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_podSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_podSelector_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].podSelector.matchExpressions) == list && variables.root_spec_egress_item_to_item_podSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].podSelector.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_podSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_podSelector_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_podSelector
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].podSelector) == map ? variables.root_spec_egress_item_to_invalid[0].podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].podSelector.matchExpressions) && variables.root_spec_egress_item_to_item_podSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_podSelector_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item_namespaceSelector_matchExpressions_invalid
      expression: >-
        variables.root_spec_egress_item_to_invalid[0].namespaceSelector.matchExpressions.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_to_item_namespaceSelector_matchExpressions_item
      expression: >-
        type(variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions_invalid[0]) == map ? variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions_invalid[0].filter(k, !(k in ['key','operator','values'])).map(k, '.' + string(k) + ': unknown field; expected one of key, operator, values')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item_namespaceSelector_matchExpressions
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].namespaceSelector.matchExpressions) == list && variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions_invalid != [] ? '[' + string(variables.root_spec_egress_item_to_invalid[0].namespaceSelector.matchExpressions.indexOf(variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions_invalid[0])) + ']' + variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions_item : ''
    - name: root_spec_egress_item_to_item_namespaceSelector
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].namespaceSelector) == map ? variables.root_spec_egress_item_to_invalid[0].namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])).map(k, '.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].namespaceSelector.matchExpressions) && variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions != '' ? '.matchExpressions' + variables.root_spec_egress_item_to_item_namespaceSelector_matchExpressions : '') : ''
    - name: root_spec_egress_item_to_item_ipBlock
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0].ipBlock) == map ? variables.root_spec_egress_item_to_invalid[0].ipBlock.filter(k, !(k in ['cidr','except'])).map(k, '.' + string(k) + ': unknown field; expected one of cidr, except')[?0].orValue('') : ''
    - name: root_spec_egress_item_to_item
      expression: >-
        type(variables.root_spec_egress_item_to_invalid[0]) == map ? variables.root_spec_egress_item_to_invalid[0].filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])).map(k, '.' + string(k) + ': unknown field; expected one of podSelector, namespaceSelector, ipBlock')[?0].orValue(has(variables.root_spec_egress_item_to_invalid[0].podSelector) && variables.root_spec_egress_item_to_item_podSelector != '' ? '.podSelector' + variables.root_spec_egress_item_to_item_podSelector : has(variables.root_spec_egress_item_to_invalid[0].namespaceSelector) && variables.root_spec_egress_item_to_item_namespaceSelector != '' ? '.namespaceSelector' + variables.root_spec_egress_item_to_item_namespaceSelector : has(variables.root_spec_egress_item_to_invalid[0].ipBlock) && variables.root_spec_egress_item_to_item_ipBlock != '' ? '.ipBlock' + variables.root_spec_egress_item_to_item_ipBlock : '') : ''
    - name: root_spec_egress_item_to
      expression: >-
        type(variables.root_spec_egress_invalid[0].to) == list && variables.root_spec_egress_item_to_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].to.indexOf(variables.root_spec_egress_item_to_invalid[0])) + ']' + variables.root_spec_egress_item_to_item : ''
    - name: root_spec_egress_item_ports_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].ports.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_ports_item
      expression: >-
        type(variables.root_spec_egress_item_ports_invalid[0]) == map ? variables.root_spec_egress_item_ports_invalid[0].filter(k, !(k in ['protocol','port','endPort'])).map(k, '.' + string(k) + ': unknown field; expected one of protocol, port, endPort')[?0].orValue('') : ''
    - name: root_spec_egress_item_ports
      expression: >-
        type(variables.root_spec_egress_invalid[0].ports) == list && variables.root_spec_egress_item_ports_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].ports.indexOf(variables.root_spec_egress_item_ports_invalid[0])) + ']' + variables.root_spec_egress_item_ports_item : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['to','ports'])).map(k, '.' + string(k) + ': unknown field; expected one of to, ports')[?0].orValue(has(variables.root_spec_egress_invalid[0].to) && variables.root_spec_egress_item_to != '' ? '.to' + variables.root_spec_egress_item_to : has(variables.root_spec_egress_invalid[0].ports) && variables.root_spec_egress_item_ports != '' ? '.ports' + variables.root_spec_egress_item_ports : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['podSelector','policyTypes','ingress','egress','stagedAction'])).map(k, '.' + string(k) + ': unknown field; expected one of podSelector, policyTypes, ingress, egress, stagedAction')[?0].orValue(has(dyn(object).spec.podSelector) && variables.root_spec_podSelector != '' ? '.podSelector' + variables.root_spec_podSelector : has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-stagednetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["stagednetworkpolicies"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["stagednetworkpolicies"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','stagedAction'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec_ingress_invalid
      expression: >-
        dyn(object).spec.ingress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_ingress_item_icmp
      expression: >-
        type(variables.root_spec_ingress_invalid[0].icmp) == map ? variables.root_spec_ingress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_notICMP
      expression: >-
        type(variables.root_spec_ingress_invalid[0].notICMP) == map ? variables.root_spec_ingress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.services) == map ? variables.root_spec_ingress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_source
      expression: >-
        type(variables.root_spec_ingress_invalid[0].source) == map ? variables.root_spec_ingress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].source.services) && variables.root_spec_ingress_item_source_services != '' ? '.services' + variables.root_spec_ingress_item_source_services : has(variables.root_spec_ingress_invalid[0].source.serviceAccounts) && variables.root_spec_ingress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_source_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_destination_services
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.services) == map ? variables.root_spec_ingress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_ingress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_ingress_item_destination
      expression: >-
        type(variables.root_spec_ingress_invalid[0].destination) == map ? variables.root_spec_ingress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_ingress_invalid[0].destination.services) && variables.root_spec_ingress_item_destination_services != '' ? '.services' + variables.root_spec_ingress_item_destination_services : has(variables.root_spec_ingress_invalid[0].destination.serviceAccounts) && variables.root_spec_ingress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_ingress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_ingress_item_http_paths_invalid
      expression: >-
        variables.root_spec_ingress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_ingress_item_http_paths_item
      expression: >-
        type(variables.root_spec_ingress_item_http_paths_invalid[0]) == map ? variables.root_spec_ingress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_ingress_item_http_paths
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http.paths) == list && variables.root_spec_ingress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_ingress_invalid[0].http.paths.indexOf(variables.root_spec_ingress_item_http_paths_invalid[0])) + ']' + variables.root_spec_ingress_item_http_paths_item : ''
    - name: root_spec_ingress_item_http
      expression: >-
        type(variables.root_spec_ingress_invalid[0].http) == map ? variables.root_spec_ingress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_ingress_invalid[0].http.paths) && variables.root_spec_ingress_item_http_paths != '' ? '.paths' + variables.root_spec_ingress_item_http_paths : '') : ''
    - name: root_spec_ingress_item_metadata
      expression: >-
        type(variables.root_spec_ingress_invalid[0].metadata) == map ? variables.root_spec_ingress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_ingress_item
      expression: >-
        type(variables.root_spec_ingress_invalid[0]) == map ? variables.root_spec_ingress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_ingress_invalid[0].icmp) && variables.root_spec_ingress_item_icmp != '' ? '.icmp' + variables.root_spec_ingress_item_icmp : has(variables.root_spec_ingress_invalid[0].notICMP) && variables.root_spec_ingress_item_notICMP != '' ? '.notICMP' + variables.root_spec_ingress_item_notICMP : has(variables.root_spec_ingress_invalid[0].source) && variables.root_spec_ingress_item_source != '' ? '.source' + variables.root_spec_ingress_item_source : has(variables.root_spec_ingress_invalid[0].destination) && variables.root_spec_ingress_item_destination != '' ? '.destination' + variables.root_spec_ingress_item_destination : has(variables.root_spec_ingress_invalid[0].http) && variables.root_spec_ingress_item_http != '' ? '.http' + variables.root_spec_ingress_item_http : has(variables.root_spec_ingress_invalid[0].metadata) && variables.root_spec_ingress_item_metadata != '' ? '.metadata' + variables.root_spec_ingress_item_metadata : '') : ''
    - name: root_spec_ingress
      expression: >-
        type(dyn(object).spec.ingress) == list && variables.root_spec_ingress_invalid != [] ? '[' + string(dyn(object).spec.ingress.indexOf(variables.root_spec_ingress_invalid[0])) + ']' + variables.root_spec_ingress_item : ''
    - name: root_spec_egress_invalid
      expression: >-
        dyn(object).spec.egress.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, !(i1 in ['']) && (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map)
    - name: root_spec_egress_item_icmp
      expression: >-
        type(variables.root_spec_egress_invalid[0].icmp) == map ? variables.root_spec_egress_invalid[0].icmp.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_notICMP
      expression: >-
        type(variables.root_spec_egress_invalid[0].notICMP) == map ? variables.root_spec_egress_invalid[0].notICMP.filter(k, !(k in ['type','code'])).map(k, '.' + string(k) + ': unknown field; expected one of type, code')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.services) == map ? variables.root_spec_egress_invalid[0].source.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_source_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].source.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].source.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_source
      expression: >-
        type(variables.root_spec_egress_invalid[0].source) == map ? variables.root_spec_egress_invalid[0].source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].source.services) && variables.root_spec_egress_item_source_services != '' ? '.services' + variables.root_spec_egress_item_source_services : has(variables.root_spec_egress_invalid[0].source.serviceAccounts) && variables.root_spec_egress_item_source_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_source_serviceAccounts : '') : ''
    - name: root_spec_egress_item_destination_services
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.services) == map ? variables.root_spec_egress_invalid[0].destination.services.filter(k, !(k in ['name','namespace'])).map(k, '.' + string(k) + ': unknown field; expected one of name, namespace')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination_serviceAccounts
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination.serviceAccounts) == map ? variables.root_spec_egress_invalid[0].destination.serviceAccounts.filter(k, !(k in ['names','selector'])).map(k, '.' + string(k) + ': unknown field; expected one of names, selector')[?0].orValue('') : ''
    - name: root_spec_egress_item_destination
      expression: >-
        type(variables.root_spec_egress_invalid[0].destination) == map ? variables.root_spec_egress_invalid[0].destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts','domains'])).map(k, '.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts, domains')[?0].orValue(has(variables.root_spec_egress_invalid[0].destination.services) && variables.root_spec_egress_item_destination_services != '' ? '.services' + variables.root_spec_egress_item_destination_services : has(variables.root_spec_egress_invalid[0].destination.serviceAccounts) && variables.root_spec_egress_item_destination_serviceAccounts != '' ? '.serviceAccounts' + variables.root_spec_egress_item_destination_serviceAccounts : '') : ''
    - name: root_spec_egress_item_http_paths_invalid
      expression: >-
        variables.root_spec_egress_invalid[0].http.paths.filter(i0, !(i0 in ['']) && (i0.filter(k, !(k in ['exact','prefix'])) != []) && type(i0) == map)
    - name: root_spec_egress_item_http_paths_item
      expression: >-
        type(variables.root_spec_egress_item_http_paths_invalid[0]) == map ? variables.root_spec_egress_item_http_paths_invalid[0].filter(k, !(k in ['exact','prefix'])).map(k, '.' + string(k) + ': unknown field; expected one of exact, prefix')[?0].orValue('') : ''
    - name: root_spec_egress_item_http_paths
      expression: >-
        type(variables.root_spec_egress_invalid[0].http.paths) == list && variables.root_spec_egress_item_http_paths_invalid != [] ? '[' + string(variables.root_spec_egress_invalid[0].http.paths.indexOf(variables.root_spec_egress_item_http_paths_invalid[0])) + ']' + variables.root_spec_egress_item_http_paths_item : ''
    - name: root_spec_egress_item_http
      expression: >-
        type(variables.root_spec_egress_invalid[0].http) == map ? variables.root_spec_egress_invalid[0].http.filter(k, !(k in ['methods','paths'])).map(k, '.' + string(k) + ': unknown field; expected one of methods, paths')[?0].orValue(has(variables.root_spec_egress_invalid[0].http.paths) && variables.root_spec_egress_item_http_paths != '' ? '.paths' + variables.root_spec_egress_item_http_paths : '') : ''
    - name: root_spec_egress_item_metadata
      expression: >-
        type(variables.root_spec_egress_invalid[0].metadata) == map ? variables.root_spec_egress_invalid[0].metadata.filter(k, !(k in ['annotations'])).map(k, '.' + string(k) + ': unknown field; expected one of annotations')[?0].orValue('') : ''
    - name: root_spec_egress_item
      expression: >-
        type(variables.root_spec_egress_invalid[0]) == map ? variables.root_spec_egress_invalid[0].filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])).map(k, '.' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata')[?0].orValue(has(variables.root_spec_egress_invalid[0].icmp) && variables.root_spec_egress_item_icmp != '' ? '.icmp' + variables.root_spec_egress_item_icmp : has(variables.root_spec_egress_invalid[0].notICMP) && variables.root_spec_egress_item_notICMP != '' ? '.notICMP' + variables.root_spec_egress_item_notICMP : has(variables.root_spec_egress_invalid[0].source) && variables.root_spec_egress_item_source != '' ? '.source' + variables.root_spec_egress_item_source : has(variables.root_spec_egress_invalid[0].destination) && variables.root_spec_egress_item_destination != '' ? '.destination' + variables.root_spec_egress_item_destination : has(variables.root_spec_egress_invalid[0].http) && variables.root_spec_egress_item_http != '' ? '.http' + variables.root_spec_egress_item_http : has(variables.root_spec_egress_invalid[0].metadata) && variables.root_spec_egress_item_metadata != '' ? '.metadata' + variables.root_spec_egress_item_metadata : '') : ''
    - name: root_spec_egress
      expression: >-
        type(dyn(object).spec.egress) == list && variables.root_spec_egress_invalid != [] ? '[' + string(dyn(object).spec.egress.indexOf(variables.root_spec_egress_invalid[0])) + ']' + variables.root_spec_egress_item : ''
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','stagedAction'])).map(k, '.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, stagedAction')[?0].orValue(has(dyn(object).spec.ingress) && variables.root_spec_ingress != '' ? '.ingress' + variables.root_spec_ingress : has(dyn(object).spec.egress) && variables.root_spec_egress != '' ? '.egress' + variables.root_spec_egress : '') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-fields-tiers
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{"apiGroups":["crd.projectcalico.org"],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["tiers"]},{"apiGroups":["projectcalico.org"],"apiVersions":["v3"],"operations":["CREATE","UPDATE"],"resources":["tiers"]}]
  matchConditions:
    - name: not-a-component
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:(kube-system:bulrush-(agent|initialize)|' +
        '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['order','defaultAction'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  variables:
    - name: root_spec
      expression: >-
        type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['order','defaultAction'])).map(k, '.' + string(k) + ': unknown field; expected one of order, defaultAction')[?0].orValue('') : ''
    - name: root
      expression: >-
        type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])).map(k, '.' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status')[?0].orValue(has(dyn(object).spec) && variables.root_spec != '' ? '.spec' + variables.root_spec : '') : ''
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
---
# Source: bulrush/templates/admission/free-nodes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-free-nodes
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
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-typha$')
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
# Source: bulrush/templates/admission/host-ports.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-host-ports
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
      # The ports of a pod cannot change.
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: pod-network
      expression: "!object.spec.?hostNetwork.orValue(false)"
  variables:
    - name: reserved
      expression: "[9099,5473,5475,9098,9097,5474,5476,9086,9087]"
  validations:
    - expression: >-
        [object.spec.containers, object.spec.?initContainers.orValue([])].all(containers, containers.all(container,
        container.?ports.orValue([]).all(port,
        port.?protocol.orValue('TCP') != 'TCP' || !(port.?hostPort.orValue(0) in variables.reserved))))
      message: Bulrush listens on the nodes' TCP ports 5473, 5474, 5475, 5476, 9086, 9087, 9097, 9098, 9099. Choose another hostPort
      reason: Forbidden
---
# Source: bulrush/templates/admission/manager.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-manager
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
      - apiGroups: [networking.k8s.io, policy.networking.k8s.io, crd.projectcalico.org, projectcalico.org]
        apiVersions: ["*"]
        operations: [UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
  matchConditions:
    - name: manager
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
  variables:
    - name: key
      expression: "'bulrush.io/status'"
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: isRestore
      expression: >-
        (object == null || dyn(object).?spec != dyn(oldObject).?spec ||
        ['bulrush.io/confirm-by', 'bulrush.io/previous-spec', 'kubectl.kubernetes.io/last-applied-configuration'].exists(key,
        object.metadata.?annotations[?key] != oldObject.metadata.?annotations[?key]))
    # Typha checks that the labels and annotations are then the recorded ones.
    - name: restoresMetadata
      expression: variables.isRestore && variables.before[?'bulrush.io/previous-spec'].orValue('').contains('"metadata":')
    - name: mutableKeys
      expression: >-
        variables.isRestore ?
        ['bulrush.io/confirm-by', 'bulrush.io/previous-spec', 'kubectl.kubernetes.io/last-applied-configuration'] :
        request.resource.group == 'networking.k8s.io' ? [variables.key] : []
    - name: appliedBefore
      expression: dyn(oldObject.metadata).?managedFields.orValue([]).filter(entry, entry.operation == 'Apply')
  validations:
    # The permission to patch the status annotation must not allow a restore that Typha is not registered to check.
    - expression: >-
        !variables.isRestore || authorizer.group('bulrush.io').resource('deadlines').check('restore').allowed()
      message: The manager may not restore policies without the ClusterRoleBinding bulrush-restore
      reason: Forbidden
    - expression: >-
        !variables.isRestore || 'bulrush.io/confirm-by' in variables.before &&
        ('bulrush.io/previous-spec' in variables.before) == (object != null)
      message: The manager may only restore a policy that has a deadline and a previous spec, or delete one that has only a deadline
      reason: Forbidden
    - expression: >-
        object == null ||
        [dyn(oldObject), dyn(object)].all(version, version.all(field,
        field in ['metadata', 'spec'] || dyn(object)[?field] == dyn(oldObject)[?field])) &&
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(field,
        field in ['labels', 'annotations', 'generation', 'managedFields'] ||
        dyn(object.metadata)[?field] == dyn(oldObject.metadata)[?field])) &&
        (variables.restoresMetadata || object.metadata.?labels == oldObject.metadata.?labels &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key in variables.mutableKeys || variables.after[?key] == variables.before[?key])))
      message: Apart from a restore, the manager may change only the annotation bulrush.io/status of a Kubernetes NetworkPolicy
      reason: Forbidden
    # The manager has access to every tier, but the author of the previous spec may not.
    - expression: >-
        object == null || !request.resource.group.endsWith('projectcalico.org') ||
        dyn(object).?spec.?tier.orValue('') in [dyn(''), dyn('default'), dyn(oldObject).?spec.?tier.orValue('')]
      message: A restore may not move a policy into another tier than default
      reason: Forbidden
    # A co-owned field would outlive its removal by the real owner. A restore returns fields to their owner.
    - expression: >-
        variables.isRestore || dyn(object.metadata).?managedFields.orValue([]).all(entry,
        entry.operation != 'Apply' || entry in variables.appliedBefore ||
        variables.appliedBefore.exists(old, old.manager == entry.manager && old.?subresource == entry.?subresource &&
        old.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue() &&
        !entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue()))
      message: The manager may not use server-side apply on a policy
      reason: Forbidden
---
# Source: bulrush/templates/admission/mirror-pods.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-mirror-pods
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
        operations: [CREATE, UPDATE]
        resources: [pods, pods/status]
  matchConditions:
    # NodeRestriction keeps a kubelet from relabeling its other pods, but a cluster can run without that plugin.
    - name: mirror-or-relabeled-by-kubelet
      expression: >-
        'kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}) ||
        request.userInfo.username.startsWith('system:node:') &&
        (oldObject == null || object.metadata.?labels.orValue({}) != oldObject.metadata.?labels.orValue({}))
  validations:
    - expression: >-
        object.metadata.?labels[?'app.kubernetes.io/name'].orValue('') != 'bulrush' &&
        !object.metadata.?labels[?'k8s-app'].orValue('').matches('^(calico-typha$|bulrush-)')
      message: A kubelet may not give a pod the labels of Bulrush. Change the labels k8s-app and app.kubernetes.io/name of the static pod
      reason: Forbidden
---
# Source: bulrush/templates/admission/own-ipam.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-own-ipam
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
      - apiGroups: [projectcalico.org, crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [ipamblocks, ipamhandles, blockaffinities]
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:bulrush-agent'
  variables:
    - name: node
      expression: request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([''])[0]
    - name: versions
      expression: "[dyn(oldObject), dyn(object)].filter(version, version != null)"
    # The entries that the node's tunnel addresses have in a block.
    - name: own
      expression: >-
        ['ipip', 'vxlan', 'vxlanV6', 'wireguard', 'wireguardV6'].map(kind, {
        'handle_id': dyn(kind.replace('V6', '-v6') + '-tunnel-addr-' + variables.node),
        'secondary': dyn({'node': variables.node, 'type': kind + 'TunnelAddress'})})
    - name: handles
      expression: variables.own.map(entry, entry.handle_id)
    - name: cidrName
      expression: variables.versions[0].spec.cidr.replace('.', '-').replace(':', '-').replace('/', '-')
    - name: isBlock
      expression: request.resource.resource == 'ipamblocks'
    # The entry of each address of the block, or null if the address is free.
    - name: after
      expression: "object.spec.allocations.map(index, index == null ? dyn(null) : object.spec.attributes[index])"
    - name: before
      expression: "oldObject.spec.allocations.map(index, index == null ? dyn(null) : oldObject.spec.attributes[index])"
    # Kubernetes 1.30 has neither lists.range() nor flatten(). A block has at most 64 * 64 addresses.
    - name: digits
      expression: "[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63]"
    - name: ordinals
      expression: >-
        variables.digits.filter(high, high * 64 < size(variables.before))
        .map(high, variables.digits.map(low, string(high * 64 + low)).join(',')).join(',').split(',')
        .map(text, int(text)).filter(i, i < size(variables.before))
    - name: changed
      expression: >-
        variables.ordinals.filter(i, variables.before[i] != (object == null ? dyn(null) : variables.after[i]))
  validations:
    - expression: variables.node != ''
      message: An agent may write IPAM records only with a ServiceAccount token that is bound to a node
      reason: Forbidden
    # An owner reference would make the garbage collector delete the record. Calico's metadata annotation can replace the
    # creation time, by which the older of two overlapping blocks wins.
    - expression: >-
        object == null || (oldObject == null ? !has(object.metadata.ownerReferences) && !has(object.metadata.finalizers) &&
        (!variables.isBlock || object.metadata.?annotations[?'projectcalico.org/metadata'].orValue('{}') == '{}') :
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(field,
        field in ['generation', 'managedFields'] ||
        dyn(object.metadata)[?field] == dyn(oldObject.metadata)[?field])))
      message: An agent may not change the metadata of an IPAM record, or give it owners, finalizers or a creation time
      reason: Forbidden
    - expression: >-
        request.resource.resource != 'ipamhandles' ||
        variables.versions.all(handle, handle.metadata.name in variables.handles && handle.spec.handleID == handle.metadata.name)
      message: An agent may write only the IPAMHandles of its own node's tunnel addresses
      reason: Forbidden
    # A name that would have 253 characters or more ends in a hash.
    - expression: >-
        request.resource.resource != 'blockaffinities' || variables.versions.all(affinity,
        affinity.spec.node == variables.node && affinity.spec.cidr == variables.versions[0].spec.cidr &&
        [variables.node + '-' + variables.cidrName].all(name,
        size(name) < 253 ? affinity.metadata.name == name : affinity.metadata.name.startsWith(name.substring(0, 240))))
      message: An agent may write only the BlockAffinities of its own node, named after the node and the CIDR
      reason: Forbidden
    # With another name or spelling, a second block could have the addresses of an existing one.
    - expression: >-
        !variables.isBlock || oldObject != null || object.metadata.name == variables.cidrName &&
        object.spec.?affinity.orValue('') == 'host:' + variables.node && size(object.spec.attributes) == 0
      message: An agent may create only an empty IPAMBlock for its own node, named after its CIDR
      reason: Forbidden
    - expression: >-
        !variables.isBlock || object != null || oldObject.spec.?affinity.orValue('') in [dyn(''), dyn(null)]
      message: An agent may not delete an IPAMBlock that has an affinity
      reason: Forbidden
    # Free addresses have no entry. Old versions of Calico gave tunnel addresses an entry without an owner.
    - expression: >-
        !variables.isBlock || oldObject == null || size(variables.ordinals) == size(variables.before) &&
        variables.changed.all(i, [variables.before[i]].all(entry,
        entry.?handle_id.orValue('') in variables.handles || entry.?secondary.orValue(null) in variables.own.map(own, own.secondary) ||
        !(entry.?releasedAt.orValue('') in [dyn(''), dyn(null)]) ||
        entry.?handle_id.orValue('') in [dyn(''), dyn(null)] && entry.?secondary.orValue(null) in [dyn({}), dyn(null)]))
      message: An agent may not take or release an address that has another owner
      reason: Forbidden
    - expression: >-
        !variables.isBlock || request.operation != 'UPDATE' ||
        [dyn(oldObject.spec), dyn(object.spec)].all(fields, fields.all(field,
        field in ['allocations', 'unallocated', 'attributes', 'sequenceNumber', 'sequenceNumberForAllocation'] ||
        dyn(object.spec)[?field] == dyn(oldObject.spec)[?field])) &&
        size(variables.after) == size(variables.before) &&
        variables.changed.all(i, variables.after[i] == null || variables.after[i] in variables.own ||
        variables.before[i] != null && variables.after[i].map(field, field) == ['releasedAt']) &&
        object.spec.unallocated == (oldObject.spec.unallocated + variables.changed).filter(i, variables.after[i] == null)
      message: An agent may change an IPAMBlock only to assign or release its own node's addresses
      reason: Forbidden
---
# Source: bulrush/templates/admission/own-node.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-own-node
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
        resources: [nodes, nodes/status]
  matchConditions:
    # Matches the account in any namespace, so that the agent stays confined if a tool such as Kustomize moves it.
    - name: agent
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-agent$')
  variables:
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # The permission to patch the Node itself is only for the startup taint.
    - name: writable
      expression: >-
        request.?subResource.orValue('') != 'status' ? [] :
        ['BulrushNetworking', 'IPv4Address', 'IPv6Address', 'IPv4IPIPTunnelAddr', 'IPv4VXLANTunnelAddr',
        'IPv6VXLANTunnelAddr', 'IPv4WireguardInterfaceAddr', 'IPv6WireguardInterfaceAddr', 'WireguardPublicKey',
        'WireguardPublicKeyV6'].map(name, 'projectcalico.org/' + name)
    - name: taintsBefore
      expression: dyn(oldObject.spec).?taints.orValue([])
    - name: taintsAfter
      expression: dyn(object.spec).?taints.orValue([])
  validations:
    - expression: object.metadata.name in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
      message: An agent may change only the Node that its ServiceAccount token is bound to
      reason: Forbidden
    # The status subresource also accepts metadata. With labels, a node could attract other nodes' workloads.
    - expression: >-
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(field,
        field in ['annotations', 'managedFields'] ||
        dyn(object.metadata)[?field] == dyn(oldObject.metadata)[?field])) &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key in variables.writable || variables.after[?key] == variables.before[?key]))
      message: An agent may change only the annotations of its Node that hold its addresses and WireGuard keys
      reason: Forbidden
    # The addresses in the status outrank those in annotations, so only the kubelet may report them.
    - expression: >-
        [dyn(oldObject.status), dyn(object.status)].all(fields, fields.all(field,
        field in ['conditions'] ||
        dyn(object.status)[?field] == dyn(oldObject.status)[?field])) &&
        object.status.?conditions.orValue([]).filter(condition, condition.type != 'NetworkUnavailable') ==
        oldObject.status.?conditions.orValue([]).filter(condition, condition.type != 'NetworkUnavailable')
      message: An agent may change only the condition NetworkUnavailable in the status of its Node
      reason: Forbidden
    - expression: >-
        [dyn(oldObject.spec), dyn(object.spec)].all(fields, fields.all(field,
        field in ['taints'] ||
        dyn(object.spec)[?field] == dyn(oldObject.spec)[?field])) &&
        (variables.taintsAfter == variables.taintsBefore || variables.taintsAfter ==
        variables.taintsBefore.filter(taint, !(taint.key in ["startup-taint.cluster-autoscaler.kubernetes.io/bulrush","readiness.k8s.io/bulrush"])))
      message: An agent may change the spec of its Node only by removing the startup taint
      reason: Forbidden
---
# Source: bulrush/templates/admission/performance-hints.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-performance-hints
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
      - apiGroups: [projectcalico.org, crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, stagednetworkpolicies]
  validations:
    - expression: >-
        size(object.?spec.?performanceHints.orValue([])) == 0 ||
        (oldObject != null && object.?spec == oldObject.?spec) ||
        (oldObject != null && object.?spec.?performanceHints == oldObject.?spec.?performanceHints &&
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')) ||
        authorizer.group(request.resource.group).resource('globalnetworkpolicies').check('create').allowed()
      message: spec.performanceHints affects every node and requires permission to create GlobalNetworkPolicies
      reason: Forbidden
---
# Source: bulrush/templates/admission/pod-addresses.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-pod-addresses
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
        operations: [CREATE, UPDATE]
        # The API server copies the annotations of a Binding to its pod.
        resources: [pods, pods/status, pods/binding, bindings]
  variables:
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: changedReports
      expression: >-
        ['cni.projectcalico.org/podIP', 'cni.projectcalico.org/podIPs', 'cni.projectcalico.org/containerID',
        'vpc.amazonaws.com/pod-ips'].filter(key, variables.after[?key] != variables.before[?key])
    - name: changedRequests
      expression: >-
        ['cni.projectcalico.org/floatingIPs', 'cni.projectcalico.org/allowedSourcePrefixes',
        'cni.projectcalico.org/ipAddrsNoIpam']
        .filter(key, key in variables.after && variables.after[?key] != variables.before[?key])
    - name: mayAssign
      expression: authorizer.group('bulrush.io').resource('podaddresses').check('assign').allowed()
    # Kubelets and CNI plugins update existing pods. Workload controllers may also patch all pods, but they create pods
    # from tenants' templates, so that permission does not count for CREATE. The agent's permission on pods/status is
    # only for bulrush-early-addresses.
    - name: mayReport
      expression: >-
        request.operation == 'UPDATE' &&
        request.userInfo.username != 'system:serviceaccount:kube-system:bulrush-agent' &&
        ('system:nodes' in request.userInfo.groups ||
        ['patch', 'update'].exists(verb,
        authorizer.group('').resource('pods').subresource(request.?subResource.orValue('')).check(verb).allowed()))
  validations:
    - expression: size(variables.changedReports) == 0 || variables.mayReport || variables.mayAssign
      messageExpression: >-
        'Only the CNI plugin may change the annotation ' + variables.changedReports[0] + (oldObject != null ? '. Keep its stored value' :
        '. Remove ' + variables.changedReports.join(', ') + ' from metadata.annotations of the new pod. For kubectl debug --copy-to, pass --profile=general and omit --keep-annotations')
      reason: Forbidden
    - expression: >-
        size(variables.changedRequests) == 0 ||
        namespaceObject.metadata.?labels[?'bulrush.io/address-requests'].orValue('') == 'allowed' || variables.mayAssign
      messageExpression: >-
        'The annotation ' + variables.changedRequests[0] + ' requires the Namespace label bulrush.io/address-requests=allowed. ' +
        'Remove the annotation, or ask an administrator to label the Namespace'
      reason: Forbidden
    - expression: >-
        request.?subResource.orValue('') != 'status' ||
        dyn(object).?status.?podIPs == dyn(oldObject).?status.?podIPs || variables.mayReport || variables.mayAssign
      message: Only the kubelet may change status.podIPs
      reason: Forbidden
---
# Source: bulrush/templates/admission/status-events.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-status-events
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
        operations: [CREATE, UPDATE]
        resources: [events]
    # An Event of events.k8s.io has other fields, and the manager has no permission in that group.
    matchPolicy: Exact
  matchConditions:
    - name: manager
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
  validations:
    - expression: >-
        object.metadata.name.startsWith('bulrush.') &&
        object.involvedObject.?apiVersion.orValue('').matches('^((crd[.])?projectcalico[.]org|(policy[.])?networking[.]k8s[.]io)/') &&
        object.involvedObject.?kind.orValue('').endsWith('NetworkPolicy')
      message: The manager may write only its own Events, which are named bulrush.* and concern a network policy
      reason: Forbidden
---
# Source: bulrush/templates/admission/tiers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-tiers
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
      - apiGroups: [projectcalico.org, crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  variables:
    - name: name
      expression: "object == null ? oldObject.metadata.name : object.metadata.name"
    - name: verb
      expression: request.operation.lowerAscii()
    - name: resource
      expression: "'tier.' + request.resource.resource"
    - name: newTier
      expression: "object == null ? '' : object.?spec.?tier.orValue('')"
    - name: oldTier
      expression: "oldObject == null ? '' : oldObject.?spec.?tier.orValue('')"
    # The API server allows two authorization checks per expression, so the checks are separate variables.
    - name: newTierOwned
      expression: authorizer.group(request.resource.group).resource('tiers').name(variables.newTier).check('update').allowed()
    - name: newTierVisible
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.newTier).check('get').allowed()
    - name: newTierGranted
      expression: >-
        [string(variables.newTier) + '.*', string(variables.name)].exists(name,
        authorizer.group('projectcalico.org').resource(variables.resource).namespace(request.?namespace.orValue(''))
        .name(name).check(variables.verb).allowed())
    - name: oldTierOwned
      expression: authorizer.group(request.resource.group).resource('tiers').name(variables.oldTier).check('update').allowed()
    - name: oldTierVisible
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.oldTier).check('get').allowed()
    - name: oldTierGranted
      expression: >-
        [string(variables.oldTier) + '.*', string(variables.name)].exists(name,
        authorizer.group('projectcalico.org').resource(variables.resource).namespace(request.?namespace.orValue(''))
        .name(name).check(variables.verb).allowed())
  validations:
    - expression: >-
        variables.newTier in ['', 'default'] || variables.newTierOwned ||
        (variables.newTierVisible && variables.newTierGranted)
      messageExpression: >-
        'Tier ' + string(variables.newTier) + ' requires get on the Tier and ' + variables.verb + ' on ' +
        variables.resource + ' named ' + string(variables.newTier) + '.* in the API group projectcalico.org'
      reason: Forbidden
    - expression: >-
        variables.oldTier in ['', 'default'] || variables.oldTierOwned ||
        (variables.oldTierVisible && variables.oldTierGranted)
      messageExpression: >-
        'Tier ' + string(variables.oldTier) + ' requires get on the Tier and ' + variables.verb + ' on ' +
        variables.resource + ' named ' + string(variables.oldTier) + '.* in the API group projectcalico.org'
      reason: Forbidden
---
# Source: bulrush/templates/admission/typha-scale.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bulrush-typha-scale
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
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments/scale]
  matchConditions:
    - name: typha
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-typha$')
  variables:
    # A Scale omits a count of zero.
    - name: replicas
      expression: object.?spec.?replicas.orValue(0)
  validations:
    - expression: variables.replicas >= 1 && (variables.replicas <= 200 || variables.replicas < oldObject.?spec.?replicas.orValue(0))
      message: Typha may not scale itself to zero or above 200 replicas
      reason: Forbidden
---
# Source: bulrush/templates/admission/anchor-scale.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-anchor-scale
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-anchor-scale
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/deadlines.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-deadlines
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-deadlines
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/early-addresses.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-early-addresses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-early-addresses
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-bgpconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-bgpconfigurations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-bgpfilters
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-bgpfilters
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-bgppeers
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-bgppeers
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-blockaffinities
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-blockaffinities
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-caliconodestatuses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-caliconodestatuses
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-clusterinformations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-clusterinformations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-clusternetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-clusternetworkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-felixconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-felixconfigurations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-globalnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-globalnetworkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-globalnetworksets
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-globalnetworksets
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-hostendpoints
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-hostendpoints
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ipamblocks
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ipamblocks
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ipamconfigs
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ipamconfigs
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ipamconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ipamconfigurations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ipamhandles
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ipamhandles
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ippools
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ippools
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-ipreservations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-ipreservations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-kubecontrollersconfigurations
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-kubecontrollersconfigurations
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-networkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-networkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-networksets
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-networksets
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-stagedglobalnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-stagedglobalnetworkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-stagedkubernetesnetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-stagedkubernetesnetworkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-stagednetworkpolicies
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-stagednetworkpolicies
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/fields.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-fields-tiers
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-fields-tiers
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/free-nodes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-free-nodes
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-free-nodes
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/host-ports.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-host-ports
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-host-ports
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/manager.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-manager
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-manager
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/mirror-pods.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-mirror-pods
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-mirror-pods
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/own-ipam.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-own-ipam
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-own-ipam
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/own-node.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-own-node
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-own-node
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/performance-hints.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-performance-hints
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-performance-hints
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/pod-addresses.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-pod-addresses
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-pod-addresses
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/status-events.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-status-events
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-status-events
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/tiers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-tiers
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-tiers
  validationActions: [Deny]
---
# Source: bulrush/templates/admission/typha-scale.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bulrush-typha-scale
  labels:
    k8s-app: bulrush-admission
    app.kubernetes.io/name: bulrush
    app.kubernetes.io/instance: "bulrush"
    app.kubernetes.io/component: bulrush-admission
    app.kubernetes.io/version: "0.4.0"
spec:
  policyName: bulrush-typha-scale
  validationActions: [Deny]
