package txpool

import (
	"errors"
	"fmt"
	"hash/fnv"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// When a login is mapped to another bucket, a client without a backend moves there: the old
// bucket hands over the stored login, and the new bucket verifies it like any other. Settings
// and prepared statements are restored as on any backend.

// Router is a client.Gate that can move clients.
type Router interface {
	// Destination checks that a client may use a bucket, and puts that bucket's credentials into
	// the client's stored login. If the error is a refusal.Moved, its Detail gives the reason for
	// the refusal.
	Destination(c *client.Conn, bucket string, stored *tds.Login7) (Destination, *refusal.Error)
	// Moved is called when the client has changed buckets.
	Moved(c *client.Conn)
}

// Destination is the bucket that a client moves to.
type Destination struct {
	Bucket   *client.Bucket
	Settings *Settings
	Digest   bucket.Digest
	// Holder and Credential are nil for a SQL login.
	Holder     *credential.Holder
	Credential credential.Credential
	Recovery   recovery.Bound // nil: the client's recovery state cannot be sealed for this bucket
}

// loginChecksum returns a checksum of the login response fields that a client relies on.
func loginChecksum(a *backend.Answer) uint32 {
	h := fnv.New32a()
	_, _ = fmt.Fprintf(h, "%q %q %x %d %d %x", strings.ToLower(a.Database), a.Language, a.Collation, a.PacketSize, uint32(a.Ack.Version), a.Ack.ProgVersion[:2])
	for _, f := range a.Features {
		if f.ID != tds.FeatureSessionRecovery { // the client never sees the server's data for this feature
			_, _ = h.Write(append([]byte{byte(f.ID), byte(len(f.Data))}, f.Data...))
		}
	}
	for _, e := range a.Envs {
		_, _ = h.Write(e.Append(nil))
	}
	return h.Sum32()
}

// dropStoredLogin tells a bucket to drop the stored login. If its mailbox is full, the bucket keeps the
// login until newer ones take its place.
func (l *backendLogin) dropStoredLogin(b *client.Bucket) {
	if l.storedLoginID != 0 {
		_ = b.Governor.Tell(bucket.Left{Key: l.Key, Digest: l.digest, Kept: l.storedLoginID})
	}
}

// moveError is the reason why a client cannot move to another bucket.
type moveError string

func (o moveError) Error() string { return string(o) }

// followMapping moves the client to the bucket that the mapping names. After an error the client is
// still at its old bucket.
func (r checkout) followMapping(v *client.Verdict) error {
	c := r.client
	err := r.moveToBucket(v.To)
	if _, refused := errors.AsType[*backend.LoginError](err); refused { // logIn has recorded it as a failed setup
		return errRequeue
	}
	why, cannotMove := errors.AsType[moveError](err)
	if !cannotMove {
		return err
	}
	if e := c.conn.Pass.CannotFollow(v, string(why)); e != nil {
		return e
	}
	return nil
}

func (r checkout) moveToBucket(id string) error {
	c := r.client
	router, ok := c.conn.Host().Gate.(Router)
	switch {
	case !ok || id == "":
		return moveError("the client's login does not name that database")
	case c.conn.Pass.Database() != "":
		return moveError("the client has changed to another database")
	}
	stored, err := c.login.fetchStored(c.conn.Owner().ID(), false)
	if err != nil && c.conn.Unreachable(err).Cause != refusal.BucketRemoved {
		return c.conn.Unreachable(err)
	}
	if stored == nil {
		return moveError("the old bucket no longer has the client's login")
	}
	to, refused := router.Destination(c.conn, id, stored)
	if refused != nil && refused.Cause == refusal.Moved {
		return moveError(refused.Detail)
	} else if refused != nil {
		return refused
	}
	from := c.conn.Bucket()
	c.conn.Route(to.Bucket)
	login, server, err := r.logIn(&to, stored)
	r.plan.End()
	if err == nil && !c.handles.MoveTo(to.Settings.Statements, &r.rpc) {
		login.dropStoredLogin(to.Bucket)
		err = moveError("the new bucket has reached its limit of prepared statements")
	}
	if err != nil {
		c.conn.Route(from)
		return err
	}
	c.login.dropStoredLogin(from)
	c.login = login
	c.settings = to.Settings
	c.moveAlias(to.Settings.Aliases)
	c.handles.Server = server
	login.Policy, c.resetHistory = to.Settings.policyFor(c.conn), nil
	c.state.Moved(&login.Login)
	c.setRaised(to.Settings.Raised)
	c.recovery.Rekey(to.Recovery)
	r.analyze()
	router.Moved(c.conn)
	return nil
}

// logIn asks the new bucket to verify the login. It also returns the server's name.
func (r checkout) logIn(to *Destination, stored *tds.Login7) (*backendLogin, string, error) {
	c := r.client
	login, hello := *c.login, *stored
	login.governor, login.Key.Holder = to.Bucket.Governor, to.Holder
	login.Key.User = stored.UserName
	login.digest = to.Digest
	hello.Password = ""
	c.conn.Usage.BeginWait(nil)
	g := c.askBucket(r.request, &bucket.Request{Session: c.conn.Owner().ID(), Key: login.Key, Digest: login.digest, Login: stored, Credential: to.Credential, AnswerOnly: true, From: c.conn.IP()})
	c.conn.Usage.EndWait(g, c.conn.Now())
	switch refused, isRefusal := errors.AsType[*backend.LoginError](g.Err); {
	case isRefusal && refused.IsFinal():
		return nil, "", moveError("the new server rejected the login: " + strings.TrimSuffix(refused.Errors[0].Text, "."))
	case isRefusal:
		r.attempt.queryFailure = roundtrip.Failure{Purpose: roundtrip.Setup, Database: login.Key.Database, User: login.Key.User, Err: refused}
		to.Bucket.Metrics.Failures.Report(r.attempt.queryFailure)
		r.recordFailedSetup(refused)
		return nil, "", g.Err
	case errors.Is(g.Err, backend.ErrEnclaves):
		return nil, "", moveError("the new server uses secure enclaves")
	case g.Err != nil:
		return nil, "", g.Err
	}
	answer, server := g.Answer, ""
	if g.Lease != nil {
		answer = g.Lease.Conn.Answer
		c.giveBack(g.Lease, bucket.Unused)
	}
	login.storedLoginID = g.Kept
	login.recordResponse(answer, &hello, c.conn.Version())
	if login.answer.Value().checksum != c.login.answer.Value().checksum {
		login.dropStoredLogin(to.Bucket)
		return nil, "", moveError("the new server differs in collation, default database, language, version or features")
	}
	if len(answer.Infos) > 0 {
		server = answer.Infos[0].Server
	}
	return &login, server, nil
}
