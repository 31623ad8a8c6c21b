package status

import (
	"fmt"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/configs"
)

// loginCallerRows returns SHOW POOLING rows for the modules that keep clients of different hosts, applications or
// processes from sharing connections.
func loginCallerRows(callers []storedcode.LoginCaller, c *configs.Config) (rows []codeRow) {
	omitted := 0
	for _, caller := range callers {
		setting, detects := matchSetting(caller.Value, c)
		switch {
		case !detects:
		case len(rows) == maxProblemRows:
			omitted++
		default:
			rows = append(rows, codeRow{why: describeLoginCaller(caller), help: "remove the call if it is unused, or set " + setting + " to false if the value may be wrong"})
		}
	}
	if omitted > 0 {
		rows = append(rows, codeRow{why: fmt.Sprintf("stored code: %d more calls of HOST_NAME(), APP_NAME() or HOST_ID()", omitted), help: "see pins.md"})
	}
	return rows
}

// LimitsSharing reports whether a module's call of HOST_NAME(), APP_NAME() or HOST_ID() restricts which backends a
// client can use.
func LimitsSharing(caller storedcode.LoginCaller, c *configs.Config) bool {
	_, detects := matchSetting(caller.Value, c)
	return detects
}

// matchSetting returns the configuration key that governs a login property. detects is true if stored code that
// reads the property restricts which backends a client can use.
func matchSetting(value statement.LoginValues, c *configs.Config) (key string, detects bool) {
	if value == statement.LoginAppName {
		return "pool.match_app_name", c.Pool.MatchAppName == nil
	}
	return "pool.match_host_name", c.DetectsHostName() || value == statement.LoginProcessID && c.Pool.MatchHostName
}

func describeLoginCaller(c storedcode.LoginCaller) string {
	module := "a module"
	if c.Module != "" {
		module = fmt.Sprintf("%q", c.Module)
	}
	where := fmt.Sprintf("database %q", c.Database)
	if c.Databases > 1 {
		where += fmt.Sprintf(" and %d more", c.Databases-1)
	}
	return fmt.Sprintf("stored code: %s in %s calls %s, so each transaction needs a backend with its client's value", module, where, c.Function())
}
