package statement

// Names describes only the database in which a text starts. So a function or a view of another database is
// looked up by name, like an unsearched one.

// noteOtherDatabase is called at the end of a name that may be a table, a view or a function. If that belongs to
// another database, it records the name as queried.
func (r *reader) noteOtherDatabase() {
	n := &r.mentions.name
	if n.parts == 0 || n.parts > 3 || r.mentions.inDDL {
		return
	}
	o := ObjectName{Database: n.part(n.parts - 3), Schema: n.part(n.parts - 2), Name: n.part(n.parts - 1), Queried: true}
	if len(o.Database) == 0 || !n.table && equalsWord(o.Database, "CALL") { // as in {call ..p(1)}
		o.Database, _ = r.database()
	}
	if _, never := r.j.Code.(Unread); never || len(o.Database) == 0 || o.isSystemObject() || !n.table && o.isMethod() {
		return
	}
	if !r.placeholderIn(o.Database) && !r.placeholderIn(o.Name) {
		r.addQueried(o)
	}
}

// isSystemObject reports whether the name is a temporary table, or one of the server's own views or tables.
func (n ObjectName) isSystemObject() bool {
	begins := func(prefix string) bool { return equalsWord(n.Name[:min(len(n.Name), 2*len(prefix))], prefix) }
	switch {
	case begins("#"), isAmong(n.Schema, "SYS", "INFORMATION_SCHEMA"), isAmong(n.Database, "TEMPDB", "MSDB", "RDSADMIN"):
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
