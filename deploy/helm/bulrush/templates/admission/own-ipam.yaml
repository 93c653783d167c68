{{- /* Admits the writes of packages/agent/src/ipam, and no others. */ -}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-own-ipam") }}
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
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-agent'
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
    {{- range $name, $object := dict "before" "oldObject" "after" "object" }}
    - name: {{ $name }}
      expression: "{{ $object }}.spec.allocations.map(index, index == null ? dyn(null) : {{ $object }}.spec.attributes[index])"
    {{- end }}
    # Kubernetes 1.30 has neither lists.range() nor flatten(). A block has at most 64 * 64 addresses.
    - name: digits
      expression: {{ until 64 | toJson | quote }}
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
        {{ include "bulrush.admission.unchanged" (list "metadata" "'generation', 'managedFields'") | indent 8 | trim }})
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
        {{- if semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version }}
        string(cidr(object.spec.cidr).masked()) == object.spec.cidr &&
        {{- end }}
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
        {{ include "bulrush.admission.unchanged" (list "spec" "'allocations', 'unallocated', 'attributes', 'sequenceNumber', 'sequenceNumberForAllocation'") | indent 8 | trim }} &&
        size(variables.after) == size(variables.before) &&
        variables.changed.all(i, variables.after[i] == null || variables.after[i] in variables.own ||
        variables.before[i] != null && variables.after[i].map(field, field) == ['releasedAt']) &&
        object.spec.unallocated == (oldObject.spec.unallocated + variables.changed).filter(i, variables.after[i] == null)
      message: An agent may change an IPAMBlock only to assign or release its own node's addresses
      reason: Forbidden
{{- end }}
