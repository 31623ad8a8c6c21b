package connstring

import (
	"errors"
	"regexp"
	"strings"
)

// A CSV file or spreadsheet can list the DNS aliases by which clients connect to each server.

var (
	aliasTitle = regexp.MustCompile(`^(dns|client|server)?(alias(es)?|cnames?)(names?)?\d*$`) // matches a normalized title
	aliasPort  = regexp.MustCompile(`, *\d+($|[\s,;|])`)

	errAlias = errors.New("an alias must be a host name or an IP address, without wildcards")
)

func (c cell) isAliasTitle() bool { return aliasTitle.MatchString(normalize(c.text)) }

// aliasesOf returns the text of a row's alias columns, joined by spaces.
func (t table) aliasesOf(cells []cell) string {
	var texts []string
	for i, title := range t.titles {
		if !t.byKeyword && i > t.column { // an unquoted connection string can extend over several cells
			i += max(len(cells)-len(t.titles), 0)
		}
		if title.isAliasTitle() && i < len(cells) && !cells[i].isNull() {
			texts = append(texts, cells[i].text)
		}
	}
	return strings.Join(texts, " ")
}

// ParseAliases reads server names as connection strings or DNS zones spell them, separated by spaces,
// commas or semicolons. It returns the host names in lower case, without a final dot.
func ParseAliases(text string) (hosts []string, _ error) {
	isSeparator := func(r rune) bool { return isBlank(r) || strings.ContainsRune(",;|", r) }
	for name := range strings.FieldsFuncSeq(aliasPort.ReplaceAllString(text, " "), isSeparator) {
		s, err := parseServer(name, "", "")
		if err != nil || isNumber(s.Host) {
			return nil, errAlias
		}
		hosts = append(hosts, s.DNSName())
	}
	return hosts, nil
}

// DNSName returns the host in lower case, without a final dot.
func (s Server) DNSName() string { return strings.ToLower(strings.TrimSuffix(s.Host, ".")) }
