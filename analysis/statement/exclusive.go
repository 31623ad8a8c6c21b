package statement

import (
	"bytes"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/utf16word"
	"sluice.internal/sluice.git/tds"
)

// CurrentDatabase stands for the session's current database in the result of Affected.
const CurrentDatabase = "CURRENT"

// Affected returns the databases and logins that a batch or RPC request changes. Only executed text counts, not values
// or comments. A name in a variable is not seen. payload is the message including ALL_HEADERS, or only its beginning if
// whole is false.
//
// exclusive has the databases to which the request needs exclusive access, or that it changes as a whole: with ALTER,
// DROP and RESTORE DATABASE, RESTORE LOG, and procedures that rename or detach a database. logins has those that it
// drops, disables, renames or assigns new defaults to. A changed password alone does not count.
func Affected(typ tds.PacketType, payload []byte, whole bool, v tds.Version) (exclusive, created, logins []string) {
	found := databasesIn(typ, payload, whole, v)
	return sorted(found.exclusive), sorted(found.created), found.logins.outdated()
}

func databasesIn(typ tds.PacketType, payload []byte, whole bool, v tds.Version) databases {
	if typ != tds.PacketSQLBatch && typ != tds.PacketRPC || !mayNeedDatabase(payload) {
		return databases{}
	}
	h, err := tds.DecodeAllHeaders(payload, v)
	if err != nil {
		return databases{}
	}
	var found databases
	if typ == tds.PacketRPC {
		found.scanRPC(payload[h.Size:], v)
	} else {
		found.scanText(payload[h.Size:], whole)
	}
	return found
}

// mayNeedDatabase is a quick filter for the words that Affected looks for. It searches
// for the letters B (DATABASE, DB) and G (LOG), which are rare in other text.
func mayNeedDatabase(payload []byte) bool {
	for _, letter := range []byte("bBgG") {
		for at := 0; ; at++ {
			n := bytes.IndexByte(payload[at:], letter)
			if n < 0 {
				break
			}
			if at += n; at+1 < len(payload) && payload[at+1] == 0 && isDatabaseWord(payload, at) {
				return true
			}
		}
	}
	return false
}

// isDatabaseWord reports whether the B or G at an offset is part of a word that Affected
// looks for.
func isDatabaseWord(payload []byte, at int) bool {
	has := func(word string, letter int) bool {
		return at >= 2*letter && utf16word.HasPrefix(payload[at-2*letter:], word)
	}
	if payload[at]|0x20 == 'g' {
		startsWord := at >= 6 && (payload[at-6] <= ' ' || payload[at-6] == '/')
		return startsWord && has("log", 2) || has("sp_droplogin", 9) || has("sp_defaultlanguage", 13)
	}
	isProcedure := has("sp_renamedb", 10) || has("sp_detach_db", 11) || has("sp_dboption", 4) || has("sp_defaultdb", 11)
	return isProcedure || has("database", 4)
}

// databases collects the names for Affected and LateChanges.
type databases struct {
	changedNames
	changedAfterSlowWork changedNames
	afterSlowWork        bool // the next text or call follows work of unknown duration
}

type changedNames struct {
	exclusive, created databaseNames
	logins             loginChanges
}

type databaseNames []string

func sorted(names databaseNames) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func (d *databaseNames) add(name string) {
	if name != "" && !strings.Contains(name, unknownPart) {
		*d = append(*d, name)
	}
}

// scanText reads the statements and calls that a text executes.
func (d *databases) scanText(text []byte, whole bool) {
	eachRunText(text, whole, func(e *runText) bool {
		delay := -1
		if !d.afterSlowWork {
			delay = firstSlowToken(e.toks)
		}
		for i := 1; i < len(e.toks); i++ {
			d.scanStatement(e.toks, i)
			altersDatabase := e.toks[i-1].kw == kwAlter && e.toks[i].kw == kwDatabase
			if i-1 > delay && (!altersDatabase || !toleratesSessions(e.toks[i+1:])) {
				d.changedAfterSlowWork.scanStatement(e.toks, i)
			}
		}
		for c := range e.calls() {
			if c.isSystem() {
				d.addCall(c.proc.value(), c.arguments(), c.start > delay)
			}
		}
		d.afterSlowWork = delay < 0 || !startsWithDynamicSQL(e.toks[delay:]) // dynamic SQL is scanned next, not counted as slow
		return true
	})
}

func (d *databases) addCall(proc string, args []argument, afterSlowWork bool) {
	d.scanCall(proc, args)
	if afterSlowWork {
		d.changedAfterSlowWork.scanCall(proc, args)
	}
}

