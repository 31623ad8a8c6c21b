package tsql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/antchfx/xpath"
)

// xmlPath is the argument of an xml method. Most XQuery is only a path, which is evaluated as
// XPath.
type xmlPath struct {
	*xpath.Expr
	text string
}

func parsePath(text string) (xmlPath, error) {
	e, err := xpath.Compile("(" + text + ")") // the library would otherwise ignore trailing text
	if err != nil {
		return xmlPath{}, errUnsupported("the XQuery '" + text + "'")
	}
	return xmlPath{e, strings.TrimSpace(text)}, nil
}

// find evaluates the path from n. A scalar result is returned as a single text node.
func (x xmlPath) find(n *xmlNode) (nodes []*xmlNode, err error) {
	defer func() {
		if recover() != nil { // the library panics on an invalid argument
			nodes, err = nil, errUnsupported("the XQuery '"+x.text+"'")
		}
	}()
	switch v := x.Evaluate(&xmlNavigator{n}).(type) {
	case *xpath.NodeIterator:
		for v.MoveNext() {
			nodes = append(nodes, v.Current().(*xmlNavigator).xmlNode)
		}
	case string:
		nodes = []*xmlNode{{kind: xmlString, value: v}}
	case float64:
		nodes = []*xmlNode{{kind: xmlString, value: strconv.FormatFloat(v, 'f', -1, 64)}}
	case bool:
		nodes = []*xmlNode{{kind: xmlString, value: strconv.FormatBool(v)}}
	}
	return nodes, nil
}

// single reports whether the path is certain to select at most one node, as value() requires. Three
// forms qualify: a function call such as count(/a), an indexed path such as (/a/b)[1], and a path
// in which each step selects one node, such as /a[1]/@id.
func (x xmlPath) single() bool {
	inner, numbered := cutNumber(x.text)
	if numbered && strings.HasSuffix(inner, ")") {
		return true
	}
	if name, _, ok := strings.Cut(x.text, "("); ok && name != "" && !strings.ContainsAny(name, "/[@.*") && strings.HasSuffix(x.text, ")") && name != "text" && name != "node" {
		return true
	}
	if strings.Contains(x.text, "//") {
		return false
	}
	return !slices.ContainsFunc(strings.Split(strings.TrimPrefix(x.text, "/"), "/"), func(step string) bool {
		_, numbered := cutNumber(step)
		return !numbered && step != "." && step != ".." && (!strings.HasPrefix(step, "@") || step == "@*")
	})
}

// cutNumber takes [n] off the end of a path.
func cutNumber(path string) (before string, ok bool) {
	i := strings.LastIndexByte(path, '[')
	if i < 0 || !strings.HasSuffix(path, "]") || strings.Trim(path[i+1:len(path)-1], "0123456789 ") != "" {
		return path, false
	}
	return strings.TrimSpace(path[:i]), true
}

// xmlNavigator walks over the nodes of a document.
type xmlNavigator struct{ *xmlNode }

func (n *xmlNavigator) NodeType() xpath.NodeType {
	switch {
	case n.kind == xmlAttribute:
		return xpath.AttributeNode
	case n.kind == xmlString:
		return xpath.TextNode
	case n.name == "":
		return xpath.RootNode
	}
	return xpath.ElementNode
}

func (n *xmlNavigator) LocalName() string {
	return n.name[strings.IndexByte(n.name, ':')+1:]
}

func (n *xmlNavigator) Prefix() string {
	return n.name[:max(0, strings.IndexByte(n.name, ':'))]
}

func (n *xmlNavigator) Value() string { return n.text() }

func (n *xmlNavigator) Copy() xpath.NodeNavigator { return &xmlNavigator{n.xmlNode} }

func (n *xmlNavigator) MoveToRoot() {
	for n.MoveToParent() {
	}
}

func (n *xmlNavigator) MoveToParent() bool { return n.to(n.parent) }

func (n *xmlNavigator) MoveToNextAttribute() bool {
	if n.kind != xmlAttribute {
		return n.to(at(n.attrs, 0))
	}
	return n.moveToSibling(1)
}

func (n *xmlNavigator) MoveToChild() bool { return n.to(at(n.children, 0)) }

func (n *xmlNavigator) MoveToFirst() bool {
	return n.kind != xmlAttribute && n.parent != nil && n.to(at(n.parent.children, 0))
}

func (n *xmlNavigator) MoveToNext() bool     { return n.kind != xmlAttribute && n.moveToSibling(1) }
func (n *xmlNavigator) MoveToPrevious() bool { return n.kind != xmlAttribute && n.moveToSibling(-1) }

func (n *xmlNavigator) MoveTo(o xpath.NodeNavigator) bool {
	other, ok := o.(*xmlNavigator)
	return ok && n.to(other.xmlNode)
}

func (n *xmlNavigator) moveToSibling(by int) bool {
	if n.parent == nil {
		return false
	}
	list := n.parent.children
	if n.kind == xmlAttribute {
		list = n.parent.attrs
	}
	return n.to(at(list, n.index+by))
}

func (n *xmlNavigator) to(o *xmlNode) bool {
	if o != nil {
		n.xmlNode = o
	}
	return o != nil
}

func at(list []*xmlNode, i int) *xmlNode {
	if i < 0 || i >= len(list) {
		return nil
	}
	return list[i]
}
