package kerberos

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// maxSkew is the usual limit on the difference between two clocks in a realm.
const maxSkew = 5 * time.Minute

// Client is a user whose ticket an Acceptor has verified. It is immutable, and has no session key.
type Client struct {
	Name    string   // user@REALM
	Alias   string   // DOMAIN\user, from the PAC; empty without one
	SID     string   // the user's SID; empty if the ticket has no groups
	Groups  []string // sorted SIDs
	Key     string   // identity key; equal for tickets of the same user with the same groups
	Expires time.Time

	principal   principal
	forwardable bool
	userTicket  messages.Ticket // the user's encrypted ticket, presented to the KDC for delegation
}

// delegable returns an error if no KDC would delegate the client's ticket.
func (c *Client) delegable() error {
	if c.forwardable {
		return nil
	}
	return newError(Sensitive, "the ticket of %s cannot be delegated: the account is sensitive or in Protected Users, or the client did not request a forwardable ticket (kinit -f); "+
		"otherwise put the server's own SPN in the connection string, or use auth.mode mapped", c.Name)
}

// Channel is the connection on which a token arrived.
type Channel struct {
	TLS            *tls.ConnectionState // nil unless the whole connection is encrypted
	RequireBinding bool
}

// Acceptor verifies clients' tokens. It is safe for concurrent use. A process needs only one,
// which must outlive reloads because it remembers the tokens that it has accepted.
type Acceptor struct{ replays *replayCache }

// NewAcceptor returns an Acceptor that has seen no token.
func NewAcceptor() *Acceptor { return &Acceptor{newReplayCache(replayCapacity)} }

// Accept verifies a client's raw or SPNEGO token. reply is the token for the client, or nil if the
// client did not ask for mutual authentication.
//
// The causes NotKerberos and ForeignTicket mean that the token may be valid for another service.
func (a *Acceptor) Accept(k *Keytab, token []byte, ch Channel, now time.Time) (c *Client, reply []byte, err error) {
	req, mechanism, err := parseRequest(token)
	if err != nil {
		return nil, nil, err
	}
	c, sessionKey, err := openTicket(k, req.Ticket, now)
	if err != nil {
		return nil, nil, err
	}
	var auth types.Authenticator
	if decrypt(req.EncryptedAuthenticator, sessionKey, keyusage.AP_REQ_AUTHENTICATOR, auth.Unmarshal) != nil ||
		!c.principal.is(principal{auth.CName, auth.CRealm}) || auth.Cusec < 0 || auth.Cusec > 999999 {
		return nil, nil, newError(InvalidToken, "the Kerberos authenticator does not match the ticket")
	}
	sent, gssFlags, ok := parseGSSChecksum(auth.Cksum)
	if !ok {
		return nil, nil, newError(InvalidToken, "the Kerberos authenticator has no GSS-API checksum")
	}
	stamp := auth.CTime.Add(time.Duration(auth.Cusec) * time.Microsecond)
	if skew := stamp.Sub(now).Abs(); skew > maxSkew {
		return nil, nil, skewError("the client", skew)
	}
	if !a.replays.admit(c.Name, req.EncryptedAuthenticator.Cipher, stamp, now) {
		return nil, nil, newError(Replay, "the Kerberos token of %s was already used; open a new connection", c.Name)
	}
	if err := ch.check(sent); err != nil {
		return nil, nil, err
	}
	if gssFlags&gssMutual == 0 && !hasFlag(req.APOptions, flags.APOptionMutualRequired) {
		return c, nil, nil
	}
	apRep, err := newAPRep(sessionKey, auth)
	if err != nil {
		return nil, nil, newError(InvalidToken, "cannot answer the Kerberos token: %v", err)
	}
	return c, replyToken(apRep, mechanism), nil
}

func parseRequest(token []byte) (req messages.APReq, mechanism []byte, err error) {
	raw, mechanism, ok := parseInitial(token)
	if !ok {
		return req, nil, newError(NotKerberos, "the client did not send a Kerberos ticket, and probably uses NTLM")
	}
	if decode(req.Unmarshal, raw) != nil {
		return req, nil, newError(InvalidToken, "the Kerberos token is malformed")
	}
	return req, mechanism, nil
}

