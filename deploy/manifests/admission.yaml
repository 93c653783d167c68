# Generated from deploy/helm/bulrush by "npm run generate:manifests". Do not edit.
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
    app.kubernetes.io/version: "0.1.0"
rules:
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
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
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-early-addresses
subjects:
  - kind: ServiceAccount
    name: bulrush-agent
    namespace: "kube-system"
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
    app.kubernetes.io/version: "0.1.0"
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
      message: Only the Bulrush agent may set, change or remove the annotation bulrush.io/pod-ips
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['serviceLoadBalancerIPs','serviceExternalIPs','serviceClusterIPs','localWorkloadPeeringIPV4','localWorkloadPeeringIPV6','logSeverityScreen','nodeToNodeMeshEnabled','asNumber','serviceLoadBalancerAggregation','communities','prefixAdvertisements','listenPort','nodeMeshPassword','nodeMeshMaxRestartTime','bindMode','ignoredInterfaces','ipv4NormalRoutePriority','ipv6NormalRoutePriority','programClusterRoutes'])) != [] || has(dyn(object).spec.serviceLoadBalancerIPs) && dyn(object).spec.serviceLoadBalancerIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceLoadBalancerIPs) == list || has(dyn(object).spec.serviceExternalIPs) && dyn(object).spec.serviceExternalIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceExternalIPs) == list || has(dyn(object).spec.serviceClusterIPs) && dyn(object).spec.serviceClusterIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.serviceClusterIPs) == list || has(dyn(object).spec.communities) && dyn(object).spec.communities.filter(i0, (i0.filter(k, !(k in ['name','value'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.communities) == list || has(dyn(object).spec.prefixAdvertisements) && dyn(object).spec.prefixAdvertisements.filter(i0, (i0.filter(k, !(k in ['cidr','communities'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.prefixAdvertisements) == list || has(dyn(object).spec.nodeMeshPassword) && (dyn(object).spec.nodeMeshPassword.filter(k, !(k in ['secretKeyRef'])) != [] || has(dyn(object).spec.nodeMeshPassword.secretKeyRef) && (dyn(object).spec.nodeMeshPassword.secretKeyRef.filter(k, !(k in ['name','key','optional'])) != []) && type(dyn(object).spec.nodeMeshPassword.secretKeyRef) == map) && type(dyn(object).spec.nodeMeshPassword) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['serviceLoadBalancerIPs','serviceExternalIPs','serviceClusterIPs','localWorkloadPeeringIPV4','localWorkloadPeeringIPV6','logSeverityScreen','nodeToNodeMeshEnabled','asNumber','serviceLoadBalancerAggregation','communities','prefixAdvertisements','listenPort','nodeMeshPassword','nodeMeshMaxRestartTime','bindMode','ignoredInterfaces','ipv4NormalRoutePriority','ipv6NormalRoutePriority','programClusterRoutes']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of serviceLoadBalancerIPs, serviceExternalIPs, serviceClusterIPs, localWorkloadPeeringIPV4, localWorkloadPeeringIPV6, logSeverityScreen, nodeToNodeMeshEnabled, asNumber, serviceLoadBalancerAggregation, communities, prefixAdvertisements, listenPort, nodeMeshPassword, nodeMeshMaxRestartTime, bindMode, ignoredInterfaces, ipv4NormalRoutePriority, ipv6NormalRoutePriority, programClusterRoutes').or(has(dyn(object).spec.serviceLoadBalancerIPs) ? (type(dyn(object).spec.serviceLoadBalancerIPs) == list ? dyn(object).spec.serviceLoadBalancerIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr']))[?0].optMap(k, 'spec.serviceLoadBalancerIPs[' + string(dyn(object).spec.serviceLoadBalancerIPs.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr') : optional.none())) : optional.none()).or(has(dyn(object).spec.serviceExternalIPs) ? (type(dyn(object).spec.serviceExternalIPs) == list ? dyn(object).spec.serviceExternalIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr']))[?0].optMap(k, 'spec.serviceExternalIPs[' + string(dyn(object).spec.serviceExternalIPs.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr') : optional.none())) : optional.none()).or(has(dyn(object).spec.serviceClusterIPs) ? (type(dyn(object).spec.serviceClusterIPs) == list ? dyn(object).spec.serviceClusterIPs.filter(i0, (i0.filter(k, !(k in ['cidr'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr']))[?0].optMap(k, 'spec.serviceClusterIPs[' + string(dyn(object).spec.serviceClusterIPs.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr') : optional.none())) : optional.none()).or(has(dyn(object).spec.communities) ? (type(dyn(object).spec.communities) == list ? dyn(object).spec.communities.filter(i0, (i0.filter(k, !(k in ['name','value'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['name','value']))[?0].optMap(k, 'spec.communities[' + string(dyn(object).spec.communities.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of name, value') : optional.none())) : optional.none()).or(has(dyn(object).spec.prefixAdvertisements) ? (type(dyn(object).spec.prefixAdvertisements) == list ? dyn(object).spec.prefixAdvertisements.filter(i0, (i0.filter(k, !(k in ['cidr','communities'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr','communities']))[?0].optMap(k, 'spec.prefixAdvertisements[' + string(dyn(object).spec.prefixAdvertisements.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr, communities') : optional.none())) : optional.none()).or(has(dyn(object).spec.nodeMeshPassword) ? (type(dyn(object).spec.nodeMeshPassword) == map ? dyn(object).spec.nodeMeshPassword.filter(k, !(k in ['secretKeyRef']))[?0].optMap(k, 'spec.nodeMeshPassword.' + string(k) + ': unknown field; expected one of secretKeyRef').or(has(dyn(object).spec.nodeMeshPassword.secretKeyRef) ? (type(dyn(object).spec.nodeMeshPassword.secretKeyRef) == map ? dyn(object).spec.nodeMeshPassword.secretKeyRef.filter(k, !(k in ['name','key','optional']))[?0].optMap(k, 'spec.nodeMeshPassword.secretKeyRef.' + string(k) + ': unknown field; expected one of name, key, optional') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['exportV4','importV4','exportV6','importV6'])) != [] || has(dyn(object).spec.exportV4) && dyn(object).spec.exportV4.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.exportV4) == list || has(dyn(object).spec.importV4) && dyn(object).spec.importV4.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.importV4) == list || has(dyn(object).spec.exportV6) && dyn(object).spec.exportV6.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.exportV6) == list || has(dyn(object).spec.importV6) && dyn(object).spec.importV6.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) != [] && type(dyn(object).spec.importV6) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['exportV4','importV4','exportV6','importV6']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of exportV4, importV4, exportV6, importV6').or(has(dyn(object).spec.exportV4) ? (type(dyn(object).spec.exportV4) == list ? dyn(object).spec.exportV4.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations').or(has(i0.prefixLength) ? (type(i0.prefixLength) == map ? i0.prefixLength.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].prefixLength.' + string(k) + ': unknown field; expected one of min, max') : optional.none()) : optional.none()).or(has(i0.communities) ? (type(i0.communities) == map ? i0.communities.filter(k, !(k in ['values']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].communities.' + string(k) + ': unknown field; expected one of values') : optional.none()) : optional.none()).or(has(i0.operations) ? (type(i0.operations) == list ? i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority').or(has(i1.addCommunity) ? (type(i1.addCommunity) == map ? i1.addCommunity.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].addCommunity.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()).or(has(i1.prependASPath) ? (type(i1.prependASPath) == map ? i1.prependASPath.filter(k, !(k in ['prefix']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].prependASPath.' + string(k) + ': unknown field; expected one of prefix') : optional.none()) : optional.none()).or(has(i1.setPriority) ? (type(i1.setPriority) == map ? i1.setPriority.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.exportV4[' + string(dyn(object).spec.exportV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].setPriority.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.importV4) ? (type(dyn(object).spec.importV4) == list ? dyn(object).spec.importV4.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations').or(has(i0.prefixLength) ? (type(i0.prefixLength) == map ? i0.prefixLength.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].prefixLength.' + string(k) + ': unknown field; expected one of min, max') : optional.none()) : optional.none()).or(has(i0.communities) ? (type(i0.communities) == map ? i0.communities.filter(k, !(k in ['values']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].communities.' + string(k) + ': unknown field; expected one of values') : optional.none()) : optional.none()).or(has(i0.operations) ? (type(i0.operations) == list ? i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority').or(has(i1.addCommunity) ? (type(i1.addCommunity) == map ? i1.addCommunity.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].addCommunity.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()).or(has(i1.prependASPath) ? (type(i1.prependASPath) == map ? i1.prependASPath.filter(k, !(k in ['prefix']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].prependASPath.' + string(k) + ': unknown field; expected one of prefix') : optional.none()) : optional.none()).or(has(i1.setPriority) ? (type(i1.setPriority) == map ? i1.setPriority.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.importV4[' + string(dyn(object).spec.importV4.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].setPriority.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.exportV6) ? (type(dyn(object).spec.exportV6) == list ? dyn(object).spec.exportV6.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations').or(has(i0.prefixLength) ? (type(i0.prefixLength) == map ? i0.prefixLength.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].prefixLength.' + string(k) + ': unknown field; expected one of min, max') : optional.none()) : optional.none()).or(has(i0.communities) ? (type(i0.communities) == map ? i0.communities.filter(k, !(k in ['values']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].communities.' + string(k) + ': unknown field; expected one of values') : optional.none()) : optional.none()).or(has(i0.operations) ? (type(i0.operations) == list ? i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority').or(has(i1.addCommunity) ? (type(i1.addCommunity) == map ? i1.addCommunity.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].addCommunity.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()).or(has(i1.prependASPath) ? (type(i1.prependASPath) == map ? i1.prependASPath.filter(k, !(k in ['prefix']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].prependASPath.' + string(k) + ': unknown field; expected one of prefix') : optional.none()) : optional.none()).or(has(i1.setPriority) ? (type(i1.setPriority) == map ? i1.setPriority.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.exportV6[' + string(dyn(object).spec.exportV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].setPriority.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.importV6) ? (type(dyn(object).spec.importV6) == list ? dyn(object).spec.importV6.filter(i0, (i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations'])) != [] || has(i0.prefixLength) && (i0.prefixLength.filter(k, !(k in ['min','max'])) != []) && type(i0.prefixLength) == map || has(i0.communities) && (i0.communities.filter(k, !(k in ['values'])) != []) && type(i0.communities) == map || has(i0.operations) && i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) != [] && type(i0.operations) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['cidr','prefixLength','source','interface','matchOperator','peerType','communities','asPathPrefix','priority','action','operations']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of cidr, prefixLength, source, interface, matchOperator, peerType, communities, asPathPrefix, priority, action, operations').or(has(i0.prefixLength) ? (type(i0.prefixLength) == map ? i0.prefixLength.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].prefixLength.' + string(k) + ': unknown field; expected one of min, max') : optional.none()) : optional.none()).or(has(i0.communities) ? (type(i0.communities) == map ? i0.communities.filter(k, !(k in ['values']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].communities.' + string(k) + ': unknown field; expected one of values') : optional.none()) : optional.none()).or(has(i0.operations) ? (type(i0.operations) == list ? i0.operations.filter(i1, (i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority'])) != [] || has(i1.addCommunity) && (i1.addCommunity.filter(k, !(k in ['value'])) != []) && type(i1.addCommunity) == map || has(i1.prependASPath) && (i1.prependASPath.filter(k, !(k in ['prefix'])) != []) && type(i1.prependASPath) == map || has(i1.setPriority) && (i1.setPriority.filter(k, !(k in ['value'])) != []) && type(i1.setPriority) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['addCommunity','prependASPath','setPriority']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of addCommunity, prependASPath, setPriority').or(has(i1.addCommunity) ? (type(i1.addCommunity) == map ? i1.addCommunity.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].addCommunity.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()).or(has(i1.prependASPath) ? (type(i1.prependASPath) == map ? i1.prependASPath.filter(k, !(k in ['prefix']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].prependASPath.' + string(k) + ': unknown field; expected one of prefix') : optional.none()) : optional.none()).or(has(i1.setPriority) ? (type(i1.setPriority) == map ? i1.setPriority.filter(k, !(k in ['value']))[?0].optMap(k, 'spec.importV6[' + string(dyn(object).spec.importV6.indexOf(i0)) + '].operations[' + string(i0.operations.indexOf(i1)) + '].setPriority.' + string(k) + ': unknown field; expected one of value') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','nodeSelector','peerIP','asNumber','peerSelector','localWorkloadSelector','reachableBy','keepOriginalNextHop','nextHopMode','password','sourceAddress','maxRestartTime','keepaliveTime','numAllowedLocalASNumbers','ttlSecurity','filters','reversePeering','localASNumber']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of node, nodeSelector, peerIP, asNumber, peerSelector, localWorkloadSelector, reachableBy, keepOriginalNextHop, nextHopMode, password, sourceAddress, maxRestartTime, keepaliveTime, numAllowedLocalASNumbers, ttlSecurity, filters, reversePeering, localASNumber').or(has(dyn(object).spec.password) ? (type(dyn(object).spec.password) == map ? dyn(object).spec.password.filter(k, !(k in ['secretKeyRef']))[?0].optMap(k, 'spec.password.' + string(k) + ': unknown field; expected one of secretKeyRef').or(has(dyn(object).spec.password.secretKeyRef) ? (type(dyn(object).spec.password.secretKeyRef) == map ? dyn(object).spec.password.secretKeyRef.filter(k, !(k in ['name','key','optional']))[?0].optMap(k, 'spec.password.secretKeyRef.' + string(k) + ': unknown field; expected one of name, key, optional') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['state','node','type','cidr','deleted']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of state, node, type, cidr, deleted') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','classes','updatePeriodSeconds']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of node, classes, updatePeriodSeconds') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['clusterGUID','clusterType','calicoVersion','datastoreReady','variant']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of clusterGUID, clusterType, calicoVersion, datastoreReady, variant') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','priority','subject','ingress','egress'])) != [] || has(dyn(object).spec.subject) && (dyn(object).spec.subject.filter(k, !(k in ['namespaces','pods'])) != [] || has(dyn(object).spec.subject.namespaces) && (dyn(object).spec.subject.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.namespaces.matchExpressions) && dyn(object).spec.subject.namespaces.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.namespaces.matchExpressions) == list) && type(dyn(object).spec.subject.namespaces) == map || has(dyn(object).spec.subject.pods) && (dyn(object).spec.subject.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(dyn(object).spec.subject.pods.namespaceSelector) && (dyn(object).spec.subject.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) && dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) == list) && type(dyn(object).spec.subject.pods.namespaceSelector) == map || has(dyn(object).spec.subject.pods.podSelector) && (dyn(object).spec.subject.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.subject.pods.podSelector.matchExpressions) && dyn(object).spec.subject.pods.podSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.subject.pods.podSelector.matchExpressions) == list) && type(dyn(object).spec.subject.pods.podSelector) == map) && type(dyn(object).spec.subject.pods) == map) && type(dyn(object).spec.subject) == map || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['name','action','protocols','from'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.from) && i0.from.filter(i1, (i1.filter(k, !(k in ['namespaces','pods'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map) && type(i1) == map) != [] && type(i0.from) == list) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['name','action','protocols','to'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.to) && i0.to.filter(i1, (i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map || has(i1.nodes) && (i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.nodes.matchExpressions) && i1.nodes.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.nodes.matchExpressions) == list) && type(i1.nodes) == map) && type(i1) == map) != [] && type(i0.to) == list) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','priority','subject','ingress','egress']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of tier, priority, subject, ingress, egress').or(has(dyn(object).spec.subject) ? (type(dyn(object).spec.subject) == map ? dyn(object).spec.subject.filter(k, !(k in ['namespaces','pods']))[?0].optMap(k, 'spec.subject.' + string(k) + ': unknown field; expected one of namespaces, pods').or(has(dyn(object).spec.subject.namespaces) ? (type(dyn(object).spec.subject.namespaces) == map ? dyn(object).spec.subject.namespaces.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.subject.namespaces.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(dyn(object).spec.subject.namespaces.matchExpressions) ? (type(dyn(object).spec.subject.namespaces.matchExpressions) == list ? dyn(object).spec.subject.namespaces.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.subject.namespaces.matchExpressions[' + string(dyn(object).spec.subject.namespaces.matchExpressions.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(dyn(object).spec.subject.pods) ? (type(dyn(object).spec.subject.pods) == map ? dyn(object).spec.subject.pods.filter(k, !(k in ['namespaceSelector','podSelector']))[?0].optMap(k, 'spec.subject.pods.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector').or(has(dyn(object).spec.subject.pods.namespaceSelector) ? (type(dyn(object).spec.subject.pods.namespaceSelector) == map ? dyn(object).spec.subject.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.subject.pods.namespaceSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) ? (type(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions) == list ? dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.subject.pods.namespaceSelector.matchExpressions[' + string(dyn(object).spec.subject.pods.namespaceSelector.matchExpressions.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(dyn(object).spec.subject.pods.podSelector) ? (type(dyn(object).spec.subject.pods.podSelector) == map ? dyn(object).spec.subject.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.subject.pods.podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(dyn(object).spec.subject.pods.podSelector.matchExpressions) ? (type(dyn(object).spec.subject.pods.podSelector.matchExpressions) == list ? dyn(object).spec.subject.pods.podSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.subject.pods.podSelector.matchExpressions[' + string(dyn(object).spec.subject.pods.podSelector.matchExpressions.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['name','action','protocols','from'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.from) && i0.from.filter(i1, (i1.filter(k, !(k in ['namespaces','pods'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map) && type(i1) == map) != [] && type(i0.from) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['name','action','protocols','from']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of name, action, protocols, from').or(has(i0.protocols) ? (type(i0.protocols) == list ? i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of tcp, udp, sctp, destinationNamedPort').or(has(i1.tcp) ? (type(i1.tcp) == map ? i1.tcp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.tcp.destinationPort) ? (type(i1.tcp.destinationPort) == map ? i1.tcp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.tcp.destinationPort.range) ? (type(i1.tcp.destinationPort.range) == map ? i1.tcp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i1.udp) ? (type(i1.udp) == map ? i1.udp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.udp.destinationPort) ? (type(i1.udp.destinationPort) == map ? i1.udp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.udp.destinationPort.range) ? (type(i1.udp.destinationPort.range) == map ? i1.udp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i1.sctp) ? (type(i1.sctp) == map ? i1.sctp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.sctp.destinationPort) ? (type(i1.sctp.destinationPort) == map ? i1.sctp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.sctp.destinationPort.range) ? (type(i1.sctp.destinationPort.range) == map ? i1.sctp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(i0.from) ? (type(i0.from) == list ? i0.from.filter(i1, (i1.filter(k, !(k in ['namespaces','pods'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['namespaces','pods']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of namespaces, pods').or(has(i1.namespaces) ? (type(i1.namespaces) == map ? i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].namespaces.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.namespaces.matchExpressions) ? (type(i1.namespaces.matchExpressions) == list ? i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].namespaces.matchExpressions[' + string(i1.namespaces.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.pods) ? (type(i1.pods) == map ? i1.pods.filter(k, !(k in ['namespaceSelector','podSelector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].pods.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector').or(has(i1.pods.namespaceSelector) ? (type(i1.pods.namespaceSelector) == map ? i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].pods.namespaceSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.pods.namespaceSelector.matchExpressions) ? (type(i1.pods.namespaceSelector.matchExpressions) == list ? i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].pods.namespaceSelector.matchExpressions[' + string(i1.pods.namespaceSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.pods.podSelector) ? (type(i1.pods.podSelector) == map ? i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].pods.podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.pods.podSelector.matchExpressions) ? (type(i1.pods.podSelector.matchExpressions) == list ? i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].pods.podSelector.matchExpressions[' + string(i1.pods.podSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['name','action','protocols','to'])) != [] || has(i0.protocols) && i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) != [] && type(i0.protocols) == list || has(i0.to) && i0.to.filter(i1, (i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map || has(i1.nodes) && (i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.nodes.matchExpressions) && i1.nodes.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.nodes.matchExpressions) == list) && type(i1.nodes) == map) && type(i1) == map) != [] && type(i0.to) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['name','action','protocols','to']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of name, action, protocols, to').or(has(i0.protocols) ? (type(i0.protocols) == list ? i0.protocols.filter(i1, (i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort'])) != [] || has(i1.tcp) && (i1.tcp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.tcp.destinationPort) && (i1.tcp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.tcp.destinationPort.range) && (i1.tcp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.tcp.destinationPort.range) == map) && type(i1.tcp.destinationPort) == map) && type(i1.tcp) == map || has(i1.udp) && (i1.udp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.udp.destinationPort) && (i1.udp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.udp.destinationPort.range) && (i1.udp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.udp.destinationPort.range) == map) && type(i1.udp.destinationPort) == map) && type(i1.udp) == map || has(i1.sctp) && (i1.sctp.filter(k, !(k in ['destinationPort'])) != [] || has(i1.sctp.destinationPort) && (i1.sctp.destinationPort.filter(k, !(k in ['number','range'])) != [] || has(i1.sctp.destinationPort.range) && (i1.sctp.destinationPort.range.filter(k, !(k in ['start','end'])) != []) && type(i1.sctp.destinationPort.range) == map) && type(i1.sctp.destinationPort) == map) && type(i1.sctp) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['tcp','udp','sctp','destinationNamedPort']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of tcp, udp, sctp, destinationNamedPort').or(has(i1.tcp) ? (type(i1.tcp) == map ? i1.tcp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.tcp.destinationPort) ? (type(i1.tcp.destinationPort) == map ? i1.tcp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.tcp.destinationPort.range) ? (type(i1.tcp.destinationPort.range) == map ? i1.tcp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].tcp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i1.udp) ? (type(i1.udp) == map ? i1.udp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.udp.destinationPort) ? (type(i1.udp.destinationPort) == map ? i1.udp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.udp.destinationPort.range) ? (type(i1.udp.destinationPort.range) == map ? i1.udp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].udp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i1.sctp) ? (type(i1.sctp) == map ? i1.sctp.filter(k, !(k in ['destinationPort']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.' + string(k) + ': unknown field; expected one of destinationPort').or(has(i1.sctp.destinationPort) ? (type(i1.sctp.destinationPort) == map ? i1.sctp.destinationPort.filter(k, !(k in ['number','range']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.destinationPort.' + string(k) + ': unknown field; expected one of number, range').or(has(i1.sctp.destinationPort.range) ? (type(i1.sctp.destinationPort.range) == map ? i1.sctp.destinationPort.range.filter(k, !(k in ['start','end']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].protocols[' + string(i0.protocols.indexOf(i1)) + '].sctp.destinationPort.range.' + string(k) + ': unknown field; expected one of start, end') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(i0.to) ? (type(i0.to) == list ? i0.to.filter(i1, (i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames'])) != [] || has(i1.namespaces) && (i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaces.matchExpressions) && i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaces.matchExpressions) == list) && type(i1.namespaces) == map || has(i1.pods) && (i1.pods.filter(k, !(k in ['namespaceSelector','podSelector'])) != [] || has(i1.pods.namespaceSelector) && (i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.namespaceSelector.matchExpressions) && i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.namespaceSelector.matchExpressions) == list) && type(i1.pods.namespaceSelector) == map || has(i1.pods.podSelector) && (i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.pods.podSelector.matchExpressions) && i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.pods.podSelector.matchExpressions) == list) && type(i1.pods.podSelector) == map) && type(i1.pods) == map || has(i1.nodes) && (i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.nodes.matchExpressions) && i1.nodes.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.nodes.matchExpressions) == list) && type(i1.nodes) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['namespaces','pods','nodes','networks','domainNames']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of namespaces, pods, nodes, networks, domainNames').or(has(i1.namespaces) ? (type(i1.namespaces) == map ? i1.namespaces.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].namespaces.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.namespaces.matchExpressions) ? (type(i1.namespaces.matchExpressions) == list ? i1.namespaces.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].namespaces.matchExpressions[' + string(i1.namespaces.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.pods) ? (type(i1.pods) == map ? i1.pods.filter(k, !(k in ['namespaceSelector','podSelector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].pods.' + string(k) + ': unknown field; expected one of namespaceSelector, podSelector').or(has(i1.pods.namespaceSelector) ? (type(i1.pods.namespaceSelector) == map ? i1.pods.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].pods.namespaceSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.pods.namespaceSelector.matchExpressions) ? (type(i1.pods.namespaceSelector.matchExpressions) == list ? i1.pods.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].pods.namespaceSelector.matchExpressions[' + string(i1.pods.namespaceSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.pods.podSelector) ? (type(i1.pods.podSelector) == map ? i1.pods.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].pods.podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.pods.podSelector.matchExpressions) ? (type(i1.pods.podSelector.matchExpressions) == list ? i1.pods.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].pods.podSelector.matchExpressions[' + string(i1.pods.podSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i1.nodes) ? (type(i1.nodes) == map ? i1.nodes.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].nodes.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.nodes.matchExpressions) ? (type(i1.nodes.matchExpressions) == list ? i1.nodes.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].nodes.matchExpressions[' + string(i1.nodes.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['logFilePath','logSeverityFile','logSeverityScreen','debugDisableLogDropping','healthEnabled','healthHost','healthPort','prometheusMetricsEnabled','prometheusMetricsPort','prometheusGoMetricsEnabled','prometheusProcessMetricsEnabled','prometheusMetricsHost','prometheusMetricsCertFile','prometheusMetricsKeyFile','prometheusMetricsCAFile','prometheusMetricsClientAuth','reportingInterval','reportingTTL','endpointReportingEnabled','endpointReportingDelay','openstackRegion','healthTimeoutOverrides','dataplaneWatchdogTimeout','prometheusWireGuardMetricsEnabled','interfacePrefix','interfaceExclude','terminateDeniedConnections','ipv6Support','ipForwarding','nftablesMarkMask','nftablesFilterAllowAction','nftablesMangleAllowAction','nftablesFilterDenyAction','defaultEndpointToHostAction','chainInsertMode','disableConntrackInvalidCheck','workloadSourceSpoofing','allowVXLANPacketsFromWorkloads','allowIPIPPacketsFromWorkloads','vxlanPort','vxlanVNI','externalNodesList','failsafeInboundHostPorts','failsafeOutboundHostPorts','metadataAddr','metadataPort','wireguardHostEncryptionEnabled','wireguardListeningPort','wireguardListeningPortV6','wireguardRoutingRulePriority','routeSyncDisabled','removeExternalRoutes','vxlanMTU','vxlanMTUV6','featureDetectOverride','ipipMTU','wireguardMTU','wireguardMTUV6','mtuIfacePattern','endpointStatusPathPrefix','wireguardInterfaceName','wireguardInterfaceNameV6','wireguardThreadingEnabled','wireguardKeepAlive','routeTableRange','routeTableRanges','natPortRange','natOutgoingAddress','natOutgoingExclusions','iptablesNATOutgoingInterfaceFilter','floatingIPs','serviceLoopPrevention','logPrefix','logActionRateLimit','logActionRateLimitBurst','flowLogsLocalReporter','nftablesFlowTableOffload','nftablesFlowTableDataIfacePattern','deviceRouteProtocol','deviceRouteSourceAddress','deviceRouteSourceAddressIPv6','ipv4NormalRoutePriority','ipv6NormalRoutePriority','nftablesRefreshInterval','ipsetsRefreshInterval','routeRefreshInterval','interfaceRefreshInterval','netlinkTimeout','routeSource','programClusterRoutes','ipipEnabled','vxlanEnabled','wireguardEnabled','wireguardEnabledV6','iptablesMarkMask','iptablesFilterAllowAction','iptablesMangleAllowAction','iptablesFilterDenyAction','iptablesRefreshInterval','awsSrcDstCheck','bpfAttachType','bpfCTLBLogFilter','bpfConnectTimeLoadBalancing','bpfConnectTimeLoadBalancingEnabled','bpfConntrackMode','bpfConntrackLogLevel','bpfConntrackTimeouts','bpfDSROptoutCIDRs','bpfDataIfacePattern','bpfDisableGROForIfaces','bpfDisableUnprivileged','bpfEnabled','bpfEnforceRPF','bpfExcludeCIDRsFromNAT','bpfExportBufferSizeMB','bpfExtToServiceConnmark','bpfExternalServiceMode','bpfForceTrackPacketsFromIfaces','bpfHostConntrackBypass','bpfHostNetworkedNATWithoutCTLB','bpfIPFragTimeout','bpfIPFragmentReassemblyEnabled','bpfJITHardening','bpfKubeProxyEndpointSlicesEnabled','bpfKubeProxyHealthzPort','bpfKubeProxyIptablesCleanupEnabled','bpfKubeProxyMinSyncPeriod','bpfL3IfacePattern','bpfLogFilters','bpfLogLevel','bpfMaglevMaxEndpointsPerService','bpfMaglevMaxServices','bpfMapSizeConntrack','bpfMapSizeConntrackCleanupQueue','bpfMapSizeConntrackScaling','bpfMapSizeIPSets','bpfMapSizeIfState','bpfMapSizeNATAffinity','bpfMapSizeNATBackend','bpfMapSizeNATFrontend','bpfMapSizePerCpuConntrack','bpfMapSizeRoute','bpfOverlayHostSourceIP','bpfPSNATPorts','bpfPolicyDebugEnabled','bpfProfiling','bpfRedirectToPeer','cgroupV2Path','genericXDPEnabled','sidecarAccelerationEnabled','xdpEnabled','xdpRefreshInterval','iptablesBackend','iptablesLockFilePath','iptablesLockProbeInterval','iptablesLockTimeout','iptablesPostWriteCheckInterval','maxIpsetSize','nftablesMode','dataplaneDriver','useInternalDataplaneDriver','debugHost','debugMemoryProfilePath','debugPort','debugSimulateCalcGraphHangAfter','debugSimulateDataplaneApplyDelay','debugSimulateDataplaneHangAfter','goGCThreshold','goMaxProcs','goMemoryLimitMB','ipv4ElevatedRoutePriority','ipv6ElevatedRoutePriority','liveMigrationRouteConvergenceTime','istioAmbientMode','istioDSCPMark','localSubnetL2Reachability','localSubnetL2ReachabilityRefreshInterval','featureGates','flowLogsCollectorDebugTrace','flowLogsFlushInterval','flowLogsGoldmaneServer','flowLogsPolicyEvaluationMode','kubeNodePortRanges','logDebugFilenameRegex','logSeveritySys','policySyncPathPrefix','requireMTUFile','usageReportingEnabled','usageReportingInitialDelay','usageReportingInterval','windowsManageFirewallRules','nodeSelector'])) != [] || has(dyn(object).spec.healthTimeoutOverrides) && dyn(object).spec.healthTimeoutOverrides.filter(i0, (i0.filter(k, !(k in ['name','timeout'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.healthTimeoutOverrides) == list || has(dyn(object).spec.failsafeInboundHostPorts) && dyn(object).spec.failsafeInboundHostPorts.filter(i0, (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.failsafeInboundHostPorts) == list || has(dyn(object).spec.failsafeOutboundHostPorts) && dyn(object).spec.failsafeOutboundHostPorts.filter(i0, (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.failsafeOutboundHostPorts) == list || has(dyn(object).spec.routeTableRange) && (dyn(object).spec.routeTableRange.filter(k, !(k in ['min','max'])) != []) && type(dyn(object).spec.routeTableRange) == map || has(dyn(object).spec.routeTableRanges) && dyn(object).spec.routeTableRanges.filter(i0, (i0.filter(k, !(k in ['min','max'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.routeTableRanges) == list || has(dyn(object).spec.bpfConntrackTimeouts) && (dyn(object).spec.bpfConntrackTimeouts.filter(k, !(k in ['creationGracePeriod','tcpSynSent','tcpEstablished','tcpFinsSeen','tcpResetSeen','udpTimeout','genericTimeout','icmpTimeout'])) != []) && type(dyn(object).spec.bpfConntrackTimeouts) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['logFilePath','logSeverityFile','logSeverityScreen','debugDisableLogDropping','healthEnabled','healthHost','healthPort','prometheusMetricsEnabled','prometheusMetricsPort','prometheusGoMetricsEnabled','prometheusProcessMetricsEnabled','prometheusMetricsHost','prometheusMetricsCertFile','prometheusMetricsKeyFile','prometheusMetricsCAFile','prometheusMetricsClientAuth','reportingInterval','reportingTTL','endpointReportingEnabled','endpointReportingDelay','openstackRegion','healthTimeoutOverrides','dataplaneWatchdogTimeout','prometheusWireGuardMetricsEnabled','interfacePrefix','interfaceExclude','terminateDeniedConnections','ipv6Support','ipForwarding','nftablesMarkMask','nftablesFilterAllowAction','nftablesMangleAllowAction','nftablesFilterDenyAction','defaultEndpointToHostAction','chainInsertMode','disableConntrackInvalidCheck','workloadSourceSpoofing','allowVXLANPacketsFromWorkloads','allowIPIPPacketsFromWorkloads','vxlanPort','vxlanVNI','externalNodesList','failsafeInboundHostPorts','failsafeOutboundHostPorts','metadataAddr','metadataPort','wireguardHostEncryptionEnabled','wireguardListeningPort','wireguardListeningPortV6','wireguardRoutingRulePriority','routeSyncDisabled','removeExternalRoutes','vxlanMTU','vxlanMTUV6','featureDetectOverride','ipipMTU','wireguardMTU','wireguardMTUV6','mtuIfacePattern','endpointStatusPathPrefix','wireguardInterfaceName','wireguardInterfaceNameV6','wireguardThreadingEnabled','wireguardKeepAlive','routeTableRange','routeTableRanges','natPortRange','natOutgoingAddress','natOutgoingExclusions','iptablesNATOutgoingInterfaceFilter','floatingIPs','serviceLoopPrevention','logPrefix','logActionRateLimit','logActionRateLimitBurst','flowLogsLocalReporter','nftablesFlowTableOffload','nftablesFlowTableDataIfacePattern','deviceRouteProtocol','deviceRouteSourceAddress','deviceRouteSourceAddressIPv6','ipv4NormalRoutePriority','ipv6NormalRoutePriority','nftablesRefreshInterval','ipsetsRefreshInterval','routeRefreshInterval','interfaceRefreshInterval','netlinkTimeout','routeSource','programClusterRoutes','ipipEnabled','vxlanEnabled','wireguardEnabled','wireguardEnabledV6','iptablesMarkMask','iptablesFilterAllowAction','iptablesMangleAllowAction','iptablesFilterDenyAction','iptablesRefreshInterval','awsSrcDstCheck','bpfAttachType','bpfCTLBLogFilter','bpfConnectTimeLoadBalancing','bpfConnectTimeLoadBalancingEnabled','bpfConntrackMode','bpfConntrackLogLevel','bpfConntrackTimeouts','bpfDSROptoutCIDRs','bpfDataIfacePattern','bpfDisableGROForIfaces','bpfDisableUnprivileged','bpfEnabled','bpfEnforceRPF','bpfExcludeCIDRsFromNAT','bpfExportBufferSizeMB','bpfExtToServiceConnmark','bpfExternalServiceMode','bpfForceTrackPacketsFromIfaces','bpfHostConntrackBypass','bpfHostNetworkedNATWithoutCTLB','bpfIPFragTimeout','bpfIPFragmentReassemblyEnabled','bpfJITHardening','bpfKubeProxyEndpointSlicesEnabled','bpfKubeProxyHealthzPort','bpfKubeProxyIptablesCleanupEnabled','bpfKubeProxyMinSyncPeriod','bpfL3IfacePattern','bpfLogFilters','bpfLogLevel','bpfMaglevMaxEndpointsPerService','bpfMaglevMaxServices','bpfMapSizeConntrack','bpfMapSizeConntrackCleanupQueue','bpfMapSizeConntrackScaling','bpfMapSizeIPSets','bpfMapSizeIfState','bpfMapSizeNATAffinity','bpfMapSizeNATBackend','bpfMapSizeNATFrontend','bpfMapSizePerCpuConntrack','bpfMapSizeRoute','bpfOverlayHostSourceIP','bpfPSNATPorts','bpfPolicyDebugEnabled','bpfProfiling','bpfRedirectToPeer','cgroupV2Path','genericXDPEnabled','sidecarAccelerationEnabled','xdpEnabled','xdpRefreshInterval','iptablesBackend','iptablesLockFilePath','iptablesLockProbeInterval','iptablesLockTimeout','iptablesPostWriteCheckInterval','maxIpsetSize','nftablesMode','dataplaneDriver','useInternalDataplaneDriver','debugHost','debugMemoryProfilePath','debugPort','debugSimulateCalcGraphHangAfter','debugSimulateDataplaneApplyDelay','debugSimulateDataplaneHangAfter','goGCThreshold','goMaxProcs','goMemoryLimitMB','ipv4ElevatedRoutePriority','ipv6ElevatedRoutePriority','liveMigrationRouteConvergenceTime','istioAmbientMode','istioDSCPMark','localSubnetL2Reachability','localSubnetL2ReachabilityRefreshInterval','featureGates','flowLogsCollectorDebugTrace','flowLogsFlushInterval','flowLogsGoldmaneServer','flowLogsPolicyEvaluationMode','kubeNodePortRanges','logDebugFilenameRegex','logSeveritySys','policySyncPathPrefix','requireMTUFile','usageReportingEnabled','usageReportingInitialDelay','usageReportingInterval','windowsManageFirewallRules','nodeSelector']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; kubectl explain lists the valid fields').or(has(dyn(object).spec.healthTimeoutOverrides) ? (type(dyn(object).spec.healthTimeoutOverrides) == list ? dyn(object).spec.healthTimeoutOverrides.filter(i0, (i0.filter(k, !(k in ['name','timeout'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['name','timeout']))[?0].optMap(k, 'spec.healthTimeoutOverrides[' + string(dyn(object).spec.healthTimeoutOverrides.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of name, timeout') : optional.none())) : optional.none()).or(has(dyn(object).spec.failsafeInboundHostPorts) ? (type(dyn(object).spec.failsafeInboundHostPorts) == list ? dyn(object).spec.failsafeInboundHostPorts.filter(i0, (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['protocol','port','net']))[?0].optMap(k, 'spec.failsafeInboundHostPorts[' + string(dyn(object).spec.failsafeInboundHostPorts.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of protocol, port, net') : optional.none())) : optional.none()).or(has(dyn(object).spec.failsafeOutboundHostPorts) ? (type(dyn(object).spec.failsafeOutboundHostPorts) == list ? dyn(object).spec.failsafeOutboundHostPorts.filter(i0, (i0.filter(k, !(k in ['protocol','port','net'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['protocol','port','net']))[?0].optMap(k, 'spec.failsafeOutboundHostPorts[' + string(dyn(object).spec.failsafeOutboundHostPorts.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of protocol, port, net') : optional.none())) : optional.none()).or(has(dyn(object).spec.routeTableRange) ? (type(dyn(object).spec.routeTableRange) == map ? dyn(object).spec.routeTableRange.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.routeTableRange.' + string(k) + ': unknown field; expected one of min, max') : optional.none()) : optional.none()).or(has(dyn(object).spec.routeTableRanges) ? (type(dyn(object).spec.routeTableRanges) == list ? dyn(object).spec.routeTableRanges.filter(i0, (i0.filter(k, !(k in ['min','max'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['min','max']))[?0].optMap(k, 'spec.routeTableRanges[' + string(dyn(object).spec.routeTableRanges.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of min, max') : optional.none())) : optional.none()).or(has(dyn(object).spec.bpfConntrackTimeouts) ? (type(dyn(object).spec.bpfConntrackTimeouts) == map ? dyn(object).spec.bpfConntrackTimeouts.filter(k, !(k in ['creationGracePeriod','tcpSynSent','tcpEstablished','tcpFinsSeen','tcpResetSeen','udpTimeout','genericTimeout','icmpTimeout']))[?0].optMap(k, 'spec.bpfConntrackTimeouts.' + string(k) + ': unknown field; expected one of creationGracePeriod, tcpSynSent, tcpEstablished, tcpFinsSeen, tcpResetSeen, udpTimeout, genericTimeout, icmpTimeout') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, namespaceSelector, doNotTrack, preDNAT, applyOnForward').or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['nets'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['nets']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of nets') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['node','interfaceName','expectedIPs','profiles','ports'])) != [] || has(dyn(object).spec.ports) && dyn(object).spec.ports.filter(i0, (i0.filter(k, !(k in ['name','protocol','port'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.ports) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['node','interfaceName','expectedIPs','profiles','ports']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of node, interfaceName, expectedIPs, profiles, ports').or(has(dyn(object).spec.ports) ? (type(dyn(object).spec.ports) == list ? dyn(object).spec.ports.filter(i0, (i0.filter(k, !(k in ['name','protocol','port'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['name','protocol','port']))[?0].optMap(k, 'spec.ports[' + string(dyn(object).spec.ports.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of name, protocol, port') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['cidr','affinity','affinityClaimTime','allocations','unallocated','attributes','sequenceNumber','sequenceNumberForAllocation','deleted','strictAffinity'])) != [] || has(dyn(object).spec.attributes) && dyn(object).spec.attributes.filter(i0, (i0.filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.attributes) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['cidr','affinity','affinityClaimTime','allocations','unallocated','attributes','sequenceNumber','sequenceNumberForAllocation','deleted','strictAffinity']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of cidr, affinity, affinityClaimTime, allocations, unallocated, attributes, sequenceNumber, sequenceNumberForAllocation, deleted, strictAffinity').or(has(dyn(object).spec.attributes) ? (type(dyn(object).spec.attributes) == list ? dyn(object).spec.attributes.filter(i0, (i0.filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['handle_id','secondary','alternate','alternateOwnerAttrs','releasedAt']))[?0].optMap(k, 'spec.attributes[' + string(dyn(object).spec.attributes.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of handle_id, secondary, alternate, alternateOwnerAttrs, releasedAt') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of strictAffinity, autoAllocateBlocks, maxBlocksPerHost, ipCooldownSeconds, kubeVirtVMAddressPersistence') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['strictAffinity','autoAllocateBlocks','maxBlocksPerHost','ipCooldownSeconds','kubeVirtVMAddressPersistence']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of strictAffinity, autoAllocateBlocks, maxBlocksPerHost, ipCooldownSeconds, kubeVirtVMAddressPersistence') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['handleID','block','deleted']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of handleID, block, deleted') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['cidr','ipipMode','vxlanMode','natOutgoing','disabled','disableBGPExport','blockSize','nodeSelector','namespaceSelector','allowedUses','assignmentMode']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of cidr, ipipMode, vxlanMode, natOutgoing, disabled, disableBGPExport, blockSize, nodeSelector, namespaceSelector, allowedUses, assignmentMode') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['reservedCIDRs']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of reservedCIDRs') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['logSeverityScreen','healthChecks','etcdV3CompactionPeriod','prometheusMetricsPort','debugProfilePort','controllers'])) != [] || has(dyn(object).spec.controllers) && (dyn(object).spec.controllers.filter(k, !(k in ['node','policy','workloadEndpoint','serviceAccount','namespace','loadBalancer','policyMigration','migration'])) != [] || has(dyn(object).spec.controllers.node) && (dyn(object).spec.controllers.node.filter(k, !(k in ['reconcilerPeriod','syncLabels','leakGracePeriod','hostEndpoint'])) != [] || has(dyn(object).spec.controllers.node.hostEndpoint) && (dyn(object).spec.controllers.node.hostEndpoint.filter(k, !(k in ['autoCreate','createDefaultHostEndpoint','templates'])) != [] || has(dyn(object).spec.controllers.node.hostEndpoint.templates) && dyn(object).spec.controllers.node.hostEndpoint.templates.filter(i0, (i0.filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.controllers.node.hostEndpoint.templates) == list) && type(dyn(object).spec.controllers.node.hostEndpoint) == map) && type(dyn(object).spec.controllers.node) == map || has(dyn(object).spec.controllers.policy) && (dyn(object).spec.controllers.policy.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.policy) == map || has(dyn(object).spec.controllers.workloadEndpoint) && (dyn(object).spec.controllers.workloadEndpoint.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.workloadEndpoint) == map || has(dyn(object).spec.controllers.serviceAccount) && (dyn(object).spec.controllers.serviceAccount.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.serviceAccount) == map || has(dyn(object).spec.controllers.namespace) && (dyn(object).spec.controllers.namespace.filter(k, !(k in ['reconcilerPeriod'])) != []) && type(dyn(object).spec.controllers.namespace) == map || has(dyn(object).spec.controllers.loadBalancer) && (dyn(object).spec.controllers.loadBalancer.filter(k, !(k in ['assignIPs'])) != []) && type(dyn(object).spec.controllers.loadBalancer) == map || has(dyn(object).spec.controllers.policyMigration) && (dyn(object).spec.controllers.policyMigration.filter(k, !(k in ['enabled'])) != []) && type(dyn(object).spec.controllers.policyMigration) == map || has(dyn(object).spec.controllers.migration) && (dyn(object).spec.controllers.migration.filter(k, !(k in ['policyNameMigrator'])) != []) && type(dyn(object).spec.controllers.migration) == map) && type(dyn(object).spec.controllers) == map) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['logSeverityScreen','healthChecks','etcdV3CompactionPeriod','prometheusMetricsPort','debugProfilePort','controllers']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of logSeverityScreen, healthChecks, etcdV3CompactionPeriod, prometheusMetricsPort, debugProfilePort, controllers').or(has(dyn(object).spec.controllers) ? (type(dyn(object).spec.controllers) == map ? dyn(object).spec.controllers.filter(k, !(k in ['node','policy','workloadEndpoint','serviceAccount','namespace','loadBalancer','policyMigration','migration']))[?0].optMap(k, 'spec.controllers.' + string(k) + ': unknown field; expected one of node, policy, workloadEndpoint, serviceAccount, namespace, loadBalancer, policyMigration, migration').or(has(dyn(object).spec.controllers.node) ? (type(dyn(object).spec.controllers.node) == map ? dyn(object).spec.controllers.node.filter(k, !(k in ['reconcilerPeriod','syncLabels','leakGracePeriod','hostEndpoint']))[?0].optMap(k, 'spec.controllers.node.' + string(k) + ': unknown field; expected one of reconcilerPeriod, syncLabels, leakGracePeriod, hostEndpoint').or(has(dyn(object).spec.controllers.node.hostEndpoint) ? (type(dyn(object).spec.controllers.node.hostEndpoint) == map ? dyn(object).spec.controllers.node.hostEndpoint.filter(k, !(k in ['autoCreate','createDefaultHostEndpoint','templates']))[?0].optMap(k, 'spec.controllers.node.hostEndpoint.' + string(k) + ': unknown field; expected one of autoCreate, createDefaultHostEndpoint, templates').or(has(dyn(object).spec.controllers.node.hostEndpoint.templates) ? (type(dyn(object).spec.controllers.node.hostEndpoint.templates) == list ? dyn(object).spec.controllers.node.hostEndpoint.templates.filter(i0, (i0.filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['generateName','interfaceCIDRs','interfacePattern','labels','annotations','nodeSelector']))[?0].optMap(k, 'spec.controllers.node.hostEndpoint.templates[' + string(dyn(object).spec.controllers.node.hostEndpoint.templates.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of generateName, interfaceCIDRs, interfacePattern, labels, annotations, nodeSelector') : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.policy) ? (type(dyn(object).spec.controllers.policy) == map ? dyn(object).spec.controllers.policy.filter(k, !(k in ['reconcilerPeriod']))[?0].optMap(k, 'spec.controllers.policy.' + string(k) + ': unknown field; expected one of reconcilerPeriod') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.workloadEndpoint) ? (type(dyn(object).spec.controllers.workloadEndpoint) == map ? dyn(object).spec.controllers.workloadEndpoint.filter(k, !(k in ['reconcilerPeriod']))[?0].optMap(k, 'spec.controllers.workloadEndpoint.' + string(k) + ': unknown field; expected one of reconcilerPeriod') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.serviceAccount) ? (type(dyn(object).spec.controllers.serviceAccount) == map ? dyn(object).spec.controllers.serviceAccount.filter(k, !(k in ['reconcilerPeriod']))[?0].optMap(k, 'spec.controllers.serviceAccount.' + string(k) + ': unknown field; expected one of reconcilerPeriod') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.namespace) ? (type(dyn(object).spec.controllers.namespace) == map ? dyn(object).spec.controllers.namespace.filter(k, !(k in ['reconcilerPeriod']))[?0].optMap(k, 'spec.controllers.namespace.' + string(k) + ': unknown field; expected one of reconcilerPeriod') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.loadBalancer) ? (type(dyn(object).spec.controllers.loadBalancer) == map ? dyn(object).spec.controllers.loadBalancer.filter(k, !(k in ['assignIPs']))[?0].optMap(k, 'spec.controllers.loadBalancer.' + string(k) + ': unknown field; expected one of assignIPs') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.policyMigration) ? (type(dyn(object).spec.controllers.policyMigration) == map ? dyn(object).spec.controllers.policyMigration.filter(k, !(k in ['enabled']))[?0].optMap(k, 'spec.controllers.policyMigration.' + string(k) + ': unknown field; expected one of enabled') : optional.none()) : optional.none()).or(has(dyn(object).spec.controllers.migration) ? (type(dyn(object).spec.controllers.migration) == map ? dyn(object).spec.controllers.migration.filter(k, !(k in ['policyNameMigrator']))[?0].optMap(k, 'spec.controllers.migration.' + string(k) + ': unknown field; expected one of policyNameMigrator') : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress').or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['nets'])) != []) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['nets']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of nets') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward','stagedAction'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','namespaceSelector','doNotTrack','preDNAT','applyOnForward','stagedAction']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, namespaceSelector, doNotTrack, preDNAT, applyOnForward, stagedAction').or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['podSelector','policyTypes','ingress','egress','stagedAction'])) != [] || has(dyn(object).spec.podSelector) && (dyn(object).spec.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(dyn(object).spec.podSelector.matchExpressions) && dyn(object).spec.podSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) != [] && type(dyn(object).spec.podSelector.matchExpressions) == list) && type(dyn(object).spec.podSelector) == map || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['from','ports'])) != [] || has(i0.from) && i0.from.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.from) == list || has(i0.ports) && i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['to','ports'])) != [] || has(i0.to) && i0.to.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.to) == list || has(i0.ports) && i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['podSelector','policyTypes','ingress','egress','stagedAction']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of podSelector, policyTypes, ingress, egress, stagedAction').or(has(dyn(object).spec.podSelector) ? (type(dyn(object).spec.podSelector) == map ? dyn(object).spec.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(dyn(object).spec.podSelector.matchExpressions) ? (type(dyn(object).spec.podSelector.matchExpressions) == list ? dyn(object).spec.podSelector.matchExpressions.filter(i0, (i0.filter(k, !(k in ['key','operator','values'])) != []) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.podSelector.matchExpressions[' + string(dyn(object).spec.podSelector.matchExpressions.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['from','ports'])) != [] || has(i0.from) && i0.from.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.from) == list || has(i0.ports) && i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['from','ports']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of from, ports').or(has(i0.from) ? (type(i0.from) == list ? i0.from.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of podSelector, namespaceSelector, ipBlock').or(has(i1.podSelector) ? (type(i1.podSelector) == map ? i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.podSelector.matchExpressions) ? (type(i1.podSelector.matchExpressions) == list ? i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].podSelector.matchExpressions[' + string(i1.podSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.namespaceSelector) ? (type(i1.namespaceSelector) == map ? i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].namespaceSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.namespaceSelector.matchExpressions) ? (type(i1.namespaceSelector.matchExpressions) == list ? i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].namespaceSelector.matchExpressions[' + string(i1.namespaceSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.ipBlock) ? (type(i1.ipBlock) == map ? i1.ipBlock.filter(k, !(k in ['cidr','except']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].from[' + string(i0.from.indexOf(i1)) + '].ipBlock.' + string(k) + ': unknown field; expected one of cidr, except') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(i0.ports) ? (type(i0.ports) == list ? i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['protocol','port','endPort']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].ports[' + string(i0.ports.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of protocol, port, endPort') : optional.none())) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['to','ports'])) != [] || has(i0.to) && i0.to.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) != [] && type(i0.to) == list || has(i0.ports) && i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) != [] && type(i0.ports) == list) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['to','ports']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of to, ports').or(has(i0.to) ? (type(i0.to) == list ? i0.to.filter(i1, (i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock'])) != [] || has(i1.podSelector) && (i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.podSelector.matchExpressions) && i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.podSelector.matchExpressions) == list) && type(i1.podSelector) == map || has(i1.namespaceSelector) && (i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions'])) != [] || has(i1.namespaceSelector.matchExpressions) && i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) != [] && type(i1.namespaceSelector.matchExpressions) == list) && type(i1.namespaceSelector) == map || has(i1.ipBlock) && (i1.ipBlock.filter(k, !(k in ['cidr','except'])) != []) && type(i1.ipBlock) == map) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['podSelector','namespaceSelector','ipBlock']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of podSelector, namespaceSelector, ipBlock').or(has(i1.podSelector) ? (type(i1.podSelector) == map ? i1.podSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].podSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.podSelector.matchExpressions) ? (type(i1.podSelector.matchExpressions) == list ? i1.podSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].podSelector.matchExpressions[' + string(i1.podSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.namespaceSelector) ? (type(i1.namespaceSelector) == map ? i1.namespaceSelector.filter(k, !(k in ['matchLabels','matchExpressions']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].namespaceSelector.' + string(k) + ': unknown field; expected one of matchLabels, matchExpressions').or(has(i1.namespaceSelector.matchExpressions) ? (type(i1.namespaceSelector.matchExpressions) == list ? i1.namespaceSelector.matchExpressions.filter(i2, (i2.filter(k, !(k in ['key','operator','values'])) != []) && type(i2) == map) : [])[?0].optFlatMap(i2, (type(i2) == map ? i2.filter(k, !(k in ['key','operator','values']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].namespaceSelector.matchExpressions[' + string(i1.namespaceSelector.matchExpressions.indexOf(i2)) + '].' + string(k) + ': unknown field; expected one of key, operator, values') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i1.ipBlock) ? (type(i1.ipBlock) == map ? i1.ipBlock.filter(k, !(k in ['cidr','except']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].to[' + string(i0.to.indexOf(i1)) + '].ipBlock.' + string(k) + ': unknown field; expected one of cidr, except') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(i0.ports) ? (type(i0.ports) == list ? i0.ports.filter(i1, (i1.filter(k, !(k in ['protocol','port','endPort'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['protocol','port','endPort']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].ports[' + string(i0.ports.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of protocol, port, endPort') : optional.none())) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
        (dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status'])) != [] || has(dyn(object).spec) && (dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','stagedAction'])) != [] || has(dyn(object).spec.ingress) && dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.ingress) == list || has(dyn(object).spec.egress) && dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) != [] && type(dyn(object).spec.egress) == list) && type(dyn(object).spec) == map) && type(dyn(object)) == map
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['tier','order','selector','serviceAccountSelector','types','performanceHints','ingress','egress','stagedAction']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of tier, order, selector, serviceAccountSelector, types, performanceHints, ingress, egress, stagedAction').or(has(dyn(object).spec.ingress) ? (type(dyn(object).spec.ingress) == list ? dyn(object).spec.ingress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.ingress[' + string(dyn(object).spec.ingress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()).or(has(dyn(object).spec.egress) ? (type(dyn(object).spec.egress) == list ? dyn(object).spec.egress.filter(i0, (i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata'])) != [] || has(i0.icmp) && (i0.icmp.filter(k, !(k in ['type','code'])) != []) && type(i0.icmp) == map || has(i0.notICMP) && (i0.notICMP.filter(k, !(k in ['type','code'])) != []) && type(i0.notICMP) == map || has(i0.source) && (i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.source.services) && (i0.source.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.source.services) == map || has(i0.source.serviceAccounts) && (i0.source.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.source.serviceAccounts) == map) && type(i0.source) == map || has(i0.destination) && (i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts'])) != [] || has(i0.destination.services) && (i0.destination.services.filter(k, !(k in ['name','namespace'])) != []) && type(i0.destination.services) == map || has(i0.destination.serviceAccounts) && (i0.destination.serviceAccounts.filter(k, !(k in ['names','selector'])) != []) && type(i0.destination.serviceAccounts) == map) && type(i0.destination) == map || has(i0.http) && (i0.http.filter(k, !(k in ['methods','paths'])) != [] || has(i0.http.paths) && i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) != [] && type(i0.http.paths) == list) && type(i0.http) == map || has(i0.metadata) && (i0.metadata.filter(k, !(k in ['annotations'])) != []) && type(i0.metadata) == map) && type(i0) == map) : [])[?0].optFlatMap(i0, (type(i0) == map ? i0.filter(k, !(k in ['action','ipVersion','protocol','notProtocol','icmp','notICMP','source','destination','http','metadata']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].' + string(k) + ': unknown field; expected one of action, ipVersion, protocol, notProtocol, icmp, notICMP, source, destination, http, metadata').or(has(i0.icmp) ? (type(i0.icmp) == map ? i0.icmp.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].icmp.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.notICMP) ? (type(i0.notICMP) == map ? i0.notICMP.filter(k, !(k in ['type','code']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].notICMP.' + string(k) + ': unknown field; expected one of type, code') : optional.none()) : optional.none()).or(has(i0.source) ? (type(i0.source) == map ? i0.source.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.source.services) ? (type(i0.source.services) == map ? i0.source.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.source.serviceAccounts) ? (type(i0.source.serviceAccounts) == map ? i0.source.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].source.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.destination) ? (type(i0.destination) == map ? i0.destination.filter(k, !(k in ['nets','notNets','selector','notSelector','namespaceSelector','services','ports','notPorts','serviceAccounts']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.' + string(k) + ': unknown field; expected one of nets, notNets, selector, notSelector, namespaceSelector, services, ports, notPorts, serviceAccounts').or(has(i0.destination.services) ? (type(i0.destination.services) == map ? i0.destination.services.filter(k, !(k in ['name','namespace']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.services.' + string(k) + ': unknown field; expected one of name, namespace') : optional.none()) : optional.none()).or(has(i0.destination.serviceAccounts) ? (type(i0.destination.serviceAccounts) == map ? i0.destination.serviceAccounts.filter(k, !(k in ['names','selector']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].destination.serviceAccounts.' + string(k) + ': unknown field; expected one of names, selector') : optional.none()) : optional.none()) : optional.none()) : optional.none()).or(has(i0.http) ? (type(i0.http) == map ? i0.http.filter(k, !(k in ['methods','paths']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.' + string(k) + ': unknown field; expected one of methods, paths').or(has(i0.http.paths) ? (type(i0.http.paths) == list ? i0.http.paths.filter(i1, (i1.filter(k, !(k in ['exact','prefix'])) != []) && type(i1) == map) : [])[?0].optFlatMap(i1, (type(i1) == map ? i1.filter(k, !(k in ['exact','prefix']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].http.paths[' + string(i0.http.paths.indexOf(i1)) + '].' + string(k) + ': unknown field; expected one of exact, prefix') : optional.none())) : optional.none()) : optional.none()) : optional.none()).or(has(i0.metadata) ? (type(i0.metadata) == map ? i0.metadata.filter(k, !(k in ['annotations']))[?0].optMap(k, 'spec.egress[' + string(dyn(object).spec.egress.indexOf(i0)) + '].metadata.' + string(k) + ': unknown field; expected one of annotations') : optional.none()) : optional.none()) : optional.none())) : optional.none()) : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: >-
        (type(dyn(object)) == map ? dyn(object).filter(k, !(k in ['apiVersion','kind','metadata','spec','status']))[?0].optMap(k, '' + string(k) + ': unknown field; expected one of apiVersion, kind, metadata, spec, status').or(has(dyn(object).spec) ? (type(dyn(object).spec) == map ? dyn(object).spec.filter(k, !(k in ['order','defaultAction']))[?0].optMap(k, 'spec.' + string(k) + ': unknown field; expected one of order, defaultAction') : optional.none()) : optional.none()) : optional.none()).orValue('')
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes, nodes/status]
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:bulrush-agent'
  variables:
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: writable
      expression: >-
        ['BulrushNetworking', 'IPv4Address', 'IPv6Address', 'IPv4IPIPTunnelAddr', 'IPv4VXLANTunnelAddr',
        'IPv6VXLANTunnelAddr', 'IPv4WireguardInterfaceAddr', 'IPv6WireguardInterfaceAddr', 'WireguardPublicKey',
        'WireguardPublicKeyV6'].map(name, 'projectcalico.org/' + name)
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
      messageExpression: "'Only the CNI plugin may change the annotation ' + variables.changedReports[0]"
      reason: Forbidden
    - expression: >-
        size(variables.changedRequests) == 0 ||
        namespaceObject.metadata.?labels[?'bulrush.io/address-requests'].orValue('') == 'allowed' || variables.mayAssign
      messageExpression: >-
        'The annotation ' + variables.changedRequests[0] + ' requires the Namespace label bulrush.io/address-requests=allowed'
      reason: Forbidden
    - expression: >-
        request.?subResource.orValue('') != 'status' ||
        dyn(object).?status.?podIPs == dyn(oldObject).?status.?podIPs || variables.mayReport || variables.mayAssign
      message: Only the kubelet may change status.podIPs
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
spec:
  policyName: bulrush-fields-tiers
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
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
    app.kubernetes.io/version: "0.1.0"
spec:
  policyName: bulrush-pod-addresses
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
    app.kubernetes.io/version: "0.1.0"
spec:
  policyName: bulrush-tiers
  validationActions: [Deny]
