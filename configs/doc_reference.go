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
// that begin with one of the prefixes, {{secretFiles}} to the _file keys of secrets,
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
		"table":       sectionTables,
		"secretFiles": func() string { return tables(filter(Keys(), Key.isSecretFile)) },
		"retired":     func() string { return table("Key", filter(Keys(), Key.isRetired)) },
	}).Parse(reference)
	if err != nil {
		return fmt.Errorf("configuration reference: %w", err)
	}
	if err := t.Execute(w, nil); err != nil {
		return fmt.Errorf("configuration reference: %w", err)
	}
	return nil
}

func filter(keys []Key, keep func(Key) bool) []Key {
	return slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return !keep(k) })
}

func (k Key) isRetired() bool { return k.Usage == usageRetired }

func (k Key) isSecretFile() bool { return meanings[k.Path] == fileOfSecret }

// sectionTables lists the keys that begin with one of the prefixes, except those
// that have a section of their own.
func sectionTables(prefixes ...string) string {
	return tables(filter(Keys(), func(k Key) bool {
		return !k.isRetired() && !k.isSecretFile() &&
			slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(k.Path, prefix) })
	}))
}

// tables lists the reloadable keys, and then those that need a restart.
func tables(keys []Key) string {
	reloadable := filter(keys, func(k Key) bool { return k.Live })
	startup := filter(keys, func(k Key) bool { return !k.Live })
	return strings.TrimSpace(table("Reloadable key", reloadable) + "\n\n" + table("Startup key", startup))
}

// table lists keys. Those with the same default and description share a row.
// It has no column for defaults if no key has one.
func table(heading string, keys []Key) string {
	if len(keys) == 0 {
		return ""
	}
	var rows []string // table rows without their first cell
	names := map[string][]string{}
	hasDefaults := slices.ContainsFunc(keys, func(k Key) bool { return k.Default != "" })
	add := func(name, defaultCell, description string) {
		row := " " + description
		if hasDefaults {
			row = defaultCell + "|" + row
		}
		if names[row] == nil {
			rows = append(rows, row)
		}
		names[row] = append(names[row], name)
	}
	for _, k := range keys {
		description := k.meaning()
		if k.Secret {
			description = "*Secret.* " + description
		}
		add(k.Path, k.shownDefault(), description)
		for _, old := range slices.Sorted(maps.Keys(renamedKeys)) {
			if renamedKeys[old] == k.Path {
				add(old, " ", "Former name of `"+k.Path+"`.")
			}
		}
	}
	var b strings.Builder
	if hasDefaults {
		b.WriteString("| " + heading + " | Default | Description |\n|---|---|---|")
	} else {
		b.WriteString("| " + heading + " | Description |\n|---|---|")
	}
	for _, row := range rows {
		fmt.Fprintf(&b, "\n| `%s` |%s |", strings.Join(names[row], "`, `"), row)
	}
	return b.String()
}

// shownDefault returns the table cell for the default. A description such as
// "host name" is not formatted as code.
func (k Key) shownDefault() string {
	switch {
	case meanings[k.Path] == bucketOverride:
		return " inherited "
	case k.Default == "":
		return " "
	case strings.Contains(k.Default, " "), k.InList() && (k.Default == "required" || k.Default == "inherited"):
		return " " + k.Default + " "
	}
	return " `" + k.Default + "` "
}

// meaning returns the usage followed by the details from doc_meanings.go.
func (k Key) meaning() string {
	more := meanings[k.Path]
	if k.Usage == "" || k.isRetired() || k.isSecretFile() {
		return more
	}
	// Drop the usage's list of values if the meaning explains them one by one.
	text := k.Usage
	if what, values, ok := strings.Cut(text, ": "); ok && strings.HasPrefix(more, "`"+firstWord.FindString(values)+"`: ") {
		text = what
	}
	text = strings.Replace(text, ", separated by commas", "", 1) // the Syntax section covers lists
	text = inCode.ReplaceAllString(text, "`$0`")
	return strings.TrimSpace(strings.ToUpper(text[:1]) + text[1:] + ". " + more)
}

var firstWord = regexp.MustCompile(`^[a-z-]+`)

// inCode matches the keys and paths in a usage, which the reference formats as code.
var inCode = regexp.MustCompile(`~/[a-z./]+|/[a-z]+|@@[A-Z]+|host:port|\b[a-z]+([._][a-z]+)+`)
