package fleetsummary

import (
	"fmt"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
)

// SavedTables describes the saved #tables of a bucket's clients. The totals are since each process has started.
type SavedTables struct {
	Clients         int64            `json:"clients"`
	Bytes           int64            `json:"bytes"`
	Saves           int64            `json:"saves"`
	Restores        int64            `json:"restores"`
	RestoreFailures int64            `json:"restore_failures"`
	SaveFailures    map[string]int64 `json:"save_failures"` // by reason
}

// addSavedTables adds a node's row of SHOW BUCKETS.
func (b *Bucket) addSavedTables(r status.Row) {
	if r.Int("saved_clients")+r.Int("table_saves")+r.Int("save_failures") == 0 {
		return
	}
	if b.SavedTables == nil {
		b.SavedTables = &SavedTables{SaveFailures: map[string]int64{}}
	}
	t := b.SavedTables
	t.Clients += r.Int("saved_clients")
	t.Bytes += r.Int("saved_bytes")
	t.Saves += r.Int("table_saves")
	t.Restores += r.Int("table_restores")
	t.RestoreFailures += r.Int("restore_failures")
	status.AddCounts(t.SaveFailures, r["save_failure_reasons"])
}

// SavedTableTexts returns a sentence for each bucket whose clients have had #tables.
func (s Snapshot) SavedTableTexts() (texts []string) {
	for _, b := range s.Buckets {
		t := b.SavedTables
		if t == nil {
			continue
		}
		text := fmt.Sprintf("%s: %s with %s; %s", b.ID, plural.Count(t.Clients, "client"), status.FormatBytes(t.Bytes), plural.Count(t.Restores, "restore"))
		if t.RestoreFailures > 0 {
			text += fmt.Sprintf(", and %d failed", t.RestoreFailures)
		}
		if len(t.SaveFailures) > 0 {
			text += "; failed saves: " + status.FormatCounts(t.SaveFailures)
		}
		texts = append(texts, text)
	}
	return texts
}
