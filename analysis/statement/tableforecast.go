package statement

// Observe mode cannot read a #table's definition from the server, so it looks for the usual features that prevent
// a save in the client's text. Nothing in this file may decide whether a connection is shared.

// unsavedTypes are the types that are not on the allow-list of saved tables.
var unsavedTypes = []string{"ROWVERSION", "TIMESTAMP", "SQL_VARIANT", "XML", "HIERARCHYID", "GEOGRAPHY", "GEOMETRY"}

// unsavedClauses are reserved words, so none of them can be a column's name.
var unsavedClauses = []string{"CHECK", "CONSTRAINT", "ROWGUIDCOL"}

// AssumeTableFeatures marks the #tables to which a batch that has run gives a feature that cannot be saved.
func (st *State) AssumeTableFeatures(batch []byte) {
	var (
		s        = newSyntax(batch)
		before   [2]keyword
		table    string // the table that is being defined
		position int    // the number of the token in its column definition, from 1
	)
	for s.next() {
		t := &s.tok
		position++
		switch {
		case before[1] == kwTable && (before[0] == kwCreate || before[0] == kwAlter):
			table = t.value()
			position = 2
		case table == "":
		case t.is('('):
			if s.depth == 0 && position == 3 {
				position = 0
			}
		case t.is(')'):
		case s.isVerb, t.is(';'):
			table = ""
		case t.kw == kwAdd, t.is(',') && s.depth <= 1:
			position = 0
		case t.isWord(unsavedClauses...), position == 2 && (t.kw == kwAs || isAmong(t.text, unsavedTypes...)):
			if i := st.find(TempTable, table, false); i >= 0 {
				st.pins[i].tableObstacle = TableFeature
			}
		}
		before = [2]keyword{before[1], t.kw}
	}
}
