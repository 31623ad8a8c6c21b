package statement

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// Readable reports whether the client is pinned, and probe queries could end all of its pins. Probes can
// end three kinds of pins: an unknown option that ReadBack reports, a context value that ContextQuestion
// reads, and state that may already have ended. It is also true if many pins for state that may have
// ended have accumulated.
func (st *State) Readable() bool {
	lack := st.Settings.Unfollowed()
	if lack&^(st.Settings.unknown&(readableOptions|rowSuppressing|1<<ContextInfo)) != 0 {
		return false
	}
	for i := range st.pins {
		p := &st.pins[i]
		if p.OfContext() {
			continue
		}
		if p.Reason != SetOption && p.endedCondition() == "" || p.probed {
			return st.hasManyUncertainPins()
		}
	}
	return len(st.pins) > 0
}

// Question returns a probe query for the unknown options and the uncertain
// pins. It returns "" if there are none, or if only context values are
// unknown. Recall reads its result.
func (st *State) Question() string { return st.probeQuery(readableOptions) }

// NarrowQuestion is like Question, but for a server that does not support all of
// ReadBack: it selects only the unknown options. RecallNarrow reads its result.
func (st *State) NarrowQuestion() string { return st.probeQuery(st.unknownReadable()) }

func (st *State) probeQuery(options Options) string {
	var ends []string
	for i := range st.pins {
		if c := st.pins[i].endedCondition(); c != "" {
			ends = append(ends, "CASE WHEN "+c+" THEN 1 ELSE 0 END")
		}
	}
	if len(ends) == 0 {
		if st.Settings.Unfollowed()&^(1<<ContextInfo) == 0 {
			return ""
		}
		return readBackOf(options)
	}
	told := st.probePrelude() + "SELECT CONCAT(" + concatArguments(ends) + ", '/'"
	if st.Settings.Unfollowed() == 0 {
		return told + ")"
	}
	return told + ", " + strings.TrimPrefix(readBackOf(options), "SELECT CONCAT(")
}

// concatArguments returns arguments for CONCAT that join the expressions with '|'. It nests calls,
// because CONCAT takes at most 254 arguments.
func concatArguments(expressions []string) string {
	const separator, perCall = ", '|', ", 40
	if len(expressions) <= perCall {
		return strings.Join(expressions, separator)
	}
	var calls []string
	for group := range slices.Chunk(expressions, perCall) {
		calls = append(calls, "CONCAT("+strings.Join(group, separator)+", '')")
	}
	return concatArguments(calls)
}

const (
	// findIdentityInsert sets @identity to 0 if IDENTITY_INSERT is OFF for all tables. No function
	// reports the option, so the batch tries to turn it ON for a scratch table. That fails if the
	// option is already ON for another table.
	findIdentityInsert = `DECLARE @identity int
CREATE TABLE #sluice_identity (id int IDENTITY)
BEGIN TRY
SET IDENTITY_INSERT #sluice_identity ON
SET IDENTITY_INSERT #sluice_identity OFF
SET @identity = 0
END TRY
BEGIN CATCH
SET @identity = 1
END CATCH
DROP TABLE #sluice_identity
`
	// findDocuments sets @documents to the number of the session's open XML
	// documents, or to NULL if the server refuses the query.
	findDocuments = `DECLARE @documents int
BEGIN TRY
EXEC sp_executesql N'SELECT @n = COUNT(*) FROM sys.dm_exec_xml_handles(@@SPID)', N'@n int OUTPUT', @documents OUTPUT
END TRY
BEGIN CATCH
SET @documents = NULL
END CATCH
`
)

// probePrelude returns the statements that set the variables for
// endedCondition.
func (st *State) probePrelude() (text string) {
	for _, find := range [...]struct {
		reason Reason
		text   string
	}{{IdentityInsert, findIdentityInsert}, {XMLDocument, findDocuments}} {
		if slices.ContainsFunc(st.pins, func(p Pin) bool { return p.Reason == find.reason && p.endedCondition() != "" }) {
			text += find.text
		}
	}
	return text
}

// MayHaveEnded reports whether a probe query could show that the pin's state has ended.
func (p Pin) MayHaveEnded() bool { return p.endedCondition() != "" }

// endedCondition returns a T-SQL condition that is true if the pin's state has
// ended, or "" if a probe is unnecessary or impossible.
func (p *Pin) endedCondition() string {
	if p.Reason == DTC && p.Name == DistributedTransaction {
		return "@@TRANCOUNT = 0" // probed only when no transaction is known to be open
	}
	if !p.uncertain {
		return ""
	}
	switch p.Reason {
	case IdentityInsert:
		return "@identity = 0"
	case XMLDocument:
		return "@documents = 0"
	case ExecuteAs:
		return p.revertedCondition()
	}
	if p.Name == "" || p.Name == tooManyPins {
		return ""
	}
	switch p.Reason {
	case TempTable, GlobalTemp:
		return "OBJECT_ID(" + sqlquote.Unicode("tempdb.."+sqlquote.Name(p.Name)) + ") IS NULL"
	case Cursor:
		if !strings.HasPrefix(p.Name, cursorName(0)) { // no function reports on an API cursor
			return "CURSOR_STATUS('global', " + sqlquote.Unicode(p.Name) + ") = -3"
		}
	case AppLock:
		if p.inCurrentDB {
			return "APPLOCK_MODE('public', " + sqlquote.Unicode(p.Name) + ", 'Session') = 'NoLock'"
		}
	case SingleUser:
		if p.Name != currentDatabase {
			return "COALESCE(DATABASEPROPERTYEX(" + sqlquote.Unicode(p.Name) + ", 'UserAccess'), 'MULTI_USER') = 'MULTI_USER'"
		}
		return "DATABASEPROPERTYEX(DB_NAME(), 'UserAccess') = 'MULTI_USER'"
	}
	return ""
}

// Recall applies the result of the query from Question. It drops the pins whose state has ended, and
// fills in the unknown options. It ignores the result for all other options, so that a login default
// does not become an explicit setting.
func (st *State) Recall(answer string, now time.Time) error {
	return st.applyProbeResult(readableOptions, answer, now)
}

// RecallNarrow is like Recall, but applies the result of NarrowQuestion.
func (st *State) RecallNarrow(answer string, now time.Time) error {
	return st.applyProbeResult(st.unknownReadable(), answer, now)
}

func (st *State) applyProbeResult(fields Options, answer string, now time.Time) error {
	var asked []*Pin
	for i := range st.pins {
		if p := &st.pins[i]; p.endedCondition() != "" {
			asked = append(asked, p)
		}
	}
	options := answer
	if len(asked) > 0 {
		ends, rest, _ := strings.Cut(answer, "/")
		told := strings.Split(ends, "|")
		if len(told) != len(asked) {
			return fmt.Errorf("%w: %d pins of %d", ErrReadBack, len(told), len(asked))
		}
		asOtherUser := stillImpersonates(asked, told)
		for i, p := range asked {
			if !asOtherUser || p.Reason == ExecuteAs {
				p.uncertain = false
				p.ended = told[i] == "1"
			}
		}
		options = rest
	}
	var err error
	if st.Settings.Unfollowed() != 0 || len(asked) == 0 {
		err = st.applyProbedOptions(fields, options, now)
	}
	st.drop(func(p *Pin) bool { return p.ended })
	return err
}
