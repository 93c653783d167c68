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
