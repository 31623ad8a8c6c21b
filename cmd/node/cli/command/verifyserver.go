package command

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cmd/node/cli/connstring"
	"sluice.internal/sluice.git/cmd/node/cli/verify"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
)

// server returns the server that the command line names.
func (o *verifyOptions) server(c *cobra.Command, args []string) (verify.Server, error) {
	switch {
	case o.bucket != "":
		return o.bucketServer(c)
	case !isFileName(args[0]):
		return verify.ParseServer(args[0])
	}
	entries, err := readConnections(args[0])
	if err != nil {
		return verify.Server{}, err
	}
	var found []string
	for _, e := range entries[:min(len(entries), maxLines)] {
		found = append(found, fmt.Sprintf("\n  line %d: %s", e.Line, status.Printable(cmp.Or(e.Skipped, e.Server.String()))))
	}
	entries = slices.DeleteFunc(entries, func(e connstring.Entry) bool { return e.Skipped != "" || o.line != 0 && e.Line != o.line })
	switch len(entries) {
	case 0:
		return verify.Server{}, errors.New("no usable connection string was found" + strings.Join(found, ""))
	case 1:
		return verify.NewServer(entries[0].Connection)
	}
	return verify.Server{}, errors.New("the file has several connection strings; choose one with --line:" + strings.Join(found, ""))
}

// bucketServer returns a bucket's current server, with its login, first database and TLS settings.
func (o *verifyOptions) bucketServer(c *cobra.Command) (s verify.Server, err error) {
	if o.kerberos.KeytabFile != "" { // resolve the path first, because load can change the working directory
		if o.kerberos.KeytabFile, err = filepath.Abs(o.kerberos.KeytabFile); err != nil {
			return s, err
		}
	}
	cfg, _, err := load(c, strict)
	if err != nil {
		return s, err
	}
	b, ok := cfg.Bucket(o.bucket)
	if !ok {
		return s, fmt.Errorf("the configuration has no bucket %q; sluice check --verbose lists the buckets", o.bucket)
	}
	s = verify.Server{User: b.Username, Password: b.Password, TLS: b.BackendTLS}
	switch {
	case b.KeytabFile != "":
		s.User = ""
		if o.kerberos.KeytabFile == "" {
			o.kerberos = configs.Kerberos{KeytabFile: b.KeytabFile, Principal: b.Username, KDCs: append(o.kerberos.KDCs, cfg.Kerberos.KDCs...)}
		}
	case b.Username == "" && o.kerberos.KeytabFile == "":
		return s, fmt.Errorf("bucket %s has no username or keytab_file; add one, or give verify a connection string instead", b.ID)
	}
	if len(b.Databases) > 0 {
		s.Database = b.Databases[0]
	}
	if s.TLS.ServerName == b.Host {
		s.TLS.ServerName = "" // do not fix the TLS server name, because a failover host has a different one
	}
	current := node.Trial{Address: b.Addr()}
	if len(b.FailoverHosts) > 0 {
		accounts, err := keytabs.Load(cfg, nil)
		if err == nil {
			current, err = node.TryServer(c.Context(), cfg, b, accounts.Bucket(b))
		}
		if err != nil {
			return s, fmt.Errorf("bucket %s: %w", b.ID, err)
		}
	}
	address, err := connstring.Parse(current.Address)
	s.Host, s.Port = address.Server.BucketHost(), address.Server.Port
	return s, err
}
