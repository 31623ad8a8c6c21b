package statement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrReadBack means that the result of ReadBack has an unexpected form.
var ErrReadBack = errors.New("statement: cannot parse the settings read from the server")

// ReadBack is a batch that reads the settings of its session: one row with one
// nvarchar column. It needs no permission and changes nothing.
const ReadBack = "SELECT CONCAT(@@OPTIONS, '|', @@TEXTSIZE, '|', @@LOCK_TIMEOUT, '|', @@DATEFIRST, '|', date_format, '|', " +
	"transaction_isolation_level, '|', @@LANGUAGE, '|', DB_NAME()) FROM sys.dm_exec_sessions WHERE session_id = @@SPID"

// optionBits lists the flags of @@OPTIONS in bit order, starting at the bit with value 2.
var optionBits = [...]Option{
	ImplicitTransactions, CursorCloseOnCommit, AnsiWarnings, AnsiPadding, AnsiNulls, ArithAbort, ArithIgnore, QuotedIdentifier,
	NoCount, AnsiNullDfltOn, AnsiNullDfltOff, ConcatNullYieldsNull, NumericRoundAbort, XactAbort,
}

// readField is one field of the result of ReadBack.
type readField struct {
	options    Options
	expression string
	inView     bool // the expression is a column of sys.dm_exec_sessions
	parse      func(s *Settings, value string) bool
}

var readFields = [...]readField{
	{trackedFlags & readableOptions, "@@OPTIONS", false, parseNumber((*Settings).setOptionBits)},
	{1 << TextSize, "@@TEXTSIZE", false, parseOption(TextSize)},
	{1 << LockTimeout, "@@LOCK_TIMEOUT", false, parseOption(LockTimeout)},
	{1 << DateFirst, "@@DATEFIRST", false, parseOption(DateFirst)},
	{1 << DateFormat, "date_format", true, (*Settings).setDateFormat},
	{1 << Isolation, "transaction_isolation_level", true, parseNumber(func(s *Settings, n int64) bool {
		s.setIsolation(uint8(n))
		return n >= 1 && n <= 5
	})},
	{1 << Language, "@@LANGUAGE", false, func(s *Settings, name string) bool {
		s.language, s.unknown = name, s.unknown&^(1<<Language)
		return name != ""
	}},
	{1 << Database, "DB_NAME()", false, func(s *Settings, name string) bool {
		s.database, s.unknown = name, s.unknown&^(1<<Database)
		return name != ""
	}},
}

func parseNumber(set func(*Settings, int64) bool) func(*Settings, string) bool {
	return func(s *Settings, value string) bool {
		n, err := strconv.ParseInt(value, 10, 32)
		return err == nil && set(s, n)
	}
}

func parseOption(o Option) func(*Settings, string) bool {
	return parseNumber(func(s *Settings, n int64) bool { return s.setNumber(o, n) })
}

func (s *Settings) setOptionBits(n int64) bool {
	for i, o := range optionBits {
		bit := Options(1) << o
		s.unknown &^= bit
		s.known |= bit
		s.on &^= bit
		if n>>(i+1)&1 != 0 {
			s.on |= bit
		}
	}
	return true
}

func fieldsOf(o Options) (fields []*readField) {
	for i := range readFields {
		if readFields[i].options&o != 0 {
			fields = append(fields, &readFields[i])
		}
	}
	return fields
}

// readBackOf returns the ReadBack query reduced to the fields that report the options o.
func readBackOf(o Options) string {
	if o == readableOptions {
		return ReadBack
	}
	var expressions []string
	from := ""
	for _, f := range fieldsOf(o) {
		if expressions = append(expressions, f.expression); f.inView {
			from = " FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
		}
	}
	return "SELECT CONCAT(" + cmp.Or(strings.Join(expressions, ", '|', "), "''") + ", '')" + from
}

