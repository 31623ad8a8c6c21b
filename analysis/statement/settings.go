package statement

import (
	"encoding/binary"
	"hash/fnv"
)

// Settings are the session options of a client or a backend. Each option has
// its login value, a known value, or is unknown. The zero value is a session
// just after login. Settings are comparable. Equal values describe the same
// state, but unequal ones may too, because an explicit value can equal the
// login's (see Relative).
type Settings struct {
	known, on Options // flags with an explicit value, and those that are ON
	unknown   Options

	lockTimeout, textSize, rowCount int32 // in milliseconds (valid if known), bytes and rows, respectively
	// Valid only if the option is in s.known, because the server may have its own default.
	costLimit  int32
	isolation  uint8 // 0 means READ COMMITTED, as at login; otherwise one of the levels below
	dateFirst  uint8 // 0 means the language's default
	dateFormat uint8 // 0 means the language's default; otherwise 1 + an index into dateFormats
	deadlock   int8  // 0 means NORMAL

	database, language string // "" means the login's default
	contextInfo        string // a 0x... literal; "" if unset
	keys               string // the session context, encoded as one string; see sessionkeys.go
}

// Levels of SET TRANSACTION ISOLATION LEVEL, as sys.dm_exec_sessions numbers them.
const (
	ReadUncommitted uint8 = 1
	ReadCommitted   uint8 = 2
	RepeatableRead  uint8 = 3
	Serializable    uint8 = 4
	Snapshot        uint8 = 5
)

var (
	isolationNames = [...]string{"", "READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE", "SNAPSHOT"}
	dateFormats    = [...]string{"mdy", "dmy", "ymd", "ydm", "myd", "dym"}
)

// defaultTextSize is the size that SET TEXTSIZE 0 selects.
const defaultTextSize = 4096

// Unknown returns the options whose value is not known.
func (s *Settings) Unknown() Options { return s.unknown }

// Unfollowed returns the options that pin a client to its backend: unknown options,
// untracked options that are ON, and a database or language name that cannot be written
// exactly in a SQL statement.
func (s *Settings) Unfollowed() Options {
	loose := s.unknown | s.on&untrackedOptions
	if !isVerbatimSafe(s.database) {
		loose |= 1 << Database
	}
	if !isVerbatimSafe(s.language) {
		loose |= 1 << Language
	}
	return loose
}

// Flag returns the value of an ON/OFF option. stated is false if it has its
// login value or is unknown.
func (s *Settings) Flag(o Option) (on, stated bool) { return s.on.Has(o), s.known.Has(o) }

// MayBe reports whether flag o is or may be ON. The second argument is the flag's value at login.
func (s *Settings) MayBe(o Option, login bool) bool {
	return s.unknown.Has(o) || s.on.Has(o) || login && !s.known.Has(o)
}

// Database returns the session's database, or "" for the login's default.
func (s *Settings) Database() string { return s.database }

// Language returns the session's language, or "" for the login's default.
func (s *Settings) Language() string { return s.language }

// Context reports whether CONTEXT_INFO or a key of the session context may be set.
func (s *Settings) Context() bool {
	return s.contextInfo != "" || s.keys != "" || s.unknown.Has(ContextInfo) || s.unknown.Has(SessionKeys)
}

// WithDatabase returns s with the database that ENVCHANGE 1 reports.
func (s Settings) WithDatabase(name string) Settings {
	s.database = name
	s.unknown &^= 1 << Database
	return s
}

// WithLanguage returns s with the language that ENVCHANGE 2 reports. Unlike
// SET LANGUAGE it leaves date settings alone.
func (s Settings) WithLanguage(name string) Settings {
	s.language = name
	s.unknown &^= 1 << Language
	s.normalizeDates()
	return s
}

// WithIsolation returns s with the isolation level of a transaction manager
// request. Level 0 changes nothing.
func (s Settings) WithIsolation(level uint8) Settings {
	if level == 0 {
		return s
	}
	s.unknown &^= 1 << Isolation
	s.isolation = level
	if level == ReadCommitted || int(level) >= len(isolationNames) {
		s.isolation = 0
	}
	return s
}

// AfterReset returns s after RESETCONNECTION: the login's settings, except for
// the isolation level, which servers other than Azure keep.
func (s Settings) AfterReset() Settings {
	return Settings{isolation: s.isolation, unknown: s.unknown & (1 << Isolation)}
}

