package logins

import (
	"slices"
	"unicode"
	"unicode/utf8"
)

// nameFilter has the hashes of some names. It can only prove that a name is not among them.
type nameFilter []uint32

func (f nameFilter) with(name string) nameFilter { return append(f, foldedHash(name)) }

func (f nameFilter) mayContain(name string) bool { return slices.Contains(f, foldedHash(name)) }

// foldedHash is equal for names that strings.EqualFold finds equal.
func foldedHash(name string) (h uint32) {
	for _, r := range name {
		if r >= utf8.RuneSelf {
			for first, next := r, unicode.SimpleFold(r); next != first; next = unicode.SimpleFold(next) {
				r = min(r, next)
			}
		}
		const lowerCaseBit, prime = 0x20, 16777619
		h = (h ^ uint32(r|lowerCaseBit)) * prime
	}
	return h
}
