package trial

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

const (
	selectTwoRows = "SELECT 1 UNION ALL SELECT 2"
	readRowCount  = "SELECT @@ROWCOUNT"
)

const insertIdentitySeven = "CREATE TABLE #sluice_verify (id int IDENTITY(7, 1), n int) INSERT #sluice_verify (n) VALUES (0)"

func (t *trial) saveIdentity() {
	t.run(insertIdentitySeven)
	got, rows, err := t.link.Prober().Values(true, 0)
	t.must(err)
	t.require(got == query.Lasting{"7", "7"}, "the identity and cursor values are %q, expected 7 for both identities and no others", got)
	t.require(rows == query.CountOf(1), "@@ROWCOUNT is %d, expected 1", int(rows)-1)
}

func (t *trial) restoreIdentity() {
	t.eachImplicitMode(func(s *statement.Settings) {
		for _, want := range []query.Lasting{{"7", "7", "-1"}, {"8", strings.Repeat("5", 38)}, {"5", ""}} {
			got, err := t.link.Prober().Restore(query.Restoration{Values: want, Identities: true, FetchStatus: true, Cursors: true}, s, 0)
			t.must(err)
			t.require(got == want, "SCOPE_IDENTITY(), @@IDENTITY, @@FETCH_STATUS and @@CURSOR_ROWS are %q, expected %q", got, want)
		}
	})
}

func (t *trial) saveRowCount() {
	t.run(selectTwoRows)
	rows, err := t.link.Prober().RowCount()
	t.must(err)
	t.require(rows == query.CountOf(2), "@@ROWCOUNT is %d, expected 2", int(rows)-1)
}

// saveLast compares a client's reads of @@ERROR and the row count with the same reads of the saved numbers.
func (t *trial) saveLast() {
	const read = "SELECT CONCAT(@@ERROR, '|', @@ROWCOUNT, '|', ROWCOUNT_BIG())"
	for _, sql := range []string{"SELECT 1 / 0", "SELECT n FROM sluice_verify_missing", "RAISERROR('sluice verify', 10, 1) WITH SETERROR", selectTwoRows} {
		t.batch(sql)
		want, err := t.scalar(t.batch(read))
		t.must(err)
		t.batch(sql)
		saved, err := t.link.Prober().Last(0)
		t.must(err)
		first := statement.ReadFirstStatement(tds.AppendUTF16(nil, read))
		first = statement.ReadFirstStatement(first.Substitute(statement.NeedsError, int64(saved.Error)))
		t.expect("after "+sql, tds.DecodeUTF16(first.Substitute(statement.NeedsRowCount, saved.Rows)), want)
	}
	t.batch("SELECT 1 / 0")
	t.expect("after an error", "IF @@ERROR <> 0 SELECT CONCAT(@@ERROR, '|', @@ROWCOUNT)", "0|0")
}

// restoreError sets one number of each kind, and the marker that stands for any other.
func (t *trial) restoreError() {
	set := func(number int32) {
		raised, err := t.link.Prober().SetError(query.ErrorBatch(number, new(statement.Settings), false), number, 0)
		t.must(err)
		t.require(raised == query.RaiseDone, "the server has not set @@ERROR to %d", number)
	}
	for _, number := range []int32{208, 245, 2627, 8134, 50000, 50001} {
		set(number)
		t.expect("after the restore", "SELECT @@ERROR", fmt.Sprint(number))
	}
	set(statement.ErrorMarker)
	read := statement.ReplaceMarker(tds.AppendUTF16(nil, "WHILE @@ERROR = 1205 SELECT 'once'"), 1205)
	t.expect("with the marker", tds.DecodeUTF16(read), "once")
}

func (t *trial) restoreRowCount() {
	t.eachImplicitMode(func(s *statement.Settings) {
		for _, rows := range []uint64{0, 123} {
			_, err := t.link.Prober().SetRowCount(query.CountOf(rows), s, 0)
			t.must(err)
			t.expect("after the restore", readRowCount, fmt.Sprint(rows))
		}
	})
}