// openTicket decrypts and checks a ticket. The ticket's service name is not protected, so
// it is not used to select a key.
func openTicket(k *Keytab, t messages.Ticket, now time.Time) (c *Client, sessionKey types.EncryptionKey, err error) {
	var part messages.EncTicketPart
	serviceKey, err := k.decrypt(t.EncPart, keyusage.KDC_REP_TICKET, part.Unmarshal)
	who := principal{part.CName, part.CRealm}
	switch {
	case errors.Is(err, errWrongKey):
		return nil, sessionKey, foreignTicket(k, t)
	case err != nil, len(part.CName.NameString) == 0, hasFlag(part.Flags, flags.Invalid):
		return nil, sessionKey, newError(InvalidToken, "the Kerberos ticket is invalid")
	case part.CName.NameString[0] == "WELLKNOWN":
		return nil, sessionKey, newError(InvalidToken, "anonymous Kerberos tickets are not accepted")
	case !isAES(part.Key.KeyType):
		return nil, sessionKey, newError(WeakEncryption, "the session key of %s is not an AES key; enable AES on the client and for the account %s", who, k)
	case !now.Before(part.EndTime):
		return nil, sessionKey, expiredError(who, part.EndTime)
	case part.StartTime.Sub(now) > maxSkew:
		return nil, sessionKey, skewError("the KDC", part.StartTime.Sub(now))
	}
	c = &Client{
		Name: who.String(), Expires: part.EndTime, principal: who, forwardable: hasFlag(part.Flags, flags.Forwardable),
		userTicket: encryptedOnly(t),
	}
	var logon logonName
	if logon, c.SID, c.Groups, err = parseMembership(part.AuthorizationData, serviceKey); err != nil {
		return nil, sessionKey, newError(InvalidToken, "the PAC in the ticket of %s is invalid: %v", who, err)
	}
	if logon.account != "" { // the ticket's own name may be an alias that the client chose, such as a UPN
		c.Name = principal{types.PrincipalName{NameString: []string{logon.account}}, part.CRealm}.String()
		if logon.domain != "" {
			c.Alias = logon.domain + `\` + logon.account
		}
	}
	name := c.Name
	if c.SID != "" { // Active Directory spells a name as the user typed it
		name = strings.ToLower(name)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", name, c.SID, c.Groups))
	c.Key = hex.EncodeToString(sum[:])
	return c, part.Key, nil
}

func foreignTicket(k *Keytab, t messages.Ticket) error {
	spn := t.SName.PrincipalNameString()
	if !isAES(t.EncPart.EType) {
		return newError(ForeignTicket, "the ticket for %.200q is not encrypted with AES; if that SPN belongs to %s, enable AES for the account", spn, k)
	}
	e := newError(ForeignTicket, "the ticket for %.200q (key version %d) does not match the keytab of %s (key version %d); register the SPN on that account, or replace the keytab if it is outdated",
		spn, t.EncPart.KVNO, k, k.Version())
	e.ticket = &t
	return e
}

// encryptedOnly returns t without its decrypted part. gokrb5 treats that field as part of the wire
// format: it accepts it from a peer, and would send it in the clear.
func encryptedOnly(t messages.Ticket) messages.Ticket {
	t.DecryptedEncPart = messages.EncTicketPart{}
	t.EncPart.Cipher = bytes.Clone(t.EncPart.Cipher) // the copy lets the rest of the token be freed
	return t
}

func (ch Channel) check(sent binding) error {
	switch {
	case ch.TLS == nil:
		return newError(Unencrypted, "a Kerberos login needs an encrypted connection; set Encrypt=True in the client, or tls.mode to on")
	case sent != binding{} && sent != clientBinding(ch.TLS):
		return newError(WrongBinding, "the Kerberos token is bound to another TLS connection; nothing between the client and Sluice may terminate TLS")
	case sent == binding{} && ch.RequireBinding:
		return newError(WrongBinding, "the Kerberos token has no channel binding, which kerberos.require_channel_binding requires; use a driver that supports Extended Protection")
	}
	return nil
}

// newAPRep echoes the authenticator's time (RFC 4120 3.2.4). The library's constructor uses the current time.
func newAPRep(sessionKey types.EncryptionKey, auth types.Authenticator) ([]byte, error) {
	rep, err := messages.NewAPRep(sessionKey, messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec, SequenceNumber: int64(nonce())})
	if err != nil {
		return nil, err
	}
	return rep.Marshal()
}

func skewError(peer string, skew time.Duration) *Error {
	return newError(ClockSkew, "the clocks of Sluice and %s differ by %v, which is more than Kerberos allows; synchronize them", peer, skew.Round(time.Second))
}

func expiredError(who principal, at time.Time) *Error {
	return newError(Expired, "the Kerberos ticket of %s expired at %s; obtain a new ticket and reconnect", who, at.UTC().Format(time.RFC3339))
}
