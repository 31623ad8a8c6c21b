package connstring

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// This file reads .env, .properties, .ini and simple TOML files. The input need not have a file name,
// so one reader accepts all four. It also keeps line numbers, and never quotes a value in an error.

var (
	sectionLine = regexp.MustCompile(`^\[\[?([^\[\]=]+)\]\]?\s*([#;].*)?$`)
	settingLine = regexp.MustCompile(`(?s)^(?:(?i:export|set)\s+|\$env:)?((?i:ConnectionStrings:)?[\w.%\[\]/-]+)\s*[=:]\s*(.*)$`)
	// laterKeyword matches a keyword that is not the first of its connection string.
	laterKeyword = regexp.MustCompile(`(?i)=.*[;,\s](server|data source|database|initial catalog|user id|uid|password|pwd)\s*=`)
	// javaURL matches a JDBC URL in a .properties file, where a backslash begins an escape.
	javaURL = regexp.MustCompile(`(?m)^\s*\w[\w-]*\.[\w.-]+\s*[=:]\s*jdbc|jdbc\\:`)

	quotedString = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|'[^']*'`)
	quotedValue  = regexp.MustCompile(`(?s)^("(?:[^"\\]|\\.)*"|'[^']*')\s*(?:[#;].*)?$`)
	javaEscape   = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4})+|\\[\\:=#! ]`)
	envComment   = regexp.MustCompile(`\s+#.*`)
	envVariable  = regexp.MustCompile(`(^|[=:@/])\$([A-Z_][A-Z\d_]*)\b`)
	iniVariable  = regexp.MustCompile(`%\((\w+)\)s`)
)

// hasSections reports whether a [section] is followed by a setting. Alone, [sql1] is a server.
func hasSections(lines []inputLine) bool {
	i := slices.IndexFunc(lines, func(l inputLine) bool { return sectionLine.MatchString(l.text) && !strings.Contains(l.text, "::") })
	return i >= 0 && slices.ContainsFunc(lines[i:], func(l inputLine) bool { return strings.Contains(l.text, "=") })
}

// isSetting reports whether a line that is not a valid connection string belongs to a settings file.
// Otherwise the line is a mistake in a list of connection strings.
func isSetting(line string) bool {
	if strings.HasPrefix(line, ";") || strings.HasPrefix(line, "!") {
		return true
	}
	m := settingLine.FindStringSubmatch(line)
	if m == nil || !strings.Contains(line, "=") || scheme.MatchString(line) || pdoPrefix.MatchString(line) {
		return false
	}
	return isNamed(line) || !laterKeyword.MatchString(line) && !strings.HasPrefix(line, "Server=")
}

// isNamed reports whether a line has a key before its connection string: the first value then has an
// equals sign or a URL scheme of its own.
func isNamed(line string) bool {
	key, value, _ := strings.Cut(line, "=")
	value = strings.TrimLeft(value, `["' `+"\t")
	if keywords[normalize(key)] != "" {
		return startsConnectionString(value)
	}
	return firstKeyword.MatchString(value) || scheme.MatchString(value) || strings.HasPrefix(value, "jdbc") || strings.HasPrefix(value, "${")
}

// setting is a value in a settings file.
type setting struct {
	line                int
	section, key, value string
}

// readSettings returns the values of a settings file, and the numbers of the lines that it cannot read.
func readSettings(text string) (all []setting, unread []int) {
	java, section := javaURL.MatchString(text), ""
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		s, line := setting{line: i + 1, section: section}, trim(lines[i])
		if line == "" || strings.ContainsAny(line[:1], "#;!]") || strings.HasPrefix(line, "//") {
			continue
		}
		if m := sectionLine.FindStringSubmatch(line); m != nil {
			section = m[1]
			continue
		}
		if java {
			line, i = joinContinued(lines, i)
		}
		m := settingLine.FindStringSubmatch(line)
		switch {
		case m == nil && strings.ContainsAny(line[:1], `"'`):
			all = append(all, s.elements(line)...)
		case scheme.MatchString(line), laterKeyword.MatchString(line) && !isNamed(line):
			s.value = line // a connection string without a name, as in a .udl file
			all = append(all, s)
		case m == nil:
			if key, value, ok := strings.Cut(line, "="); ok { // a key with spaces
				s.key, s.value = trim(key), trim(value)
				all = append(all, s)
			} else {
				unread = append(unread, s.line)
			}
		case java:
			s.key, s.value = m[1], javaEscape.ReplaceAllStringFunc(m[2], unescapeJava)
			all = append(all, s)
		case strings.HasPrefix(m[2], "[") && quotedString.MatchString(m[2]):
			all = append(all, s.elements(m[2])...)
		default:
			s.key = m[1]
			s.value = s.decode(m[2])
			all = append(all, s)
		}
	}
	return all, unread
}

// joinContinued joins line i with the lines that continue it, and returns the index of the last one.
func joinContinued(lines []string, i int) (string, int) {
	var b strings.Builder
	for ; ; i++ {
		line := trim(lines[i])
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 0 || i == len(lines)-1 {
			return b.String() + line, i
		}
		b.WriteString(line[:len(line)-1])
	}
}

func unescapeJava(escape string) string {
	if escape[1] != 'u' {
		return escape[1:]
	}
	var units []uint16
	for digits := range strings.SplitSeq(escape[2:], `\u`) {
		n, _ := strconv.ParseUint(digits, 16, 16) // javaEscape matched four digits
		units = append(units, uint16(n))
	}
	return string(utf16.Decode(units))
}

// elements returns a setting for each string in one line of a TOML array.
func (s setting) elements(line string) (all []setting) {
	for {
		at := quotedString.FindStringIndex(line)
		if at == nil || strings.Contains(line[:at[0]], "#") {
			return all
		}
		s.value, line = unquote(line[at[0]:at[1]]), line[at[1]:]
		all = append(all, s)
	}
}

var quoteEscapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\$`, `$`)

// unquote leaves unknown escapes alone, because sql1\HR is usually written with one backslash.
func unquote(quoted string) string {
	if quoted[0] == '\'' {
		return quoted[1 : len(quoted)-1]
	}
	return quoteEscapes.Replace(quoted[1 : len(quoted)-1])
}

// decode removes the quotation marks and the comment of a value in an .env or .ini file. It rewrites
// variables as ${NAME}, which documentEntries recognizes.
func (s setting) decode(value string) string {
	isEnv := s.section == "" && (s.key == strings.ToUpper(s.key) || strings.Contains(s.key, "__"))
	if isEnv && !strings.HasPrefix(value, "'") {
		value = envVariable.ReplaceAllString(value, "$1$${$2}")
	}
	switch m := quotedValue.FindStringSubmatch(value); {
	case m != nil:
		return unquote(m[1])
	case isEnv:
		return envComment.ReplaceAllString(value, "")
	case s.section != "" && scheme.MatchString(value): // the interpolation of Python's configparser
		return strings.ReplaceAll(iniVariable.ReplaceAllString(value, "$${$1}"), "%%", "%")
	}
	return value
}
