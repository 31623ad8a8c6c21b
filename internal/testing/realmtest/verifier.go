package realmtest

import (
	"crypto/tls"
	"errors"
	"strings"
)

// ErrNoBinding means that a token lacks the channel binding that the verifier requires.
var ErrNoBinding = errors.New("the token has no channel binding")

// Verifier checks clients' tokens for a server, with MIT's GSS-API. It refuses
// replays and wrong channel bindings.
type Verifier struct {
	Realm  *Realm
	Keytab string
	// RequireBinding is SQL Server's Extended Protection set to Required.
	RequireBinding bool
}

// Verify has the signature of sandbox.SSPI.Verify. It returns the login name as SQL
// Server shows it, such as SLUICE\alice, and the AP-REP if the client asked for one.
func (v Verifier) Verify(token []byte, state *tls.ConnectionState) (login string, reply []byte, err error) {
	response, err := v.Realm.gss.call(gssRequest{Keytab: v.Keytab, Token: token, Binding: Binding(state)})
	if err != nil {
		return "", nil, err
	}
	if v.RequireBinding && !response.Bound {
		return "", nil, ErrNoBinding
	}
	return LoginName(strings.TrimSuffix(response.Client, "@"+Name)), response.Token, nil
}

// LoginName returns the name of an account as SQL Server shows it.
func LoginName(account string) string { return Domain + `\` + account }

// Binding returns the application data of a connection's tls-unique channel binding
// (RFC 5929), or nil if it has none, as without TLS or with TLS 1.3.
func Binding(state *tls.ConnectionState) []byte {
	if state == nil || len(state.TLSUnique) == 0 {
		return nil
	}
	return append([]byte("tls-unique:"), state.TLSUnique...)
}