// parseReadBackOf returns s updated with the result of readBackOf(o). Options that the query does not report are
// unchanged, even if unknown.
func parseReadBackOf(o Options, answer string, s Settings) (Settings, error) {
	fields := fieldsOf(o)
	values := strings.SplitN(answer, "|", len(fields))
	if len(values) != len(fields) {
		return s, fmt.Errorf("%w: %d fields", ErrReadBack, len(values))
	}
	next := s
	for i, f := range slices.Backward(fields) { // parse the language before the date options, which depend on it
		if !f.parse(&next, values[i]) {
			return s, fmt.Errorf("%w: invalid value of %s", ErrReadBack, f.expression)
		}
	}
	return next, nil
}

// readableOptions are the options that ReadBack reports.
const readableOptions = trackedFlags&^(1<<RemoteProcTransactions|1<<ResultSetCaching) | 1<<Isolation | 1<<DateFirst | 1<<DateFormat | 1<<Language | 1<<LockTimeout | 1<<TextSize | 1<<Database

// rowSuppressing are the options under which ReadBack returns no row. If it returns a row,
// they are all OFF.
const rowSuppressing Options = 1<<FmtOnly | 1<<NoExec | 1<<ParseOnly

// Executes reports whether the session certainly executes statements: FMTONLY, NOEXEC,
// PARSEONLY and the SHOWPLAN options are OFF.
func (s *Settings) Executes() bool { return s.noExecOptions() == 0 }

// unknownReadable returns the unknown options that ReadBack can report.
func (st *State) unknownReadable() Options {
	lack := st.Settings.unknown & readableOptions
	if lack.Has(Language) {
		lack |= 1<<DateFirst | 1<<DateFormat
	}
	return lack
}

// applyProbedOptions sets the unknown options from the result of readBackOf(asked).
func (st *State) applyProbedOptions(asked Options, answer string, now time.Time) error {
	read, err := parseReadBackOf(asked, answer, st.Settings)
	if err != nil {
		return err
	}
	s := st.Settings.Adopt(read, st.unknownReadable())
	s.unknown &^= rowSuppressing
	s.normalizeDates()
	st.Settle(s, now)
	return nil
}

// FlagsQuestion reads only the ON/OFF options. It uses no table, so it begins no implicit transaction.
const FlagsQuestion = "SELECT CONCAT(@@OPTIONS, '')"

// RecallFlags sets the unknown ON/OFF options from the result of FlagsQuestion.
func (st *State) RecallFlags(answer string, now time.Time) error {
	const flags = trackedFlags & readableOptions
	read, err := parseReadBackOf(flags, answer, st.Settings)
	if err == nil {
		st.Settle(st.Settings.Adopt(read, st.Settings.unknown&flags), now)
	}
	return err
}

// Adopt returns a copy of s in which the options o have the values of the other Settings. An option
// that is unknown there becomes unknown in the result.
func (s Settings) Adopt(from Settings, o Options) Settings {
	s.known = s.known&^o | from.known&o
	s.on = s.on&^o | from.on&o
	s.unknown = s.unknown&^o | from.unknown&o
	adopt(o, Isolation, &s.isolation, from.isolation)
	adopt(o, DateFirst, &s.dateFirst, from.dateFirst)
	adopt(o, DateFormat, &s.dateFormat, from.dateFormat)
	adopt(o, Language, &s.language, from.language)
	adopt(o, LockTimeout, &s.lockTimeout, from.lockTimeout)
	adopt(o, TextSize, &s.textSize, from.textSize)
	adopt(o, RowCount, &s.rowCount, from.rowCount)
	adopt(o, DeadlockPriority, &s.deadlock, from.deadlock)
	adopt(o, CostLimit, &s.costLimit, from.costLimit)
	adopt(o, ContextInfo, &s.contextInfo, from.contextInfo)
	adopt(o, SessionKeys, &s.keys, from.keys)
	adopt(o, Database, &s.database, from.database)
	return s
}

func adopt[T any](set Options, o Option, to *T, from T) {
	if set.Has(o) {
		*to = from
	}
}

// ContextInfo is CONTEXT_INFO as a binary literal, "" if it is not set or not known.
func (s *Settings) ContextInfo() string { return s.contextInfo }

// UsesInScope reports whether the request has a USE inside dynamic SQL, which may or may not
// outlive that scope.
func (v *Verdict) UsesInScope() bool { return v.scoped.Has(Database) }