// LeftByReset returns what is certain about a backend's settings after a reset. Unlike AfterReset, it
// marks any isolation level other than READ COMMITTED as unknown. Most servers keep the level, but
// Azure and the first releases of SQL Server 2014 reset it.
func (s Settings) LeftByReset() Settings {
	s = s.AfterReset()
	if s.isolation != 0 {
		s = s.Forget(1 << Isolation)
	}
	return s
}

// Level is the isolation level, 0 for READ COMMITTED or an unknown one.
func (s *Settings) Level() uint8 { return s.isolation }

// Forget returns s with the options o marked unknown.
func (s Settings) Forget(o Options) Settings {
	s.known &^= o
	s.on &^= o
	s.clear(o)
	s.unknown |= o
	return s
}

// clear zeroes the values of options, so that equal settings are equal structs.
func (s *Settings) clear(o Options) {
	if o&^flagOptions == 0 {
		return
	}
	if o.Has(Isolation) {
		s.isolation = 0
	}
	if o.Has(DateFirst) {
		s.dateFirst = 0
	}
	if o.Has(DateFormat) {
		s.dateFormat = 0
	}
	if o.Has(Language) {
		s.language = ""
	}
	if o.Has(LockTimeout) {
		s.lockTimeout = 0
	}
	if o.Has(TextSize) {
		s.textSize = 0
	}
	if o.Has(RowCount) {
		s.rowCount = 0
	}
	if o.Has(DeadlockPriority) {
		s.deadlock = 0
	}
	if o.Has(CostLimit) {
		s.costLimit = 0
	}
	if o.Has(ContextInfo) {
		s.contextInfo = ""
	}
	if o.Has(SessionKeys) {
		s.keys = ""
	}
	if o.Has(Database) {
		s.database = ""
	}
}

// diff returns the options in which two settings differ.
func diff(a, b *Settings) Options {
	d := (a.known ^ b.known) | (a.on ^ b.on) | (a.unknown ^ b.unknown)
	if a.lockTimeout != b.lockTimeout {
		d |= 1 << LockTimeout
	}
	if a.textSize != b.textSize {
		d |= 1 << TextSize
	}
	if a.rowCount != b.rowCount {
		d |= 1 << RowCount
	}
	if a.isolation != b.isolation {
		d |= 1 << Isolation
	}
	if a.dateFirst != b.dateFirst {
		d |= 1 << DateFirst
	}
	if a.dateFormat != b.dateFormat {
		d |= 1 << DateFormat
	}
	if a.deadlock != b.deadlock {
		d |= 1 << DeadlockPriority
	}
	if a.costLimit != b.costLimit {
		d |= 1 << CostLimit
	}
	if a.database != b.database {
		d |= 1 << Database
	}
	if a.language != b.language {
		d |= 1 << Language
	}
	if a.contextInfo != b.contextInfo {
		d |= 1 << ContextInfo
	}
	if a.keys != b.keys {
		d |= 1 << SessionKeys
	}
	return d
}

// Fingerprint returns a hash for choosing a backend. It is 0 for the login
// settings. Equal fingerprints do not prove equal settings.
func (s *Settings) Fingerprint() uint64 {
	if *s == (Settings{}) {
		return 0
	}
	h := fnv.New64a()
	var b [52]byte
	binary.LittleEndian.PutUint64(b[0:], uint64(s.known))
	binary.LittleEndian.PutUint64(b[8:], uint64(s.on))
	binary.LittleEndian.PutUint64(b[16:], uint64(s.unknown))
	binary.LittleEndian.PutUint32(b[24:], uint32(s.lockTimeout))
	binary.LittleEndian.PutUint32(b[28:], uint32(s.textSize))
	binary.LittleEndian.PutUint32(b[32:], uint32(s.rowCount))
	b[36] = s.isolation
	b[37] = s.dateFirst
	b[38] = s.dateFormat
	b[39] = byte(s.deadlock)
	binary.LittleEndian.PutUint16(b[40:], uint16(len(s.database)))
	binary.LittleEndian.PutUint16(b[42:], uint16(len(s.language)))
	binary.LittleEndian.PutUint16(b[44:], uint16(len(s.contextInfo)))
	binary.LittleEndian.PutUint32(b[48:], uint32(s.costLimit))
	_, _ = h.Write(b[:])
	for _, t := range [...]string{s.database, s.language, s.contextInfo, s.keys} {
		_, _ = h.Write([]byte(t))
	}
	return max(h.Sum64(), 1)
}
