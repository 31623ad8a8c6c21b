//go:build race

package redisledger

// raceEnabled shortens tests that the race detector slows tenfold and in which it can
// find no races. `make test-full` also runs this package without it.
const raceEnabled = true
