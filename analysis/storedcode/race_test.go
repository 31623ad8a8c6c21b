//go:build race

package storedcode

// raceEnabled shortens seeded schedules, which take ten times as long with the race detector.
// `make test-full` also runs this package without it.
const raceEnabled = true
