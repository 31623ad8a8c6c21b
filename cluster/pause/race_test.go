//go:build race

package pause

// raceEnabled shortens the model's schedules, which take ten times as long with the race detector.
// `make test-full` also runs this package without it.
const raceEnabled = true
