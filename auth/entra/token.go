package entra

import (
	"context"
	"crypto/cipher"
	"slices"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// token is the credential.Credential of an access token. It is also the credential.Exchange, which
// has no state.
type token struct {
	aead    cipher.AEAD
	sealed  []byte
	expires time.Time
}

func (*token) String() string       { return "access token" }
func (t *token) Expires() time.Time { return t.expires }
func (*token) Federated() bool      { return true }

func (t *token) Begin(_ context.Context, to credential.Server, l *tds.Login7) (credential.Exchange, error) {
	raw, err := t.aead.Open(nil, nil, t.sealed, nil)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	return t, setFedAuth(l, to, librarySecurityToken, appendLengthPrefixed(nil, raw))
}

var errNotFederated error = &credential.Error{Kind: credential.Rejected, Text: "the server does not use Entra ID authentication"}

func (*token) Challenge(tds.Token, []byte) ([]byte, error) { return nil, errNotFederated }

// Accepted requires the server to acknowledge the FEDAUTH feature. A server ignores features that
// it does not know, and would then not have verified the token.
func (*token) Accepted(features []tds.Feature) error {
	if !slices.ContainsFunc(features, isFedAuth) {
		return errNotFederated
	}
	return nil
}
