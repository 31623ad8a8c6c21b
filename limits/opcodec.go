package limits

import (
	"encoding/json"
	"errors"
	"fmt"
)

// errOp means that bytes from another node are not a call to the ledger.
var errOp = errors.New("limits: invalid ledger call")

// OpName returns an op's name in scripts, in metrics and on the wire.
func OpName(op Op) string { return op.name() }

var opKinds = map[string]func([]byte) (Op, error){
	"hello": opAs[Hello], "join": opAs[Join], "sync": opAs[Sync], "reassert": opAs[Reassert], "recover": opAs[Recover],
	"close": opAs[Close], "reap": opAs[Reap], "leave": opAs[Leave], "declare": opAs[Declare], "list": opAs[List],
}

func opAs[O Op](b []byte) (Op, error) {
	var o O
	err := json.Unmarshal(b, &o)
	return o, err
}

// EncodeOp serializes op for a relayed call.
func EncodeOp(op Op) ([]byte, error) { return encode(OpName(op), op) }

// DecodeOp parses the output of EncodeOp. The error wraps [errOp].
func DecodeOp(b []byte) (Op, error) { return decode(b, opKinds, errOp) }

// envelope is the wire format of a Msg or an Op.
type envelope struct {
	Kind string          `json:"k"`
	Body json.RawMessage `json:"m"`
}

func encode(kind string, value any) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", kind, err)
	}
	return json.Marshal(envelope{kind, body})
}

// decode parses an envelope with the decoder for its kind. Its error wraps invalid.
func decode[T any](b []byte, kinds map[string]func([]byte) (T, error), invalid error) (none T, err error) {
	var e envelope
	if err := json.Unmarshal(b, &e); err != nil {
		return none, fmt.Errorf("%w: %w", invalid, err)
	}
	decodeBody := kinds[e.Kind]
	if decodeBody == nil {
		return none, fmt.Errorf("%w: unknown kind %q", invalid, e.Kind)
	}
	value, err := decodeBody(e.Body)
	if err != nil {
		return none, fmt.Errorf("%w: %s: %w", invalid, e.Kind, err)
	}
	return value, nil
}
