package pause

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
)

// Moves are encoded as JSON, compressed with gzip. The comment in the gzip header is their digest, so
// that a reader that already has them need not decode them. Older data has none.

const (
	movesFormat = 1
	// maxMovesSize bounds the encoded moves after decompression, in bytes.
	maxMovesSize = 1 << 30
)

func (s moves) encode() []byte {
	if s.encoded == nil {
		return nil
	}
	return s.encoded()
}

func (s moves) comment() string { return strconv.FormatUint(s.digest, 16) }

func (s moves) compress() []byte {
	var b bytes.Buffer
	// None of these calls can fail: the compression level is valid, and the output goes to memory.
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	w.Comment = s.comment()
	_, _ = fmt.Fprintf(w, `{"format":%d,"moves":[`, movesFormat)
	encoder := json.NewEncoder(w)
	for i, it := range s.sorted() {
		if i > 0 {
			_, _ = w.Write([]byte{','})
		}
		_ = encoder.Encode(&it.move)
	}
	_, _ = io.WriteString(w, "]}")
	_ = w.Close()
	return b.Bytes()
}

// decodeMoves decodes moves. The result shares memory with the known moves that it contains.
func decodeMoves(b []byte, known ...moves) (moves, error) {
	if len(b) == 0 {
		return moves{}, nil
	}
	var text []byte
	var stored struct {
		Format int    `json:"format"`
		Moves  []move `json:"moves"`
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		for _, s := range known {
			if s.comment() == r.Comment {
				return s, nil
			}
		}
		text, err = io.ReadAll(io.LimitReader(r, maxMovesSize)) // read to the end, so that the checksum is verified
	}
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil {
		return moves{}, fmt.Errorf("the stored moves are damaged: %w", err)
	}
	if stored.Format != movesFormat {
		return moves{}, fmt.Errorf("the stored moves have format %d, but this version reads only format %d", stored.Format, movesFormat)
	}
	items := make([]*item, len(stored.Moves))
	for i, m := range stored.Moves {
		for _, s := range known {
			if it := s.root.find(m.Key()); it != nil && compareMoves(it.move, m) == 0 {
				items[i] = it
				break
			}
		}
		if items[i] == nil {
			items[i] = newItem(m)
		}
	}
	s := movesOf(newTree(items))
	s.encoded = func() []byte { return b }
	return s, nil
}
