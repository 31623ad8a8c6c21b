// Command sluice is a connection-pooling proxy for SQL Server.
package main

import "sluice.internal/sluice.git/cmd/node/cli/command"

// version is set by the build: -ldflags "-X main.version=...".
var version string

func main() { command.Main(version) }
