package credential

import "errors"

// Kind is the class of an Error.
type Kind uint8

const (
	// Rejected means that the credential or its account is not acceptable. From a Credential, it has
	// the effects of a server's error 18456: the login is no longer cached, and repeats are throttled.
	Rejected Kind = iota
	// Unavailable means that the credential cannot be used now, for a reason such as an unreachable
	// KDC. It implies nothing about the account or the server.
	Unavailable
	// Outdated means that the credential has expired, and the client must log in again.
	Outdated
	// Unencrypted means that the connection is not secure enough for the credential.
	Unencrypted
)

// Error is a failure of an Authenticator, a Credential or an Exchange. Clients see Text, which names
// the cause and the remedy. Err is only logged. Neither may contain a secret.
type Error struct {
	Kind Kind
	Text string
	Err  error
}

func (e *Error) Error() string {
	if e.Err == nil {
		return e.Text
	}
	return e.Text + ": " + e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// ErrExpired is the error of a login for which no valid credential remains.
var ErrExpired error = &Error{Kind: Outdated, Text: "no valid credential remains"}

// ErrProbed ends the login of a Credential that only fetches the server's challenge.
var ErrProbed = errors.New("credential: the login was only a probe")
