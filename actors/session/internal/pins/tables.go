package pins

import "sluice.internal/sluice.git/internal/stats/savedstats"

// tables is the state of a client's #tables, and the bucket whose gauges include it.
type tables struct {
	savedstats.Client
	bucket *savedstats.Bucket
}

// SetTables records whether the client's #tables are saved, or why they are not. It updates the gauges of b, which may
// be nil. Close takes the client out of them.
func (l *List) SetTables(c savedstats.Client, b *savedstats.Bucket) {
	old := l.Snapshot()
	if old.Tables() == c && (old.tables == nil || old.tables.bucket == b) {
		return
	}
	var next *tables
	if c != (savedstats.Client{}) {
		next = &tables{c, b}
	}
	was, is := l.update(func(s Snapshot) Snapshot {
		if !s.closed {
			s.tables = next
		}
		return s
	})
	countTables(was.tables, is.tables)
}

func countTables(was, is *tables) {
	if was != nil {
		was.bucket.Replace(was.Client, savedstats.Client{})
	}
	if is != nil {
		is.bucket.Replace(savedstats.Client{}, is.Client)
	}
}

// HasState reports whether the client is pinned or has saved tables. Either state ends with this connection.
func (l *List) HasState() bool {
	s := l.Snapshot()
	return s.Any() || s.Tables().Tables > 0
}

// Tables returns what SetTables has recorded.
func (s *Snapshot) Tables() savedstats.Client {
	if s.tables == nil {
		return savedstats.Client{}
	}
	return s.tables.Client
}
