// Package rig runs a fleet of real nodes with Redis, a load balancer and SQL servers that count
// their connections. The chaos and scenario tests are built on it.
package rig
