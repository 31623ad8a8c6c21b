package passed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

const (
	// Version is the version of the format.
	Version = 1
	// MaxBytes limits the encoded state of one client.
	MaxBytes = 16 << 20
)

// ErrNotUnderstood means that a state has a version, field or value that this release does not know.
var ErrNotUnderstood = errors.New("the client's state is not understood")

// NotUnderstood returns ErrNotUnderstood for a part of the state. Errors never quote the state,
// because it contains credentials.
func NotUnderstood(part string) error { return fmt.Errorf("%w: %s", ErrNotUnderstood, part) }

// Encode sets the version of c, and serializes it.
func (c *Client) Encode() ([]byte, error) {
	c.Version = Version
	b, err := json.Marshal(c)
	switch {
	case err != nil:
		return nil, err
	case len(b) > MaxBytes:
		return nil, fmt.Errorf("the client's state is larger than %d MiB", MaxBytes>>20)
	case bytes.Contains(b, []byte(`\ufffd`)): // json.Marshal has replaced an invalid byte
		return nil, errors.New("the client's state has a name that is not valid Unicode")
	}
	return b, nil
}

// Decode parses the result of Encode.
func Decode(b []byte) (*Client, error) {
	if len(b) > MaxBytes {
		return nil, NotUnderstood("size")
	}
	c := new(Client)
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	err := d.Decode(c)
	switch {
	case c.Version != Version:
		return nil, NotUnderstood(fmt.Sprintf("version %d", c.Version))
	case err != nil, d.InputOffset() != int64(len(b)):
		return nil, NotUnderstood("an unknown or malformed field")
	}
	return c, nil
}
