package statement

import (
	"strings"

	"sluice.internal/sluice.git/internal/passed"
)

// Export returns the settings for another process of the node. Unlike AppendCarried, it omits nothing.
func (s *Settings) Export() passed.Settings {
	p := passed.Settings{
		Known: uint64(s.known), On: uint64(s.on), Unknown: uint64(s.unknown),
		LockTimeout: s.lockTimeout, TextSize: s.textSize, RowCount: s.rowCount, CostLimit: s.costLimit,
		Isolation: s.isolation, DateFirst: s.dateFirst, DateFormat: s.dateFormat, Deadlock: s.deadlock,
		Database: s.database, Language: s.language, ContextInfo: s.contextInfo,
	}
	if s.keys != "" {
		p.Keys = []byte(s.keys)
	}
	return p
}

// Import is the reverse of Export.
func (s *Settings) Import(p *passed.Settings) error {
	next := Settings{
		known: Options(p.Known), on: Options(p.On), unknown: Options(p.Unknown),
		lockTimeout: p.LockTimeout, textSize: p.TextSize, rowCount: p.RowCount, costLimit: p.CostLimit,
		isolation: p.Isolation, dateFirst: p.DateFirst, dateFormat: p.DateFormat, deadlock: p.Deadlock,
		database: p.Database, language: p.Language, contextInfo: p.ContextInfo, keys: string(p.Keys),
	}
	// valid rejects read-only keys, so check a copy in which they are writable. Only read-only keys can be stored with
	// the value NULL, so the copy has 0 instead.
	writable := next
	writable.keys = strings.ReplaceAll(next.keys, keyEnd+readOnlyMark+"NULL", keyEnd+"0")
	writable.keys = strings.ReplaceAll(writable.keys, keyEnd+readOnlyMark, keyEnd)
	if (next.known|next.unknown)&^allOptions != 0 || !writable.valid() {
		return passed.NotUnderstood("settings")
	}
	*s = next
	return nil
}
