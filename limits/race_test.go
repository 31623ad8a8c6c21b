//go:build race

package limits

// raceEnabled shortens single-goroutine tests, which take ten times as long with the race detector.
// `make test-full` also runs this package without it.
const raceEnabled = true
