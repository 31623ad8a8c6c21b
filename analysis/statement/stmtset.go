package statement

import (
	"cmp"
	"strconv"
	"strings"
)

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// flagWords has the ON/OFF options that each word sets.
var flagWords = func() *wordTable[Options] {
	words := map[Options]string{ansiDefaults: "ANSI_DEFAULTS"}
	for o := range OtherOption {
		if !strings.Contains(optionNames[o], " ") {
			words[1<<o] = optionNames[o]
		}
	}
	return newWordTable(words)
}()

var statisticsWords = newWordTable(map[Options]string{
	1 << StatisticsIO: "IO", 1 << StatisticsTime: "TIME", 1 << StatisticsProfile: "PROFILE", 1 << StatisticsXML: "XML",
})

// oneWordValueOptions are the options that take a value and have a one-word name.
var oneWordValueOptions = [...]Option{DateFirst, DateFormat, Language, LockTimeout, TextSize, RowCount, DeadlockPriority, CostLimit, ContextInfo}

// optionStatements analyzes SET.
type optionStatements struct {
	datesSet      Options // which of DateFirst and DateFormat this text has set
	valueSearches int     // calls of variableValue that have searched the text
}

// doSet analyzes SET.
func (p *optionStatements) doSet(sc *scope) {
	toks := sc.toks[:sc.n]
	if sc.n == 0 {
		markUnknown(sc, OtherOption)
		return
	}
	t := &toks[0]
	switch {
	case t.kind == tokVar: // SET @x = ...
		return
	case t.kw == kwNull || t.kw == kwDefault || t.is('('): // ON DELETE SET NULL, ALTER TABLE ... SET (...)
		return
	case t.kind != tokWord || sc.truncated:
		markUnknown(sc, OtherOption)
		return
	case t.kw == kwTransaction:
		setIsolation(sc, toks[1:])
		return
	case t.kw == kwStatistics:
		setStatistics(sc, toks[1:])
		return
	case equalsWord(t.text, "FIPS_FLAGGER") && len(toks) == 2 && (toks[1].isText() || toks[1].kw == kwOff):
		next := sc.v.Settings
		next.setFlag(FipsFlagger, toks[1].isText())
		sc.assign(&next, sc.mayNotRun())
		return
	case equalsWord(t.text, "IDENTITY_INSERT"):
		setIdentityInsert(sc, toks[1:])
		return
	}
	for _, o := range oneWordValueOptions {
		if equalsWord(t.text, optionNames[o]) {
			p.setValue(sc, o, toks[1:])
			return
		}
	}
	setFlags(sc, toks)
}

// setFlags analyzes SET a, b ON.
func setFlags(sc *scope, toks []token) {
	var set Options
	bad := false
	for len(toks) > 0 {
		if named := flagWords.find(toks[0].text); toks[0].kind == tokWord && named != 0 {
			set |= named
		} else {
			bad = true
		}
		toks = toks[1:]
		if len(toks) == 0 || !toks[0].is(',') {
			break
		}
		toks = toks[1:]
	}
	if bad || len(toks) != 1 || toks[0].kw != kwOn && toks[0].kw != kwOff {
		markUnknown(sc, OtherOption)
		set.Each(func(o Option) { markUnknown(sc, o) })
		return
	}
	if sc.nested && set.Has(NoCount) { // the response may report counts for only some statements
		sc.v.Effects |= Uncounted
	}
	next := sc.v.Settings
	next.setFlags(set, toks[0].kw == kwOn)
	// Under SET NOEXEC ON and similar options, only the SET that turns them off
	// runs.
	sc.assign(&next, sc.cond || sc.noExecOptions()&^set != 0)
}

func setStatistics(sc *scope, toks []token) {
	var set Options
	for len(toks) >= 2 && toks[0].kind == tokWord {
		set |= cmp.Or(statisticsWords.find(toks[0].text), 1<<OtherOption)
		toks = toks[1:]
		if toks[0].is(',') {
			toks = toks[1:]
		}
	}
	if len(toks) != 1 || toks[0].kw != kwOn && toks[0].kw != kwOff || set.Has(OtherOption) {
		markUnknown(sc, OtherOption)
		return
	}
	next := sc.v.Settings
	next.setFlags(set, toks[0].kw == kwOn)
	sc.assign(&next, sc.mayNotRun())
}

// setIsolation analyzes SET TRANSACTION ISOLATION LEVEL.
func setIsolation(sc *scope, toks []token) {
	level := tokenList(toks[min(2, len(toks)):])
	next := sc.v.Settings
	switch {
	case len(toks) < 3 || toks[1].kw != kwLevel:
		next = next.Forget(1 << Isolation)
	case level.areWords("READ", "COMMITTED"):
		next.setIsolation(ReadCommitted)
	case level.areWords("READ", "UNCOMMITTED"):
		next.setIsolation(ReadUncommitted)
	case level.areWords("REPEATABLE", "READ"):
		next.setIsolation(RepeatableRead)
	case level.areWords("SERIALIZABLE"):
		next.setIsolation(Serializable)
	case level.areWords("SNAPSHOT"):
		next.setIsolation(Snapshot)
	default:
		next = next.Forget(1 << Isolation)
	}
	sc.assign(&next, sc.mayNotRun())
}

