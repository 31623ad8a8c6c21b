//go:build race

package limits

// raceEnabled shortens what the race detector makes ten times as slow and can find
// nothing in: `make test-full` runs this package without it as well.
const raceEnabled = true
