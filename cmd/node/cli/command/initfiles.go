package command

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/plural"
)

// maxListedBuckets is how many buckets init and check list one by one.
const maxListedBuckets = 10

// writeConfiguration writes buckets.yaml, the files that it refers to, and proxy.yaml if there is none. It
// never changes an existing file.
func writeConfiguration(dir string, p *plan, o initOptions, out io.Writer) error {
	proxy, buckets := filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")
	text, err := bucketsFile(dir, p.buckets)
	if err != nil {
		return err
	}
	if p.directoryKey != configs.DirectoryByServerName {
		text = combineRoutesSetting + text
	}
	tenants := filepath.Join(dir, directoryFile)
	token := filepath.Join(dir, adminTokenFile)
	needsToken := o.adminToken && !setsAdminToken(proxy)
	if o.adminToken && !needsToken {
		p.note("", "admin.token is already set, so the status page and admin commands keep that token.")
	}
	recoveryKey := filepath.Join(dir, recoveryKeyFile)
	needsRecoveryKey := !o.preset.fleet.isSet() && !setsRecoveryKey(proxy) // a fleet's preset includes the key
	for _, file := range []struct {
		isNeeded      bool
		setting, path string
	}{
		{p.directoryKey != "", directorySetting(p.directoryKey), tenants},
		{needsToken, adminTokenSetting, token},
		{needsRecoveryKey, recoveryKeySetting, recoveryKey},
	} {
		if !file.isNeeded {
			continue
		}
		value, err := yamlValue(file.path)
		if err != nil {
			return err
		}
		text = file.setting + value + "\n\n" + text
	}
	presetText, presetKeys, err := o.preset.text(p, dir, proxy)
	if err != nil {
		return err
	}
	text = presetText + text
	var paths, passwords []string
	for _, b := range p.buckets {
		if b.user != "" {
			paths, passwords = append(paths, passwordFile(dir, b)), append(passwords, b.password)
		}
	}
	for _, path := range append([]string{buckets}, paths...) {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s already exists, so nothing was written; buckets.yaml would have contained:\n\n%s", path, text)
		}
	}
	settings, secrets, err := fileaccess.MakeDir(dir)
	if err != nil {
		return err
	}
	for i, path := range paths {
		if err := writeNew(path, passwords[i]+"\n", secrets); err != nil {
			return err
		}
	}
	if len(paths) > 0 {
		fmt.Fprintf(out, "Created %s in %s\n", plural.Count(len(paths), "password file"), dir)
	}
	if needsToken {
		if err := createOrKeep(token, rand.Text()+"\n", "; enter its content as the password of the status page", secrets, out); err != nil {
			return err
		}
	}
	if needsRecoveryKey {
		if err := createOrKeep(recoveryKey, newKey(), "", secrets, out); err != nil {
			return err
		}
		p.note("", recoveryKeyFile+" lets drivers recover idle connections. If you run several nodes, give them all the same file.")
	}
	if o.preset.fleet.isSet() {
		if err := writeFleetFiles(dir, settings, secrets, out); err != nil {
			return err
		}
	}
	if p.directoryKey != "" {
		if err := writeNew(tenants, p.directoryCSV(), settings); err != nil {
			return err
		}
		fmt.Fprintf(out, "Created %s, which routes %s\n", tenants, plural.Count(len(p.entries), directoryWording[p.directoryKey].entry))
		p.note("", directoryWording[p.directoryKey].note)
	}
	if err := writeNew(buckets, text, settings); err != nil {
		return err
	}
	fmt.Fprintf(out, "Created %s with %s:\n", buckets, plural.Count(len(p.buckets), "bucket"))
	p.printBuckets(out)
	if err := createOrKeep(proxy, proxyFile(presetKeys), "", settings, out); err != nil {
		return err
	}
	if keys := keysIn(proxy, presetKeys); len(keys) > 0 {
		p.note("", fmt.Sprintf("These keys have no effect in %s, so change them in buckets.yaml: %s.", proxy, strings.Join(keys, ", ")))
	}
	cfg, err := configs.Load(configs.Sources{Files: []string{proxy, buckets}})
	if err == nil && p.directoryKey != "" {
		err = p.checkDirectory(cfg)
	}
	if err != nil {
		return fmt.Errorf("the files were created, but must be corrected: %w", err)
	}
	if cfg.TLS.Mode == configs.TLSOptional {
		p.note("", "tls.mode is optional: each client chooses whether to encrypt. To encrypt all clients, set it to required in proxy.yaml.")
	}
	fmt.Fprintln(out)
	for _, n := range p.notes {
		fmt.Fprintln(out, "note:", n)
	}
	if o.preset.isSet() {
		return printPresetSteps(out, o, p, dir)
	}
	return printNextSteps(out, dir, checkStep)
}

