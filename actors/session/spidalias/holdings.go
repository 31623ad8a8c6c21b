package spidalias

import (
	"encoding/base64"
	"errors"
	"slices"
)

// formatVersion is the version of Holdings. Version 1, of 0.20.0, has no version field and only the high band.
const formatVersion = 2

// Holdings are the blocks that other processes must not lease. A process holds a block if it hands out its numbers, or
// if a client still has one. It claims a block while it asks the others for it.
type Holdings struct {
	Version     int        `json:"version,omitzero"`
	Sequence    uint64     `json:"sequence"` // grows with every change
	HeldHigh    highBitmap `json:"held"`
	ClaimedHigh highBitmap `json:"claimed"`
	HeldLow     lowBitmap  `json:"held_low,omitzero"`
	ClaimedLow  lowBitmap  `json:"claimed_low,omitzero"`
	// Retired means that an upgrade has replaced the process. Its successors may then lease the blocks that it holds,
	// but must not hand out the numbers in Kept. No number is ever added to Kept.
	Retired bool    `json:"retired,omitzero"`
	Kept    Numbers `json:"kept,omitzero"`
	// Storers are the applications whose clients have stored an alias, as concatenated marks (storers.go).
	Storers string `json:"storing,omitempty"`
}

// Held returns the held blocks.
func (h *Holdings) Held() Blocks { return join(h.HeldLow, h.HeldHigh) }

// All returns the held and the claimed blocks.
func (h *Holdings) All() Blocks { return h.Held().Union(join(h.ClaimedLow, h.ClaimedHigh)) }

// Supersedes reports whether h is a later or more complete statement of the process than other.
func (h *Holdings) Supersedes(other *Holdings) bool {
	return h.Sequence > other.Sequence || h.Sequence == other.Sequence && h.Version > other.Version
}

// The parts of Blocks for each band. Their text form is Base64.
type (
	lowBitmap  [lowBlocks / 8]byte
	highBitmap [len(Blocks{}) - lowBlocks/8]byte
)

func join(l lowBitmap, h highBitmap) Blocks { return Blocks(slices.Concat(l[:], h[:])) }

func (b *Blocks) split() (lowBitmap, highBitmap) { return lowBitmap(b[:]), highBitmap(b[lowBlocks/8:]) }

func (b lowBitmap) MarshalText() ([]byte, error)      { return encodeBitmap(b[:]) }
func (b *lowBitmap) UnmarshalText(text []byte) error  { return decodeBitmap(b[:], text) }
func (b highBitmap) MarshalText() ([]byte, error)     { return encodeBitmap(b[:]) }
func (b *highBitmap) UnmarshalText(text []byte) error { return decodeBitmap(b[:], text) }

// MarshalText implements encoding.TextMarshaler.
func (n Numbers) MarshalText() ([]byte, error) { return encodeBitmap(n[:]) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Numbers) UnmarshalText(text []byte) error { return decodeBitmap(n[:], text) }

func encodeBitmap(b []byte) ([]byte, error) { return base64.StdEncoding.AppendEncode(nil, b), nil }

var errBitmap = errors.New("malformed bitmap of aliases")

func decodeBitmap(b, text []byte) error {
	bitmap, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(bitmap) != len(b) {
		return errBitmap
	}
	copy(b, bitmap)
	return nil
}
