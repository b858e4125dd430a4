apiVersion: v2
name: coordd
description: A Raft cluster for locks, elections, queues and keys
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.25.0-0"
