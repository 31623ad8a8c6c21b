package tsql

import (
	"encoding/base64"
	"encoding/xml"
	"strings"
	"time"
)

// writeXML formats rows as FOR XML does.
func (f *forClause) writeXML(cols []outCol, rows [][]Value) (Value, error) {
	var b strings.Builder
	if f.root != "" {
		b.WriteString("<" + f.root + ">")
	}
	for _, row := range rows {
		list := tree(cols, row, "/")
		if f.mode != "PATH" && !f.subelement {
			for _, n := range list {
				n.name = "@" + n.name
			}
		}
		if err := writeElement(&b, f.element, list); err != nil {
			return nil, err
		}
	}
	if f.root != "" {
		b.WriteString("</" + f.root + ">")
	}
	return b.String(), nil
}

// writeElement writes an element and its content, or only the content if name is empty.
func writeElement(b *strings.Builder, name string, list []*node) error {
	var attributes, content strings.Builder
	for _, n := range list {
		if n.col == nil {
			if err := writeElement(&content, n.name, n.children); err != nil {
				return err
			}
			continue
		}
		if n.value == nil {
			continue
		}
		text, err := xmlText(n.value, n.col)
		if err != nil {
			return err
		}
		switch {
		case strings.HasPrefix(n.name, "@"):
			attributes.WriteString(" " + n.name[1:] + `="` + text + `"`)
		case n.name == "" || n.name == "text()" || n.name == "data()" || n.name == "*" || n.name == "node()":
			content.WriteString(text)
		default:
			content.WriteString("<" + n.name + ">" + text + "</" + n.name + ">")
		}
	}
	switch {
	case name == "" && attributes.Len() > 0:
		return abortf(6864, "Row tag omission (empty row tag name) cannot be used with attribute-centric FOR XML serialization.")
	case name == "":
		b.WriteString(content.String())
	case content.Len() == 0:
		b.WriteString("<" + name + attributes.String() + "/>")
	default:
		b.WriteString("<" + name + attributes.String() + ">" + content.String() + "</" + name + ">")
	}
	return nil
}

func xmlText(v Value, col *outCol) (string, error) {
	text := ""
	var err error
	switch x := v.(type) {
	case bool:
		return itoa(boolInt(x)), nil
	case float64:
		return floatText(x), nil
	case []byte:
		return base64.StdEncoding.EncodeToString(x), nil
	case time.Time:
		return isoTime(x, col.t), nil
	default:
		if text, err = toText(v, col.t, convOpts{}); err != nil || col.t.kind == kXML {
			return text, err
		}
	}
	var b strings.Builder
	if err := xml.EscapeText(&b, []byte(text)); err != nil {
		return "", err
	}
	return strings.NewReplacer("&#34;", "&quot;", "&#39;", "'", "&#xA;", "\n", "&#x9;", "\t", "&#xD;", "&#x0D;").Replace(b.String()), nil
}
