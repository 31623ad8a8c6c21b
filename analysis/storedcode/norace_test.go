//go:build !race

package storedcode

const raceEnabled = false
