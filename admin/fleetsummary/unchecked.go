package fleetsummary

import "sluice.internal/sluice.git/admin/status"

// Unchecked is shown instead of ok for a bucket whose server may be down unnoticed. An unused bucket is normal, so it
// is no problem, and Bucket.Status remains ok for scripts.
const Unchecked = "unchecked"

// markUnchecked sets Bucket.UncheckedMS from the rows of SHOW BUCKETS. One node's connection is enough to notice a
// fault. Release 0.20.0 lacks the column, so only its open connections count.
func (s *summary) markUnchecked(rows []status.Row) {
	shortest := map[string]int64{}
	for _, r := range rows {
		if was, known := shortest[r["bucket"]]; r["unchecked_ms"] != "" && (!known || r.Int("unchecked_ms") < was) {
			shortest[r["bucket"]] = r.Int("unchecked_ms")
		}
	}
	for i := range s.Buckets {
		if b := &s.Buckets[i]; b.Status == ok && b.Open == 0 {
			b.UncheckedMS = shortest[b.ID]
		}
	}
}

// StatusLabel returns the status that people see.
func (b *Bucket) StatusLabel() string {
	if b.UncheckedMS > 0 {
		return Unchecked
	}
	return b.Status
}

// UncheckedBuckets returns the number of buckets whose label is Unchecked.
func (s Snapshot) UncheckedBuckets() (n int) {
	for _, b := range s.Buckets {
		if b.UncheckedMS > 0 {
			n++
		}
	}
	return n
}
