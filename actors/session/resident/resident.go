// Package resident describes the clients that an upgrade leaves in a node's previous process, so that
// the new process can apply its configuration to them. The JSON forms pass between different releases.
package resident

import (
	"crypto/tls"
	"time"
)

// Login has the properties of a client that routes and TLS settings are checked against. It contains no
// credential.
type Login struct {
	Names
	Bucket   string   `json:"bucket"` // the bucket that serves the client now
	Security Security `json:"security"`
}

// Names are the fields of a login that routes are matched with.
type Names struct {
	User      string `json:"user"`
	UserAlias string `json:"user_alias,omitempty"`
	Database  string `json:"database"`
	App       string `json:"app,omitempty"`
	Server    string `json:"server,omitempty"`
	ReadOnly  bool   `json:"read_only,omitempty"`
}

// Client is a connected client.
type Client struct {
	ID      uint64
	Login   Login
	Entered []string // the other databases that it has used
	Console bool

	Leased time.Time // when it asked for the server connection that it holds; zero if it holds none
	Pooled bool      // it uses transaction pooling

	OnFormerServer bool // its connection leads to a server that its bucket no longer has
}

// Logins returns the client's login, and a copy for each database that it has entered. A console session
// has none.
func (c Client) Logins() []Login {
	if c.Console {
		return nil
	}
	all := []Login{c.Login}
	for _, database := range c.Entered {
		l := c.Login
		l.Database = database
		all = append(all, l)
	}
	return all
}

// Verdict is the result of applying a configuration to a Login.
type Verdict struct {
	Server  string `json:"server"`            // the address of the server to which the login is routed; "" if there is none
	Refusal string `json:"refusal,omitempty"` // why a new login like this one would be refused
}

// Security describes how a client has connected. It takes only one byte, because it is stored for every client.
type Security uint8

const (
	// Encrypted means that TLS covers the requests, and not only the login.
	Encrypted Security = 0x10
	// Certified means that the client has presented a certificate.
	Certified Security = 0x20
	// Identified means that the node has verified a Windows or Entra ID account, instead of a SQL login.
	Identified Security = 0x40

	tlsMinorVersionMask Security = 0x0f // the low byte of the TLS version
)

// SecurityOf returns the Security of a completed handshake, without Encrypted.
func SecurityOf(c *tls.ConnectionState) Security {
	s := Security(c.Version & uint16(tlsMinorVersionMask))
	if len(c.PeerCertificates) > 0 {
		s |= Certified
	}
	return s
}

// UsesTLS reports whether TLS covers at least the login.
func (s Security) UsesTLS() bool { return s&tlsMinorVersionMask != 0 }

// Policy is what a node demands of its clients' TLS.
type Policy struct {
	Required    bool // every client must use TLS
	Full        bool // a client that uses TLS must encrypt its requests too
	Certificate bool
	MinVersion  uint16
}

// Refusal returns why p does not allow s, or "".
func (p Policy) Refusal(s Security) string {
	switch {
	case !s.UsesTLS() && !p.Required:
		return ""
	case s&Encrypted == 0 && (p.Required || p.Full):
		return "tls.mode requires encryption"
	case uint16(s&tlsMinorVersionMask) < p.MinVersion&uint16(tlsMinorVersionMask):
		return "the TLS version is below tls.min_version"
	case s&Certified == 0 && p.Certificate:
		return "tls.client_ca_file requires a certificate"
	}
	return ""
}
