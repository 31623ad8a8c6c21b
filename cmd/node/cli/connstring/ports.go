package connstring

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Rows for one host and port share a bucket. So a port or instance that init overlooks sends the tenants of one
// instance to another. This file finds the column of ports, and refuses a table that may have such a column unread.

var (
	// These patterns match the letters of a title, in lower case.
	portTitle = regexp.MustCompile(`^(tcp|ip|ms|sql|server|host|db|database|instance|listener|static|n[uú]mero(d[aei]|del)?)*` +
		`(port|porta|porto|puerto|poort)(tcp|sql|number|num|no|nr|nummer)*$`)
	// otherNumberTitle matches the titles of numbers that are certainly not ports.
	otherNumberTitle = regexp.MustCompile(`(id|code|size|count|year|users|[mg]b)$`)

	// endpointWord matches a title that mentions a port or an instance. "Report" and "Support" do not.
	endpointWord = regexp.MustCompile(`(?i:(^|[\W_])(ports?|port[ao]s?|puerto|poort|inst)([\W_\d]|$)|inst[aâ]n[csz]|tcp)|Ports?([^a-z]|$)`)

	portValue     = regexp.MustCompile(`(?i)^(?:tcp)?[ :/]*(\d+)(?:\.0+)?(?:[ /]*tcp)?$`)
	instanceValue = regexp.MustCompile(`(?i)^(mssqlserver|sqlexpress\w*|mssql\$.+|\\\w+|(tcp:)?[\w.-]*[a-z.][\w-]*\w[,:] *\d{4,5})$`)
)

// minPort is the lowest port that SQL Server is usually given. Lower ones are reserved.
const minPort = 1024

func (c cell) letters() string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(c.text), func(r rune) bool { return !unicode.IsLetter(r) }), "")
}

// keywordsOf returns the keyword of each title, or "". If no title is a keyword for the port, the first of the
// other usual titles is.
func keywordsOf(titles []cell) []string {
	found := make([]string, len(titles))
	for i, title := range titles {
		found[i] = title.keyword()
	}
	i := slices.IndexFunc(titles, func(c cell) bool { return portTitle.MatchString(c.letters()) })
	if i >= 0 && !slices.Contains(found, "port") {
		found[i] = "port"
	}
	return found
}

// serverRow is a row of a table of keywords, with the server that it was read as.
type serverRow struct {
	line   int
	server Server
	cells  []cell
}

// value returns the text of a cell, or "" if the cell is absent or NULL.
func (r serverRow) value(column int) string {
	if column >= len(r.cells) || r.cells[column].isNull() {
		return ""
	}
	return r.cells[column].text
}

// checkMerges returns an error if two rows have the same server, but differ in a column that may name a port or an instance.
func (t table) checkMerges(rows []serverRow) error {
	mayNameEndpoint := t.endpointTests(rows)
	firstRows := map[string]serverRow{}
	for _, row := range rows {
		key := strings.ToLower(row.server.String())
		first, merged := firstRows[key]
		if !merged {
			firstRows[key] = row
			continue
		}
		for i, test := range mayNameEndpoint {
			if test == nil || strings.EqualFold(first.value(i), row.value(i)) || !test(first) && !test(row) {
				continue
			}
			return fmt.Errorf("line %d: the row has the same server as line %d, but column %d (%q) may name another port or instance; "+
				"give that column the title Port or Instance, write the server as HOST,PORT, or delete the column", row.line, first.line, i+1, t.titles[i].text)
		}
	}
	return nil
}

// endpointTests returns a function for each unused column, and for the column of ports. The function reports whether a row's
// cell may name another port or instance than the row was read as.
func (t table) endpointTests(rows []serverRow) []func(serverRow) bool {
	tests := make([]func(serverRow) bool, len(t.titles))
	for i, title := range t.titles {
		if t.reads(i) && t.keywords[i] != "port" { // HOST,PORT overrides the column of ports
			continue
		}
		byTitle := t.keywords[i] == "port" || endpointWord.MatchString(title.text) || portTitle.MatchString(title.letters())
		byNumber := !t.hasColumn("port") && !otherNumberTitle.MatchString(title.letters()) && mayHoldPorts(rows, i)
		tests[i] = func(r serverRow) bool {
			value := r.value(i)
			port, isNumber := portIn(value)
			if value == "" || isNumber && port == r.server.Port || strings.EqualFold(value, r.server.Instance) {
				return false
			}
			return byTitle || byNumber && isNumber || instanceValue.MatchString(value) || namesInstanceOf(value, r.server.Host)
		}
	}
	return tests
}

func portIn(value string) (port int, isNumber bool) {
	m := portValue.FindStringSubmatch(value)
	if m == nil {
		return 0, false
	}
	port, _ = strconv.Atoi(m[1]) // a number that is too large becomes the largest one, which is no port either
	return port, true
}

// mayHoldPorts reports whether all numbers of a column could be ports.
func mayHoldPorts(rows []serverRow, column int) bool {
	return !slices.ContainsFunc(rows, func(r serverRow) bool {
		port, isNumber := portIn(r.value(column))
		return isNumber && (port < minPort || port > 65535)
	})
}

// namesInstanceOf reports whether value is HOST\INSTANCE for a host, as opposed to DOMAIN\user.
func namesInstanceOf(value, host string) bool {
	name, _, found := strings.Cut(value, `\`)
	name, _, _ = strings.Cut(name, ".")
	host, _, _ = strings.Cut(host, ".")
	return found && strings.EqualFold(name, host)
}
