package command

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
)

const (
	presetDesktop    = "desktop"
	passwordVariable = "SQLCMDPASSWORD"
	maxLoginLength   = 128 // of the type sysname
	serverCAFile     = rds.BundleFile
)

// preset is the recommended setup for desktop programs. Its settings go to buckets.yaml, because a package has
// already installed proxy.yaml.
type preset struct {
	name  string // empty without --preset
	login string // of every bucket
	fleet fleetPreset
}

func (s *preset) register(flags *pflag.FlagSet) {
	flags.StringVar(&s.name, "preset", "", "write the recommended settings for this `kind` of program, in observe mode: "+presetDesktop+"; it needs --bucket-login, and --max-connections with one for each observed program")
	flags.StringVar(&s.login, "bucket-login", "", "with --preset, the SQL `login` for Sluice's own queries, which no application may use; its password is in "+passwordVariable)
	s.fleet.register(flags)
	inSection(flags, "Recommended settings", "preset", "bucket-login", "fleet", "nodes", "redis", "redis-server-name")
}

func (s preset) isSet() bool { return s.name != "" }

// validate checks the flags. limit is the value of --max-connections.
func (s preset) validate(limit int) error {
	switch {
	case !s.isSet() && (s.login != "" || s.fleet.isSet()):
		return errors.New("--bucket-login and the flags for a fleet need --preset " + presetDesktop)
	case !s.isSet():
		return nil
	case s.name != presetDesktop:
		return fmt.Errorf("--preset %q: must be %s", s.name, presetDesktop)
	case limit == 0:
		return errors.New("--preset needs --max-connections: it starts in observe mode, so allow one connection for each program that will use a server through Sluice, and a margin")
	case s.login == "" || strings.EqualFold(s.login, "sa"):
		return errors.New("--preset needs --bucket-login with a SQL login that only Sluice uses, such as sluice; init prints the statements that create it")
	case !isSQLLoginName(s.login):
		return fmt.Errorf("--bucket-login %q: must have at most %d characters, without a backslash, control characters or outer spaces", s.login, maxLoginLength)
	}
	return s.fleet.validate()
}

