apiVersion: v2
name: concord-operator
description: Runs Concord, a strongly consistent key-value and coordination store, on Kubernetes
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
keywords: [key-value, etcd, raft, operator, coordination]
