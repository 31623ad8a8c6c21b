package statement

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Readable reports whether an answer to Question could free the client: all that
// pins it are options of which ReadBack tells the value, pins that may have
// ended, and context for ContextQuestion.
func (st *State) Readable() bool {
	lack := st.Settings.Unfollowed()
	if lack&^(st.Settings.unknown&(readable|silencing|1<<ContextInfo)) != 0 {
		return false
	}
	for i := range st.pins {
		p := &st.pins[i]
		if p.OfContext() {
			continue
		}
		if p.Reason != SetOption && p.gone() == "" || p.asked {
			return false
		}
	}
	return len(st.pins) > 0
}

// Question is a batch that asks the server for what Readable says is not known,
// for Recall; "" if that is nothing, or context only.
func (st *State) Question() string { return st.question(readable) }

// NarrowQuestion is Question for a server that lacks a part of ReadBack: it names only the
// options that are not known. RecallNarrow reads its answer.
func (st *State) NarrowQuestion() string { return st.question(st.lacking()) }

func (st *State) question(options Options) string {
	var ends []string
	for i := range st.pins {
		if c := st.pins[i].gone(); c != "" {
			ends = append(ends, "CASE WHEN "+c+" THEN 1 ELSE 0 END")
		}
	}
	if len(ends) == 0 {
		if st.Settings.Unfollowed()&^(1<<ContextInfo) == 0 {
			return ""
		}
		return readBackOf(options)
	}
	told := st.findOut() + "SELECT CONCAT(" + strings.Join(ends, ", '|', ") + ", '/'"
	if st.Settings.Unfollowed() == 0 {
		return told + ")"
	}
	return told + ", " + strings.TrimPrefix(readBackOf(options), "SELECT CONCAT(")
}

const (
	// findIdentityInsert sets @identity to 0 if IDENTITY_INSERT is ON for no table. No
	// function tells, but the server refuses ON for a second one.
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
	// findDocuments sets @documents to the number of XML documents, if the login may
	// know (VIEW SERVER STATE).
	findDocuments = `DECLARE @documents int
BEGIN TRY
EXEC sp_executesql N'SELECT @n = COUNT(*) FROM sys.dm_exec_xml_handles(@@SPID)', N'@n int OUTPUT', @documents OUTPUT
END TRY
BEGIN CATCH
SET @documents = NULL
END CATCH
`
)

// findOut is what must run before the server can say what ended.
func (st *State) findOut() (text string) {
	for _, find := range [...]struct {
		reason Reason
		text   string
	}{{IdentityInsert, findIdentityInsert}, {XMLDocument, findDocuments}} {
		if slices.ContainsFunc(st.pins, func(p Pin) bool { return p.Reason == find.reason && p.gone() != "" }) {
			text += find.text
		}
	}
	return text
}

// gone is a condition that holds once a pin has ended; "" if there is no reason
// to ask, or no way.
func (p *Pin) gone() string {
	if p.Reason == DTC && p.Name == DistributedTransaction {
		return "@@TRANCOUNT = 0" // asked only where no transaction is known to be open
	}
	if !p.uncertain {
		return ""
	}
	switch p.Reason {
	case IdentityInsert:
		return "@identity = 0"
	case XMLDocument:
		return "@documents = 0"
	}
	if p.Name == "" {
		return ""
	}
	switch p.Reason {
	case TempTable, GlobalTemp:
		return "OBJECT_ID(" + quote("N'", "tempdb.."+bracket(p.Name)) + ") IS NULL"
	case Cursor:
		if !strings.HasPrefix(p.Name, CursorName(0)) { // else a handle, which no function tells of
			return "CURSOR_STATUS('global', " + quote("N'", p.Name) + ") = -3"
		}
	case AppLock:
		if p.here {
			return "APPLOCK_MODE('public', " + quote("N'", p.Name) + ", 'Session') = 'NoLock'"
		}
	case SingleUser:
		if p.Name != currentDatabase {
			return "COALESCE(DATABASEPROPERTYEX(" + quote("N'", p.Name) + ", 'UserAccess'), 'MULTI_USER') = 'MULTI_USER'"
		}
		return "DATABASEPROPERTYEX(DB_NAME(), 'UserAccess') = 'MULTI_USER'"
	}
	return ""
}

// Recall reads the answer to Question: pins that have ended, and options
// whose value was not known. The others keep theirs: what a login made stays
// unsaid.
func (st *State) Recall(answer string, now time.Time) error { return st.recall(readable, answer, now) }

// RecallNarrow is Recall for the answer to NarrowQuestion.
func (st *State) RecallNarrow(answer string, now time.Time) error {
	return st.recall(st.lacking(), answer, now)
}

func (st *State) recall(fields Options, answer string, now time.Time) error {
	var asked []*Pin
	for i := range st.pins {
		if p := &st.pins[i]; p.gone() != "" {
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
		for i, p := range asked {
			p.uncertain, p.ended = false, told[i] == "1"
		}
		options = rest
	}
	var err error
	if st.Settings.Unfollowed() != 0 || len(asked) == 0 {
		err = st.recallOptions(fields, options, now)
	}
	st.drop(func(p *Pin) bool { return p.ended })
	return err
}
