package statement

// dottedName is a multi-part name. It copies its parts, because the next token may come from another buffer. Keywords
// count as names too, because few are reserved.
type dottedName struct {
	parts     int  // the parts so far, including omitted ones; 0 between names
	dot       bool // the last token was a dot
	qualified bool // the name has a dot, perhaps before its first part
	bare      bool // the last part has no delimiters
	position  tablePlace
	size      [maxNameParts]uint16
	text      [maxNameParts][2 * maxSysname]byte
}

// maxNameParts are a server, a database, a schema and an object. Any further part replaces the last one.
const maxNameParts = 4

// part returns the unescaped part at index i, or nil.
func (n *dottedName) part(i int) []byte {
	if i < 0 {
		return nil
	}
	i = min(i, maxNameParts-1)
	return n.text[i][:n.size[i]]
}

func (n *dottedName) last() []byte { return n.part(n.parts - 1) }

// object returns the last three parts, which are valid until the next token is read.
func (n *dottedName) object() ObjectName {
	return ObjectName{Database: n.part(n.parts - 3), Schema: n.part(n.parts - 2), Name: n.last()}
}

func (n *dottedName) isRemote() bool { return n.parts >= maxNameParts }

func (n *dottedName) isTemporary() bool { return isUnit(n.last(), 0, '#') }

func (n *dottedName) add(text []byte) {
	i := min(n.parts, maxNameParts-1)
	n.size[i] = uint16(copy(n.text[i][:], text))
	n.parts++
}

// nameLink says how a token continues the name before it.
type nameLink uint8

const (
	outsideName nameLink = iota // the token may begin another name
	linkDot
	linkPart   // the token follows a dot
	linkSuffix // the token is a placeholder of dynamic SQL that continues the last part
)

// nameState is the part of syntax that assembles names.
type nameState struct {
	name          dottedName // the name up to the previous token
	link          nameLink
	nameEnded     bool // name is complete, and the current token follows it
	reserved      bool // the token is a word of the grammar, which names no table
	afterReserved bool

	hasPlaceholders bool // the text was expanded from variables
}

// qualifier returns the part before the current token, if that token continues a name.
func (s *syntax) qualifier() []byte {
	switch s.link {
	case linkPart:
		return s.name.last()
	case linkSuffix:
		return s.name.part(s.name.parts - 2)
	}
	return nil
}

// atTable reports whether the current token is a part of a name that may be a table of a write.
func (s *syntax) atTable() bool { return s.position.mayBeWritten() && !s.reserved && s.tok.isName() }

// called returns the name before the current token if that is an opening parenthesis, else nil.
func (s *syntax) called() *dottedName {
	if s.nameEnded && s.tok.is('(') {
		return &s.name
	}
	return nil
}

func (s *syntax) placeInName(t *token) {
	n := &s.name
	afterKeyword := s.afterReserved && s.prev != kwInto // after INTO, a placeholder may be the new table's whole name
	afterWord := (n.parts > 0 || afterKeyword) && !n.dot
	switch {
	case t.is('.'):
		s.link = linkDot
		if s.nextPosition != elsewhere && n.position == elsewhere { // a table's name may begin with a dot, as in INSERT ..t
			n.parts, n.position = 0, s.nextPosition
		}
	case n.dot && t.isName() && !startsWrite(t.kw):
		s.link = linkPart
	case s.hasPlaceholders && afterWord && t.isJoinedPlaceholder():
		s.link = linkSuffix
	default:
		s.nameEnded = n.parts > 0
	}
}

// extendName adds the current token to the name, or begins the next one.
func (s *syntax) extendName() {
	t, n, link := &s.tok, &s.name, s.link
	s.afterReserved = s.reserved
	s.link, s.nameEnded, s.reserved = outsideName, false, false
	switch link {
	case linkDot:
		if n.dot && n.parts > 0 { // an omitted part; like parseName, drop leading ones
			n.add(nil)
		}
		n.dot, n.qualified = true, true
		return
	case linkSuffix:
		if n.isTemporary() { // whatever the rest of the name is
			return
		}
		n.parts = max(n.parts-1, 0) // the placeholder replaces the whole part
	case outsideName:
		n.parts, n.position = 0, elsewhere
		n.dot, n.qualified = false, false
		if s.afterReserved || !t.isName() {
			return
		}
		n.position = s.position
	}
	n.dot, n.bare = false, t.kind == tokWord
	n.add(t.unescaped())
}
