package configs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// syntaxError describes the error that the YAML parser has returned for data, with its line.
//
// Version 3 of the parser reads the files, because version 4 rejects some that operators have, such as those with
// 'value'#comment, and reads {key: value:} differently. But version 3 reports the line on which the enclosing group
// begins. So version 4 reads a rejected file again, to locate the error.
func syntaxError(data []byte, err error) error {
	_, located := lastDocument(data)
	e, ok := errors.AsType[*yaml.LoadError](located)
	if !ok {
		return errors.New(withoutFileText(err.Error()))
	}
	lines := strings.Split(string(data), "\n")
	line, message := locate(e, data)
	if line < 1 || line > len(lines) {
		return errors.New(message)
	}
	text := lines[line-1]
	switch pasted := describePastedText(strings.TrimLeft(text, " -")); {
	case strings.HasPrefix(strings.TrimLeft(text, " -"), "\t"):
		return fmt.Errorf("line %d is indented with a tab; YAML requires spaces", line)
	case escapeError.MatchString(e.Message):
		return fmt.Errorf("line %d %s", line, backslashHint)
	case pasted != "":
		return fmt.Errorf("line %d %s", line, pasted)
	}
	if i := slices.IndexFunc(lines[:line], hasStrangeIndent); i >= 0 { // the parser takes it for a part of the key
		return fmt.Errorf("line %d is indented with a non-ASCII space character; replace it with a regular space", i+1)
	}
	// A line that is not a key and a value is a valid text, which continues to the next key. The parser fails only there.
	before := []byte(strings.Join(lines[:line-1], "\n"))
	switch last, onOwnLine := lastPlainValue(before); {
	case describePastedText(last.Value) != "":
		return fmt.Errorf("line %d %s", last.Line, describePastedText(last.Value))
	case onOwnLine && e.Message == colonInValue:
		return fmt.Errorf(`line %d is not a key with a colon and a space, a list entry with "- ", or a comment with "#"`, last.Line)
	}
	return fmt.Errorf("line %d: %s", line, message)
}

func hasStrangeIndent(line string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(line, " -"))
	return isStrangeSpace(first)
}

const colonInValue = "mapping values are not allowed in this context"

var escapeError = regexp.MustCompile(`escape|hexa?decimal`) // "C:\Users" causes the error about hexadecimal digits

// locate returns the line that e is about, and a message that repeats no text of the file.
func locate(e *yaml.LoadError, data []byte) (line int, message string) {
	message = withoutFileText(e.Message)
	switch {
	case e.Stage == yaml.ReaderStage: // it precedes the counting of lines
		return 1 + bytes.Count(data[:min(e.Mark.Index, len(data))], []byte{'\n'}), message
	case e.Message == colonInValue:
		return e.Mark.Line, "a value cannot contain a colon and a space; check the indentation of this line and the previous one, or use quotation marks"
	case strings.HasSuffix(e.ContextMsg, "simple key"):
		return e.ContextMark.Line, "a key must be followed by a colon and a space"
	case strings.HasSuffix(e.ContextMsg, "quoted scalar") && !escapeError.MatchString(e.Message):
		return e.ContextMark.Line, "the quotation mark is not closed"
	case strings.HasSuffix(e.ContextMsg, "next token"):
		return e.Mark.Line, message + quoteHint
	case e.ContextMsg != "" && e.ContextMark.Line != e.Mark.Line:
		return e.Mark.Line, fmt.Sprintf("%s, %s that begins on line %d", message, e.ContextMsg, e.ContextMark.Line)
	}
	return e.Mark.Line, message
}

const quoteHint = "; a value that begins with a special character needs quotation marks"

// quotesFileText matches the parser's messages that quote the file.
var quotesFileText = regexp.MustCompile(`(unknown anchor|found character) '.*`)

// withoutFileText removes the file's text from a message of the parser. An unquoted password such as *secret would
// otherwise appear as the name of an unknown anchor.
func withoutFileText(message string) string {
	return quotesFileText.ReplaceAllLiteralString(message, "invalid anchor or tag"+quoteHint)
}

// lastDocument parses all documents of data.
func lastDocument(data []byte) (*yaml.Node, error) {
	last := new(yaml.Node)
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		next := new(yaml.Node)
		if err := decoder.Decode(next); errors.Is(err, io.EOF) {
			return last, nil
		} else if err != nil {
			return last, err
		}
		last = next
	}
}

// lastPlainValue returns the last value of data if it has no quotation marks, and otherwise an empty node. onOwnLine means
// that it is not on the line of its key or dash.
func lastPlainValue(data []byte) (_ *yaml.Node, onOwnLine bool) {
	n, err := lastDocument(data)
	introducedOn := 0
	for err == nil && len(n.Content) > 0 {
		parent := n
		n = parent.Content[len(parent.Content)-1]
		switch parent.Kind {
		case yaml.MappingNode:
			introducedOn = parent.Content[len(parent.Content)-2].Line
		case yaml.SequenceNode:
			introducedOn = n.Line
		}
	}
	if err != nil || n.Kind != yaml.ScalarNode || n.Style != 0 || n.Value == "" {
		return new(yaml.Node), false
	}
	return n, n.Line != introducedOn
}
