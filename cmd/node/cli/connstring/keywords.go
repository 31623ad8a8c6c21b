package connstring

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"sluice.internal/sluice.git/configs"
)

// settings are the values of a connection string, keyed by canonical keyword: the first name in a
// row of synonyms.
type settings map[string]string

// text returns the settings as a connection string.
func (s settings) text() string {
	var b strings.Builder
	for keyword, value := range s {
		fmt.Fprintf(&b, `%s="%s";`, keyword, strings.ReplaceAll(value, `"`, `""`))
	}
	return b.String()
}

// ignoredKeyword is the canonical keyword of those that have no effect.
const ignoredKeyword = "metadata"

// synonyms lists the keywords that Sluice recognizes, in normalized form.
var synonyms = [][]string{
	{"server", "datasource", "address", "addr", "networkaddress", "servername", "host"},
	{"port", "portnumber"},
	{"instance", "instancename"},
	{"database", "initialcatalog", "databasename", "db", "dbname"},
	{"user", "userid", "uid", "username"},
	{"password", "pwd"},
	{"failoverpartner"},
	{"encrypt", "useencryptionfordata"},
	{"trust", "trustservercertificate"},
	{"hostnameincertificate"},
	{"ssl", "encryption"},
	{"dsn", "filedsn"},
	{"nested", "providerconnectionstring", "odbcconnect"},
	{extendedKeyword},

	{"integratedsecurity", "trustedconnection"},
	{"domain"},
	{"authentication", "fedauth"},
	{"accesstoken"},
	{"applicationintent"},
	{"multisubnetfailover"},
	{"maxpoolsize"},
	{"minpoolsize"},
	{"certificate"},
	{"servercertificate"},
	{"truststore"},
	{"clientcertificate"},
	{"tlsmin"},
	{"sslprotocol"},
	{"serverspn", "failoverpartnerspn"},
	{"attachdbfilename", "initialfilename"},
	{"userinstance"},
	{"columnencryption", "columnencryptionsetting"},
	{"namedpipe"},
	{"network", "networklibrary", "net", "protocol"},
	{"provider", "driver"},
	// These keywords are ignored, but often begin a connection string.
	{ignoredKeyword, "persistsecurityinfo", "applicationname"},
}

var keywords = func() map[string]string {
	m := map[string]string{}
	for _, row := range synonyms {
		for _, name := range row {
			m[name] = row[0]
		}
	}
	return m
}()

var (
	errUnclosed      = errors.New("a quotation mark or brace is not closed")
	errNoEquals      = errors.New("a keyword has no value; if the password contains a semicolon, enclose it in quotation marks")
	errComment       = errors.New("the line seems to end in a comment; remove it, or enclose the value with # in quotation marks")
	errQuotedKeyword = errors.New("a keyword begins with a quotation mark; enclose only a value or the whole connection string, in straight quotation marks")
	errCurly         = errors.New("a value is enclosed in typographic quotation marks; replace them with straight ones")
)

// normalize removes the differences between drivers' spellings, and invisible characters.
func normalize(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || isBlank(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

func isBlank(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

func isQuotationMark(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) }

func trim(s string) string { return strings.TrimFunc(s, isBlank) }

func cutPrefixFold(s, prefix string) (string, bool) {
	if len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix) {
		return s[len(prefix):], true
	}
	return s, false
}

// set records one keyword. As in the drivers, the last value wins.
func (s settings) set(name, value string) error {
	plain := normalize(name)
	switch keyword := keywords[plain]; {
	case keyword == "nested" && s[keyword] == "": // a nested connection string; no driver nests deeper than one level
		s[keyword] = "seen"
		return s.readPairs(value)
	case keyword != "":
		s[keyword] = value
		s[spellingPrefix+plain] = value
	case keywords[strings.TrimLeftFunc(plain, isQuotationMark)] != "":
		return errQuotedKeyword
	case strings.HasSuffix(plain, "password"): // such as New Password
	default:
		if near := configs.Nearest(plain, []string{"password", "database", "initialcatalog", "failoverpartner", "hostnameincertificate"}); near != "" {
			return fmt.Errorf("unknown keyword %q: did you mean %s?", trim(name), near)
		}
	}
	return nil
}

// readPairs reads name=value;name=value. It continues after a mistake, and returns the first error.
func (s settings) readPairs(text string) (mistake error) {
	for {
		if text = strings.TrimLeftFunc(text, func(r rune) bool { return r == ';' || isBlank(r) }); text == "" {
			return mistake
		}
		end := strings.IndexAny(text, "=;")
		if end < 0 {
			return cmp.Or(mistake, errNoEquals)
		}
		name, rest := text[:end], strings.TrimLeftFunc(text[end+1:], isBlank)
		if text[end] == ';' {
			mistake, text = cmp.Or(mistake, errNoEquals), rest
			continue
		}
		if normalize(name) == extendedKeyword && doubledQuote.MatchString(rest) {
			rest = strings.ReplaceAll(rest, `""`, `"`)
		}
		s[literalPrefix+keywords[normalize(name)]] = strings.TrimSpace(literalValue.FindString(rest))
		value, rest, err := cutValue(rest)
		mistake, text = cmp.Or(mistake, err, s.set(name, value)), rest
	}
}

// literalPrefix is the key prefix under which settings keeps each value as it was written.
const literalPrefix = "literal "

var literalValue = regexp.MustCompile(`^(?:"[^"]*"?|[^;])*`)

// cutValue splits text into its first value and the rest. It removes the quotation marks (ADO.NET) or
// braces (ODBC, JDBC) around the value. Within those, a doubled closing character is an escape: {a}}b}
// is a}b. On an error, the value is the text up to the first semicolon, as written.
func cutValue(text string) (value, rest string, err error) {
	value, rest, more := strings.Cut(text, ";")
	if value = trim(value); value == "" {
		return "", rest, nil
	}
	end := map[byte]byte{'{': '}', '"': '"', '\'': '\''}[text[0]]
	switch {
	case strings.HasPrefix(text, "“") || strings.HasPrefix(text, "‘"):
		return value, rest, errCurly
	case end == 0 && !more && (strings.Contains(value, " #") || strings.Contains(value, "\t#")):
		return value, rest, errComment
	case end == 0:
		return value, rest, nil
	}
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		if text[i] == end {
			if i++; i == len(text) || text[i] != end {
				return b.String(), text[i:], nil
			}
		}
		b.WriteByte(text[i])
	}
	return value, rest, errUnclosed
}
