package connstring

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// table is an export with several columns: either a column of connection strings, or columns whose
// titles are keywords, such as Server and Database. SSMS, sqlcmd and bcp do not quote a value that
// contains the separator, as connection strings do, so encoding/csv cannot read their files.
type table struct {
	above, rows []inputLine // the lines up to and including the header, if any, and the data lines
	separator   string
	titles      []cell   // nil without a header
	keywords    []string // the keyword of each title, or ""
	column      int      // index of the connection string or the server
	byKeyword   bool     // the cell at index column holds only a server name, not a connection string
}

type cell struct {
	text, raw string // raw is as written, with quotation marks and padding
	quoted    bool
}

const (
	maxTitleLines = 20   // lines that are searched for the beginning of a table
	maxColumns    = 1024 // the limit of a table in SQL Server
	maxCellLines  = 100  // lines that are searched for the end of a quoted cell
)

var (
	separators   = []string{"\t", ",", ";", "|"}
	quotedCell   = regexp.MustCompile(`^ *"((?:[^"]|"")*)" *`)
	firstKeyword = regexp.MustCompile(`^([A-Za-z]+:)?[A-Za-z][\w ]*=`)
	serverPort   = regexp.MustCompile(`, *\d+ *;`)

	errColumns       = errors.New("the row has a different number of columns than the header; enclose values that contain the separator in quotation marks")
	errNoServerTitle = errors.New("no column has the title Server; give that title to the column of server names, in a row of titles above the values")
	errManyColumns   = fmt.Errorf("the header has more than %d columns", maxColumns)
	errNoColumns     = errors.New("the end of the connection string is ambiguous; add a header row, or enclose the connection string in quotation marks")
)

func splitRow(l inputLine, separator string) (cells []cell) {
	for rest, more := strings.TrimLeft(l.indent, " ")+l.text, true; more; {
		var c cell
		if m := quotedCell.FindStringSubmatch(rest); m != nil && (m[0] == rest || strings.HasPrefix(rest[len(m[0]):], separator)) {
			c = cell{text: trim(strings.ReplaceAll(m[1], `""`, `"`)), raw: m[0], quoted: true}
			rest, more = strings.CutPrefix(rest[len(m[0]):], separator)
		} else {
			c.raw, rest, more = strings.Cut(rest, separator)
			c.text = trim(c.raw)
		}
		cells = append(cells, c)
	}
	return cells
}

func (c cell) beginsString() bool {
	return firstKeyword.MatchString(c.text) || scheme.MatchString(c.text) && !strings.HasPrefix(c.text, "http")
}

func (c cell) isNull() bool { return c.text == "" || strings.EqualFold(c.text, "NULL") }

func (c cell) keyword() string {
	if keyword := keywords[normalize(c.text)]; keyword != "" || !serverTitle.MatchString(c.text) {
		return keyword
	}
	return "server"
}

var serverTitle = regexp.MustCompile(`(?i)^(sql|db|database)?[_ ]?(server|host)[_ ]?(name|instance)?$`)

// findTable recognizes a table by its first connection string, or else by its header.
func findTable(lines []inputLine) (table, bool) {
	if strings.HasPrefix(strings.Trim(lines[0].text, `"`), "sep=") { // Excel's declaration of the separator
		lines = lines[1:]
	}
	lines = separateAligned(lines)
	head := lines[:min(len(lines), maxTitleLines)]
	first := slices.IndexFunc(head, func(l inputLine) bool { return isConnectionString(l.text) || serverInLaterCell.MatchString(l.text) })
	for i, line := range head {
		if first >= 0 && i != first || strings.HasPrefix(line.text, "!") {
			continue
		}
		for _, separator := range separators {
			t := table{above: lines[:i], rows: lines[i:], separator: separator}
			if first >= 0 && t.findStrings() || first < 0 && t.findHeader() {
				t.keywords = keywordsOf(t.titles)
				return t, true
			}
		}
	}
	return table{}, false
}

