// Package adminclient finds a node and its credentials, and calls its HTTP interface.
package adminclient

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"sluice.internal/sluice.git/configs"
)

const (
	// DefaultAddress is the address to use if the node's configuration is unknown.
	DefaultAddress = "127.0.0.1:8080"
	// TokenVariable names the environment variable whose token is sent to any node that is called.
	TokenVariable = "SLUICE_ADMIN_TOKEN"
)

// Options are the user's settings for finding a node and authenticating to it.
type Options struct {
	Sources configs.Sources
	// Chosen means that the user specified Sources explicitly, so there is no fallback to DefaultAddress.
	Chosen bool

	Address, HealthAddress string
	TokenFile              string
	User                   string
	Password               configs.Secret
}

// ConfigFilesIn returns the configuration files of a directory, or nil if it has no buckets.yaml. It
// includes files that cannot be read, so that the error names them.
func ConfigFilesIn(dir string) []string {
	var files []string
	for _, name := range []string{"proxy.yaml", "buckets.yaml"} {
		file := filepath.Join(dir, name)
		if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
			files = append(files, file)
		} else if name == "buckets.yaml" {
			return nil
		}
	}
	return files
}

// EnvFile returns the path of the service's environment file for these configuration files.
func EnvFile(files []string) string {
	if len(files) == 0 {
		return ""
	}
	return filepath.Join(filepath.Dir(files[0]), "sluice.env")
}

// New returns a client for the node that o specifies. It uses the first of these credentials that is
// set: o.User, o.TokenFile, TokenVariable, and the configuration's admin.token. The configuration's
// token is sent only to the address in that configuration.
func New(o Options) (*Client, error) {
	access, unread := configs.LoadAccess(o.Sources)
	if unread != nil && o.Chosen && o.Address == "" {
		return nil, fmt.Errorf("%w\nto reach the node without its configuration, use --address and --token-file", unread)
	}
	c := &Client{user: o.User, password: o.Password, addressHint: "start the node, or set --address or --dir"}
	var err error
	if c.debug, err = chooseAddress(o.Address, access.DebugAddr); err != nil {
		return nil, err
	}
	isConfigured := unread == nil && c.debug == url.URL{Scheme: "http", Host: dialable(access.DebugAddr)}
	if c.health, err = chooseAddress(cmp.Or(o.HealthAddress, o.Address), access.HealthAddr); err != nil {
		return nil, err
	}
	if o.Address == "" && unread != nil {
		c.addressHint = fmt.Sprintf("this is the default address, because the configuration cannot be read: %v", unread)
	} else if o.Address == "" && len(o.Sources.Files) > 0 {
		c.addressHint = "the address is from the configuration in " + filepath.Dir(o.Sources.Files[0]) + "; " + c.addressHint
	}
	asAdministrator, reloadWithoutToken := "run the command as root or in the service's group", "run systemctl reload sluice or send SIGHUP"
	if runtime.GOOS == "windows" {
		asAdministrator, reloadWithoutToken = `open the prompt with "Run as administrator"`, "run sc.exe control Sluice paramchange, or restart the node"
	}
	c.trustsHealth = c.health.Scheme == c.debug.Scheme && c.health.Hostname() == c.debug.Hostname()
	const remedy = "set " + TokenVariable + " to the node's admin.token, or use --token-file or --user"
	switch given := os.Getenv(TokenVariable); {
	case o.User != "":
		c.deniedHint = "check the password and the roles of user " + o.User
	case o.TokenFile != "":
		c.deniedHint = "the token is from " + o.TokenFile
		c.token, err = ReadSecret(o.TokenFile)
	case given != "":
		c.token, c.deniedHint = configs.Secret(given), "the token is from "+TokenVariable
	case unread != nil || access.TokenErr != nil:
		c.deniedHint = fmt.Sprintf("no token was sent: %v; ", cmp.Or(unread, access.TokenErr))
		if errors.Is(cmp.Or(unread, access.TokenErr), fs.ErrPermission) {
			c.deniedHint += asAdministrator + ", or "
		}
		c.deniedHint += remedy
	case access.Token == "":
		c.deniedHint = "no token was found: name the configuration with --dir, " + remedy
	case !isConfigured:
		c.deniedHint = fmt.Sprintf("the token in %s is sent only to %s; %s", access.TokenFrom, dialable(access.DebugAddr), remedy)
	default:
		c.token = access.Token
		c.trustsHealth = c.health == c.debug
		c.deniedHint = "the token is from " + access.TokenFrom + "; if it has changed since the last reload, " + reloadWithoutToken
	}
	return c, err
}

// chooseAddress returns the address that the user gave, or else the one that the node listens on.
func chooseAddress(given, listening string) (url.URL, error) {
	if given == "" {
		return url.URL{Scheme: "http", Host: dialable(cmp.Or(listening, DefaultAddress))}, nil
	}
	if !strings.Contains(given, "://") {
		return url.URL{Scheme: "http", Host: given}, checkHost(given)
	}
	u, err := url.Parse(given)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return url.URL{}, errAddress // the error omits the address, which may contain a password
	}
	return url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

var errAddress = errors.New("the address must be host:port, or an http or https URL without credentials")

func checkHost(host string) error {
	u := url.URL{Scheme: "http", Host: host}
	if _, err := url.Parse(u.String()); err != nil || strings.ContainsAny(host, "@/,") {
		return errAddress
	}
	return nil
}

// dialable replaces "all interfaces" in a listen address by loopback.
func dialable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}
