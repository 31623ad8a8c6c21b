// Package kerberostest simulates a Kerberos realm in the test's process: a KDC with constrained
// delegation, its clients and its servers.
//
// It shares the library's message types with package kerberos, so it does not show that Sluice works
// with other implementations. The tests with Samba do that.
package kerberostest

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/asn1tools"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/asnAppTag"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Name is the name of every simulated realm.
const Name = "SLUICE.TEST"

// Account is a user or a service.
type Account struct {
	Name        string
	SPNs        []string
	DelegatesTo []string
	RID         uint32   // 0: its tickets have no PAC
	Groups      []uint32 // RIDs of the account's groups
	Disabled    bool
	Sensitive   bool

	key     types.EncryptionKey
	version int
}

// Realm is a directory and its KDC. It is safe for concurrent use.
type Realm struct {
	tb testing.TB

	mu       sync.Mutex
	accounts []*Account
	faults   Faults
	requests int
}

// New returns a realm with the given accounts.
func New(tb testing.TB, accounts ...Account) *Realm {
	r := &Realm{tb: tb}
	for _, a := range append(accounts, Account{Name: "krbtgt/" + Name}) {
		r.Add(a)
	}
	return r
}

// Add creates an account.
func (r *Realm) Add(a Account) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.ChangePassword()
	r.accounts = append(r.accounts, &a)
}

// ChangePassword gives the account a new key.
func (a *Account) ChangePassword() { a.key, a.version = newKey(), a.version+1 }

// Change modifies an account.
func (r *Realm) Change(name string, change func(*Account)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.find(name))
}

func (r *Realm) find(name string) *Account {
	for _, a := range r.accounts {
		if strings.EqualFold(a.Name, name) || slices.Contains(a.SPNs, name) {
			return a
		}
	}
	return nil
}

func (r *Realm) account(name string) Account {
	r.mu.Lock()
	defer r.mu.Unlock()
	return *r.find(name)
}

// Keytab returns the contents of a keytab with the current keys of some accounts or SPNs.
func (r *Realm) Keytab(names ...string) []byte {
	k := keytab.New()
	for _, name := range names {
		a, parts := r.account(name), strings.Split(name, "/")
		k.Entries = append(k.Entries, keytab.Entry{
			Principal: keytab.Principal{NumComponents: int16(len(parts)), Realm: Name, Components: parts, NameType: nametype.KRB_NT_PRINCIPAL},
			KVNO8:     uint8(a.version), KVNO: uint32(a.version), Key: a.key,
		})
	}
	return must(k.Marshal())
}

// KeytabFile writes an account's keytab to a temporary file, and returns its path.
func (r *Realm) KeytabFile(name string) string {
	path := filepath.Join(r.tb.TempDir(), "test.keytab")
	if err := os.WriteFile(path, r.Keytab(name), 0o600); err != nil {
		r.tb.Fatal(err)
	}
	return path
}

// newTicket returns the contents of a new ticket for user at service.
func newTicket(user, service *Account, now time.Time) messages.EncTicketPart {
	now = now.UTC().Truncate(time.Second)
	part := messages.EncTicketPart{
		Flags: types.NewKrbFlags(), Key: newKey(), CRealm: Name, CName: principal(user.Name),
		AuthTime: now, StartTime: now, EndTime: now.Add(10 * time.Hour),
	}
	if !user.Sensitive {
		types.SetFlag(&part.Flags, flags.Forwardable)
	}
	if user.RID != 0 {
		part.AuthorizationData = PAC(user.Name, user.RID, user.Groups, service.key)
	}
	return part
}

func seal(part messages.EncTicketPart, spn string, service *Account) messages.Ticket {
	plain := asn1tools.AddASNAppTag(must(asn1.Marshal(part)), asnAppTag.EncTicketPart)
	return messages.Ticket{
		TktVNO: 5, Realm: Name, SName: principal(spn),
		EncPart: must(crypto.GetEncryptedData(plain, service.key, keyusage.KDC_REP_TICKET, service.version)),
	}
}

func principal(name string) types.PrincipalName {
	return types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, name)
}

func newKey() types.EncryptionKey {
	k := types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96, KeyValue: make([]byte, 32)}
	_, _ = rand.Read(k.KeyValue) // never fails
	return k
}

// must panics on an error. It wraps encoders, which fail only if this package has a bug.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
