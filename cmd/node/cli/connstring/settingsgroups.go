package connstring

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	// keyParts splits a key such as DB_HOST or spring.datasource.username into a prefix and a last word.
	keyParts = regexp.MustCompile(`(?i)^(.*?)[._-]*((?:jdbc[._-]?)?url|(?:user|host|server|instance)[._-]?name|trust[._-]?server[._-]?certificate|[a-z]+)$`)
	// sqlServerSign matches the names of SQL Server's drivers, and its port.
	sqlServerSign = regexp.MustCompile(`(?i)sqlsrv|mssql|msodbc|sql[ _]?server|tds|^1433$|\.database\.windows\.net`)
)

// group returns a key that the settings of one connection share (the section and the name's prefix), and this
// setting's canonical keyword.
func (s setting) group() (group, keyword string) {
	m := keyParts.FindStringSubmatch(s.key)
	if m == nil || strings.Contains(s.key, " ") {
		return s.section + "\n", keywords[normalize(s.key)]
	}
	word := normalize(strings.NewReplacer(".", "", "-", "").Replace(m[2]))
	return s.section + "\n" + m[1], cmp.Or(keywords[word], shortKeywords[word])
}

// shortKeywords are the last words of keys, such as DB_NAME, that are not keywords of a driver.
var shortKeywords = map[string]string{"name": "database", "pass": "password", "hostname": "server"}

// settingsEntries returns the connections of a settings file.
func settingsEntries(text string) []Entry {
	all, unread := readSettings(text)
	groups := map[string]*settingGroup{}
	for _, s := range all {
		name, keyword := s.group()
		if groups[name] == nil {
			groups[name] = &settingGroup{values: settings{}}
		}
		groups[name].add(s, keyword)
	}
	var values []inputLine
	var entries []Entry
	for _, s := range all {
		name, _ := s.group()
		g := groups[name]
		switch {
		case isConnectionString(s.value):
			values = append(values, inputLine{number: s.line, text: s.value, isConnection: !otherDialect.MatchString(s.value), user: g.values["user"], password: g.values["password"]})
		case g.hasString || s.line != g.serverLine:
		case g.isSQLServer:
			values = append(values, inputLine{number: s.line, text: g.values.text(), isConnection: true})
		case g.values["database"] != "":
			entries = append(entries, Entry{Line: s.line, Skipped: "Skipped, because no setting shows that this host is a SQL Server. If it is, pass it as Server=NAME;Database=NAME."})
		}
	}
	for _, line := range unread {
		entries = append(entries, Entry{Line: line, Skipped: "Skipped, because the line is not NAME=VALUE."})
	}
	entries = append(entries, documentEntries(values)...)
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Line, b.Line) })
	return entries
}

// isConnectionString reports whether value looks like a connection string. It accepts one in which the keyword Server
// is misspelled, so that the user gets a note about it.
func isConnectionString(value string) bool {
	return candidate.MatchString(value) || laterKeyword.MatchString(value) && !scheme.MatchString(value) && !otherDialect.MatchString(value)
}

// settingGroup collects settings with one prefix, such as DB_HOST, DB_DATABASE and DB_USERNAME.
type settingGroup struct {
	values      settings
	serverLine  int
	hasString   bool // one of the settings is a whole connection string
	isSQLServer bool
}

func (g *settingGroup) add(s setting, keyword string) {
	if isConnectionString(s.value) {
		g.hasString = true
		return
	}
	g.isSQLServer = g.isSQLServer || keyword != "password" && sqlServerSign.MatchString(s.value) || keyword == "server" && sqlServerSign.MatchString(s.section+s.key)
	if keyword != "" && s.value != "" {
		g.values[keyword] = s.value
		if keyword == "server" {
			g.serverLine = s.line
		}
	}
}
