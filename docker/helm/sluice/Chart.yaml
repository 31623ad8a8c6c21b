apiVersion: v2
name: sluice
description: A connection-pooling proxy for SQL Server
type: application
# `make generate` sets both to Sluice's version.
version: 0.21.0
appVersion: 0.21.0
kubeVersion: ">=1.30.0-0"
