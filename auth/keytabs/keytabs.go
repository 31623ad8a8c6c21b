// Package keytabs loads the keytabs that a configuration names, and keeps their accounts across reloads.
package keytabs

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/kerberos"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

// Set holds the Kerberos accounts of one configuration, one per principal. If several keytabs are for
// the same principal, the account uses the keys of the first keytab.
type Set struct {
	settings configs.Kerberos
	mapped   bool
	acceptor *kerberos.Acceptor
	network  kerberos.Network
	bySource map[source]*account
	byName   map[string]*account // by principal in lower case
}

// source is a keytab as it is configured.
type source struct{ file, principal string }

type account struct {
	*kerberos.Account
	holder  *credential.Holder
	options kerberos.Options
}

// Empty returns a Set without accounts. The Sets that are loaded from it reach KDCs through the given
// network; nil means the system's.
func Empty(network kerberos.Network) *Set {
	return &Set{acceptor: kerberos.NewAcceptor(), network: network}
}

// Load reads every keytab that c names, without contacting a KDC. On a reload, previous is the Set in
// use; otherwise it is nil or Empty. Accounts that are in both sets are reused, so they keep their tickets and
// pooled connections. They switch to the newly read keys only at Commit.
func Load(c *configs.Config, previous *Set) (*Set, error) {
	if previous == nil {
		previous = Empty(nil)
	}
	s := &Set{
		settings: c.Kerberos, mapped: c.Auth.Mode == configs.AuthMapped, acceptor: previous.acceptor, network: previous.network,
		bySource: map[source]*account{}, byName: map[string]*account{},
	}
	options := kerberos.Options{KDCs: c.Kerberos.KDCs, ReverifyAfter: c.Auth.ReverifyAfter, Network: s.network}
	if err := s.load(source{c.Kerberos.KeytabFile, c.Kerberos.Principal}, options, previous); err != nil {
		return nil, fmt.Errorf("kerberos.keytab_file: %w", err)
	}
	for _, b := range c.Buckets {
		if err := s.load(source{b.KeytabFile, b.Username}, options, previous); err != nil {
			return nil, fmt.Errorf("bucket %s: keytab_file: %w", b.ID, err)
		}
	}
	for i, u := range c.Auth.Users {
		if err := s.load(source{u.BackendKeytabFile, u.BackendUser}, options, previous); err != nil {
			return nil, fmt.Errorf("auth.users[%d].backend_keytab_file: %w", i, err)
		}
	}
	return s, nil
}

func (s *Set) load(from source, o kerberos.Options, previous *Set) (err error) {
	if from.file == "" || s.bySource[from] != nil {
		return nil
	}
	if o.Keytab, err = kerberos.LoadKeytab(from.file, from.principal); err != nil {
		return err
	}
	name := strings.ToLower(o.Keytab.Principal())
	switch old := previous.byName[name]; {
	case s.byName[name] != nil:
	case old != nil:
		s.byName[name] = &account{old.Account, old.holder, o}
	default:
		a := kerberos.NewAccount(o)
		s.byName[name] = &account{a, credential.Fixed(credential.Identity{Name: o.Keytab.Principal(), Key: "keytab:" + name}, a.Credential()), o}
	}
	s.bySource[from] = s.byName[name]
	return nil
}

// Commit makes the accounts that were carried over use the keys and settings that Load has read.
// It returns the keytabs whose keys have changed.
func (s *Set) Commit() (replaced []*kerberos.Keytab) {
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		a := s.byName[name]
		if !reflect.DeepEqual(a.Keytab(), a.options.Keytab) {
			replaced = append(replaced, a.options.Keytab)
		}
		a.Update(a.options)
	}
	return replaced
}

// All returns all accounts, sorted by principal.
func (s *Set) All() (all []*kerberos.Account) {
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		all = append(all, s.byName[name].Account)
	}
	return all
}

// Problems describes the accounts' recent failures.
func (s *Set) Problems() (all []string) {
	for _, a := range s.All() {
		if p := a.Problem(); p != "" {
			all = append(all, p)
		}
	}
	return all
}

// Warnings names the keytab files that every local account can read.
func (s *Set) Warnings() (all []string) {
	for from := range s.bySource {
		if remedy := fileaccess.Exposed(from.file); remedy != "" {
			all = append(all, fmt.Sprintf("every local account can read the keytab %s; %s", from.file, remedy))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Node returns the account of kerberos.keytab_file, or nil if there is none.
func (s *Set) Node() *kerberos.Account {
	if a := s.bySource[source{s.settings.KeytabFile, s.settings.Principal}]; a != nil {
		return a.Account
	}
	return nil
}

// Authenticator returns the authenticator of Windows logins, or nil if they are relayed.
func (s *Set) Authenticator(log *slog.Logger) credential.Authenticator {
	if s.Node() == nil {
		return nil
	}
	return &kerberos.Authenticator{Acceptor: s.acceptor, Account: s.Node(), RequireBinding: s.settings.RequireChannelBinding, Mapped: s.mapped, Log: log}
}

// Bucket returns a bucket's own login, or nil if the bucket has no keytab.
func (s *Set) Bucket(b configs.EffectiveBucket) *credential.Holder {
	return s.holder(source{b.KeytabFile, b.Username})
}

// LoginName returns the name of a bucket's own login, which its keytab determines if it has one.
func (s *Set) LoginName(b configs.EffectiveBucket) string {
	if keytab := s.Bucket(b); keytab != nil {
		return keytab.String()
	}
	return b.Username
}

// Backend returns the server login of a mapped user, or nil if the user has no keytab.
func (s *Set) Backend(u configs.User) *credential.Holder {
	return s.holder(source{u.BackendKeytabFile, u.BackendUser})
}

func (s *Set) holder(from source) *credential.Holder {
	if a := s.bySource[from]; a != nil {
		return a.holder
	}
	return nil
}
