package tsql

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// xmlNode is an element, an attribute, a text, or a document, which has no name.
type xmlNode struct {
	kind     xmlKind
	name     string
	value    string // set for attributes and text nodes
	attrs    []*xmlNode
	children []*xmlNode
	parent   *xmlNode
	index    int // index among its parent's children or attributes
}

type xmlKind uint8

const (
	xmlElement xmlKind = iota
	xmlAttribute
	xmlString
)

// parseXML reads a document or a fragment of one.
func parseXML(text string) (*xmlNode, error) {
	at := &xmlNode{}
	d := xml.NewDecoder(strings.NewReader(text))
	for {
		t, err := d.RawToken()
		if errors.Is(err, io.EOF) {
			if at.parent != nil {
				return nil, abortf(9400, "XML parsing: line 1, character %d, unexpected end of input", len(text))
			}
			return at, nil
		}
		if err != nil {
			line, char := d.InputPos()
			return nil, abortf(9455, "XML parsing: line %d, character %d, illegal qualified name character", line, char)
		}
		switch x := t.(type) {
		case xml.StartElement:
			n := &xmlNode{name: xmlName(x.Name), parent: at, index: len(at.children)}
			for _, a := range x.Attr {
				n.attrs = append(n.attrs, &xmlNode{kind: xmlAttribute, name: xmlName(a.Name), value: a.Value, parent: n, index: len(n.attrs)})
			}
			at.children = append(at.children, n)
			at = n
		case xml.EndElement:
			if at.parent == nil || at.name != xmlName(x.Name) {
				line, char := d.InputPos()
				return nil, abortf(9436, "XML parsing: line %d, character %d, end tag does not match start tag", line, char)
			}
			at = at.parent
		case xml.CharData:
			if s := string(x); strings.TrimSpace(s) != "" {
				at.children = append(at.children, &xmlNode{kind: xmlString, value: s, parent: at, index: len(at.children)})
			}
		}
	}
}

func xmlName(n xml.Name) string {
	if n.Space != "" {
		return n.Space + ":" + n.Local
	}
	return n.Local
}

// text is the value of a node: all the text that it contains.
func (n *xmlNode) text() string {
	if n.kind != xmlElement {
		return n.value
	}
	var b strings.Builder
	for _, c := range n.children {
		b.WriteString(c.text())
	}
	return b.String()
}

func (n *xmlNode) write(b *strings.Builder) {
	switch {
	case n.kind == xmlString:
		b.WriteString(xmlEscape(n.value))
		return
	case n.kind == xmlAttribute:
		b.WriteString(n.name + `="` + strings.ReplaceAll(xmlEscape(n.value), `"`, "&quot;") + `"`)
		return
	case n.name != "":
		b.WriteString("<" + n.name)
		for _, a := range n.attrs {
			b.WriteByte(' ')
			a.write(b)
		}
		if len(n.children) == 0 {
			b.WriteString("/>")
			return
		}
		b.WriteByte('>')
	}
	for _, c := range n.children {
		c.write(b)
	}
	if n.name != "" {
		b.WriteString("</" + n.name + ">")
	}
}

func xmlEscape(s string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(s)
}
