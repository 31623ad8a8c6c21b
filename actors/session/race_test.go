//go:build race

package session

// raceEnabled means that the race detector is on, which changes allocation counts.
const raceEnabled = true
