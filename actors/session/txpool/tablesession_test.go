package txpool

import (
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/tds"
)

func TestEveryBorrowedOptionIsReverted(t *testing.T) {
	t.Parallel()
	unknown := statement.Settings{}.Forget(borrowedOptions)
	v := statement.Judge{}.Batch(tds.AppendUTF16(nil, savedtables.Settings), true, unknown)
	if v.Changes() != borrowedOptions {
		t.Errorf("savedtables sets the options %b, and %b are reverted", v.Changes(), borrowedOptions)
	}
}
