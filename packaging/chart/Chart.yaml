apiVersion: v2
name: bruit
description: Cluster membership, replicated keys and Consul's service discovery, by gossip
type: application
version: 0.8.0
appVersion: 0.8.0
