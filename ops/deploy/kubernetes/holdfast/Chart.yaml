apiVersion: v2
name: holdfast
description: A secrets manager whose every read is on a replicated journal
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.30.0-0"
keywords: [secrets, raft, audit]
