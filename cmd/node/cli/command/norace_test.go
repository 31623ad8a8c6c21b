//go:build !race

package command

// raceEnabled means that this test binary has the race detector.
const raceEnabled = false
