package configs

import (
	"fmt"
	"math"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Dump returns the configuration as YAML that Load can read, with secrets masked. A comment after
// each value that is not a default names its source.
func (c *Config) Dump() string { return c.dump(math.MaxInt) }

// ShortDump is like Dump, but shows only the first 100 entries of each list except buckets.
func (c *Config) ShortDump() string { return c.dump(maxShownEntries) }

// shownEntryCount returns how many entries of the list at path are shown, if limit applies to it.
func shownEntryCount(list reflect.Value, path string, limit int) int {
	if path == "buckets" {
		return list.Len()
	}
	return min(list.Len(), limit)
}

func omittedCountText(count int) string { return fmt.Sprintf("(%d more)", count) }

func (c *Config) dump(limit int) string {
	node := c.node(reflect.ValueOf(c).Elem(), "", limit)
	out, err := yaml.Marshal(node)
	if err != nil { // unreachable: encoding a tree of strings cannot fail
		return "configuration not printable: " + err.Error() + "\n"
	}
	return string(out)
}

// String returns what Dump returns.
func (c *Config) String() string { return c.Dump() }

func (c *Config) node(v reflect.Value, path string, limit int) *yaml.Node {
	switch {
	case v.Kind() == reflect.Pointer:
		return c.node(v.Elem(), path, limit)
	case v.Kind() == reflect.Struct:
		return c.group(v, path, limit)
	case v.Kind() == reflect.Slice:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		for i := range shownEntryCount(v, path, limit) {
			n.Content = append(n.Content, c.node(v.Index(i), indexPath(path, i), limit))
		}
		if more := v.Len() - len(n.Content); more > 0 {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: omittedCountText(more)})
		}
		if v.Len() == 0 || v.Type() == stringsType {
			n.Style = yaml.FlowStyle
		}
		return n
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: formatValue(v)}
	if v.Kind() == reflect.String {
		n.Tag = "!!str" // makes the encoder quote strings that look like numbers
		if _, err := parseBool(n.Value); err == nil {
			n.Style = yaml.DoubleQuotedStyle // older YAML parsers would read a bool
		}
	}
	if from, exact := c.origins.find(path); exact && !strings.HasSuffix(path, "]") {
		n.LineComment = from.String()
	}
	return n
}

func (c *Config) group(v reflect.Value, path string, limit int) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, f := range fieldsOf(v) {
		if f.value.Kind() == reflect.Pointer && f.value.IsNil() {
			continue
		}
		if joinPath(path, f.name) == matchHostNameKey && c.DetectsHostName() { // writing false would turn the detection off
			continue
		}
		n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: f.name}, c.node(f.value, joinPath(path, f.name), limit))
	}
	return n
}
