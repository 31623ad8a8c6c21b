package trial

import "sluice.internal/sluice.git/analysis/statement"

// hiddenDefaults checks that a table which does not exist has no hidden default.
func (t *trial) hiddenDefaults() {
	compared := statement.SPIDComparison{Tables: []string{"sluice's missing table"}, Columns: []string{"owner"}}
	hidden, err := t.link.Prober().HasHiddenDefault(&compared, &t.state.Settings, 0)
	t.must(err)
	t.require(!hidden, "a table that does not exist has a column default")
}
