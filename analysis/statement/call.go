package statement

import "strings"

// analyzeCall analyzes a procedure call. ok says whether all arguments were parsed. If it is false,
// the call may have arguments that args lacks.
func (r *reader) analyzeCall(name string, args []argument, ok bool) {
	p := classifyCallee(&r.scope, name)
	ok = nameByPosition(args, p.parameters()) && ok
	if p == procText || p.parameters() != nil {
		for i := range args {
			r.bind(&args[i])
		}
	}
	noteDatabaseCall(&r.scope, name)
	noteSystemCall(&r.scope, p, name, args)
	switch p {
	case procUser:
		if !r.callStored(r.callee) {
			r.noteUnseenCode(truncateName(name))
		}
	case procHarmless:
		noteSessionProcedure(&r.scope, name, args)
	case procCursorUse:
	case procCatalog:
		r.catalog.noteCalleeCatalogChange(&r.scope)
	case procText:
		r.executeSQLCall(args, ok)
	case procCursorWrite:
		noteCursorWrite(&r.scope, findArgument(args, "@optype", 1))
	case procPrepare:
		r.noteHandleCreated(Prepared, name, args, ok)
	case procHandle:
		r.noteHandleUsed(name, args, ok)
	case procCursorOpen:
		r.noteHandleCreated(Cursor, name, args, ok)
	case procMetadataCursor:
		r.handles.noteMetadataCursor(&r.scope, args, ok)
	case procCursorClose:
		r.handles.noteHandleFreed(&r.scope, Cursor, args, ok)
	case procCursorUnprepare:
		r.handles.noteHandleFreed(&r.scope, Prepared, args, ok)
	case procSetAppRole:
		r.impersonations++
		r.addEvent(event{kind: pinMade, reason: AppRole})
	case procUnsetAppRole:
		revert(&r.scope, event{reason: AppRole})
	case procSessionContext:
		setSessionContext(&r.scope, args, ok)
	case procGetAppLock:
		r.locks.getAppLock(&r.scope, args, ok)
	case procReleaseAppLock:
		releaseAppLock(&r.scope, args, ok)
	case procXMLPrepare:
		r.addEvent(event{kind: pinMade, reason: XMLDocument})
	case procXMLRemove:
		r.notePinEnded(event{reason: XMLDocument})
	case procReset:
		resetConnectionCall(&r.scope, false)
	case procBind:
		r.addEvent(event{kind: pinMade, reason: DTC, name: name})
	case procConfigure:
		notePostgresSetting(&r.scope, name)
	case procRename:
		r.redefined.noteRename(&r.scope, args)
		r.catalog.noteCalleeCatalogChange(&r.scope)
		r.v.defines = r.v.defines || r.j.Code != nil
		if a := findArgument(args, "@objtype", 2); a != nil && equalFold(a.value.value(), "DATABASE") {
			r.noteDatabaseReplaced(AnyName)
		}
		// A renamed #table can no longer be tracked by name. sp_rename works only in the current database.
		old := findArgument(args, "@objname", 0)
		isTemporary := old != nil && strings.Contains(old.value.value(), "#")
		mayBeTemporary := old != nil && old.value.kind == tokVar && mayCallInTempdb(&r.scope)
		if isTemporary || mayBeTemporary || !ok {
			r.addEvent(event{kind: pinMade, reason: TempTable})
		}
	}
}

// executeSQLCall analyzes sp_executesql. Its first argument is the SQL text,
// whatever its name. A second argument named @stmt or @statement is analyzed
// too, in case a server binds by name.
func (r *reader) executeSQLCall(args []argument, ok bool) {
	if len(args) == 0 && !ok {
		r.noteDynamicSQL("sp_executesql")
	}
	for i := range args[:min(len(args), 2)] {
		switch a := &args[i]; {
		case i > 0 && !equalFold(a.name, "@stmt") && !equalFold(a.name, "@statement"):
		case a.value.isText() && i == 0 && ok && r.tracer == nil:
			r.analyzeLiteralScope(&a.value, inlineParameters(args))
		case a.value.isText():
			r.analyzeLiteralScope(&a.value, parameters{})
		default:
			r.noteDynamicSQL("sp_executesql")
		}
	}
}

// resetConnectionCall analyzes a call of sp_reset_connection. The call counts as a reset only if it is
// the first call of an RPC message. Any other form pins the client. In a batch, SQL Server fails the
// call with error 208. Its behavior in the remaining forms is unknown.
func resetConnectionCall(sc *scope, firstRPC bool) {
	if !firstRPC || sc.noExecOptions() != 0 {
		sc.addEvent(event{kind: pinMade, reason: NotUnderstood, name: "sp_reset_connection"})
		return
	}
	sc.v.Effects |= Resets
	next := sc.v.Settings.AfterReset()
	sc.assign(&next, false)
}

// classifyMsdbProcedure classifies a procedure that is a system procedure only in msdb.
func classifyMsdbProcedure(sc *scope) procedure {
	n, ok := sc.qualifyName(sc.callee)
	if ok && equalsWord(n.Database, "MSDB") {
		return procHarmless
	}
	return procUser
}
