package configs

import (
	"cmp"
	"errors"
	"os"
)

var errNoDirectory = errors.New("it is a file")

// StateDir returns the directory for the state that outlasts a restart, or "" if the node has none.
func (c *Config) StateDir() string { return cmp.Or(c.Limits.StateDir, c.DefaultStateDir) }

// checkFiles reads the files that the configuration names, so that a wrong path
// is found now and not at the first login.
func (c *Config) checkFiles(ps *problems) {
	report := func(key, path, want string, err error) {
		p := c.origins.problem(key, want+": "+err.Error())
		p.Value = path
		p.Err = err
		ps.add(p)
	}
	// The password equals mask if its file was unreadable, which has already been
	// reported.
	if c.TLS.CertFile != "" && c.TLS.CertPassword != mask {
		if _, p := c.TLS.loadCertificate(); p != nil {
			from, _ := c.origins.find(p.Key)
			p.Source, p.Line = from.source, from.line
			ps.add(*p)
		}
	}
	c.caFiles = map[string]caFile{}
	checkCA := func(key, path string) {
		if _, read := c.caFiles[path]; read || path == "" {
			return
		}
		authorities, err := LoadCertificates(path)
		if err != nil {
			report(key, path, "must be a file of certificates", err)
			return
		}
		c.caFiles[path] = caFile{certificates: authorities, pool: poolOf(authorities), digest: digestOf(authorities)}
	}
	checkCA("tls.client_ca_file", c.TLS.ClientCAFile)
	if c.TLS.ClientCRLFile != "" {
		if _, err := LoadRevocations(c.TLS.ClientCRLFile, c.TLS.ClientCAFile); err != nil {
			report("tls.client_crl_file", c.TLS.ClientCRLFile, "must be a file of revocation lists", err)
		}
	}
	checkCA("backend_tls.ca_file", c.BackendTLS.CAFile)
	checkCA("redis.tls_ca_file", c.Redis.TLSCAFile)
	if dir := c.Limits.StateDir; dir != "" {
		if info, err := os.Stat(dir); err != nil {
			report("limits.state_dir", dir, "must be a directory", err)
		} else if !info.IsDir() {
			report("limits.state_dir", dir, "must be a directory", errNoDirectory)
		}
	}
	for i, b := range c.Buckets {
		if b.BackendTLS != nil {
			checkCA(bucketKey(i, "backend_tls.ca_file"), b.BackendTLS.CAFile)
		}
	}
}
