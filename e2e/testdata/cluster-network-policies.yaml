# ClusterNetworkPolicy test cases. The cluster has namespaces x, y and z (label ns), each with pods a, b and c (label pod)
# at 10.65.N.10, .40 and .70, where N is 1, 2 or 3. Pods listen on TCP, UDP and SCTP ports 80 and 81, with names such as
# tcp-80. Each case lists its denied flows as `FROM -> TO [PORTS]`, and all other flows are allowed. Commas
# separate alternatives, and * is a wildcard.
---
name: Admin Deny with a namespace subject and a namespace peer
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
denied: [y/* -> x/*]
---
name: Admin Deny with a pod subject and all namespaces as peers
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      pods:
        namespaceSelector:
          matchLabels: {ns: x}
        podSelector:
          matchLabels: {pod: a}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['*/* -> x/a']
---
name: Accept with a lower priority number precedes Deny
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - pods:
          namespaceSelector:
            matchLabels: {ns: "y"}
          podSelector:
            matchLabels: {pod: a}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Admin
    priority: 20
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['x/*,y/b,y/c,z/* -> x/*']
---
name: Deny with a lower priority number precedes Accept
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 20
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces: {}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['*/* -> x/*']
---
name: Pass skips the rest of the Admin tier, and traffic is allowed if no other policy applies
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: past}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Pass
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Admin
    priority: 20
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['x/*,z/* -> x/*']
---
name: Admin Accept overrides NetworkPolicy isolation
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: isolate, namespace: x}
  spec:
    podSelector: {}
    policyTypes: [Ingress]
    ingress: []
denied: ['x/*,z/* -> x/*']
---
name: NetworkPolicy evaluates passed and unmatched traffic
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: mixed}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Pass
      from:
      - pods:
          namespaceSelector:
            matchLabels: {ns: "y"}
          podSelector:
            matchLabels: {pod: a}
    - name: ingress-2
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: from-y, namespace: x}
  spec:
    podSelector: {}
    policyTypes: [Ingress]
    ingress:
    - from:
      - namespaceSelector:
          matchLabels: {ns: "y"}
denied: ['x/*,y/b,y/c,z/* -> x/*']
---
name: Baseline Deny applies when no NetworkPolicy selects the pod
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Baseline
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['*/* -> x/*']
---
name: a NetworkPolicy overrides the Baseline tier for the pods that it selects
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Baseline
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: from-y, namespace: x}
  spec:
    podSelector:
      matchLabels: {pod: a}
    policyTypes: [Ingress]
    ingress:
    - from:
      - namespaceSelector:
          matchLabels: {ns: "y"}
denied: ['x/*,z/* -> x/a', '*/* -> x/b,x/c']
---
name: Baseline Accept does not override NetworkPolicy isolation
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Baseline
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces: {}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: isolate, namespace: x}
  spec:
    podSelector:
      matchLabels: {pod: a}
    policyTypes: [Ingress]
    ingress: []
denied: ['*/* -> x/a']
---
name: Baseline policies are evaluated in priority order
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: z-open}
  spec:
    tier: Baseline
    priority: 1
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: a-shut}
  spec:
    tier: Baseline
    priority: 2
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['x/*,z/* -> x/*']
---
name: Pass skips the rest of the Baseline tier
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: past}
  spec:
    tier: Baseline
    priority: 1
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Pass
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Baseline
    priority: 2
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['x/*,z/* -> x/*']
---
name: egress Deny to a namespace
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - namespaces:
          matchLabels: {ns: "y"}
