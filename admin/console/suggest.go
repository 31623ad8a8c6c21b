package console

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// This file handles misspelled commands and the commands of other products.

// equivalentShow returns the SHOW command that is equivalent to a SQL Server command.
func equivalentShow(st parsedStatement) (show parsedStatement, ok bool) {
	words := append([]token{{text: st.verb}}, st.args...)
	for i, t := range words { // for example, EXEC master.dbo.sp_who2 'active'
		switch strings.ToUpper(t.text[strings.LastIndexByte(t.text, '.')+1:]) {
		case "SP_WHO", "SP_WHO2":
			return parsedStatement{verb: "SHOW", args: []token{{text: "clients"}}, where: whoFilter(words[i+1:])}, true
		case "HELP", "?":
			return parsedStatement{verb: "SHOW", args: []token{{text: "help"}}}, true
		}
	}
	return parsedStatement{}, false
}

// whoFilter reads the argument of sp_who: a SPID or a login.
func whoFilter(args []token) status.Filter {
	if len(args) == 3 && args[0].is("@loginame") {
		args = args[2:]
	}
	if len(args) != 1 || args[0].is("NULL") || strings.EqualFold(args[0].text, "active") {
		return nil
	}
	if spid, err := status.NewTerm("spid", args[0].text); err == nil {
		return status.Filter{spid}
	}
	return status.Filter{{Key: "user", Value: args[0].text}}
}

func verbs() []string {
	var all []string
	for _, c := range commands {
		all = append(all, c.verb)
	}
	return append(slices.Compact(all), "FLEET")
}

func didYouMean(word string, words []string) string {
	if near := configs.Nearest(word, words); near != "" {
		return " (did you mean " + strings.ToUpper(near) + "?)"
	}
	return ""
}

// suggestBucket suggests the bucket for a database name, because PgBouncer's commands take databases.
func (o *operator) suggestBucket(name string) string {
	for _, b := range o.status.Config().Buckets {
		for _, database := range append(b.Databases[:len(b.Databases):len(b.Databases)], b.Database) {
			if strings.EqualFold(database, name) {
				return "; database " + database + " is in bucket " + b.ID
			}
		}
	}
	var ids []string
	for _, b := range o.status.Buckets() {
		ids = append(ids, b.ID)
	}
	if near := configs.Nearest(name, ids); near != "" {
		return "; did you mean " + near + "?"
	}
	return "; SHOW BUCKETS lists them"
}
