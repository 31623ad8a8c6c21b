package backend

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"sluice.internal/sluice.git/tds"
)

// With version 2 or later of column encryption, clients may use a secure
// enclave in the server, and every request has a field for it (MS-TDS 2.2.6.4,
// 2.2.6.7). Microsoft.Data.SqlClient offers its highest version in every
// login, whether or not the application encrypts columns. Pooled connections
// use version 1, which is all that a client can use if the server has no
// enclave. If it has one, such a client gets a dedicated connection.
const encryptionVersionWithoutEnclaves = 1

// MayUseEnclaves reports whether login l supports secure enclaves.
func MayUseEnclaves(l *tds.Login7) bool {
	d, _ := l.Feature(tds.FeatureColumnEncryption)
	return len(d) > 0 && d[0] > encryptionVersionWithoutEnclaves
}

// ErrEnclaves means that a login cannot be pooled, because the server has
// secure enclaves and the client may use them.
var ErrEnclaves = errors.New("backend: the server has secure enclaves")

// Enclaves caches whether a server has secure enclaves.
type Enclaves struct{ known atomic.Int32 }

const (
	enclavesNone int32 = iota + 1 // 0 means unknown
	enclavesPresent
)

// withoutEnclaves returns fs with version 1 of column encryption at most.
func withoutEnclaves(fs []tds.Feature) []tds.Feature {
	i := slices.IndexFunc(fs, func(f tds.Feature) bool { return f.ID == tds.FeatureColumnEncryption })
	if i < 0 || len(fs[i].Data) == 0 || fs[i].Data[0] <= encryptionVersionWithoutEnclaves {
		return fs
	}
	fs = slices.Clone(fs)
	fs[i].Data = []byte{encryptionVersionWithoutEnclaves}
	return fs
}

// dialWithoutEnclaves opens a connection without enclave support for a login that offers it. It
// returns ErrEnclaves if the server has secure enclaves. To find that out, the first such login is
// sent unchanged, and the result is cached in t.Enclaves.
func dialWithoutEnclaves(ctx context.Context, t *Target, l *tds.Login7, key Key) (*Conn, error) {
	plain := *l
	plain.Features = withoutEnclaves(l.Features)
	known := enclavesNone
	if t.Enclaves != nil {
		known = t.Enclaves.known.Load()
	}
	switch known {
	case enclavesNone:
		return dial(ctx, t, &plain, key)
	case enclavesPresent:
		return nil, ErrEnclaves
	}
	c, err := dial(ctx, t, l, key)
	if err != nil {
		return nil, err
	}
	if !c.needsEnclaveField() {
		t.Enclaves.known.Store(enclavesNone)
		return c, nil
	}
	closeErr := c.closeForRetry(ctx, t.Address)
	if _, there := c.Answer.columnEncryption(); there {
		t.Enclaves.known.Store(enclavesPresent)
		return nil, ErrEnclaves
	}
	t.Enclaves.known.Store(enclavesNone)
	if closeErr != nil {
		return nil, closeErr
	}
	return dial(ctx, t, &plain, key)
}

// needsEnclaveField reports whether the server agreed to column encryption version 2 or later,
// which adds an enclave field to every request. The node's own requests lack that field, so none
// may be sent on such a connection. dialWithoutEnclaves only reads the login response, and then
// closes the connection.
func (c *Conn) needsEnclaveField() bool {
	version, _ := c.Answer.columnEncryption()
	return version > encryptionVersionWithoutEnclaves
}

// columnEncryption returns the version of column encryption that the server has
// agreed to, and whether it has named a type of enclave.
func (a *Answer) columnEncryption() (version byte, enclave bool) {
	for _, f := range a.Features {
		if f.ID == tds.FeatureColumnEncryption && len(f.Data) > 0 {
			// The data is the version, then the enclave type as B_VARCHAR. The type is empty or absent
			// without an enclave.
			return f.Data[0], len(f.Data) > 1 && f.Data[1] > 0
		}
	}
	return 0, false
}
