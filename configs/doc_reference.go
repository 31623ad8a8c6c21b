package configs

import (
	_ "embed"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// reference is the template of the page. {{table PREFIX ...}} expands to the keys
// that begin with one of the prefixes, {{common}} to the summary of common keys,
// and {{retired}} to the obsolete keys.
//
//go:embed doc_reference.md
var reference string

// usageRetired is the usage of keys that are accepted and do nothing.
const usageRetired = "no longer used"

// WriteReference writes docs/reference/configuration.md: every key with its default and
// its meaning, in Markdown.
func WriteReference(w io.Writer) error {
	t, err := template.New("reference").Funcs(template.FuncMap{
		"table":   func(prefixes ...string) string { return tables(keysOf(prefixes)) },
		"common":  commonTable,
		"retired": func() string { return table("Key", retiredKeys()) },
	}).Parse(reference)
	if err != nil {
		return fmt.Errorf("configuration reference: %w", err)
	}
	if err := t.Execute(w, nil); err != nil {
		return fmt.Errorf("configuration reference: %w", err)
	}
	return nil
}

// describedKeys returns all keys except the _file forms of secrets, which share
// the row of their secret.
func describedKeys() []Key {
	files := map[string]bool{}
	keys := Keys()
	for _, k := range keys {
		files[k.Path+"_file"] = k.Secret
	}
	return slices.DeleteFunc(keys, func(k Key) bool { return files[k.Path] })
}

func keysOf(prefixes []string) []Key {
	var keys []Key
	for _, k := range describedKeys() {
		for _, prefix := range prefixes {
			if strings.HasPrefix(k.Path, prefix) && k.Usage != usageRetired {
				keys = append(keys, k)
				break
			}
		}
	}
	return keys
}

func retiredKeys() []Key {
	var keys []Key
	for _, k := range Keys() {
		if k.Usage == usageRetired {
			keys = append(keys, k)
		}
	}
	return keys
}

// commonTable summarizes the common keys, with links to their sections.
func commonTable() (string, error) {
	rows := []string{"| Key | Default | Set it when |", "|---|---|---|"}
	keys := Keys()
	for _, c := range commonKeys {
		k, ok := lookup(keys, c.path)
		if !ok {
			return "", fmt.Errorf("common key %s does not exist", c.path)
		}
		section := k.Path[:strings.IndexAny(k.Path, ".[")]
		rows = append(rows, fmt.Sprintf("| [`%s`](#%s) |%s| %s |", k.Path, section, k.shownDefault(), c.hint))
	}
	return strings.Join(rows, "\n"), nil
}

// tables lists the common keys of a section first, and then its advanced keys.
func tables(keys []Key) string {
	var common, advanced []Key
	for _, k := range keys {
		if k.isCommon() {
			common = append(common, k)
		} else {
			advanced = append(advanced, k)
		}
	}
	return strings.TrimSpace(table("Key", common) + "\n\n" + table("Advanced key", advanced))
}

// companionKeys are set together with a common key, so they are not advanced either.
var companionKeys = []string{"buckets[].port", "tls.key_file", "admin.users[].password", "admin.users[].roles"}

func (k Key) isCommon() bool {
	for _, c := range commonKeys {
		if c.path == k.Path {
			return true
		}
	}
	return slices.Contains(companionKeys, k.Path)
}

// table lists keys. Those with the same default and description share a row.
func table(heading string, keys []Key) string {
	if len(keys) == 0 {
		return ""
	}
	var rows []string // table rows without their first cell
	names := map[string][]string{}
	add := func(name, row string) {
		if names[row] == nil {
			rows = append(rows, row)
		}
		names[row] = append(names[row], name)
	}
	for _, k := range keys {
		row := k.shownDefault() + "| " + k.marks() + k.meaning()
		add(k.Path, row)
		if k.Secret {
			add(k.Path+"_file", row)
		}
		for _, old := range slices.Sorted(maps.Keys(renamedKeys)) {
			if renamedKeys[old] == k.Path {
				add(old, " | Former name of `"+k.Path+"`. Setting both to different values is an error.")
			}
		}
	}
	var b strings.Builder
	b.WriteString("| " + heading + " | Default | Description |\n|---|---|---|")
	for _, row := range rows {
		fmt.Fprintf(&b, "\n| `%s` |%s |", strings.Join(names[row], "`, `"), row)
	}
	return b.String()
}

// shownDefault returns the table cell for the default. A description such as
// "host name" is not formatted as code.
func (k Key) shownDefault() string {
	switch {
	case k.Default == "":
		return " "
	case strings.Contains(k.Default, " "), k.InList() && (k.Default == "required" || k.Default == "inherited"):
		return " " + k.Default + " "
	}
	return " `" + k.Default + "` "
}

func (k Key) marks() string {
	switch {
	case k.Live && k.Secret:
		return "*Reloadable, secret.* "
	case k.Live:
		return "*Reloadable.* "
	case k.Secret:
		return "*Secret.* "
	}
	return ""
}

// meaning returns the usage followed by the details from doc_meanings.go.
func (k Key) meaning() string {
	more := meanings[k.Path]
	if k.Usage == "" || k.Usage == usageRetired {
		return more
	}
	// Drop the usage's list of values if the meaning explains them one by one.
	text := k.Usage
	if what, values, ok := strings.Cut(text, ": "); ok && strings.HasPrefix(more, "`"+firstWord.FindString(values)+"`: ") {
		text = what
	}
	text = inCode.ReplaceAllString(text, "`$0`")
	return strings.TrimSpace(strings.ToUpper(text[:1]) + text[1:] + ". " + more)
}

var firstWord = regexp.MustCompile(`^[a-z-]+`)

// inCode matches the keys and paths in a usage, which the reference formats as code.
var inCode = regexp.MustCompile(`/[a-z]+|@@[A-Z]+|host:port|\b[a-z]+([._][a-z]+)+`)
