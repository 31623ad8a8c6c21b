package tsql

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
)

// keyStmt opens or closes symmetric keys. Any key name is accepted.
type keyStmt struct {
	stmtPos
	name string // "" for all
	open bool
}

// symmetricKey parses OPEN SYMMETRIC KEY k DECRYPTION BY ..., CLOSE SYMMETRIC KEY
// k and CLOSE ALL SYMMETRIC KEYS. Opening or closing the master key has no effect.
func (p *parser) symmetricKey() (stmt, bool) {
	s := &keyStmt{stmtPos: p.at(), open: p.is("OPEN")}
	from := p.i
	p.advance()
	if !s.open && p.acceptWords("ALL", "SYMMETRIC", "KEYS") {
		return s, true
	}
	if p.acceptWords("MASTER", "KEY") {
		if s.open && p.acceptWords("DECRYPTION", "BY", "PASSWORD") {
			p.acceptOp("=")
			p.advance()
		}
		return &nopStmt{s.stmtPos}, true
	}
	if !p.acceptWords("SYMMETRIC", "KEY") {
		p.i = from
		return nil, false
	}
	name, err := p.ident()
	if err != nil {
		p.i = from
		return nil, false
	}
	s.name = strings.ToLower(name)
	if s.open && p.acceptWords("DECRYPTION", "BY") { // CERTIFICATE c, PASSWORD = 'x', ...
		p.advance()
		p.acceptOp("=")
		p.advance()
	}
	return s, true
}

// useKey runs a keyStmt.
func (r *runner) useKey(x *keyStmt) error {
	s := r.s
	switch {
	case x.open && s.openKeys == nil:
		s.openKeys = map[string]bool{x.name: true}
	case x.open:
		s.openKeys[x.name] = true
	case x.name == "":
		s.openKeys = nil
	case !s.openKeys[x.name]:
		return errf(15315, "The key '%s' is not open. Please open the key before using it.", x.name)
	default:
		delete(s.openKeys, x.name)
	}
	r.doneWithoutCount(cmdNone)
	return nil
}

// keyFuncs adds the functions that need a symmetric key. A key's GUID is derived
// from its name, and the ciphertext is not secure.
func keyFuncs(m map[string]scalarFunc) {
	guid := func(name string) (g GUID) {
		sum := sha256.Sum256([]byte(strings.ToLower(name)))
		copy(g[:], sum[:])
		return g
	}
	m["KEY_GUID"] = scalarFunc{1, 1, "n", fixed(tGUID), false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		return guid(str(v[0])), nil
	}}
	m["ENCRYPTBYKEY"] = scalarFunc{2, 2, "an", fixed(varbinary(8000)), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		want, _ := v[0].(GUID)
		for name := range x.s.openKeys {
			if guid(name) == want {
				return append(want[:], str(v[1])...), nil
			}
		}
		return nil, nil
	}}
}

func openKeyRows(s *Session) (rows [][]Value) {
	for _, name := range slices.Sorted(maps.Keys(s.openKeys)) {
		rows = append(rows, []Value{int64(s.db.id), name})
	}
	return rows
}
