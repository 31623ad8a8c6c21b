package configs

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// Kerberos is the node's own account in the domain, with which it pools Windows Authentication logins.
type Kerberos struct {
	KeytabFile            string   `mapstructure:"keytab_file" usage:"keytab of the account that owns the node's SPN (empty: Windows logins are relayed, not pooled)"`
	Principal             string   `mapstructure:"principal" default:"the keytab's only account" usage:"name of the account in kerberos.keytab_file"`
	KDCs                  []string `mapstructure:"kdcs" default:"the realm's SRV records in DNS" usage:"domain controllers, each as host or host:port"`
	RequireChannelBinding bool     `mapstructure:"require_channel_binding" usage:"reject Kerberos logins that are not bound to their TLS connection"`
}

// HasLogin reports whether the bucket has a login of its own.
func (b EffectiveBucket) HasLogin() bool { return b.Username != "" || b.KeytabFile != "" }

// encryptsAll reports whether the mode encrypts the whole connection. Kerberos needs that: a token
// can span several packets, and login-only TLS protects only the first.
func (m BackendTLSMode) encryptsAll() bool { return m != BackendTLSOff && m != BackendTLSLogin }

var sidPattern = regexp.MustCompile(`^S-1(-(0|[1-9]\d*)){2,}$`)

func (v *checker) kerberos() {
	k := v.c.Kerberos
	v.require(k.KeytabFile != "" || k.Principal == "" && !k.RequireChannelBinding, "kerberos.keytab_file", k.KeytabFile,
		"is required when kerberos.principal or kerberos.require_channel_binding is set")
	v.require(k.KeytabFile == "" || v.c.TLS.Mode != TLSOff, "tls.mode", v.c.TLS.Mode, "must not be off when kerberos.keytab_file is set")
	for i, address := range k.KDCs {
		v.require(isKDC(address), indexPath("kerberos.kdcs", i), address, "must be a host or host:port")
	}
	for i, b := range v.c.Buckets {
		if b.KeytabFile != "" {
			key := bucketKey(i, "keytab_file")
			v.require(b.Password == "", key, b.KeytabFile, "cannot be used together with password; remove one of them")
			v.require(v.c.backendTLS(b).Mode.encryptsAll(), key, b.KeytabFile, "needs backend_tls.mode required, verify-full or strict")
		}
	}
}

func isKDC(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return IsHost(address)
	}
	n, err := strconv.Atoi(port)
	return IsHost(host) && err == nil && n >= 1 && n <= maxPort
}

// windowsUser checks an entry of auth.users that has a principal or a group.
func (v *checker) windowsUser(i int, u User) {
	key, value := userKey(i, "principal"), u.Principal
	if u.Principal == "" {
		key, value = userKey(i, "group"), u.Group
	}
	v.require(u.User == "" && u.Password == "" && (u.Principal == "" || u.Group == ""), key, value, "is an alternative to user and password; give each entry one of user, principal and group")
	v.require(v.c.Kerberos.KeytabFile != "", key, value, "needs kerberos.keytab_file")
	name, realm, found := strings.Cut(u.Principal, "@")
	if !found {
		realm, name, _ = strings.Cut(u.Principal, `\`)
	}
	v.require(u.Principal == "" || name != "" && realm != "", key, value, `must be a name with its realm, such as alice@EXAMPLE.COM or EXAMPLE\alice`)
	v.require(u.Group == "" || sidPattern.MatchString(u.Group), userKey(i, "group"), u.Group, "must be the group's SID, such as S-1-5-21-1-2-3-1105")
}

func (c *Config) kerberosWarnings() []string {
	if c.Kerberos.KeytabFile == "" {
		return nil
	}
	var w []string
	if c.TLS.Mode == TLSOptional {
		w = append(w, "tls.mode is optional: Kerberos logins of clients with Encrypt=False are rejected; use on or required")
	}
	for _, b := range c.Buckets {
		if mode := c.backendTLS(b).Mode; c.Auth.Mode != AuthMapped && !mode.encryptsAll() {
			w = append(w, fmt.Sprintf("bucket %s: Kerberos logins fail with backend_tls.mode %s; use required or verify-full", b.ID, mode))
		}
	}
	return Abridge(w)
}
