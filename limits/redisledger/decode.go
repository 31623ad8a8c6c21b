package redisledger

import (
	"encoding/json"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/limits"
)

// errData means that the hash in Redis contains data that no version of the ledger
// writes.
var errData = errors.New("the ledger data in Redis is corrupt")

// formatError means that the hash was written by another version, in a format
// that this one does not read.
type formatError struct{ Found, Known string }

func (e *formatError) Error() string {
	return fmt.Sprintf("the ledger in Redis has format %s, but this version supports format %s", e.Found, e.Known)
}

// scriptResult is a script's result: a reply or a fault.
type scriptResult struct {
	limits.Reply
	Fault  string `json:"fault"`
	Detail string `json:"detail"`
	Found  string `json:"found"`
	Known  string `json:"known"`
}

func decode(text []byte) (limits.Reply, error) {
	var a scriptResult
	if err := json.Unmarshal(text, &a); err != nil {
		return limits.Reply{}, fmt.Errorf("%w: reply: %w", errData, err)
	}
	switch a.Fault {
	case "":
		return a.Reply, nil
	case "format":
		return limits.Reply{}, &formatError{Found: a.Found, Known: a.Known}
	case "data":
		return limits.Reply{}, fmt.Errorf("%w: %s", errData, a.Detail)
	}
	return limits.Reply{}, fmt.Errorf("script: %s", a.Detail)
}
