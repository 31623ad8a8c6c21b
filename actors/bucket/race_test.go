//go:build race

package bucket

// raceEnabled leaves out or shortens tests of the governor's decisions, which run
// on one goroutine and take ten times as long with the race detector: `make test-full`
// runs this package without it as well.
const raceEnabled = true
