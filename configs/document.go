package configs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// privatePrefix begins top-level keys that are skipped: a place for anchors
// that other parts of the file refer to.
const privatePrefix = "x-"

// document is one YAML file as nested map[string]any and []any. Scalars keep their source text,
// because the decoder knows each key's type and YAML would only guess (off, 1e3, 0123). Viper does
// not read the files itself, because it would lose that text, the line numbers and duplicate keys.
type document struct {
	root    map[string]any
	origins origins
}

// parseDocument reads one YAML document. Problems with single keys (duplicates) go to ps; the returned
// error means that nothing of the file can be used. No error repeats a value, which might be a secret.
func parseDocument(source string, data []byte, ps *problems) (document, error) {
	doc := document{root: map[string]any{}, origins: origins{}}
	data, err := yamlText(data)
	if err != nil {
		return doc, err
	}
	dec := yaml.NewDecoder(bytes.NewReader(data))
	var node yaml.Node
	if err := dec.Decode(&node); err != nil {
		if errors.Is(err, io.EOF) { // an empty file sets nothing
			return doc, nil
		}
		return doc, syntaxError(data, err)
	}
	var second yaml.Node
	if err := dec.Decode(&second); err != nil && !errors.Is(err, io.EOF) {
		return doc, syntaxError(data, err)
	} else if err == nil {
		return doc, fmt.Errorf("line %d: more than one YAML document, separated by ---", second.Line)
	}
	if err := new(treeSize).add(&node, 0, 0); err != nil {
		return doc, err
	}
	b := builder{source: source, data: data, keys: schema(), origins: doc.origins, problems: ps, secrets: map[string]bool{}}
	for _, k := range b.keys {
		if k.Secret {
			b.secrets[k.Path[strings.LastIndexByte(k.Path, '.')+1:]] = true
		}
	}
	value, err := b.value(&node, "")
	if err != nil {
		return doc, err
	}
	switch root := value.(type) {
	case nil:
	case map[string]any:
		doc.root = root
		for name := range root {
			if strings.HasPrefix(name, privatePrefix) {
				delete(root, name)
			}
		}
	default:
		return doc, errors.New("not a list of keys and values")
	}
	return doc, nil
}

// yamlText decodes a file, and ends each of its lines with LF, as the YAML parser does.
func yamlText(data []byte) ([]byte, error) {
	if len(data) > maxFileSize {
		return nil, errFileSize
	}
	data, err := decodeText(data)
	if err != nil {
		return nil, err
	}
	for _, lineBreak := range []string{"\r\n", "\r", "\u0085"} {
		data = bytes.ReplaceAll(data, []byte(lineBreak), []byte{'\n'})
	}
	return data, checkValueCount(data)
}

// builder turns YAML nodes into values and notes where each came from.
type builder struct {
	source   string
	data     []byte
	origins  origins
	problems *problems
	secrets  map[string]bool // last path elements of the secret keys
	keys     []Key
	lines    [][]byte       // data split into lines, set lazily by textAt
	runes    map[int][]rune // the lines that textAt has used, by number; a generated file can be one long line
}

func (b *builder) value(n *yaml.Node, path string) (any, error) {
	switch n.Kind {
	case yaml.DocumentNode:
		if len(n.Content) == 0 {
			return nil, nil
		}
		return b.value(n.Content[0], path)
	case yaml.AliasNode:
		return b.value(n.Alias, path)
	case yaml.MappingNode:
		b.recordOrigin(path, n, "")
		m := map[string]any{}
		if err := b.fill(m, n, path, false); err != nil {
			return nil, err
		}
		return m, nil
	case yaml.SequenceNode:
		b.recordOrigin(path, n, "")
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			// In a long list, skip the origins of valid names: they would take more memory than the list.
			if i >= maxShownEntries && b.isValidName(item) {
				list[i] = item.Value
				continue
			}
			var err error
			if list[i], err = b.value(item, indexPath(path, i)); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	if b.reportUnquotedSecret(n, path) {
		return mask, nil // a placeholder, so that the key is not also reported as missing
	}
	if n.Tag == "!!null" {
		return nil, nil
	}
	if wrong := describePastedText(n.Value); wrong != "" && n.Style == 0 && !strings.HasPrefix(path, privatePrefix) {
		p := problemAt(origin{source: b.source, line: n.Line}, path, wrong)
		if !b.problems.warn(p) {
			return mask, nil // a placeholder, so that the key is not also reported as missing
		}
	}
	if !b.checkEscapes(n, path) {
		return mask, nil
	}
	b.warnIfTruncated(n, path)
	b.recordOrigin(path, n, n.Value)
	return n.Value, nil
}

// fill copies the pairs of mapping n into m. As YAML specifies, pairs from a merge key (<<) do not
// override existing ones.
func (b *builder) fill(m map[string]any, n *yaml.Node, path string, merged bool) error {
	var merges []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if k.Tag == "!!merge" {
			merges = append(merges, v)
			continue
		}
		if k.Kind != yaml.ScalarNode {
			return fmt.Errorf("line %d: a key must be a plain string", k.Line)
		}
		// Keys are case-insensitive.
		name := strings.ToLower(k.Value)
		key := joinPath(path, name)
		if strings.ContainsFunc(name, isStrangeSpace) && !strings.HasPrefix(key, privatePrefix) {
			return fmt.Errorf("line %d has a non-ASCII space character; replace it with a regular space", k.Line)
		}
		if _, there := m[name]; there {
			if !merged {
				p := problemAt(origin{source: b.source, line: k.Line}, key, fmt.Sprintf("duplicate key, first set on line %d", b.origins[key].line))
				// Bypass add, which would suppress the problems inside the group.
				b.problems.list = append(b.problems.list, p)
			}
			continue
		}
		if _, there := b.origins[key]; !there {
			b.origins[key] = origin{source: b.source, line: k.Line}
		}
		b.warnIfCommentedOut(k, v, key)
		value, err := b.value(v, key)
		if err != nil {
			return err
		}
		m[name] = value
	}
	return b.merge(m, merges, path)
}

