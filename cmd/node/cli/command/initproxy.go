package command

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// exampleKey matches a line of the example that has a key, even a commented-out one, at the first or second level.
var exampleKey = regexp.MustCompile(`^(  )?(?:# )?(\w+):`)

// proxyFile returns the text of a new proxy.yaml. Each key that buckets.yaml overrides is replaced by a comment, because
// editing that key would have no effect.
func proxyFile(overridden []string) string {
	var text strings.Builder
	var section string
	for line := range strings.Lines(string(configs.ProxyExample)) {
		if m := exampleKey.FindStringSubmatch(line); m != nil {
			indent, name := m[1], m[2]
			key := section + "." + name
			if indent == "" {
				section = name
				key = name
			}
			if slices.Contains(overridden, key) {
				line = indent + "# Set " + name + " in buckets.yaml.\n"
			}
		}
		text.WriteString(line)
	}
	return strings.ReplaceAll(text.String(), "/etc/sluice/", packageDir+string(filepath.Separator))
}

// keysIn returns those of the keys that a YAML file sets.
func keysIn(path string, keys []string) []string {
	text, _ := os.ReadFile(path) // an unreadable or invalid file is reported when the configuration is loaded
	values := valuesByKey(text)
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return values[key] == nil })
}
