package console

import (
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
)

// reread runs REREAD [bucket [database]] and REREAD DATABASE name.
func (o *operator) reread(args []token) (status.Table, *refusal.Error) {
	about, database := o.status.Buckets(), storedcode.AnyDatabase
	if len(args) == 2 {
		database = args[1].text
	}
	if len(args) == 1 || len(args) == 2 && !args[0].is("DATABASE") {
		b, err := o.bucket(args[0])
		if err != nil {
			return status.Table{}, err
		}
		about = []status.Bucket{b}
	}
	t := status.NewTable("bucket", "catalogs:i", "result")
	for _, b := range about {
		n, result := b.Code.Reread(database), "stored code is discarded, and is read again before its next use"
		if n == 0 {
			result = "no stored code was cached"
		}
		t.Add(b.ID, n, result)
	}
	return t, nil
}
