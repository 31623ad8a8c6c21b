package console

import (
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
)

// parseClauses moves the optional parts of a command out of its arguments:
//
//	[FLEET] verb args [WHERE key = value [AND key = value]...] [LIMIT rows]
func parseClauses(st parsedStatement) (parsedStatement, *refusal.Error) {
	if st.verb == "FLEET" {
		if len(st.args) == 0 || st.args[0].quoted {
			return st, badCommand("FLEET must be followed by a command, as in FLEET SHOW CLIENTS")
		}
		st.fleet = true
		st.verb = strings.ToUpper(st.args[0].text)
		st.args = st.args[1:]
	}
	if n := len(st.args); n > 2 && st.verb == "SHOW" && st.args[n-2].is("LIMIT") {
		rows, err := strconv.Atoi(st.args[n-1].text)
		if err != nil || rows < 1 || rows > status.MaxRows {
			return st, badCommand("LIMIT must be a number from 1 to %d", status.MaxRows)
		}
		st.limit, st.args = rows, st.args[:n-2]
	}
	at := slices.IndexFunc(st.args, func(t token) bool { return t.is("WHERE") })
	if at < 0 {
		return st, nil
	}
	var err *refusal.Error
	st.where, err = parseFilter(st.args[at+1:])
	st.args = st.args[:at]
	return st, err
}

// parseFilter parses the tokens after WHERE. Anything other than comparisons joined by AND is an
// error: a condition that was skipped would widen a KILL.
func parseFilter(ts []token) (f status.Filter, _ *refusal.Error) {
	for {
		if len(ts) < 3 || !ts[1].is("=") || len(ts) > 3 && !ts[3].is("AND") {
			return nil, badCommand("WHERE takes comparisons with = joined by AND, as in WHERE database = 'shop' AND address = '10.0.0.7'")
		}
		if v := ts[2]; !v.quoted && (v.is("NULL") || !isWordByte(v.text[0]) || strings.ContainsAny(v.text, "@*") || strings.Contains(v.text, "--")) {
			return nil, badCommand("put the value %s in quotes; parameters and wildcards are not supported", v.text)
		}
		term, err := status.NewTerm(ts[0].text, ts[2].text)
		if err != nil {
			return nil, badCommand("%v", err)
		}
		if _, twice := f.Value(term.Key); twice {
			return nil, badCommand("WHERE compares %s twice", term.Key)
		}
		if f = append(f, term); len(ts) == 3 {
			return f, nil
		}
		ts = ts[4:]
	}
}

// String returns the command for the audit log and for errors.
func (st parsedStatement) String() string {
	var words []string
	if st.fleet {
		words = append(words, "FLEET")
	}
	words = append(words, st.verb)
	for _, t := range st.args {
		words = append(words, t.text)
	}
	return strings.Join(words, " ") + st.where.Clause()
}
