package connstring

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"html"
	"net/url"
	"regexp"
	"strings"
)

var (
	scheme     = regexp.MustCompile(`^[A-Za-z][\w+.:-]*://`)
	pdoPrefix  = regexp.MustCompile(`^([A-Za-z]+):\s*[A-Za-z][\w ]*=`)
	assignment = regexp.MustCompile(`^(?s)(?:export +|- +)?([\w.-]+|(?i:ConnectionStrings):\w+) *= *(.+)$`)

	errURL  = errors.New("the URL is invalid: special characters in a password must be percent-encoded")
	errXML  = errors.New(`an XML line must be a complete element, as in <add connectionString="..." />`)
	errJSON = errors.New(`a JSON line must be a complete string, as in "Default": "Server=sql1;Database=app1"`)
)

// unwrap removes the syntax of the file that a line was copied from: web.config,
// appsettings.json, or a file of variables or properties.
func unwrap(text string) (string, error) {
	text = trim(text)
	if m := assignment.FindStringSubmatch(text); m != nil && keywords[normalize(m[1])] == "" && startsConnectionString(strings.TrimLeft(m[2], `"'`)) {
		text = m[2]
	}
	switch last := len(text) - 1; {
	case strings.HasPrefix(text, "<"):
		var add struct {
			Value   string `xml:"connectionString,attr"`
			Setting string `xml:"value,attr"`
		}
		if xml.Unmarshal([]byte(text), &add) != nil || add.Value+add.Setting == "" {
			return "", errXML
		}
		return trim(cmp.Or(add.Value, add.Setting)), nil
	case strings.HasPrefix(text, `"`):
		var member map[string]string
		if json.Unmarshal([]byte("{"+strings.TrimSuffix(text, ",")+"}"), &member) == nil && len(member) == 1 {
			for _, value := range member {
				return trim(value), nil
			}
		}
		if last == 0 || text[last] != '"' {
			return "", errJSON
		}
		return trim(strings.ReplaceAll(text[1:last], `""`, `"`)), nil // CSV quoting, as saved by a spreadsheet
	case last > 0 && text[0] == '\'' && text[last] == '\'':
		return trim(text[1:last]), nil
	case strings.Contains(text, "=&quot;"): // an Entity Framework attribute value, copied without its XML element
		return html.UnescapeString(text), nil
	}
	return text, nil
}

func startsConnectionString(text string) bool {
	name, _, ok := strings.Cut(text, "=")
	return ok && keywords[normalize(name)] != "" || scheme.MatchString(text) || pdoPrefix.MatchString(text)
}

// read detects the format of a connection string, and parses it.
func (s settings) read(text string) error {
	prefix := scheme.FindString(text)
	name, rest := strings.ToLower(strings.TrimSuffix(prefix, "://")), text[len(prefix):]
	switch {
	case name == "jdbc:sqlserver", name == "jdbc:jtds:sqlserver", name == "sqlserver" && hasProperties(rest):
		return s.readJDBC(rest)
	case name == "sqlserver", name == "mssql", strings.HasPrefix(name, "mssql+"):
		return s.readURL(name, rest)
	case name != "":
		return errProduct
	case !strings.ContainsAny(text, "=;"):
		s["server"] = text
		return nil
	}
	if m := pdoPrefix.FindStringSubmatch(text); m != nil {
		switch strings.ToLower(m[1]) {
		case "odbc", "sqlsrv", "dblib", "mssql":
			text = text[len(m[1])+1:]
		default:
			return errProduct
		}
	}
	text, _ = cutPrefixFold(text, "ODBC;") // Microsoft Access adds this prefix for linked tables
	return s.readPairs(text)
}

// hasProperties reports whether a sqlserver:// URL has JDBC-style properties, as Prisma's URLs do.
func hasProperties(text string) bool {
	server, rest, _ := strings.Cut(text, ";")
	name, _, ok := strings.Cut(rest, "=")
	if _, port, found := strings.Cut(server, ":"); found && !isNumber(port) && server[0] != '[' && strings.Contains(rest, "@") {
		return false // user:password, with a semicolon in the password
	}
	return ok && !strings.ContainsAny(server, "@?") && !strings.Contains(name, "@")
}

// readJDBC reads host\instance:port/database;name=value. Only jTDS has the database in the path.
func (s settings) readJDBC(text string) error {
	server, rest, _ := strings.Cut(text, ";")
	server, database, _ := strings.Cut(server, "/")
	err := s.readPairs(rest)
	s["server"], s["database"] = cmp.Or(server, s["server"]), cmp.Or(s["database"], database)
	return err
}

// readURL reads user:password@host:port/path?name=value. The path is an instance in go-mssqldb's URLs,
// and a database in SQLAlchemy's. net/url rejects hosts and passwords that these drivers accept.
func (s settings) readURL(scheme, text string) (mistake error) {
	var invalid bool
	decode := func(unescape func(string) (string, error), text string) string {
		text, err := unescape(text)
		invalid = invalid || err != nil
		return text
	}
	if before, _, found := strings.Cut(text, " #"); found {
		text, mistake = before, errComment
	}
	if at := userInfoEnd(text); at >= 0 {
		user, password, _ := strings.Cut(text[:at], ":")
		s["user"] = decode(url.PathUnescape, user)
		s["password"] = decode(url.PathUnescape, password)
		text = text[at+1:]
	}
	text, query, _ := strings.Cut(text, "?")
	server, path, _ := strings.Cut(text, "/")
	s["server"], path = decode(url.PathUnescape, server), decode(url.PathUnescape, strings.Trim(path, "/"))
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		mistake = cmp.Or(mistake, s.set(decode(url.QueryUnescape, name), decode(url.QueryUnescape, value)))
	}
	instance, database, both := strings.Cut(path, "/")
	switch {
	case invalid:
		return errURL
	case both:
		s["instance"], s["database"] = instance, cmp.Or(s["database"], database)
	case scheme == "sqlserver" || s["database"] != "":
		s["instance"] = cmp.Or(path, s["instance"])
	case path == "" && strings.HasSuffix(scheme, "odbc") && s["provider"] == "" && s["nested"] == "":
		return errDSN // SQLAlchemy treats a host without a database as a DSN
	default:
		s["database"] = path
	}
	return mistake
}

// userInfoEnd returns the index of the @ before a URL's host, or -1. Both a password and the query
// can contain an unencoded @.
func userInfoEnd(text string) int {
	first := strings.IndexByte(text, '@')
	if first < 0 {
		return -1
	}
	if _, query, ok := strings.Cut(text[:first], "?"); ok && strings.Contains(query, "=") {
		return -1
	}
	rest, _, _ := strings.Cut(text[first:], "?")
	return first + strings.LastIndexByte(rest, '@')
}