denied: [x/* -> y/*]
---
name: egress Deny to pods
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - pods:
          namespaceSelector:
            matchLabels: {ns: "y"}
          podSelector:
            matchLabels: {pod: a}
denied: [x/* -> y/a]
---
name: egress Deny to a network
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - networks: [10.65.2.0/24]
denied: [x/* -> y/*]
---
name: egress Deny to a single address
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - networks: [10.65.3.40/32]
denied: [x/* -> z/b]
---
name: egress Accept of an address before Deny of everything
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Accept
      to:
      - networks: [10.65.2.10/32]
    - name: egress-2
      action: Deny
      to:
      - networks: [0.0.0.0/0]
denied: ['x/* -> x/*,y/b,y/c,z/*']
---
name: networks and a port
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - networks: [10.65.2.0/24]
      protocols:
      - tcp:
          destinationPort: {number: 80}
denied: [x/* -> y/* TCP/80]
---
name: two networks in one peer
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - networks: [10.65.2.40/32, 10.65.3.0/25]
denied: ['x/* -> y/b,z/*']
---
name: a TCP port
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - tcp:
          destinationPort: {number: 80}
denied: ['*/* -> x/* TCP/80']
---
name: a UDP port
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - udp:
          destinationPort: {number: 81}
denied: ['*/* -> x/* UDP/81']
---
name: an SCTP port
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - sctp:
          destinationPort: {number: 80}
denied: ['*/* -> x/* SCTP/80']
---
name: a range of TCP ports
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - tcp:
          destinationPort:
            range: {start: 80, end: 81}
denied: ['*/* -> x/* TCP/80,TCP/81']
---
name: a port range includes its start
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - udp:
          destinationPort:
            range: {start: 81, end: 90}
denied: ['*/* -> x/* UDP/81']
---
name: a port range includes its end
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - sctp:
          destinationPort:
            range: {start: 1, end: 80}
denied: ['*/* -> x/* SCTP/80']
---
name: a named port
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - {destinationNamedPort: tcp-80}
denied: ['*/* -> x/* TCP/80']
---
name: a named port matches the protocol that the pod declares
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - {destinationNamedPort: udp-81}
denied: ['*/* -> x/* UDP/81']
---
name: a named port on egress
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - namespaces:
          matchLabels: {ns: "y"}
      protocols:
      - {destinationNamedPort: tcp-81}
denied: [x/* -> y/* TCP/81]
---
name: several protocols in one rule
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - tcp:
          destinationPort: {number: 80}
      - udp:
          destinationPort: {number: 81}
denied: ['*/* -> x/* TCP/80,UDP/81']
---
name: named and numeric ports in one rule
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - {destinationNamedPort: sctp-81}
      - tcp:
          destinationPort: {number: 81}
denied: ['*/* -> x/* SCTP/81,TCP/81']
---
name: a port and a port range in one rule
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
      protocols:
      - tcp:
          destinationPort: {number: 80}
      - tcp:
          destinationPort:
            range: {start: 81, end: 100}
denied: ['*/* -> x/* TCP/80,TCP/81']
---
name: a pod label peer and a subject that both span all namespaces
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces: {}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - pods:
          namespaceSelector: {}
          podSelector:
            matchLabels: {pod: c}
denied: ['*/c -> */*']
---
name: a subject selected by matchExpressions
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchExpressions:
        - key: ns
          operator: In
          values: [x, "y"]
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: z}
denied: ['z/* -> x/*,y/*']
---
name: a peer selected by a negated expression
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchExpressions:
          - key: ns
            operator: NotIn
            values: [x]
denied: ['y/*,z/* -> x/*']
---
name: for a label that all peers have, DoesNotExist matches none and Exists matches all
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: none}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - pods:
          namespaceSelector: {}
          podSelector:
            matchExpressions:
            - {key: pod, operator: DoesNotExist}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: all}
  spec:
    tier: Admin
    priority: 20
    subject:
      pods:
        namespaceSelector:
          matchLabels: {ns: z}
        podSelector:
          matchLabels: {pod: a}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - pods:
          namespaceSelector:
            matchLabels: {ns: "y"}
          podSelector:
            matchExpressions:
            - {key: pod, operator: Exists}
denied: [y/* -> z/a]
---
name: the first matching rule of a policy determines the verdict
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
      protocols:
      - tcp:
          destinationPort: {number: 80}
    - name: ingress-2
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
denied: ['y/* -> x/* TCP/81,UDP/80,UDP/81,SCTP/80,SCTP/81']
---
name: a rule matches if any of its peers matches
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
      - pods:
          namespaceSelector:
            matchLabels: {ns: z}
          podSelector:
            matchLabels: {pod: a}
denied: ['y/*,z/a -> x/*']
---
name: both directions in one policy
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
    egress:
    - name: egress-1
      action: Deny
      to:
      - namespaces:
          matchLabels: {ns: z}
denied: [y/* -> x/*, x/* -> z/*]
---
name: traffic accepted at one endpoint can be denied at the other
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: in}
  spec:
    tier: Admin
    priority: 10
    subject:
      pods:
        namespaceSelector:
          matchLabels: {ns: x}
        podSelector:
          matchLabels: {pod: a}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: out}
  spec:
    tier: Admin
    priority: 20
    subject:
      namespaces:
        matchLabels: {ns: "y"}
    egress:
    - name: egress-1
      action: Deny
      to:
      - namespaces:
          matchLabels: {ns: x}
denied: [y/* -> x/*]
---
name: policies of equal priority are sorted by name
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: a}
  spec:
    tier: Admin
    priority: 5
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - pods:
          namespaceSelector:
            matchLabels: {ns: "y"}
          podSelector:
            matchLabels: {pod: a}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: b}
  spec:
    tier: Admin
    priority: 5
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
denied: ['y/b,y/c -> x/*']
---
name: the minimum and maximum priorities
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: z}
  spec:
    tier: Admin
    priority: 0
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: a}
  spec:
    tier: Admin
    priority: 1000
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: ['x/*,z/* -> x/*']
---
name: Admin Deny precedes a GlobalNetworkPolicy of order 1 in the default tier
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: p}
  spec:
    tier: Admin
    priority: 1000
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: projectcalico.org/v3
  kind: GlobalNetworkPolicy
  metadata: {name: open}
  spec:
    order: 1
    selector: projectcalico.org/namespace == 'x'
    types: [Ingress]
    ingress:
    - {action: Allow}
denied: [y/* -> x/*]
---
name: the Admin tier is evaluated between tiers of order 500 and 2000
objects:
- apiVersion: projectcalico.org/v3
  kind: Tier
  metadata: {name: first}
  spec: {order: 500, defaultAction: Pass}
- apiVersion: projectcalico.org/v3
  kind: Tier
  metadata: {name: late}
  spec: {order: 2000, defaultAction: Pass}
- apiVersion: projectcalico.org/v3
  kind: GlobalNetworkPolicy
  metadata: {name: first.no-z}
  spec:
    tier: first
    order: 1
    selector: projectcalico.org/namespace == 'x'
    types: [Ingress]
    ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'z'}
- apiVersion: projectcalico.org/v3
  kind: GlobalNetworkPolicy
  metadata: {name: late.nobody}
  spec:
    tier: late
    order: 1
    selector: projectcalico.org/namespace == 'x'
    types: [Ingress]
    ingress:
    - {action: Deny}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces:
          matchLabels: {ns: "y"}
      - namespaces:
          matchLabels: {ns: z}
denied: ['x/*,z/* -> x/*']
---
name: Admin Accept on egress, Baseline Deny of the rest
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Accept
      to:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Baseline
    priority: 10
    subject:
      namespaces:
        matchLabels: {ns: x}
    egress:
    - name: egress-1
      action: Deny
      to:
      - networks: [0.0.0.0/0]
denied: ['x/* -> x/*,z/*']
---
name: Pass skips later Accept rules in its tier and reaches a Baseline Deny
objects:
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: past}
  spec:
    tier: Admin
    priority: 1
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Pass
      from:
      - namespaces:
          matchLabels: {ns: "y"}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: open}
  spec:
    tier: Admin
    priority: 2
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Accept
      from:
      - namespaces: {}
- apiVersion: policy.networking.k8s.io/v1alpha2
  kind: ClusterNetworkPolicy
  metadata: {name: shut}
  spec:
    tier: Baseline
    priority: 1
    subject:
      namespaces:
        matchLabels: {ns: x}
    ingress:
    - name: ingress-1
      action: Deny
      from:
      - namespaces: {}
denied: [y/* -> x/*]
