// Command node is the sluice binary, named after its directory. Install cmd/node/sluice to get it
// under the name sluice.
package main

import "sluice.internal/sluice.git/cmd/node/cli/command"

// version is set by the build: -ldflags "-X main.version=...".
var version string

func main() { command.Main(version) }
