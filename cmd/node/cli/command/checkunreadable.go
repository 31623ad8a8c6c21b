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
	if len(tried.HiddenDatabases) > 0 && !tried.LacksDefinitions { // platformWarnings has the advice for Amazon RDS
		warnings = append(warnings, fmt.Sprintf("bucket %s: %q cannot read the definitions in %q, so procedures, triggers, views and functions there pin clients "+
			"whose login cannot read them either; GRANT VIEW DEFINITION to its user", b.ID, b.Username, tried.HiddenDatabases))
	}
	return warnings
}
