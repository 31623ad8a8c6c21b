package command

import (
	"fmt"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
)

// unreadableWarnings returns the warnings about a bucket's stored code that Sluice cannot read. With verbose,
// they name every module.
func unreadableWarnings(cfg *configs.Config, b configs.EffectiveBucket, tried node.Trial, verbose bool) (warnings []string) {
	if !usesTxPoolingOrObserve(cfg, b) {
		return nil
	}
	if modules := tried.Unreadable; len(modules) > 0 {
		if !verbose {
			modules = modules[:min(len(modules), status.MaxUnreadable)]
		}
		warnings = append(warnings, fmt.Sprintf("bucket %s: %s; %s",
			b.ID, status.DescribeUnreadable(status.UnreadableNames(modules), len(tried.Unreadable)), status.UnreadableRemedy))
	}
	switch {
	case cfg.Pool.Procedures != configs.ProceduresRead:
	case !b.HasLogin():
		warnings = append(warnings, fmt.Sprintf("bucket %s: it has no username with which to read stored code; %s; "+
			"set username and password_file to a login with VIEW DEFINITION", b.ID, costOfHiddenCode))
	case len(tried.HiddenDatabases) > 0:
		warnings = append(warnings, fmt.Sprintf("bucket %s: %q cannot read the definitions in %q; %s; GRANT VIEW DEFINITION to its user",
			b.ID, b.Username, tried.HiddenDatabases, costOfHiddenCode))
	}
	return warnings
}

// costOfHiddenCode is conditional, because check does not know the clients' logins.
const costOfHiddenCode = "if the clients' login lacks VIEW DEFINITION too, then in transaction pooling procedures, triggers, views and functions pin their callers, " +
	"and each write needs a connection with its own computer's name, which usually costs a server login"
