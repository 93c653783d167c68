apiVersion: v2
name: bulrush
description: Calico-compatible network policy for Kubernetes, with optional pod networking
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0"
keywords: [network-policy, calico, nftables]
