package kerberos

import (
	"errors"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
)

// refusal is a KRB-ERROR message. It is not authenticated, so it only selects the text of an error.
type refusal struct {
	code int32
	skew time.Duration
}

func (r *refusal) Error() string { return errorcode.Lookup(r.code) }

func parseRefusal(raw []byte) error {
	var e messages.KRBError
	if err := decode(e.Unmarshal, raw); err != nil {
		return err
	}
	return &refusal{e.ErrorCode, time.Since(e.STime).Abs()}
}

// refusalCode returns the code of a refusal, or 0 for any other error.
func refusalCode(err error) int32 {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.code
	}
	return 0
}

// isUnavailable recognizes the reply of a domain controller that is starting or shutting down.
func isUnavailable(reply []byte) bool {
	return refusalCode(parseRefusal(reply)) == errorcode.KDC_ERR_SVC_UNAVAILABLE
}

func outdatedKeytab(k *Keytab) *Error {
	return newError(OutdatedKeytab, "the KDC rejected the key of %s (key version %d): the keytab is outdated; create a new keytab and reload", k, k.Version())
}

// explainLogin turns a failure to obtain a ticket-granting ticket into an Error.
func explainLogin(err error, k *Keytab) error {
	switch refusalCode(err) {
	case errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN:
		return newError(ServiceDisabled, "the KDC does not know %s; check the keytab's principal", k)
	case errorcode.KDC_ERR_CLIENT_REVOKED, errorcode.KDC_ERR_NAME_EXP:
		return newError(ServiceDisabled, "the keytab's account %s is disabled, locked or expired; enable it", k)
	case errorcode.KDC_ERR_KEY_EXPIRED:
		return newError(OutdatedKeytab, "the password of %s has expired; change it, create a new keytab and reload", k)
	case errorcode.KDC_ERR_ETYPE_NOSUPP, errorcode.KDC_ERR_PREAUTH_REQUIRED:
		return newError(WeakEncryption, "the KDC accepts none of the AES keys of %s; enable AES for the account, reset its password and create a new keytab", k)
	}
	return explain(err, "the login of "+k.Principal())
}

// explainRequest turns a failure to obtain a ticket for spn into an Error. user is nil without delegation.
func explainRequest(err error, k *Keytab, spn string, user *Client) error {
	switch refusalCode(err) {
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN, errorcode.KDC_ERR_MUST_USE_USER2USER:
		return newError(WrongSPN, "the SPN %s is not registered; use the server's fully qualified name as the host, or run setspn -S %[1]s with SQL Server's service account", spn)
	case errorcode.KDC_ERR_PRINCIPAL_NOT_UNIQUE:
		return newError(WrongSPN, "the SPN %s is registered on several accounts; find them with setspn -X, and keep only SQL Server's service account", spn)
	case errorcode.KDC_ERR_ETYPE_NOSUPP:
		return newError(WeakEncryption, "the KDC cannot issue an AES session key for %s; enable AES for SQL Server's service account", spn)
	case errorcode.KDC_ERR_CLIENT_REVOKED, errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN, errorcode.KDC_ERR_NAME_EXP, errorcode.KDC_ERR_KEY_EXPIRED:
		if user == nil {
			return explainLogin(err, k)
		}
		return newError(Disabled, "the account %s is disabled, locked, expired or deleted; ask a domain administrator", user.Name)
	case errorcode.KDC_ERR_BADOPTION, errorcode.KDC_ERR_POLICY:
		if user != nil {
			return newError(NoDelegation, "the KDC refused to delegate %s to %s; add that SPN to the services to which %s may delegate (msDS-AllowedToDelegateTo)", user.Name, spn, k)
		}
	}
	return explain(err, "the request for a ticket to "+spn)
}

func explain(err error, request string) error {
	if err == nil || CauseOf(err) != "" {
		return err
	}
	if r, ok := errors.AsType[*refusal](err); ok && (r.code == errorcode.KRB_AP_ERR_SKEW || r.skew > maxSkew) {
		return skewError("the KDC", r.skew)
	}
	return newError(KDCFailure, "%s failed at the KDC: %v; see the domain controller's log", request, err)
}
