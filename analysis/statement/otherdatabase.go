package statement

// Names describes only the database in which a text starts. So a function or a view of another database is
// looked up by name, like an unsearched one.

// noteOtherDatabase records a table, a view or a function as queried, if it belongs to another database.
func (m *tableMentions) noteOtherDatabase(sc *scope, o ObjectName, isTable bool) {
	o.Queried = true
	if len(o.Database) == 0 || !isTable && equalsWord(o.Database, "CALL") { // as in {call ..p(1)}
		o.Database, _ = sc.database()
	}
	isMethod := !isTable && o.isMethod()
	if _, never := sc.j.Code.(Unread); never || len(o.Database) == 0 || o.isSystemObject() || isMethod {
		return
	}
	if !sc.placeholderIn(o.Database) && !sc.placeholderIn(o.Name) {
		m.addQueried(sc, o)
	}
}

// isSystemObject reports whether the name is a temporary table, or one of the server's own views or tables.
func (n ObjectName) isSystemObject() bool {
	begins := func(prefix string) bool { return equalsWord(n.Name[:min(len(n.Name), 2*len(prefix))], prefix) }
	switch {
	case begins("#"), n.inSystemSchema(), isAmong(n.Database, "TEMPDB", "MSDB", "RDSADMIN"):
		return true
	case equalsWord(n.Database, "MASTER"):
		return begins("SYS") || begins("SPT_")
	}
	return isAmong(n.Name, "SYSOBJECTS", "SYSCOLUMNS", "SYSINDEXES", "SYSINDEXKEYS", "SYSTYPES", "SYSUSERS", "SYSCOMMENTS", "SYSFILES")
}

// isMethod reports whether a name before a parenthesis is a method of an XML column, as in t.doc.value(...).
func (n ObjectName) isMethod() bool {
	return !equalsWord(n.Schema, "DBO") && isAmong(n.Name, "VALUE", "QUERY", "EXIST", "NODES", "MODIFY")
}
