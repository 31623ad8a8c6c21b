package statement

import "bytes"

// shadowFilter finds an alias or a common table expression that is spelled like a scratch table. A write
// to that name could reach any table.
type shadowFilter struct {
	found          bool
	pending        bool // the last token is a #name that may be an alias, unless a dot follows
	nextIsNotAlias bool // the next token is neither an alias nor the name of a common table expression
	afterParen     bool
	hasWith        bool // the text may have a common table expression
}

// step consumes a token. target means that it is the target of a write.
func (f *shadowFilter) step(at *syntax, target, merging bool) {
	t := &at.tok
	mayBeScratch := !at.lex.unlisted && t.isName()
	f.found = f.found || f.pending && !t.is('.') || mayBeScratch && mimicsScratch(t)
	f.pending = mayBeScratch && !target && !f.nextIsNotAlias && t.isLocalTempTable()
	f.hasWith = f.hasWith || at.prev == kwWith && t.isName()
	f.nextIsNotAlias = t.kw == kwFrom || at.role == roleJoin || merging && at.role == roleUsing ||
		t.is('.') || t.is('(') || t.is(',') && (!f.afterParen || !f.hasWith)
	f.afterParen = t.is(')')
}

func (f *shadowFilter) mayShadow() bool { return f.found || f.pending }

// mimicsScratch reports whether a name begins with @, or with a character that a collation may equate with @ or #.
func mimicsScratch(t *token) bool {
	if len(t.text) == 0 {
		return false
	}
	switch utf16At(t.text, 0) {
	case '@', '\uFF20', '\uFE6B', '\uFF03', '\uFE5F':
		return true
	}
	return false
}

// aliasTarget follows a statement such as UPDATE a SET ... FROM #t a. In and after its FROM clause, the
// target's name must occur once as the alias of a scratch table, and otherwise only before a dot.
type aliasTarget struct {
	name            []byte // nil outside such a statement
	kind            kind
	statementNumber int
	inFrom          bool
	bound           bool
	last            aliasContext
}

// aliasContext classifies the last token.
type aliasContext uint8

const (
	afterOther aliasContext = iota
	afterDistinct
	beforeSource
	afterScratch // a scratch table in the FROM clause, or the AS that follows it
	afterAlias
	afterQualifier
)

func (a *aliasTarget) resolved() bool { return a.name == nil || a.bound && a.last != afterQualifier }

// beginAlias reports whether the target t may prove to be the alias of a scratch table.
func (f *scratchFilter) beginAlias(sc *scope, t *token) bool {
	switch {
	case !f.hasTable, f.alias.name != nil, f.mayFollowCTE:
		return false
	case !f.allowsAlias(), sc.stmt != f.verb, sc.depth > 0:
		return false
	case !t.isName(), t.kw != noKeyword, t.incomplete, len(t.text) == 0, t.hasPrefix("#"):
		return false
	}
	f.alias = aliasTarget{name: bytes.Clone(t.text), kind: t.kind, statementNumber: sc.statements}
	return true
}

// followAlias consumes a token after beginAlias. It returns false if the write's target may not be the alias of a scratch table.
func (f *scratchFilter) followAlias(sc *scope, t *token) bool {
	a := &f.alias
	if a.statementNumber != sc.statements {
		ok := a.resolved()
		*a = aliasTarget{}
		return ok
	}
	last := a.last
	a.last = afterOther
	switch {
	case last == afterQualifier:
		return t.is('.')
	case last == afterAlias && t.is(':'): // a label
		return false
	case last == afterScratch && t.kind == a.kind && bytes.Equal(t.text, a.name):
		a.bound = true
		a.last = afterAlias
	case a.inFrom && t.isName() && bytes.EqualFold(t.text, a.name):
		a.last = afterQualifier
	case sc.depth > 0:
	case t.isWord("DISTINCT"):
		a.last = afterDistinct
	case t.kw == kwFrom && last != afterDistinct, a.inFrom && (t.is(',') || sc.role == roleJoin):
		a.inFrom = true
		a.last = beforeSource
	case last == beforeSource && f.isScratch(t), last == afterScratch && t.kw == kwAs:
		a.last = afterScratch
	}
	return true
}
