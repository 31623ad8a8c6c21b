package kerberos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// initiator is the credential.Credential of an Account, or of a user for whom the Account acts.
type initiator struct {
	account *Account
	user    *Client // nil: the account itself
}

// Credential returns the credential that logs in as the account itself.
func (a *Account) Credential() credential.Credential { return initiator{account: a} }

func (i initiator) Expires() time.Time {
	if i.user == nil {
		return time.Time{}
	}
	return i.user.Expires
}

// LoginOnly implements credential.LoginOnly.
func (initiator) LoginOnly() {}

func (initiator) Federated() bool { return false }

func (i initiator) Format(f fmt.State, _ rune) {
	name := i.account.Keytab().Principal()
	if i.user != nil {
		name = i.user.Name
	}
	_, _ = fmt.Fprint(f, "Kerberos credential of ", name)
}

func (i initiator) Begin(ctx context.Context, to credential.Server, l *tds.Login7) (credential.Exchange, error) {
	// Login-only TLS protects one packet, which is smaller than many tickets.
	if !to.Encrypted {
		return nil, toCredentialError(newError(Unencrypted, "a Kerberos login needs an encrypted server connection; set backend_tls.mode to required or verify-full"))
	}
	ctx, cancel := withKDCTimeout(ctx)
	defer cancel()
	spn := SPN(strings.TrimSuffix(to.Host, "."), to.Port)
	p := i.account.currentPeriod(i.user)
	cached := i.account.ticketCacheEntry(spn, p)
	t, err := cached.get(ctx, i.user, math.MaxInt64, func(ctx context.Context) (*ticket, error) {
		t, err := i.account.request(ctx, spn, i.user)
		if err = i.account.explainDelegation(ctx, spn, i.user, err); !errors.Is(ctx.Err(), context.Canceled) {
			i.account.settings.Load().problem.record(spn, err)
		}
		return t, err
	})
	if err != nil {
		return nil, toCredentialError(err)
	}
	p.approved.Store(true)
	stamp := i.account.nextTimestamp()
	sum := gssChecksum(uniqueBinding(to.TLS), gssMutual|gssReplay|gssSequence)
	req, err := t.apReq(sum, stamp, keyusage.AP_REQ_AUTHENTICATOR, bits(flags.APOptionMutualRequired))
	if err != nil {
		return nil, toCredentialError(newError(KDCFailure, "the ticket for %s is unusable: %v", spn, err))
	}
	l.OptionFlags2 |= tds.LoginIntegratedSecurity
	l.UserName = ""
	l.Password = ""
	l.SSPI = initialToken(req)
	cached.unconfirmedSince.CompareAndSwap(nil, &stamp)
	return &serverProof{spn: spn, sessionKey: t.sessionKey, stamp: stamp, cached: cached}, nil
}

// serverProof is the credential.Exchange that requires the server's AP-REP.
type serverProof struct {
	spn        string
	sessionKey types.EncryptionKey
	stamp      time.Time
	cached     *cachedTicket
	proven     bool
}

func (p *serverProof) Challenge(_ tds.Token, body []byte) ([]byte, error) {
	if err := p.verify(body); err != nil {
		return nil, toCredentialError(err)
	}
	p.proven = true
	p.cached.unconfirmedSince.Store(nil)
	return nil, nil
}

func (p *serverProof) verify(token []byte) error {
	id, message, ok := parseReply(token)
	if ok && id == idKRBError {
		err := parseRefusal(message)
		if r, ok := errors.AsType[*refusal](err); ok && r.code == errorcode.KRB_AP_ERR_SKEW {
			return skewError("the server", r.skew)
		}
		return newError(WrongSPN, "the server rejected the ticket (%v); check that %s is registered on SQL Server's service account", err, p.spn)
	}
	var rep messages.APRep
	var part messages.EncAPRepPart
	isReply := ok && id == idAPRep && decode(rep.Unmarshal, message) == nil
	decrypted := isReply && decrypt(rep.EncPart, p.sessionKey, keyusage.AP_REP_ENCPART, part.Unmarshal) == nil
	echoesStamp := part.CTime.Unix() == p.stamp.Unix() && part.Cusec == p.stamp.Nanosecond()/1000
	if !decrypted || !echoesStamp {
		return p.unprovenError()
	}
	return nil
}

func (p *serverProof) Accepted([]tds.Feature) error {
	if !p.proven {
		return toCredentialError(p.unprovenError())
	}
	return nil
}

func (p *serverProof) unprovenError() error {
	return newError(ServerUnproven, "the server did not prove that it is %s; check the host, and that the SPN is registered on SQL Server's service account", p.spn)
}

// toCredentialError classifies an Error for the pooling code. Only faults of the user's own account or token
// count as failed logins.
func toCredentialError(err error) error {
	kind := credential.Unavailable
	switch CauseOf(err) {
	case Disabled, Sensitive, InvalidToken, Replay, WrongBinding:
		kind = credential.Rejected
	case Expired:
		kind = credential.Outdated
	case Unencrypted:
		kind = credential.Unencrypted
	}
	return &credential.Error{Kind: kind, Text: err.Error(), Err: CauseOf(err)}
}