func isSQLLoginName(name string) bool {
	return utf8.ValidString(name) && utf8.RuneCountInString(name) <= maxLoginLength && name == strings.TrimSpace(name) &&
		!strings.Contains(name, `\`) && !strings.ContainsFunc(name, unicode.IsControl)
}

// assignLogin gives every bucket the preset's login. The logins of the input belong to applications, except in a list
// of servers and aliases, which can give each server's password for the bucket's login.
func (s preset) assignLogin(p *plan, defaultPassword string) error {
	for _, b := range p.buckets {
		b.user = s.login
		for _, c := range b.connections {
			switch {
			case configs.FoldName(c.User) != configs.FoldName(s.login):
			case p.directoryKey != configs.DirectoryByServerName:
				return fmt.Errorf("--bucket-login %q: a connection string for %s has this login, but no application may use it, because it can see the SQL of every session; "+
					"choose another, or remove it from the string if no application uses it", s.login, c.Server)
			case c.Password != "":
				b.password = c.Password
			}
		}
		if b.password != "" {
			continue
		}
		if defaultPassword == "" {
			return fmt.Errorf("--bucket-login %q: set the variable %s to its password on %s", s.login, passwordVariable, b.servers[0])
		}
		b.password = defaultPassword
		p.note(b.id, fmt.Sprintf("The password of the login %q was taken from %s.", s.login, passwordVariable))
	}
	return nil
}

// A setting is a key of the preset, with the comment that follows it in the file.
type setting struct {
	key     string // "name" or "section.name"
	value   any
	comment string
}

// needsAuthorities reports whether the operator must provide the servers' CAs.
func (s preset) needsAuthorities(p *plan) bool {
	return s.fleet.isSet() || slices.ContainsFunc(p.buckets, func(b *plannedBucket) bool { return rds.IsEndpoint(b.servers[0].Host) })
}

// validateAll removes the exceptions for TrustServerCertificate=True if the preset has the servers' CAs.
func (s preset) validateAll(p *plan) {
	if !s.isSet() || !s.needsAuthorities(p) {
		return
	}
	for _, b := range p.buckets {
		if b.tls == configs.BackendTLSRequired {
			b.tls = ""
		}
	}
}

// settings returns the preset's keys. It fails if a file that the operator must provide is missing from dir.
func (s preset) settings(p *plan, dir string) ([]setting, error) {
	all := []setting{
		{"proxy.pooling", string(configs.PoolingObserve), "add pooling: transaction to a bucket when sluice report recommends it"},
		{"proxy.queue_timeout", "3m", "longer than a Multi-AZ failover"},
		{"pool.inspect_transactions", false, "for autocommit off; set to true only after sluice verify has passed"},
		{"pool.dead_server_timeout", "40s", "open edits survive a brief network outage"},
		{"routes", []any{map[string]any{"ignores_errors": true}}, "only the first matching route applies, so repeat ignores_errors in any that you add"},
		{"confirm_redirects", true, "a reload asks before it sends programs to another bucket's server"},
		{"confirm_new_hosts", true, "a reload asks before it changes the host of a bucket that is in use"},
	}
	var missing []error
	if s.needsAuthorities(p) {
		authorities := filepath.Join(dir, serverCAFile)
		if _, err := configs.LoadCertPool(authorities); err != nil {
			missing = append(missing, fmt.Errorf("first save the servers' certificate authorities as %s; those of Amazon RDS are at %s (%w)", authorities, rds.BundleAddress, err))
		}
		all = append(all, setting{"backend_tls.mode", string(configs.BackendTLSVerifyFull), ""}, setting{"backend_tls.ca_file", authorities, ""})
	}
	if s.fleet.isSet() {
		missing = append(missing, checkRedisPassword(dir))
		all = append(all, s.fleet.settings(dir)...)
	}
	return all, errors.Join(missing...)
}

// text returns the preset's part of buckets.yaml and its keys, which are empty without --preset.
func (s preset) text(p *plan, dir, proxy string) (text string, keys []string, err error) {
	if !s.isSet() {
		return "", nil, nil
	}
	all, err := s.settings(p, dir)
	if err != nil {
		return "", nil, err
	}
	if keys := overriddenKeys(all, proxy); len(keys) > 0 {
		return "", nil, fmt.Errorf("the preset would override %s in %s, so nothing was written; remove each there, and set it in buckets.yaml afterwards", strings.Join(keys, ", "), proxy)
	}
	for _, one := range all {
		keys = append(keys, one.key)
	}
	text, err = settingsYAML(all)
	return "# Settings for desktop programs; see docs/pilot.md. Change them here, because this file\n# overrides proxy.yaml.\n" + text + "\n", keys, err
}

// overriddenKeys returns the keys for which the operator has chosen another value in an existing proxy.yaml.
func overriddenKeys(all []setting, proxy string) (keys []string) {
	text, _ := os.ReadFile(proxy) // an unreadable or invalid file is reported when the configuration is loaded
	existing, packaged := valuesByKey(text), valuesByKey(configs.ProxyExample)
	for _, s := range all {
		if v := existing[s.key]; v != nil && !reflect.DeepEqual(v, packaged[s.key]) && fmt.Sprint(v) != fmt.Sprint(s.value) {
			keys = append(keys, s.key)
		}
	}
	return keys
}

// valuesByKey returns the values of a YAML file by the keys of [setting], or nil if the file is invalid.
func valuesByKey(text []byte) map[string]any {
	var file map[string]any
	if yaml.Unmarshal(text, &file) != nil {
		return nil
	}
	values := maps.Clone(file)
	for section, value := range file {
		entries, _ := value.(map[string]any)
		for name, value := range entries {
			values[section+"."+name] = value
		}
	}
	return values
}

// settingsYAML groups the settings by section, in the order of their first appearance.
func settingsYAML(all []setting) (string, error) {
	file := &yaml.Node{Kind: yaml.MappingNode}
	sections := map[string]*yaml.Node{}
	for _, s := range all {
		parent, key := file, &yaml.Node{Kind: yaml.ScalarNode, Value: s.key, LineComment: s.comment}
		if section, name, nested := strings.Cut(s.key, "."); nested {
			if sections[section] == nil {
				sections[section] = &yaml.Node{Kind: yaml.MappingNode}
				file.Content = append(file.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: section}, sections[section])
			}
			parent = sections[section]
			key.Value = name
		}
		value := new(yaml.Node)
		if err := value.Encode(s.value); err != nil {
			return "", err
		}
		parent.Content = append(parent.Content, key, value)
	}
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(file), encoder.Close())
	return text.String(), err
}
