package handover

import "errors"

var errUnavailable = errors.New("in-place upgrades are not available on Windows: run sluice service stop, replace sluice.exe, and run sluice service start")

// Available returns why this system cannot upgrade a node in place.
func Available() error { return errUnavailable }
