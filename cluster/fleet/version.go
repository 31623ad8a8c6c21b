package fleet

import "fmt"

// oldestMinor is the minor number of the oldest release with which this version shares a fleet or a node.
const oldestMinor = 20

// CheckVersion returns an error that completes the sentence "The node ...", if another node or process runs a release
// that this one no longer supports. Such a node still uses the same ledger, so the limits hold.
func CheckVersion(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d.", &major, &minor); err != nil || major > 0 || minor >= oldestMinor {
		return nil //nolint:nilerr // a version without numbers is a development build
	}
	return fmt.Errorf("runs version 0.%d, which this version does not support; upgrade it to 0.%d.0 first", minor, oldestMinor)
}
