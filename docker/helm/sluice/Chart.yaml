apiVersion: v2
name: sluice
description: A connection-pooling proxy for SQL Server
type: application
# `make generate` sets both to Sluice's version.
version: 0.11.2
appVersion: 0.11.2
kubeVersion: ">=1.30.0-0"