// setValue analyzes SET of an option with a value.
func (p *optionStatements) setValue(sc *scope, o Option, toks []token) {
	next := sc.v.Settings
	ok := false
	switch {
	case len(toks) == 2 && toks[0].is('-') && toks[1].kind == tokNumber:
		if n, isInt := toks[1].integer(); isInt {
			ok = next.setNumber(o, -n)
		}
	case len(toks) != 1 || toks[0].incomplete:
	case o == ContextInfo:
		a := argument{value: toks[0]}
		sc.bind(&a)
		ok = a.value.kind == tokBinary && next.setContextInfo(a.value.value())
	case toks[0].kind == tokNumber:
		if n, isInt := toks[0].integer(); isInt {
			ok = next.setNumber(o, n)
		}
	case toks[0].isName() || toks[0].isText():
		ok = next.setWord(o, &toks[0])
	}
	if !ok {
		next = sc.v.Settings.Forget(1 << o)
		if o == Language {
			next = next.Forget(1<<DateFirst | 1<<DateFormat)
		}
	}
	switch o {
	case DateFirst, DateFormat:
		p.datesSet |= 1 << o
	case Language:
		expectEnvChange(sc, Language)
		if sc.j.Completes && ok {
			next.keepDates(&sc.v.Settings, p.datesSet)
		} else {
			next = next.Forget(p.datesSet & differingDateOptions(&sc.v.Settings, &next))
		}
	}
	sc.assign(&next, sc.mayNotRun())
	if !ok && len(toks) == 1 {
		p.noteUnknownValue(sc, o, &toks[0])
	}
}

// differingDateOptions returns which of DATEFIRST and DATEFORMAT may differ between a and b, the
// settings before and after a SET LANGUAGE.
//
// Servers disagree about a batch that sets a date option and then the language. SQL Server keeps the
// option, and other servers apply the language's default. The option is therefore unknown if the two
// values may differ.
func differingDateOptions(a, b *Settings) (differ Options) {
	firstA, formatA := a.dateValues()
	firstB, formatB := b.dateValues()
	if firstA != firstB || firstA == 0 {
		differ |= 1 << DateFirst
	}
	if formatA != formatB || formatA == 0 {
		differ |= 1 << DateFormat
	}
	return differ | (a.unknown|b.unknown)&(1<<DateFirst|1<<DateFormat)
}

// keepDates gives s the values that some of the date options had before a SET LANGUAGE.
func (s *Settings) keepDates(before *Settings, kept Options) {
	first, format := before.dateValues()
	if kept.Has(DateFirst) {
		s.dateFirst = first
	}
	if kept.Has(DateFormat) {
		s.dateFormat = format
	}
	s.normalizeDates()
	*s = s.Forget(kept & before.unknown)
}

func (s *Settings) setWord(o Option, t *token) bool {
	switch o {
	case DateFormat:
		return len(t.text) == 6 && s.setDateFormat(t.value())
	case Language:
		if len(t.text) > 2*maxName {
			return false
		}
		s.setLanguage(t.valueOr(s.language))
		return true
	case DeadlockPriority:
		switch {
		case equalsWord(t.text, "LOW"):
			return s.setNumber(o, -5)
		case equalsWord(t.text, "NORMAL"):
			return s.setNumber(o, 0)
		case equalsWord(t.text, "HIGH"):
			return s.setNumber(o, 5)
		}
	}
	return false
}

// setIdentityInsert analyzes SET IDENTITY_INSERT, which is ON for at most one
// table in a session. In an inner scope it ends with that scope.
func setIdentityInsert(sc *scope, toks []token) {
	n := parseName(toks)
	rest := toks[n.size:]
	if sc.nested {
		return
	}
	t := n.last()
	if t == nil || len(rest) != 1 || rest[0].kw != kwOn && rest[0].kw != kwOff {
		sc.addEvent(event{kind: pinMade, reason: IdentityInsert})
		return
	}
	full, certain := fullName(sc, &n)
	if rest[0].kw == kwOn {
		sc.addEvent(event{kind: pinMade, reason: IdentityInsert, name: full})
	} else if certain {
		sc.notePinEnded(event{reason: IdentityInsert, name: full, exact: true})
	} else if sc.noExecOptions() == 0 {
		sc.addEvent(event{kind: pinMayHaveEnded, reason: IdentityInsert, name: full, exact: true})
	}
}

// fullName returns a table's name qualified with its database. certain is
// false if the database is unknown.
func fullName(sc *scope, n *name) (full string, certain bool) {
	if n.n < 3 {
		full = sc.v.Settings.database + "."
	}
	for i, p := range n.parts[:min(n.n, len(n.parts))] {
		if i > 0 {
			full += "."
		}
		if p != nil {
			full += truncateName(p.value())
		}
	}
	return full, n.n >= 3 || !sc.v.Settings.unknown.Has(Database)
}

// markUnknown makes an option unknown.
func markUnknown(sc *scope, o Option) {
	next := sc.v.Settings.Forget(1 << o)
	sc.assign(&next, true)
}

// expectEnvChange records that a statement sets the database or the language, which the server reports
// in an ENVCHANGE token. A change in an inner scope goes into r.setInInnerScope instead. Its token is
// unreliable, because a server may restore the old value at the end of the scope without sending
// another.
func expectEnvChange(sc *scope, o Option) {
	if sc.nested {
		sc.setInInnerScope |= 1 << o
	} else {
		sc.v.reported |= 1 << o
	}
}

// integer returns the value of a number without fraction or exponent.
func (t *token) integer() (n int64, ok bool) {
	if t.kind != tokNumber || t.incomplete || len(t.text) > 2*18 {
		return 0, false
	}
	for i := 0; i < len(t.text); i += 2 {
		c := t.text[i]
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, len(t.text) > 0
}

// doUse analyzes USE.
func doUse(sc *scope) {
	next := sc.v.Settings
	if sc.n == 1 && sc.toks[0].isName() && !sc.toks[0].incomplete && len(sc.toks[0].text) <= 2*maxName {
		next.setDatabase(sc.toks[0].valueOr(next.database))
	} else {
		next = next.Forget(1 << Database)
	}
	expectEnvChange(sc, Database)
	noteUse(sc)
	sc.assign(&next, sc.mayNotRun())
}
