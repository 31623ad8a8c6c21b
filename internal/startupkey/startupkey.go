// Package startupkey provides the advice for configuration keys that a reload cannot apply.
package startupkey

import "runtime"

// Action returns what an operator does to apply such a key, in the imperative. A restart disconnects
// clients, so it is the advice only where there is no in-place upgrade.
func Action() string {
	if runtime.GOOS == "windows" {
		return "restart the node"
	}
	return "run sluice upgrade --keep-clients"
}
