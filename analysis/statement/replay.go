package statement

import (
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// LoginDefaults returns the settings of a new login as far as LOGIN7
// determines them: with fODBC, a server sets the ANSI options. ReadBack gives
// more complete settings.
func LoginDefaults(odbc bool) Settings {
	var s Settings
	if odbc {
		s.setFlags(ansiDefaults, true)
		s.setFlags(1<<CursorCloseOnCommit|1<<ImplicitTransactions, false)
		s.textSize = 1<<31 - 1
	}
	return s
}

// Relative returns s without the settings that only repeat a login default. base holds the settings of
// a new login. A client that sets an option to its default then compares equal to a client that never
// set it.
func (s Settings) Relative(base Settings) Settings {
	same := s.known & base.known & flagOptions &^ (s.on ^ base.on)
	s.known &^= same
	s.on &^= same
	if s.language == base.language && base.language != "" {
		s.language = ""
	}
	if s.language == "" && !s.unknown.Has(Language) {
		first, format := base.dateValues()
		if s.dateFirst == first {
			s.dateFirst = 0
		}
		if s.dateFormat == format {
			s.dateFormat = 0
		}
	}
	if s.database == base.database {
		s.database = ""
	}
	if s.textSize == base.textSize {
		s.textSize = 0
	}
	if s.known.Has(LockTimeout) && base.known.Has(LockTimeout) && s.lockTimeout == base.lockTimeout {
		s.known &^= 1 << LockTimeout
		s.lockTimeout = 0
	}
	if s.contextInfo == base.contextInfo {
		s.contextInfo = ""
	}
	return s
}

// Replay returns one batch that changes a backend's settings (from) into the target settings (to), or
// "" if they are equal. base holds the settings of a new login. Replay needs them to set an option
// back to its default.
//
// ok is false if a needed value is unknown, or if no statement can make the change. For example, no
// statement removes a read-only session context key. The caller must then reset the connection, and
// call Replay again with from.AfterReset().
func Replay(from, to, base Settings) (sql string, ok bool) {
	if from == to {
		return "", to.unknown == 0
	}
	if to.unknown != 0 {
		return "", false
	}
	r := replay{from: from, to: to, base: base, ok: true}
	r.addLanguage()
	r.addDatabase()
	off, on := r.changedFlags()
	r.addFlags(off, " OFF")
	r.addValues()
	r.addContext()
	r.addFlags(on, " ON") // last, so that IMPLICIT_TRANSACTIONS follows all statements that could begin a transaction
	if !r.ok {
		return "", false
	}
	return strings.Join(r.out, "\n"), true
}

// UseDatabase returns the USE statement for the database of s. base holds the settings of a new
// login. ok is false if that database cannot be named.
func UseDatabase(s, base Settings) (sql string, ok bool) {
	r := replay{from: s.Forget(1 << Database), to: s, base: base, ok: true}
	r.addDatabase()
	return strings.Join(r.out, ""), r.ok
}

type replay struct {
	from, to, base Settings
	out            []string
	ok             bool
}

func (r *replay) add(parts ...string) { r.out = append(r.out, strings.Join(parts, "")) }

// addLanguage replays LANGUAGE and the date settings that depend on it.
func (r *replay) addLanguage() {
	f, t, b := &r.from, &r.to, &r.base
	want := t.language
	if want == "" {
		want = b.language
	}
	have := f.language
	if have == "" {
		have = b.language
	}
	if f.language == t.language {
		have = want
	}
	again := have != want || f.unknown.Has(Language)
	// To restore a date setting to the language's default, set the default value if it is known, or
	// else set the language again.
	first, format := t.dateFirst, t.dateFormat
	if t.language == "" && !again {
		baseFirst, baseFormat := b.dateValues()
		if first == 0 && (f.dateFirst != 0 || f.unknown.Has(DateFirst)) {
			first = baseFirst
		}
		if format == 0 && (f.dateFormat != 0 || f.unknown.Has(DateFormat)) {
			format = baseFormat
		}
	}
	restoresFirst := first == 0 && (f.dateFirst != 0 || f.unknown.Has(DateFirst))
	restoresFormat := format == 0 && (f.dateFormat != 0 || f.unknown.Has(DateFormat))
	again = again || restoresFirst || restoresFormat
	if again {
		if want == "" || !isVerbatimSafe(want) {
			r.ok = false
			return
		}
		r.add("SET LANGUAGE ", languageLiteral(want))
	}
	if format != 0 && (again || format != f.dateFormat) {
		r.add("SET DATEFORMAT ", dateFormats[format-1])
	}
	if first != 0 && (again || first != f.dateFirst) {
		r.add("SET DATEFIRST ", itoa(int64(first)))
	}
}

// languageLiteral quotes a language name. Babelfish rejects N'...' after SET
// LANGUAGE, but non-ASCII names need it to be independent of the server's code
// page.
func languageLiteral(name string) string {
	if isASCII(name) {
		return sqlquote.String(name)
	}
	return sqlquote.Unicode(name)
}

func isASCII(s string) bool {
	return strings.IndexFunc(s, func(c rune) bool { return c >= utf8.RuneSelf }) < 0
}

func (r *replay) addDatabase() {
	if r.from.database == r.to.database && !r.from.unknown.Has(Database) {
		return
	}
	name, have := r.to.database, r.from.database
	if name == "" {
		name = r.base.database
	}
	if have == "" && !r.from.unknown.Has(Database) {
		have = r.base.database
	}
	switch name {
	case "":
		r.ok = false
		return
	case have:
		return
	}
	r.ok = r.ok && isVerbatimSafe(name)
	r.add("USE ", sqlquote.Name(name))
}

// changedFlags returns the options that change to OFF, and those that change to ON.
func (r *replay) changedFlags() (off, on Options) {
	for o := Option(0); o < firstValued; o++ {
		have, want := r.flag(&r.from, o), r.flag(&r.to, o)
		switch {
		case have == want && !r.from.unknown.Has(o) && (want != loginDefault || r.from.known.Has(o) == r.to.known.Has(o)):
		case want == loginDefault:
			r.ok = false
		case want == isOn:
			on |= 1 << o
		default:
			off |= 1 << o
		}
	}
	return off, on
}

// addFlags sets options to ON or OFF.
func (r *replay) addFlags(set Options, word string) {
	if set == 0 {
		return
	}
	if set&untrackedOptions != 0 {
		r.ok = false // these options pin the client, so they are never replayed
		return
	}
	names := make([]string, 0, firstValued)
	(set & trackedFlags).Each(func(o Option) { names = append(names, o.String()) })
	if len(names) > 0 {
		r.add("SET ", strings.Join(names, ", "), word)
	}
	// Some of these options cannot be combined with others in one SET.
	(set & restorableExtraFlags).Each(func(o Option) { r.add("SET ", o.String(), word) })
}

// flagValue is the value of an ON/OFF option: ON, OFF, or the login's default, which is unknown.
type flagValue uint8

const (
	loginDefault flagValue = iota
	isOff
	isOn
)

func (r *replay) flag(s *Settings, o Option) flagValue {
	for _, s := range [...]*Settings{s, &r.base} {
		if on, stated := s.Flag(o); stated {
			if on {
				return isOn
			}
			return isOff
		}
		if s.unknown.Has(o) {
			return loginDefault
		}
	}
	if o >= firstUntracked {
		return isOff
	}
	return loginDefault
}

func (r *replay) addValues() {
	f, t, b := &r.from, &r.to, &r.base
	if n, have := t.textSize, f.textSize; n != have || f.unknown.Has(TextSize) {
		if n == 0 {
			n = b.textSize
		}
		if have == 0 && !f.unknown.Has(TextSize) {
			have = b.textSize
		}
		if n == 0 {
			r.ok = false
		}
		if n != have {
			r.add("SET TEXTSIZE ", itoa(int64(n)))
		}
	}
	if t.lockTimeout != f.lockTimeout || t.known.Has(LockTimeout) != f.known.Has(LockTimeout) || f.unknown.Has(LockTimeout) {
		switch {
		case t.known.Has(LockTimeout):
			r.add("SET LOCK_TIMEOUT ", itoa(int64(t.lockTimeout)))
		default:
			r.add("SET LOCK_TIMEOUT -1")
		}
	}
	if t.rowCount != f.rowCount || f.unknown.Has(RowCount) {
		r.add("SET ROWCOUNT ", itoa(int64(t.rowCount)))
	}
	if t.deadlock != f.deadlock || f.unknown.Has(DeadlockPriority) {
		r.add("SET DEADLOCK_PRIORITY ", itoa(int64(t.deadlock)))
	}
	if t.costLimit != f.costLimit || t.known.Has(CostLimit) != f.known.Has(CostLimit) || f.unknown.Has(CostLimit) {
		r.ok = r.ok && t.known.Has(CostLimit) // otherwise the value is the server's configured default
		r.add("SET QUERY_GOVERNOR_COST_LIMIT ", itoa(int64(t.costLimit)))
	}
	if t.isolation != f.isolation || f.unknown.Has(Isolation) {
		level := t.isolation
		if level == 0 {
			level = ReadCommitted
		}
		r.add("SET TRANSACTION ISOLATION LEVEL ", isolationNames[level])
	}
}

// addContext replays CONTEXT_INFO, which cannot be unset, and the session
// context.
func (r *replay) addContext() {
	if r.to.contextInfo != r.from.contextInfo || r.from.unknown.Has(ContextInfo) {
		if r.to.contextInfo == "" {
			r.ok = false
			return
		}
		r.add("SET CONTEXT_INFO ", r.to.contextInfo)
	}
	if r.from.unknown.Has(SessionKeys) {
		r.ok = false
		return
	}
	out, ok := replayKeys(r.out, r.from.keys, r.to.keys)
	r.out, r.ok = out, r.ok && ok
}
