package configs

import (
	"cmp"
	"crypto/tls"
)

// TLSMode is the encryption policy for clients.
type TLSMode string

// The client-side TLS modes. MS-TDS 2.2.6.5 names the PRELOGIN responses.
const (
	TLSOff      TLSMode = "off"      // the PRELOGIN response is NOT_SUP; TDS 8.0 is refused too
	TLSOptional TLSMode = "optional" // encrypts the login, and the rest if the client requests it
	TLSOn       TLSMode = "on"       // encrypts if the client supports TLS; otherwise unencrypted
	TLSRequired TLSMode = "required" // a client without TLS is refused
)

// TLS is the encryption between clients and the node.
type TLS struct {
	Mode       TLSMode `mapstructure:"mode" usage:"encryption between clients and the node: off, optional, on or required"`
	CertFile   string  `mapstructure:"cert_file" live:"true" usage:".pfx (PKCS #12) file, or PEM file with the certificate chain (empty: a self-signed certificate is generated at startup)"`
	KeyFile    string  `mapstructure:"key_file" live:"true" usage:"PEM file with the private key of tls.cert_file (not used with a .pfx file)"`
	MinVersion string  `mapstructure:"min_version" live:"true" usage:"minimum TLS version: 1.0, 1.1, 1.2 or 1.3"`
	Strict     bool    `mapstructure:"strict" usage:"accept TDS 8.0 (Encrypt=Strict), where TLS comes first"`

	CertPassword     Secret `mapstructure:"cert_password" live:"true" usage:"password of the .pfx file in tls.cert_file (empty: the file has none)"`
	CertPasswordFile string `mapstructure:"cert_password_file" live:"true" usage:"file that contains tls.cert_password"`

	Ciphers       []string `mapstructure:"ciphers" live:"true" usage:"cipher suites for TLS up to 1.2, separated by commas (empty: Go's secure defaults)"`
	ClientCAFile  string   `mapstructure:"client_ca_file" live:"true" usage:"PEM, .cer or .p7b file with the CAs that must have issued each client's certificate (empty: client certificates are not required)"`
	ClientCRLFile string   `mapstructure:"client_crl_file" live:"true" usage:"file with the revocation lists (CRLs) of the CAs in tls.client_ca_file (empty: revocation is not checked)"`
}

// MinTLSVersion returns MinVersion as a crypto/tls constant, or TLS 1.2 if
// MinVersion is not a known version.
func (t TLS) MinTLSVersion() uint16 { return cmp.Or(tlsVersions[t.MinVersion], tls.VersionTLS12) }

// MinTLSVersion returns MinVersion as a crypto/tls constant, or TLS 1.2 if
// MinVersion is not a known version.
func (t BackendTLS) MinTLSVersion() uint16 { return TLS{MinVersion: t.MinVersion}.MinTLSVersion() }

// modeSupportsVersion reports whether the mode is compatible with the minimum version. TDS 7.4 and earlier do not
// support TLS 1.3.
func (t BackendTLS) modeSupportsVersion() bool {
	return t.Mode == BackendTLSStrict || t.Mode == BackendTLSOff || t.MinTLSVersion() < tls.VersionTLS13
}

var tlsVersions = map[string]uint16{"1.0": tls.VersionTLS10, "1.1": tls.VersionTLS11, "1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}

// BackendTLSMode is the encryption policy for connections to SQL Server.
type BackendTLSMode string

// The backend TLS modes.
const (
	BackendTLSOff        BackendTLSMode = "off"         // NOT_SUP: nothing is encrypted, not even the password
	BackendTLSLogin      BackendTLSMode = "login"       // encrypts only the login
	BackendTLSRequired   BackendTLSMode = "required"    // encrypts everything, without verifying the certificate
	BackendTLSVerifyFull BackendTLSMode = "verify-full" // encrypts everything, and verifies the certificate and name
	BackendTLSStrict     BackendTLSMode = "strict"      // TDS 8.0: TLS precedes PRELOGIN; verifies the certificate
)

// Verifies reports whether the mode checks the server's certificate.
func (m BackendTLSMode) Verifies() bool {
	return m == BackendTLSVerifyFull || m == BackendTLSStrict
}

// BackendTLS is the encryption between the node and SQL Server. In a bucket an
// empty field inherits from the top level. An empty Mode there depends on the bucket's servers.
type BackendTLS struct {
	Mode       BackendTLSMode `mapstructure:"mode" live:"true" default:"verify-full, or required on loopback" usage:"encryption between the node and SQL Server: off, login, required, verify-full or strict"`
	CAFile     string         `mapstructure:"ca_file" live:"true" usage:"PEM, .cer or .p7b file with the certificates to trust (empty: the system's trust store)"`
	ServerName string         `mapstructure:"server_name" live:"true" default:"the bucket's host" usage:"name expected in SQL Server's certificate"`
	MinVersion string         `mapstructure:"min_version" live:"true" usage:"minimum TLS version: 1.0, 1.1, 1.2 or 1.3"`

	AllowSHA1           bool `mapstructure:"allow_sha1" live:"true" usage:"accept servers that sign with SHA-1, as SQL Server up to 2016 does with its self-signed certificate"`
	AllowRSAKeyExchange bool `mapstructure:"allow_rsa_key_exchange" live:"true" usage:"accept servers that support only RSA key exchange"`
}