func passwordFile(dir string, b *plannedBucket) string { return filepath.Join(dir, b.id+".password") }

func (p *plan) printBuckets(out io.Writer) {
	for _, b := range p.buckets[:min(len(p.buckets), maxListedBuckets)] {
		names := plural.Count(len(b.databases), "database")
		if len(b.aliases) > 0 {
			names = "known as " + strings.Join(b.aliases, " and ")
		}
		line := fmt.Sprintf("  %s: %s, %s", b.id, b.servers[0], names)
		if len(b.servers) > 1 {
			line += ", " + plural.Count(len(b.servers)-1, "failover host")
		}
		if b.user != "" {
			line += ", login " + b.user
		}
		fmt.Fprintln(out, status.Printable(line))
	}
	if more := len(p.buckets) - maxListedBuckets; more > 0 {
		fmt.Fprintf(out, "  and %d more\n", more)
	}
}

// writeNew writes a file that must not exist yet.
func writeNew(path, text string, readers fileaccess.Readers) error {
	f, err := fileaccess.Create(path, readers)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// createOrKeep writes a file unless it exists, and reports which it did. hint follows the path of a new file.
func createOrKeep(path, text, hint string, readers fileaccess.Readers, out io.Writer) error {
	switch err := writeNew(path, text, readers); {
	case errors.Is(err, fs.ErrExist):
		fmt.Fprintln(out, "Kept the existing", path)
	case err != nil:
		return err
	default:
		fmt.Fprintln(out, "Created", path+hint)
	}
	return nil
}

const combineRoutesSetting = `# Route logins that match no route by the database lists below.
combine_routes: true

`

const bucketsHeader = `# One bucket per SQL Server instance. max_connections limits the connections of all
# nodes together. docs/reference/configuration.md describes every key.
buckets:
`

// bucketsFile returns the list of buckets in buckets.yaml.
func bucketsFile(dir string, buckets []*plannedBucket) (string, error) {
	var text strings.Builder
	text.WriteString(bucketsHeader)
	for _, b := range buckets {
		server, host, tls := b.servers[0], b.servers[0].BucketHost(), map[string]string{}
		var failoverHosts []string
		for _, s := range b.servers[1:] {
			failoverHosts = append(failoverHosts, s.String())
		}
		if b.tls != "" {
			tls["mode"] = string(b.tls)
		}
		if b.certificateName != "" {
			tls["server_name"] = b.certificateName
		}
		text.WriteString("  - id: " + b.id + "\n")
		for _, e := range []struct {
			key   string
			value any
			isSet bool
		}{
			{"host", host, true},
			{"port", server.Port, server.Port != 0},
			{"failover_hosts", failoverHosts, len(failoverHosts) > 0},
			{"databases", b.databases, len(b.databases) > 0},
			{"max_connections", b.limit, true},
			{"username", b.user, b.user != ""},
			{"password_file", passwordFile(dir, b), b.user != ""},
			{"backend_tls", tls, len(tls) > 0},
		} {
			if !e.isSet {
				continue
			}
			value, err := yamlValue(e.value)
			if err != nil {
				return "", err
			}
			text.WriteString("    " + e.key + ": " + value + "\n")
		}
	}
	return text.String(), nil
}

// yamlValue returns a value on one line, quoted if necessary.
func yamlValue(v any) (string, error) {
	var n yaml.Node
	if err := n.Encode(v); err != nil {
		return "", err
	}
	if n.Kind != yaml.ScalarNode {
		n.Style = yaml.FlowStyle
	} else if strings.ContainsAny(n.Value, "\r\n") {
		n.Style = yaml.DoubleQuotedStyle
	}
	text, err := yaml.Marshal(&n)
	return strings.TrimSpace(string(text)), err
}
