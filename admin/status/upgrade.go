package status

import "time"

// UpgradeMode says what an upgrade does with the node's clients.
type UpgradeMode int

// The modes of an upgrade.
const (
	UpgradeKeepingClients UpgradeMode = iota // fail if any client would be drained; the default
	UpgradeAllowingDrain                     // drain only the clients that cannot stay connected
	UpgradeWithDrain                         // drain all clients
)

// FailedUpgrade is an upgrade after which the previous version kept running.
type FailedUpgrade struct {
	At     time.Time
	Reason string
}

// failedUpgradePeriod is how long SHOW HEALTH reports a failed upgrade.
const failedUpgradePeriod = 24 * time.Hour

// describe returns the time and reason of a recent failure, or "". u may be nil.
func (u *FailedUpgrade) describe(now time.Time) string {
	if u == nil || now.Sub(u.At) > failedUpgradePeriod {
		return ""
	}
	return u.At.UTC().Format(time.RFC3339) + ": " + u.Reason
}