// findStrings looks for a connection string among the cells of the first row.
func (t *table) findStrings() bool {
	cells := splitRow(t.rows[0], t.separator)
	t.column = slices.IndexFunc(cells, cell.beginsString)
	if t.column < 0 || len(cells) < 2 || slices.ContainsFunc(t.above, func(l inputLine) bool { return strings.Contains(l.text, "=") || sectionLine.MatchString(l.text) }) {
		return false
	}
	before := cells[:t.column]
	if slices.ContainsFunc(before, func(c cell) bool {
		return !c.quoted && strings.Contains(c.text, "=") || strings.EqualFold(c.text, "ODBC")
	}) {
		return false
	}
	for _, line := range t.above {
		if titles := splitRow(line, t.separator); len(titles) > max(t.column, 1) && !titles[t.column].isNull() && (t.column > 0 || usualTitle.MatchString(titles[0].text) && !isNumber(titles[1].text)) {
			t.titles = titles
		}
	}
	if first := cells[t.column]; t.separator == "\t" && !strings.Contains(first.text, ";") && len(first.assignedKeywords()) > 0 && t.isSplit(cells[t.column:]) {
		return true // cells that were pasted from a spreadsheet
	}
	followsText := slices.ContainsFunc(before, func(c cell) bool { return c.text != "" })
	if t.titles != nil || cells[t.column].quoted || followsText {
		return true
	}
	if t.separator != "\t" || t.column != 0 {
		return false
	}
	secondIsPlainText := cells[1].text != "" && !strings.ContainsAny(cells[1].text, "=#")
	return secondIsPlainText && candidate.MatchString(cells[0].text)
}

// findHeader tests whether the first row is a header with a column of servers or connection strings.
func (t *table) findHeader() bool {
	titles := splitRow(t.rows[0], t.separator)
	// A title such as Address is also a keyword, but a column named Server takes precedence.
	t.column = slices.IndexFunc(titles, func(c cell) bool { return serverTitle.MatchString(c.text) })
	if t.column < 0 {
		t.column = slices.IndexFunc(titles, func(c cell) bool { return c.keyword() == "server" })
	}
	t.byKeyword = t.column >= 0
	if !t.byKeyword {
		t.column = slices.IndexFunc(titles, func(c cell) bool { return strings.HasSuffix(normalize(c.text), "connectionstring") })
	}
	if t.column < 0 || len(titles) < 2 || slices.ContainsFunc(titles, func(c cell) bool { return isNumber(c.text) || strings.Contains(c.text, "=") }) {
		return false
	}
	t.titles = titles
	t.above = append(slices.Clip(t.above), t.rows[0])
	t.rows = t.rows[1:]
	return true
}

// separateAligned puts tabs between columns that are aligned with the dashes below their titles.
func separateAligned(lines []inputLine) []inputLine {
	header := slices.IndexFunc(lines, func(l inputLine) bool { return strings.Contains(l.underline, "- ") })
	if header < 0 {
		return lines
	}
	dashes, separated := lines[header].underline, slices.Clone(lines)
	for i := header; i < len(lines); i++ {
		row := []rune(lines[i].indent + lines[i].text)
		for at := 1; at < min(len(row), len(dashes)-1); at++ {
			if dashes[at:at+2] != " -" {
				continue
			}
			if row[at] != ' ' {
				return lines
			}
			row[at] = '\t'
		}
		separated[i].indent, separated[i].text = "", string(row)
		separated[i].trailingTabs = strings.Count(dashes, " -") // aligned values cannot shift, so no row is short
	}
	return separated
}

func (t table) entries() (entries []Entry, _ error) {
	if len(t.titles) > maxColumns {
		return nil, errManyColumns
	}
	for _, line := range t.above {
		e := Entry{Line: line.number, Skipped: skippedTitle}
		if slices.Equal(splitRow(line, t.separator), t.titles) {
			e.Skipped = readAsHeader
		}
		entries = append(entries, e)
	}
	read := t.stringOf
	if t.byKeyword {
		read = t.stringFromColumns
	}
	notes := t.notes()
	var servers []serverRow
	for i := 0; i < len(t.rows); i++ {
		var line inputLine
		line, i = t.row(i)
		if strings.Trim(line.text, t.separator+`" `) == "" {
			continue
		}
		e := Entry{Line: line.number}
		cells := t.cellsOf(line)
		short := t.isShort(line, cells)
		text, err := read(cells)
		if err == nil && text == "" {
			e.Skipped = "Skipped, because the row has no connection string or server."
		} else if err == nil && short && t.hasColumn("password") {
			err = errShortRow
		} else if err == nil {
			e.Connection, err = Parse(text)
			e.Notes = append(e.Notes, notes...)
			if short {
				e.Notes = append(e.Notes, shortRowNote)
			}
			e.Aliases = t.aliasesOf(cells)
			servers = append(servers, serverRow{line.number, e.Server, cells})
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", line.number, err)
		}
		entries = append(entries, e)
	}
	if !t.byKeyword { // a connection string names its server completely
		return entries, nil
	}
	return entries, t.checkMerges(servers)
}

