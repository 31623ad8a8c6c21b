package kerberos

import (
	"errors"
	"fmt"

	"github.com/oiweiwei/gokrb5.fork/v9/messages"
)

// Cause classifies an Error. It is also the innermost error of its chain.
type Cause string

func (c Cause) Error() string { return string(c) }

// The causes of errors.
const (
	NotKerberos     Cause = "not_kerberos"   // NTLM or another mechanism
	ForeignTicket   Cause = "foreign_ticket" // no key of the keytab decrypts the ticket
	InvalidToken    Cause = "invalid_token"
	Replay          Cause = "replay"
	WrongBinding    Cause = "channel_binding"
	Unencrypted     Cause = "unencrypted"
	Expired         Cause = "ticket_expired"
	ClockSkew       Cause = "clock_skew"
	WeakEncryption  Cause = "weak_encryption"
	KDCUnreachable  Cause = "kdc_unreachable"
	KDCFailure      Cause = "kdc_failure" // any other error or invalid reply of the KDC
	OutdatedKeytab  Cause = "outdated_keytab"
	WrongSPN        Cause = "wrong_spn"
	NoDelegation    Cause = "no_delegation"
	Sensitive       Cause = "sensitive_account"
	Disabled        Cause = "account_disabled"
	ServiceDisabled Cause = "keytab_account_disabled"
	ServerUnproven  Cause = "server_not_authenticated"
)

// Error is a failed Kerberos operation. Its text has no secrets.
type Error struct {
	Cause Cause
	text  string
	// ticket is the undecrypted ticket of a ForeignTicket error.
	ticket *messages.Ticket
}

func (e *Error) Error() string { return e.text }
func (e *Error) Unwrap() error { return e.Cause }

func newError(c Cause, format string, args ...any) *Error {
	return &Error{Cause: c, text: fmt.Sprintf(format, args...)}
}

// CauseOf returns the Cause in err's chain, or "" if there is none.
func CauseOf(err error) Cause {
	c, _ := errors.AsType[Cause](err)
	return c
}

var errMalformed = errors.New("malformed data")

// decode calls one of the library's decoders. It replaces a panic by an error, and
// discards the decoder's own error, which can quote key material.
func decode(unmarshal func([]byte) error, b []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = errMalformed
		}
	}()
	if unmarshal(b) != nil {
		return errMalformed
	}
	return nil
}
