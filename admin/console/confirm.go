package console

import (
	"strconv"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/routing/directory"
)

// confirm runs CONFIRM REMOVAL and CONFIRM REMOVALS.
func (o *operator) confirm(args []token) (status.Table, *refusal.Error) {
	var c directory.Confirmation
	switch {
	case len(args) < 2:
	case args[0].is("REMOVAL"):
		c.Name = args[1].text
	case args[0].is("REMOVALS"):
		c.Count, _ = strconv.Atoi(args[1].text) // 0 if it is not a number
	}
	if c.Name == "" && c.Count <= 0 {
		return status.Table{}, badCommand("CONFIRM requires REMOVAL and a name, or REMOVALS and the number of names in SHOW REMOVALS")
	}
	confirmed, err := o.status.Routing.ConfirmRemovals(o.ctx, c)
	if err != nil {
		return status.Table{}, badCommand("nothing was confirmed: %v", err)
	}
	return textResult("removals confirmed: " + strconv.Itoa(confirmed) + o.describePendingRemovals()), nil
}

// describePendingRemovals returns a phrase about the names that were removed from the tenant
// directory or a database list and still need confirmation, or "".
func (o *operator) describePendingRemovals() (text string) {
	t := o.status.Routing.Table()
	for _, w := range []string{t.MissingWarning(), t.KeptWarning()} {
		if w != "" {
			text += "; " + w
		}
	}
	return text
}
