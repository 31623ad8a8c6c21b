package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/cmd/node/cli/verify"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

func TestCheckTestsKerberos(t *testing.T) {
	t.Parallel()
	type account = kerberostest.Account
	for want, fault := range map[string]func(*nodetest.Domain){
		"":                         func(*nodetest.Domain) {},
		"is not a keytab":          func(d *nodetest.Domain) { d.Kerberos.KeytabFile = os.DevNull },
		"no KDC of":                func(d *nodetest.Domain) { d.SetFaults(kerberostest.Faults{Down: true}) },
		"the keytab is outdated":   func(d *nodetest.Domain) { d.Change("node", (*account).ChangePassword) },
		"MSSQLSvc/HOST:PORT":       func(d *nodetest.Domain) { d.Change("node", func(a *account) { a.SPNs = nil }) },
		"is not registered":        func(d *nodetest.Domain) { d.Change("sql", func(a *account) { a.SPNs = nil }) },
		"msDS-AllowedToDelegateTo": func(d *nodetest.Domain) { d.Change("node", func(a *account) { a.DelegatesTo = nil }) },
	} {
		d := nodetest.NewDomain(t)
		s := d.Server(t, sandbox.Options{})
		fault(d)
		file := filepath.Join(t.TempDir(), "sluice.yaml")
		text := fmt.Sprintf("kerberos: {keytab_file: %q, kdcs: [%q]}\nbuckets: [{id: b, host: 127.0.0.1, port: %d, max_connections: 5, connection_timeout: 5m, keytab_file: %q}]",
			d.Kerberos.KeytabFile, d.Kerberos.KDCs[0], s.Addr().(*net.TCPAddr).Port, d.KeytabFile("bob"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		err := run(t.Context(), []string{"check", "--connect", "--proxy.health_check_port=0", "--config", file}, &out, io.Discard)
		got := fmt.Sprintln(err, out.String())
		if (err == nil) != (want == "") || !strings.Contains(got, want) ||
			want == "" && (!strings.Contains(got, "may delegate to the servers of 1 bucket") || !strings.Contains(got, "logged in as bob@SLUICE.TEST")) {
			t.Errorf("want %q, got %s", want, got)
		}
	}
}

func TestCheckWarnsOfAReadableKeytab(t *testing.T) {
	t.Parallel()
	keytab := nodetest.NewDomain(t).Kerberos.KeytabFile
	o := operator{t, t.TempDir()}
	o.write("buckets.yaml", fmt.Sprintf("kerberos: {keytab_file: %q}\nbuckets: [{id: b, host: 127.0.0.1, max_connections: 5}]", keytab))
	for mode, want := range map[os.FileMode]bool{0o640: false, 0o644: true} {
		if err := os.Chmod(keytab, mode); err != nil {
			t.Fatal(err)
		}
		if out, exit := o.try("check"); exit != 0 || strings.Contains(out, "can read the keytab") != want {
			t.Errorf("mode %o: exit status %d\n%s", mode, exit, out)
		}
	}
}

func TestVerifyWithOnlyAKeytab(t *testing.T) {
	t.Parallel()
	d := nodetest.NewDomain(t)
	s := d.Server(t, sandbox.Options{})
	d.Change("node", func(a *kerberostest.Account) { a.DelegatesTo = nil })
	args := []string{"verify", fmt.Sprintf("Server=127.0.0.1,%d;Integrated Security=true", s.Addr().(*net.TCPAddr).Port), "--json", "--timeout", "2m"}
	if err := run(t.Context(), args, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "--keytab") {
		t.Errorf("without a keytab: %v", err)
	}
	var out bytes.Buffer
	err := run(t.Context(), append(args, "--keytab", d.Kerberos.KeytabFile, "--kdc", d.Kerberos.KDCs[0], "--spn", nodetest.NodeSPN), &out, io.Discard)
	var report verify.Report
	if exitStatus(err) != 2 || json.Unmarshal(out.Bytes(), &report) != nil || report.Failed != 1 || report.Verdict.Transaction.Safety != verify.Safe ||
		!slices.Equal(report.Verdict.Kerberos, []string{"kerberos-delegation"}) {
		t.Fatalf("%v\n%s", err, &out)
	}
	var got []string
	for _, r := range report.Results[:4] {
		got = append(got, r.ID+" "+string(r.Status))
	}
	if want := "kerberos-keytab pass, kerberos-spn pass, kerberos-delegation fail, kerberos-login pass"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
