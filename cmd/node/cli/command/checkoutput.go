package command

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
)

// findings are the results of check.
type findings struct{ errors, warnings, passed []string }

// Limits of the output without --verbose.
const (
	maxSimilar = 2  // maximum messages of one kind
	maxLines   = 20 // maximum lines each for errors, warnings and settings
)

func (f *findings) text(cfg *configs.Config, verbose bool) string {
	var w strings.Builder
	write := func(prefix string, lines []string) {
		for _, line := range lines {
			w.WriteString(prefix + line + "\n")
		}
	}
	if verbose {
		write("error: ", f.errors)
		write("warning: ", f.warnings)
		write("", f.passed)
		w.WriteString(cfg.ShortDump())
	} else {
		write("error: ", abridge(f.errors, messageKind))
		write("warning: ", abridge(f.warnings, messageKind))
		write("", f.passed)
		write("setting: ", abridge(changedSettings(cfg), func(line string) string { return line }))
	}
	if len(f.errors) == 0 { // otherwise the command's error is the last line
		fmt.Fprintf(&w, "configuration is valid: %s, %s\n", plural.Count(len(cfg.Buckets), "bucket"), plural.Count(len(f.warnings), "warning"))
	}
	return w.String()
}

// variableParts matches the details to ignore when similar messages are grouped: a leading "bucket x",
// "database x" or "user x", quoted text, and words with a digit, such as addresses.
var variableParts = regexp.MustCompile(`^(bucket|database|user) \S+|"[^"]*"|\S*\d\S*`)

func messageKind(message string) string { return variableParts.ReplaceAllString(message, "") }

// abridge keeps the first messages of each kind, and counts the rest.
func abridge(messages []string, kind func(string) string) (kept []string) {
	seen := map[string]int{}
	for _, m := range messages {
		k := kind(m)
		if seen[k]++; seen[k] <= maxSimilar && len(kept) < maxLines {
			kept = append(kept, m)
		}
	}
	if more := len(messages) - len(kept); more > 0 {
		kept = append(kept, fmt.Sprintf("%d more are not shown; use --verbose", more))
	}
	return kept
}

// changedSettings returns the keys that differ from their defaults, each with its value and where
// it was set. It omits keys inside lists.
func changedSettings(cfg *configs.Config) (lines []string) {
	defaults := map[string]string{}
	eachSetting(configs.Defaults(), func(key string, value *yaml.Node) { defaults[key] = value.Value })
	eachSetting(cfg, func(key string, value *yaml.Node) {
		if value.LineComment != "" && value.Value != defaults[key] {
			lines = append(lines, fmt.Sprintf("%s: %s  %s", key, value.Value, value.LineComment))
		}
	})
	return lines
}

// eachSetting visits the scalars of a configuration's dump, in which secrets are masked.
func eachSetting(cfg *configs.Config, visit func(key string, value *yaml.Node)) {
	scalars := *cfg
	scalars.Buckets, scalars.Routes = nil, nil // these lists can be large
	var document yaml.Node
	if yaml.Unmarshal([]byte(scalars.ShortDump()), &document) != nil || len(document.Content) == 0 {
		return
	}
	var walk func(prefix string, group *yaml.Node)
	walk = func(prefix string, group *yaml.Node) {
		for i := 0; i+1 < len(group.Content); i += 2 {
			switch key, value := prefix+group.Content[i].Value, group.Content[i+1]; value.Kind {
			case yaml.MappingNode:
				walk(key+".", value)
			case yaml.ScalarNode:
				visit(key, value)
			}
		}
	}
	walk("", document.Content[0])
}
