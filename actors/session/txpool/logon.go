package txpool

import "sluice.internal/sluice.git/analysis/statement"

// The bucket shows a client's host name to the logon triggers at its login (bucket.LogonCheck). A node learns of those
// triggers only from its checks of stored code, which idle clients do not cause. So a client that has logged in without
// that check gets one backend with its own host name instead, if its first use of the database reveals a trigger.

// logonValues returns the login values that the client's next backend must have for the logon triggers.
func (c *Client) logonValues() statement.LoginValues {
	logon := c.settings.StoredCode.Logon()
	if logon.Version != "" && !c.code.LogonChecked {
		return logon.Stored | statement.LoginHostName
	}
	return logon.Stored
}

// noteLogonChecked is called when the client has a backend for a request. A trigger that is created later does not apply
// to the client, as on a direct connection.
func (c *Client) noteLogonChecked() {
	if !c.code.LogonChecked && c.code.IsCurrent() {
		c.code.LogonChecked = c.state.Lacks(c.logonValues()) == 0
	}
}
