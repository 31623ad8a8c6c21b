package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"
)

// Size limits. Even with the longest ID and cluster name, an entry of maxEntry bytes
// fits into one 1400-byte packet.
const (
	maxID      = 128  // bytes of Config.ID
	maxCluster = 64   // bytes of Config.Cluster
	maxEntry   = 1000 // bytes of a key and its value together
	maxKey     = 255  // bytes of a key
	maxKeys    = 4096 // keys per member
	maxMeta    = memberlist.MetaMaxSize
)

// Preset selects intervals and timeouts for a type of network.
type Preset string

const (
	// LAN detects a crash in 6 s (3 members) to 10 s (100 members).
	LAN Preset = "lan"
	// WAN tolerates round trips of several seconds, and detects a crash in about 40 s.
	WAN Preset = "wan"
	// Local is for a single machine, and detects a crash in about 5 s.
	Local Preset = "local"
)

// Info is the metadata that a member announces. Together with Config.Name and about 10
// bytes of framing, it must fit into maxMeta bytes.
type Info struct {
	// PeerAddr is the host:port of the member's Links. An empty host means the member's
	// gossip address.
	PeerAddr string
	// Version is the product version, for display.
	Version string
	// Witnesses and Config are opaque fingerprints of settings that must match on all
	// members. A mismatch is reported as a Problem.
	Witnesses string
	Config    string
	// Settings are further values that must match, as space-separated key=value pairs.
	// Versions may know different keys, so only keys that both members list are compared.
	Settings string
}

// Config holds the settings for Start.
type Config struct {
	// ID is unique to each start of a process, for example "node-1#9f3c51d0", so a
	// restarted process never conflicts with its predecessor. Name identifies the
	// instance across restarts.
	ID, Name string
	// Cluster is the cluster name. It separates clusters that share a network.
	Cluster string
	// Protocol is the version of values and messages. Members with another version are
	// reported and ignored.
	Protocol int
	// CheckVersion returns why another member's Info.Version is reported as a problem. It may be nil.
	CheckVersion func(version string) error
	Info         Info

	// BindAddr is an IP address; empty means all IPv4 addresses. BindPort 0 picks a free
	// port. AdvertiseAddr is the IP address announced to other members; empty means
	// BindAddr, or a private address of this host.
	BindAddr      string
	BindPort      int
	AdvertiseAddr string
	AdvertisePort int
	// Join lists the seed members as host or host:port. A name may resolve to several
	// addresses. The default port is BindPort, or 7946 if that is 0.
	Join []string

	Preset Preset
	// SecretKey has 16, 24 or 32 bytes. Without a key, anyone who can reach the port can
	// join.
	SecretKey []byte
	Log       *slog.Logger

	// OnChange is called on a background goroutine after members, values or problems have
	// changed. One call may cover many changes. It must not call Close or Leave.
	OnChange func()

	// Transport and Lookup replace the network and the resolver, in tests.
	Transport memberlist.NodeAwareTransport
	Lookup    func(ctx context.Context, host string) ([]netip.Addr, error)
}

func (c *Config) check() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%w: "+format, append([]any{errConfig}, args...)...))
	}
	if !printable(c.ID, maxID) {
		bad("ID %.40q must be printable and have 1 to %d bytes", c.ID, maxID)
	}
	if !printable(c.Name, maxID) {
		bad("name %.40q must be printable and have 1 to %d bytes", c.Name, maxID)
	}
	if !printable(c.Cluster, maxCluster) {
		bad("cluster %.40q must be printable and have 1 to %d bytes", c.Cluster, maxCluster)
	}
	if c.Protocol < 0 {
		bad("protocol %d is negative", c.Protocol)
	}
	for _, p := range []int{c.BindPort, c.AdvertisePort} {
		if p < 0 || p > 65535 {
			bad("port %d is out of range", p)
		}
	}
	// memberlist silently treats a host name as "all addresses".
	bind, err := netip.ParseAddr(c.BindAddr)
	if c.BindAddr != "" && err != nil {
		bad("bind address %q is not an IP address", c.BindAddr)
	}
	if _, err := netip.ParseAddr(c.AdvertiseAddr); c.AdvertiseAddr != "" && err != nil {
		bad("advertised address %q is not an IP address", c.AdvertiseAddr)
	}
	if bind.Is6() && bind.IsUnspecified() && c.AdvertiseAddr == "" {
		bad("bind address :: needs an advertised address")
	}
	if err := checkKey(c.SecretKey); err != nil {
		errs = append(errs, err)
	}
	if _, _, err := c.Preset.settings(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func checkKey(key []byte) error {
	switch len(key) {
	case 0, 16, 24, 32:
		return nil
	}
	return fmt.Errorf("%w: secret key has %d bytes, not 16, 24 or 32", errConfig, len(key))
}

// settings returns memberlist's configuration, and how long a restarted process and its predecessor may
// both be listed before the name is reported as taken.
func (p Preset) settings() (c *memberlist.Config, predecessorGrace time.Duration, err error) {
	switch p {
	case LAN, "":
		c = memberlist.DefaultLANConfig()
		// Halving memberlist's default interval doubles the bandwidth for values, to at
		// most 42 kB/s.
		c.GossipInterval = 100 * time.Millisecond
		return c, 30 * time.Second, nil
	case Local:
		return memberlist.DefaultLocalConfig(), 30 * time.Second, nil
	case WAN:
		return memberlist.DefaultWANConfig(), 3 * time.Minute, nil
	}
	return nil, 0, fmt.Errorf("%w: preset %.40q is not lan, wan or local", errConfig, string(p))
}

func printable(s string, most int) bool {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return s != "" && len(s) <= most && utf8.ValidString(s) && !strings.ContainsFunc(s, unprintable)
}
