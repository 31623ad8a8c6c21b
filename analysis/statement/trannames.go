package statement

import (
	"cmp"
	"slices"
	"strings"
	"unsafe"
)

// Limits on the names that are kept for one request or module.
const (
	maxTransactionNames = 256
	maxBegunVariables   = 8
)

// transactionName is the name in a BEGIN TRANSACTION or a ROLLBACK. SQL Server compares such names
// case-sensitively, whatever the collation.
type transactionName struct {
	name     string
	rollback bool
}

func compareTransactionNames(a, b transactionName) int {
	if a.name != b.name || a.rollback == b.rollback {
		return cmp.Compare(a.name, b.name)
	}
	if a.rollback {
		return 1
	}
	return -1
}

// controlNames is the names in the BEGIN TRANSACTION and ROLLBACK statements of a text and of the code that it runs.
type controlNames struct {
	list          []transactionName // sorted, and shared between values, so it is never modified
	begunVariable bool              // a ROLLBACK has the variable of an earlier BEGIN TRANSACTION, with the same value
	otherVariable bool              // a ROLLBACK has any other variable, or names were dropped
	unknownCode   bool              // code whose text is not known may have a ROLLBACK
	savepoint     bool              // see Verdict.MaySave
}

// MaySave reports whether the request, its procedures or their dynamic SQL may set a savepoint. Triggers do not count:
// a statement that fires one leaves a lock, which shows that it has run.
func (v *Verdict) MaySave() bool { return v.tranNames.savepoint }

// MaySave is Verdict.MaySave for a procedure.
func (m *Module) MaySave() bool { return m.tranNames.savepoint }

func (t *controlNames) has(n transactionName) bool {
	_, found := slices.BinarySearchFunc(t.list, n, compareTransactionNames)
	return found
}

func (t *controlNames) add(o controlNames) {
	t.begunVariable = t.begunVariable || o.begunVariable
	t.otherVariable = t.otherVariable || o.otherVariable
	t.unknownCode = t.unknownCode || o.unknownCode
	t.savepoint = t.savepoint || o.savepoint
	switch {
	case t.otherVariable: // no name can change the result of RollsBackToOwnBegin
		t.list = nil
	case len(t.list) == 0:
		t.list = o.list
	case slices.ContainsFunc(o.list, func(n transactionName) bool { return !t.has(n) }):
		all := slices.Concat(t.list, o.list)
		slices.SortFunc(all, compareTransactionNames)
		t.list = slices.Compact(all)
	}
	if len(t.list) > maxTransactionNames {
		t.add(controlNames{otherVariable: true})
	}
}

func (t *controlNames) same(o *controlNames) bool {
	sameVariables := t.begunVariable == o.begunVariable && t.otherVariable == o.otherVariable
	return sameVariables && t.unknownCode == o.unknownCode && t.savepoint == o.savepoint && slices.Equal(t.list, o.list)
}

func (t *controlNames) size() int {
	n := cap(t.list) * int(unsafe.Sizeof(transactionName{}))
	for _, entry := range t.list {
		n += len(entry.name)
	}
	return n
}

// noteTransactionName records the name of the current BEGIN TRANSACTION or ROLLBACK. toks starts at that name.
func (p *ownTransactions) noteTransactionName(sc *scope, toks []token) {
	if len(toks) == 0 || toks[0].kind == tokPunct || toks[0].incomplete || len(toks[0].text) > 2*maxSysname {
		return
	}
	name, rollback := toks[0].value(), sc.stmt == kwRollback
	switch {
	case toks[0].kind != tokVar:
		sc.v.tranNames.add(controlNames{list: []transactionName{{name, rollback}}})
	case rollback:
		begun := slices.ContainsFunc(p.begunVariables, func(v string) bool { return equalFold(v, name) })
		sc.v.tranNames.add(controlNames{begunVariable: begun, otherVariable: !begun})
	case len(p.begunVariables) < maxBegunVariables && !slices.Contains(p.begunVariables, name):
		p.begunVariables = append(p.begunVariables, name)
	}
}

// forgetBegunVariable handles a variable. Any statement other than a transaction statement may assign it.
func (p *ownTransactions) forgetBegunVariable(sc *scope, t *token) {
	if len(p.begunVariables) == 0 || sc.stmt.in(kwBegin, kwCommit, kwRollback, kwSave) {
		return
	}
	name := t.value()
	p.begunVariables = slices.DeleteFunc(p.begunVariables, func(v string) bool { return equalFold(v, name) })
}

// RollsBackToOwnBegin reports whether error 6401, with the given text, is about the name of a BEGIN TRANSACTION in the
// request or its code, and so not about a savepoint of an earlier request. It returns false in doubt. code
// supplies the modules that have been read since the analysis, and returns nil for others.
//
// The text may be in any language. It is only searched for the names of the request's ROLLBACK statements.
func (v *Verdict) RollsBackToOwnBegin(errorText string, code func(Reference) *Module) bool {
	names := v.tranNames
	for _, ref := range v.unread {
		m := code(ref)
		if m != nil {
			names.add(m.tranNames)
		}
		names.unknownCode = names.unknownCode || m == nil || len(m.unread) > 0
	}
	var namesBegin, hasOtherName bool
	for _, n := range names.list {
		switch {
		case !n.rollback:
		case names.has(transactionName{name: n.name}):
			namesBegin = namesBegin || containsName(errorText, n.name)
		case containsName(errorText, n.name):
			return false
		default:
			hasOtherName = true
		}
	}
	onlyBegunVariable := names.begunVariable && !hasOtherName && !names.unknownCode
	return !names.otherVariable && (namesBegin || onlyBegunVariable)
}

// containsName reports whether a message has name as a whole word. Only ASCII characters continue a word, because
// some languages put no space after a name.
func containsName(message, name string) bool {
	const wordCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@#$"
	inWord := func(i int) bool {
		return i >= 0 && i < len(message) && strings.IndexByte(wordCharacters, message[i]) >= 0
	}
	for i := range len(message) {
		if name != "" && strings.HasPrefix(message[i:], name) && !inWord(i-1) && !inWord(i+len(name)) {
			return true
		}
	}
	return false
}