var (
	columnBreak = regexp.MustCompile(`[\t|;]|  `)
	commaBreak  = regexp.MustCompile(`, *"?(\pL|\d+\.)`) // a comma between columns, as opposed to the one in HOST,PORT
)

// lacksServerTitle reports whether lines that are not a valid list look like a table, with or without titles.
func lacksServerTitle(lines []inputLine) bool {
	for _, separator := range separators {
		titles := splitRow(lines[0], separator)
		if len(lines) > 1 && len(titles) > 1 && !slices.ContainsFunc(titles, func(c cell) bool { return !plainName.MatchString(c.text) }) {
			return true
		}
	}
	return !slices.ContainsFunc(lines, func(l inputLine) bool {
		hasColumns := columnBreak.MatchString(l.text) || len(lines) > 1 && commaBreak.MatchString(l.text)
		return !hasColumns || strings.Contains(l.text, "=") || strings.Contains(l.text, "://")
	})
}

// row returns the row that begins at line i, and the index of its last line. A quoted cell can contain
// line breaks.
func (t table) row(i int) (_ inputLine, last int) {
	row := t.rows[i]
	if strings.Count(row.text, `"`)%2 == 0 || !strings.Contains(t.separator+row.text, t.separator+`"`) {
		return row, i
	}
	for last = i + 1; last < min(len(t.rows), i+maxCellLines); last++ {
		row.text += "\n" + t.rows[last].text
		row.trailingTabs = t.rows[last].trailingTabs
		if strings.Count(t.rows[last].text, `"`)%2 == 1 {
			if slices.ContainsFunc(splitRow(row, t.separator), func(c cell) bool { return c.quoted && strings.Contains(c.raw, "\n") }) {
				return row, last
			}
			break
		}
	}
	return t.rows[i], i
}

// stringOf returns a row's connection string. Without quotation marks, the string extends over all
// cells that the header does not account for.
func (t table) stringOf(cells []cell) (string, error) {
	from := slices.IndexFunc(cells, cell.beginsString)
	switch {
	case from < 0:
		return "", nil
	case cells[from].quoted, t.separator == "\t":
		return t.rejoin(cells[from:])
	case t.titles != nil:
		to := len(cells) - (len(t.titles) - t.column - 1)
		if to <= from || slices.ContainsFunc(cells[to:], func(c cell) bool { return !c.quoted && laterKeyword.MatchString("="+t.separator+c.text) }) {
			return "", errColumns
		}
		return t.join(cells[from:to]), nil
	}
	text := t.join(cells[from:])
	if t.separator != ";" && strings.Contains(serverPort.ReplaceAllString(text, ""), t.separator) {
		return "", errNoColumns
	}
	return text, nil
}

// cellsOf splits a row, but not at the comma of an unquoted HOST,PORT in the column of servers.
func (t table) cellsOf(line inputLine) []cell {
	cells := splitRow(line, t.separator)
	if t.byKeyword && t.separator == "," && len(cells) == len(t.titles)+1 && isNumber(cells[t.column+1].text) {
		cells = slices.Replace(cells, t.column, t.column+2, cell{text: t.join(cells[t.column : t.column+2])})
	}
	return cells
}

// stringFromColumns makes a connection string from the cells whose titles are keywords.
func (t table) stringFromColumns(cells []cell) (string, error) {
	switch {
	case len(cells) > len(t.titles) && slices.ContainsFunc(cells[len(t.titles):], func(c cell) bool { return c.text != "" }):
		return "", errColumns
	case len(cells) <= t.column || cells[t.column].isNull() || cells[t.column].text == t.titles[t.column].text:
		return "", nil
	}
	s := settings{}
	for i, c := range cells[:min(len(cells), len(t.titles))] {
		if keyword := t.keywords[i]; keyword != "" && !c.isNull() && (keyword != "server" || i == t.column) {
			s[keyword] = c.text
		}
	}
	if port, isNumber := portIn(s["port"]); isNumber { // a spreadsheet or firewall list may write 1433.0 or 1433/tcp
		s["port"] = strconv.Itoa(port)
	}
	return s.text(), nil
}

func (t table) join(cells []cell) string {
	raw := make([]string, len(cells))
	for i, c := range cells {
		raw[i] = c.raw
	}
	return trim(strings.Join(raw, t.separator))
}