func (b *builder) merge(m map[string]any, from []*yaml.Node, path string) error {
	for _, n := range from {
		if n.Kind == yaml.AliasNode {
			n = n.Alias
		}
		var err error
		switch n.Kind {
		case yaml.MappingNode:
			err = b.fill(m, n, path, true)
		case yaml.SequenceNode:
			err = b.merge(m, n.Content, path)
		default:
			err = fmt.Errorf("line %d: << takes a group of keys", n.Line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasEscape reports whether a backslash in n has become an invisible character.
func (b *builder) hasEscape(n *yaml.Node) bool {
	return n.Style&yaml.DoubleQuotedStyle != 0 && strings.ContainsFunc(n.Value, isEscaped) && strings.Contains(b.textAt(n), `\`)
}

// checkEscapes reports a value in which YAML has taken a backslash for an escape, such as "C:\new"
// or "CORP\tom". For a file or directory name this is an error, unless loading is lenient. For
// other values it is a warning. The result is false after an error. directory.query is exempt,
// because a query may contain line breaks and tabs.
func (b *builder) checkEscapes(n *yaml.Node, path string) bool {
	if !b.hasEscape(n) || path == "directory.query" || strings.HasPrefix(path, privatePrefix) {
		return true
	}
	p := problemAt(origin{source: b.source, line: n.Line}, path, backslashHint)
	if strings.HasSuffix(path, fileSuffix) || strings.HasSuffix(path, ".file") || strings.HasSuffix(path, "_dir") {
		return b.problems.warn(p)
	}
	b.problems.warnings = append(b.problems.warnings, p.String())
	return true
}

// warnIfTruncated warns about a password that a YAML comment may have truncated.
func (b *builder) warnIfTruncated(n *yaml.Node, path string) {
	if n.Style != 0 || n.LineComment == "" || !b.isSecret(path) {
		return
	}
	b.warnOfComment(n.Line, path)
}

// warnIfCommentedOut warns about a password that begins with #, which YAML reads as a comment after an empty value.
func (b *builder) warnIfCommentedOut(k, v *yaml.Node, path string) {
	comment := k.LineComment + v.LineComment
	if v.Tag != "!!null" || len(comment) < 2 || comment[1] == ' ' || !b.isSecret(path) {
		return
	}
	b.warnOfComment(k.Line, path)
}

func (b *builder) warnOfComment(line int, path string) {
	p := problemAt(origin{source: b.source, line: line}, path, "is cut off at the #, which starts a comment; put the whole value in quotation marks")
	b.problems.warnings = append(b.problems.warnings, p.String())
}

func (b *builder) isSecret(path string) bool {
	if !b.secrets[path[strings.LastIndexByte(path, '.')+1:]] { // fast path: most keys are not secrets
		return false
	}
	k, _ := lookup(b.keys, path)
	return k.Secret
}

// reportUnquotedSecret reports a secret that YAML did not parse as a string. Without quotation marks, !x is a
// tag and &x is an anchor, and both leave the value empty.
func (b *builder) reportUnquotedSecret(n *yaml.Node, path string) bool {
	if !b.isSecret(path) {
		return false
	}
	text := b.textAt(n)
	tagged := strings.HasPrefix(text, "!") && !strings.HasPrefix(text, "!!str ")
	if !tagged && (n.Anchor == "" || n.Tag != "!!null") {
		return false
	}
	p := problemAt(origin{source: b.source, line: n.Line}, path, "must be in quotation marks, because a leading ! or & has a special meaning in YAML")
	b.problems.add(p)
	return true
}

// textAt returns the beginning of the source text of n: any anchor and tag, and the value at least up to its first escape
// sequence. The source is needed to detect a lone "!", which leaves no trace in a yaml.Node.
func (b *builder) textAt(n *yaml.Node) string {
	if b.lines == nil {
		b.lines, b.runes = bytes.Split(b.data, []byte{'\n'}), map[int][]rune{}
	}
	if n.Line < 1 || n.Line > len(b.lines) {
		return ""
	}
	if b.runes[n.Line] == nil {
		b.runes[n.Line] = bytes.Runes(b.lines[n.Line-1])
	}
	line := b.runes[n.Line]
	text := line[min(max(n.Column-1, 0), len(line)):]
	return string(text[:min(len(text), len(`& !!str "`)+len(n.Anchor)+len(n.Value))])
}

func (b *builder) recordOrigin(path string, n *yaml.Node, text string) {
	if path != "" {
		b.origins[path] = origin{source: b.source, line: n.Line, text: text}
	}
}

func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

func indexPath(path string, i int) string { return fmt.Sprintf("%s[%d]", path, i) }

// isValidName reports whether n is a string that causes no error or warning, so that its origin is not needed.
func (b *builder) isValidName(n *yaml.Node) bool {
	isText := n.Kind == yaml.ScalarNode && n.Tag == "!!str" && strings.TrimSpace(n.Value) != ""
	return isText && describePastedText(n.Value) == "" && !b.hasEscape(n)
}
