package main

import (
	"fmt"
	"strings"
	"time"
)

// A copyPrefix names a copy of dbo.accounts, with its own view and procedures. The empty prefix is the original.
type copyPrefix string

// The copies on which guide-locks holds its locks. They are separate tables, because a scan of the embedded engine
// waits for a lock on any row.
const (
	hotTable     copyPrefix = "hot_"     // every call needs its first row
	alteredTable copyPrefix = "altered_" // its last row is only for the edit that delays ALTER TABLE

	hotRows     = pageRows
	alteredRows = 10*pageRows + 1
	// contendedRows follow the other accounts.
	contendedRows = hotRows + alteredRows
)

func (l layout) contendedAccounts() int {
	if l.lockQueues {
		return contendedRows
	}
	return 0
}

// sql returns a statement or a name of the workload for this copy.
func (t copyPrefix) sql(text string) string {
	if t == "" {
		return text
	}
	return strings.ReplaceAll(text, "dbo.", "dbo."+string(t))
}

// cutCopyPrefix is the inverse of copyPrefix.sql.
func cutCopyPrefix(text string) (copyPrefix, string) {
	for _, t := range []copyPrefix{hotTable, alteredTable} {
		if prefixed := "dbo." + string(t); strings.Contains(text, prefixed) {
			return t, strings.ReplaceAll(text, prefixed, "dbo.")
		}
	}
	return "", text
}

// updateLock returns the read with which the embedded engine takes the lock of an UPDATE. Only in the hot table does
// that lock block readers.
func (t copyPrefix) updateLock(id int64) string {
	text := t.sql(fmt.Sprintf(lockAccount, id))
	if t == hotTable {
		return strings.Replace(text, "UPDLOCK", "XLOCK", 1)
	}
	return text
}

// A tableCopy is a copy with its accounts. The zero value is dbo.accounts.
type tableCopy struct {
	copyPrefix
	first, rows int
	used        int // how many of the first rows the programs' calls use
}

// contendedTables returns the copies, whose accounts begin at first.
func contendedTables(first int) (hot, altered tableCopy) {
	return tableCopy{hotTable, first, hotRows, hotRows}, tableCopy{alteredTable, first + hotRows, alteredRows, alteredRows - 1}
}

// objects returns the batches that create the copy.
func (t tableCopy) objects() []string {
	batches := append(append(legacyObjects(t.first, t.rows), createView), new(deployer).reports("CREATE")...)
	for i, b := range batches {
		batches[i] = t.sql(b)
	}
	return batches
}

// A lockSpell is one time for which a lock on a table was held.
type lockSpell struct {
	table copyPrefix
	period
}

// contendedCalls chooses the calls that use a copy, and returns their tables by due time. Habits use none.
func contendedCalls(calls [][]call, habitOf map[call]habit, factor int) map[time.Duration]copyPrefix {
	chosen := map[time.Duration]copyPrefix{}
	for _, own := range calls {
		for _, c := range own {
			switch percentile := int(c.due % 100); { // the nanoseconds are random
			case habitOf[c] != nil:
			case percentile < factor*hotPercent:
				chosen[c.due] = hotTable
			case percentile < factor*(hotPercent+alteredPercent):
				chosen[c.due] = alteredTable
			}
		}
	}
	return chosen
}