// scanStatement reads a statement, if toks[i] is its second word.
func (d *changedNames) scanStatement(toks []token, i int) {
	verb, t := toks[i-1].kw, &toks[i]
	changes := verb == kwAlter || verb == kwDrop
	switch {
	case changes && t.kw == kwDatabase, verb == kwRestore && t.isWord("DATABASE", "LOG"):
		d.exclusive.addList(toks[i+1:])
	case verb == kwCreate && t.kw == kwDatabase && !isPermission(toks[:i-1], toks[i+1:]):
		d.created.addList(toks[i+1:])
	case changes && t.isWord("LOGIN"):
		d.logins.scanStatement(verb == kwDrop, toks[i+1:])
	}
}

// isPermission reports whether the words CREATE DATABASE name a permission, as in GRANT CREATE
// DATABASE TO u. The arguments are the tokens on either side of those words.
func isPermission(before, after []token) bool {
	if len(before) > 0 {
		if t := &before[len(before)-1]; t.is(',') || t.isWord("GRANT", "DENY", "REVOKE") {
			return true
		}
	}
	return len(after) > 0 && after[0].isWord("TO", "FROM")
}

// addList reads a list of names after an optional IF EXISTS.
func (d *databaseNames) addList(toks []token) {
	if len(toks) > 1 && toks[0].kw == kwIf && toks[1].kw == kwExists {
		toks = toks[2:]
	}
	for len(toks) > 0 && toks[0].isName() && (toks[0].kind != tokWord || !isPartOfDatabase(&toks[0])) {
		d.add(toks[0].value())
		if len(toks) < 2 || !toks[1].is(',') {
			return
		}
		toks = toks[2:]
	}
}

// isPartOfDatabase reports whether the word after ALTER or DROP DATABASE
// starts another kind of object, as in ALTER DATABASE SCOPED CONFIGURATION,
// DROP DATABASE AUDIT SPECIFICATION and ALTER DATABASE ENCRYPTION KEY.
func isPartOfDatabase(t *token) bool {
	return isAmong(t.text, "SCOPED", "AUDIT", "ENCRYPTION")
}

// scanCall reads the arguments of a procedure.
func (d *changedNames) scanCall(proc string, args []argument) {
	name := ""
	switch strings.ToLower(proc) {
	case "sp_renamedb", "sp_detach_db", "sp_dboption":
		name, _ = findArgument(args, "@dbname", 0).text()
	case "sp_defaultdb", "sp_defaultlanguage":
		login, _ := findArgument(args, "@loginame", 0).text()
		d.logins.altered.add(login)
	case "sp_droplogin":
		login, _ := findArgument(args, "@loginame", 0).text()
		d.logins.revoked.add(login)
	case "sp_password":
		login, _ := findArgument(args, "@loginame", 2).text()
		d.logins.newPassword.add(login)
	case "sp_rename":
		if a := findArgument(args, "@objtype", 2); a != nil && strings.EqualFold(a.value.value(), "DATABASE") {
			name, _ = findArgument(args, "@objname", 0).text()
		}
	}
	d.exclusive.add(name)
}

// scanRPC reads the calls of an RPC message after ALL_HEADERS, which may be truncated anywhere.
func (d *databases) scanRPC(b []byte, v tds.Version) {
	var w tds.RPCWalker
	var proc string
	var args []argument
	w.Reset(v, false)
	for w.Feed(b, true); w.Next(); {
		args = appendParam(args, &w, b)
		switch w.Step {
		case tds.RPCCall:
			if proc = w.Call.ProcID.String(); w.Call.ProcID == 0 {
				proc = lastPart(tds.DecodeUTF16(w.Call.Name))
			}
		case tds.RPCParam, tds.RPCPart:
		default: // the call has ended
			d.addCall(proc, args, d.afterSlowWork)
			if a := statementOf(proc, args); a != nil {
				d.scanText(a.value.text, !a.value.incomplete)
			}
			d.afterSlowWork, proc, args = true, "", args[:0]
		}
	}
}

// appendParam adds what the walker's step has of a value in message b. A truncated value is marked incomplete, and has
// the available text if its type is Unicode.
func appendParam(args []argument, w *tds.RPCWalker, b []byte) []argument {
	p, value := parameter{typ: w.Param.Type}, token{kind: tokString, incomplete: true}
	isCutShort := w.Step == tds.RPCCut && w.Param.ValueAt > 0 && w.Param.Size == 0 && !p.isLong()
	switch {
	case w.Step == tds.RPCCall, w.Index >= maxArgs:
		return args
	case isCutShort && p.unicode(): // the walker does not stream a short type
		value.text = b[min(w.At+w.Param.ValueAt+2, len(b)):]
	case w.Step == tds.RPCPart && p.unicode():
		args[w.Index].value.text = append(args[w.Index].value.text, w.Value...)
		return args
	case w.Step != tds.RPCParam:
		return args
	case w.Param.Size == 0:
	case p.unicode():
		value.text, _, _ = tds.TextParam(p.typ, w.Value)
		value.incomplete = false
	case !p.typ.PLP():
		value = shortToken(p.typ, w.Value)
	}
	return append(args, argument{name: tds.DecodeUTF16(w.Param.Name), value: value})
}
