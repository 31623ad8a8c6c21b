package connstring

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// errNotDocument means that a file is not XML, JSON or YAML, so it is read as a list of connection strings.
var errNotDocument = errors.New("not an XML, JSON or YAML document")

var (
	jsonStart = regexp.MustCompile(`^(\{|/\*|\[\s*($|["{]))`)
	yamlStart = regexp.MustCompile(`^(- |[\w.-]+ *:(\s|$))`)
)

// documentValues returns all strings of a document. first is its first line that is not a comment.
func documentValues(text, first string) ([]inputLine, error) {
	switch {
	case strings.HasPrefix(first, "<"):
		return xmlValues(text)
	case jsonStart.MatchString(first):
		return jsonValues(text)
	case yamlStart.MatchString(first):
		return yamlValues(text)
	}
	return nil, errNotDocument
}

// syntaxError replaces a parser's message, which can quote a password.
func syntaxError(format string, line int) error {
	return fmt.Errorf("line %d: the file is not valid %s", line, format)
}

func xmlValues(text string) (values []inputLine, _ error) {
	d := xml.NewDecoder(strings.NewReader(text))
	// The text has already been decoded.
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for depth := 0; ; {
		line, _ := d.InputPos()
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil && depth == 0 {
			return nil, errNotDocument
		} else if err != nil {
			return nil, syntaxError("XML", line)
		}
		switch t := token.(type) {
		case xml.StartElement:
			depth++
			foreign := slices.ContainsFunc(t.Attr, func(a xml.Attr) bool { return a.Name.Local == "providerName" && otherProvider.MatchString(a.Value) })
			// ASP.NET's template has a sqlConnectionString that only the mode SQLServer uses.
			if t.Name.Local == "sessionState" && slices.ContainsFunc(t.Attr, func(a xml.Attr) bool { return a.Name.Local == "mode" && !strings.EqualFold(a.Value, "SQLServer") }) {
				continue
			}
			for _, a := range t.Attr {
				values = append(values, inputLine{number: line, text: a.Value, hasOtherProvider: foreign, isConnection: depth == 1 && a.Name.Local == "connectionString"})
			}
		case xml.EndElement:
			depth--
		case xml.CharData:
			if depth == 0 && trim(string(t)) != "" {
				return nil, errNotDocument
			}
			values = append(values, inputLine{number: line, text: string(t)})
		}
	}
}

// jsonExtensions match the comments and trailing commas that .NET accepts in JSON. They also match
// strings, so that the same characters inside a string are left alone.
var jsonExtensions = []*regexp.Regexp{
	regexp.MustCompile(`("(?:[^"\\]|\\.)*")|//.*|/\*(?s:.*?)\*/`),
	regexp.MustCompile(`("(?:[^"\\]|\\.)*")|,(\s*[]}])`),
}

func jsonValues(text string) (values []inputLine, _ error) {
	for _, extension := range jsonExtensions {
		text = extension.ReplaceAllStringFunc(text, func(match string) string {
			if match[0] == '/' {
				return strings.Repeat("\n", strings.Count(match, "\n"))
			}
			return strings.TrimPrefix(match, ",")
		})
	}
	if e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		return nil, syntaxError("JSON", 1+strings.Count(text[:max(e.Offset-1, 0)], "\n"))
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	for line := 1; ; {
		from := d.InputOffset()
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil {
			return nil, syntaxError("JSON", line)
		}
		line += strings.Count(text[from:d.InputOffset()], "\n")
		if s, ok := token.(string); ok {
			values = append(values, inputLine{number: line, text: s})
		}
	}
}

func yamlValues(text string) (values []inputLine, _ error) {
	var walk func(n *yaml.Node)
	walk = func(n *yaml.Node) {
		if n.Kind == yaml.ScalarNode {
			values = append(values, inputLine{number: n.Line, text: n.Value})
		}
		for _, child := range n.Content {
			walk(child)
		}
	}
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		if err := d.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			line := 1
			_, _ = fmt.Sscanf(err.Error(), "yaml: line %d", &line) // not every message has a line number
			return nil, syntaxError("YAML", line)
		}
		walk(&document)
	}
	if strings.Contains("\n"+text, "\nservices:") {
		for i, v := range values {
			values[i].text = composeVariable.ReplaceAllStringFunc(v.text, interpolate)
		}
	}
	return values, nil
}

var composeVariable = regexp.MustCompile(`\$(?:(\$)|\{\w+:?-([^{}]+)\}|[A-Za-z_]\w*)`)

// interpolate expands one Docker Compose variable reference, assuming that no variable is set. $$
// becomes $, and ${NAME:-default} becomes the default. $NAME becomes ${NAME}, which is later
// recognized as an unfilled placeholder.
func interpolate(variable string) string {
	if m := composeVariable.FindStringSubmatch(variable); m[1]+m[2] != "" {
		return m[1] + composeVariable.ReplaceAllStringFunc(m[2], interpolate)
	}
	return "${" + variable[1:] + "}"
}

var (
	// candidate distinguishes connection strings from a document's other values, such as SERVER=web1.
	candidate = regexp.MustCompile(`^Server=|(?is)(sqlserver|mssql[+\w]*)://|\bdata source\s*=|\b(server|addr(ess)?|dsn|host)\s*=.*;.*=|=.*;\s*(server|addr(ess)?|dsn|host)\s*=`)
	// otherDialect matches keywords and ports of PostgreSQL, MySQL and Oracle.
	otherDialect = regexp.MustCompile(`(?i)(^|[;=])\s*(host|ssl ?mode)\s*=|(\bport\s*=\s*|:)(5432|3306|1521)\b`)
	// placeholder matches the placeholders that deployment tools and string.Format replace.
	placeholder = regexp.MustCompile(`[$#]\{.+\}|\$\(.+\)|\{\{.+\}\}|\{\d\}|^%\w+%$|^__\w+__$`)
)

// documentEntries returns an Entry for each value that looks like a connection string. Applications
// also use other database products, so an unusable string is marked as Skipped and is not an error. A
// database, user or password that is a placeholder, such as ${PASSWORD}, is dropped with a note.
func documentEntries(values []inputLine) (entries []Entry) {
	for _, v := range values {
		if !v.isConnection && !candidate.MatchString(v.text) {
			continue
		}
		c, err := Parse(v.text)
		if v.hasOtherProvider || !v.isConnection && otherDialect.MatchString(v.text) {
			err = errProduct
		} else if err != nil && placeholder.MatchString(v.text) {
			err = errors.New("it contains a variable; replace that with its value")
		}
		if err != nil {
			entries = append(entries, Entry{Line: v.number, Skipped: fmt.Sprintf("Skipped: %v.", err)})
			continue
		}
		if !c.settings.windowsLogin() && !c.settings.entraLogin() && !strings.Contains(v.user, `\`) && (c.User == "" || c.User == v.user) {
			c.User, c.Password = v.user, cmp.Or(c.Password, v.password)
		}
		for keyword, value := range map[string]*string{"database": &c.Database, "user": &c.User, "password": &c.Password} {
			if placeholder.MatchString(*value) || *value != "" && placeholder.MatchString(c.Literal(keyword)) {
				*value = ""
				c.Notes = append(c.Notes, "A database, user or password is ignored, because it is a variable.")
			}
		}
		c.Notes = slices.Compact(c.Notes)
		entries = append(entries, Entry{Line: v.number, Connection: c})
	}
	return entries
}
