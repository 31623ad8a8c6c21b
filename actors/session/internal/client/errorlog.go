package client

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/startupkey"
	"sluice.internal/sluice.git/internal/stats/clienterrors"
	"sluice.internal/sluice.git/internal/stats/trace"
	"sluice.internal/sluice.git/tds"
)

// addError counts an error that the client got, or that could not be delivered to it.
func (a account) addError(cause string, number int32, message string) {
	m, who := a.p.host.Metrics, a.tenant()
	m.Errors.Add(a.p.Now(), clienterrors.Key{
		Source: clienterrors.Source{Cause: cause, Bucket: who.Bucket},
		Number: number, User: who.Login, Database: who.Database, App: who.App, Host: a.p.loadHandshake().host, Address: a.p.IP(),
	}, message)
	if a.p.Tracing() {
		a.p.Trace(trace.Line{Event: "error", Error: number, Reason: cause})
	}
	b := a.p.Bucket()
	if b == nil {
		m.Dropped(cause).Inc()
		return
	}
	b.Metrics.Errors(cause).Inc()
	if m.Tenants != nil {
		m.Tenants.Failed(who)
	}
}

func (a account) addRefusal(e *refusal.Error) {
	a.addError(e.Cause.String(), int32(e.Cause), e.Error())
}

// changePassword is the remedy for a password that SQL Server no longer accepts.
const changePassword = " Change it on the server with ALTER LOGIN, and then in the application, or in Sluice's configuration if that supplies it."

// loginAdvice explains SQL Server's login errors, by number.
var loginAdvice = map[int32]string{
	refusal.CannotOpenDatabase: " It cannot open the database. Check that the database is online and that the login has a user in it, and check the bucket with SHOW ROUTE.",
	refusal.LoginFailed:        " Check the credentials.",

	17892: " A logon trigger failed or rejected it; see the server's error log.",
	18470: " The login is disabled. Enable it with ALTER LOGIN.",
	18486: " The login is locked out. Correct the client that sends a wrong password, and unlock the login with ALTER LOGIN.",
	18487: " The password has expired." + changePassword,
	18488: " The password must be changed." + changePassword,
}

// CountRefusedLogin counts a login that the server has refused. It omits the server's text, which
// may quote data.
func (w *Wire) CountRefusedLogin(e *backend.LoginError) {
	number := e.Errors[0].Number
	account{w.profile}.addError("login_refused", number, explainRefusedLogin(number))
}

func explainRefusedLogin(number int32) string {
	return fmt.Sprintf("The server refused the login with error %d.%s", number, loginAdvice[number])
}

// CountFailedHandshake counts a connection that ended before its login could be routed.
func (w *Wire) CountFailedHandshake(reason string, err error) {
	switch reason {
	case "hung_up", "network": // a TCP health check also disconnects before a login
		w.profile.host.Metrics.Dropped(reason).Inc()
	case "protocol": // omit the text of err, which may quote the client's bytes
		account{w.profile}.addError(reason, 0, "The client sent an invalid TDS handshake.")
	default:
		account{w.profile}.addError(reason, 0, explainFailedHandshake(err))
	}
}

func explainFailedHandshake(err error) string {
	if errors.Is(err, tds.ErrNoAgreement) {
		return "The handshake failed: the client's encryption setting conflicts with tls.mode. Change the client's setting, or change tls.mode and " + startupkey.Action() + "."
	}
	return "The handshake failed: " + err.Error()
}
