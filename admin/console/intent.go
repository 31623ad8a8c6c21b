package console

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/refusal"
)

// The console does not evaluate T-SQL. So it runs a command only if SQL Server would be certain to
// execute a statement at that position of the batch.

// controlFlow are the keywords after which a statement may not be reached.
var controlFlow = []string{"IF", "ELSE", "WHILE", "GOTO", "RETURN", "THROW", "CATCH"}

var (
	// endsTransaction matches the IF @@TRANCOUNT > 0 COMMIT (or ROLLBACK) that drivers send. This IF
	// guards only one statement, so it cannot skip a later command.
	endsTransaction = regexp.MustCompile(`^IF @@TRANCOUNT > 0 (COMMIT|ROLLBACK)( TRAN| TRANSACTION)?$`)
	// statementEnd matches text that ends with a complete statement, so the next word begins a new one.
	statementEnd = regexp.MustCompile(`(^| )(SET (\w+ , )*\w+( \w+)? (ON|OFF)|SET \w+ \S+|LEVEL (READ \w+|REPEATABLE READ|SNAPSHOT|SERIALIZABLE)|(USE|PRINT) \S+|GO)$`)
	// statementEndAtLine matches text that ends with a complete statement if a line break follows.
	statementEndAtLine = regexp.MustCompile(`(^| )(TRAN|TRANSACTION|COMMIT|ROLLBACK|BEGIN|TRY|END|'|\)|@@\w+|\d+)$`)
)

// normalizeTokens joins tokens in upper case, and replaces each quoted token with a single quote.
func normalizeTokens(ts []token) string {
	words := make([]string, len(ts))
	for i, t := range ts {
		if words[i] = strings.ToUpper(t.text); t.quoted {
			words[i] = "'"
		}
	}
	return strings.Join(words, " ")
}

// conditional reports whether st has T-SQL control flow that could skip the rest of the batch.
func (st parsedStatement) conditional() bool {
	return !st.isCommand() && !endsTransaction.MatchString(normalizeTokens(st.all)) && slices.ContainsFunc(st.all, func(t token) bool {
		// The tokenizer allows dashes in names, but in T-SQL "--" begins a comment.
		return wordIn(t, controlFlow) || !t.quoted && strings.Contains(t.text, "--")
	})
}

// checkIntent refuses a batch if it is unclear whether the user meant one of its commands to run.
func checkIntent(batch []parsedStatement) *refusal.Error {
	conditional := false
	for i, st := range batch {
		conditional = conditional || st.conditional()
		if !st.isCommand() {
			continue
		}
		if conditional {
			return badCommand("nothing was run: the console cannot evaluate the T-SQL before %s; send the command in a batch of its own", st.verb)
		}
		if slices.ContainsFunc(batch[len(batch)-1].all, func(t token) bool { return t.unclosed }) {
			return badCommand("nothing was run: a quotation mark or a comment is not closed")
		}
		if bad := checkPastedChars(st); bad != nil {
			return bad
		}
		if i == 0 || batch[i-1].isCommand() || batch[i-1].terminated {
			continue
		}
		if before := normalizeTokens(batch[i-1].all); !statementEnd.MatchString(before) && (!st.all[0].first || !statementEndAtLine.MatchString(before)) {
			return badCommand("nothing was run: %s may be part of the statement before it; put a semicolon between them", st.verb)
		}
	}
	return nil
}

// dryRunOptions are the SET options under which SQL Server does not execute statements.
var dryRunOptions = []string{"PARSEONLY", "NOEXEC", "FMTONLY", "SHOWPLAN_ALL", "SHOWPLAN_TEXT", "SHOWPLAN_XML"}

// dryRun is the set of dryRunOptions that are on in a session.
type dryRun map[string]bool

// apply updates d for statements such as SET NOEXEC ON. If conditional is true, SQL Server might not
// reach st. apply then makes the cautious choice: it turns options on, but never off.
func (d dryRun) apply(st parsedStatement, conditional bool) {
	var named []string
	for i, t := range st.all {
		switch {
		case t.is("ON"), t.is("OFF"):
			for _, option := range named {
				if t.is("ON") {
					d[option] = true
				} else if !conditional {
					delete(d, option)
				}
			}
			named = nil
		case i > 0 && wordIn(t, dryRunOptions) && (st.all[i-1].is("SET") || st.all[i-1].is(",")):
			named = append(named, strings.ToUpper(t.text))
		case !t.quoted && strings.HasPrefix(strings.ToUpper(t.text), "ON--"): // a comment follows
			for _, option := range named {
				d[option] = true
			}
		}
	}
}

// blockingOption returns the name of a dry-run option that is on and forbids running the command, or
// "". FMTONLY does not forbid SHOW, because drivers set FMTONLY to discover a result's columns.
func (d dryRun) blockingOption(verb string) string {
	for _, option := range slices.Sorted(maps.Keys(d)) {
		if option != "FMTONLY" || verb != "SHOW" {
			return option
		}
	}
	return ""
}

// setsParseOnly reports whether a batch contains SET PARSEONLY ON. SQL Server applies this option at
// parse time, so even the statements earlier in the batch do not run.
func setsParseOnly(batch []parsedStatement) bool {
	d := dryRun{}
	for _, st := range batch {
		d.apply(st, true)
	}
	return d["PARSEONLY"]
}
