package rig

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// HomeName returns the bucket name of Options.Homes[i].
func HomeName(i int) string { return fmt.Sprintf("home-%d", i+1) }

// AddHome starts a server with a tenant's database, and adds it to Homes. The caller closes it.
func (o *Options) AddHome(database string) (*Server, error) {
	srv, err := sandbox.Start(sandbox.Options{
		Addr: net.JoinHostPort(o.Network.Server(), "0"), Databases: []string{database},
		Logins: map[string]sandbox.Login{User: {Password: Password}}, Encryption: sandbox.EncryptionOff,
	})
	if err != nil {
		return nil, err
	}
	addr := srv.Addr().(*net.TCPAddr)
	s := &Server{Server: srv, Name: HomeName(len(o.Homes)), host: addr.IP.String(), port: addr.Port}
	o.Homes = append(o.Homes, Address{s.host, s.port, database})
	return s, nil
}

// MapTenant rewrites the node's configuration so that the movable tenant is routed to
// Options.Homes[home]. It does not reload the node.
func (n *Node) MapTenant(home int) error {
	n.home = home
	return n.cluster.writeConfig(n)
}

// consoleTimeout is the HTTP timeout of Console. It must exceed the time that a console command
// waits for unresponsive nodes.
const consoleTimeout = 20 * time.Second

// Console runs a console command on the node, with Options.AdminToken.
func (n *Node) Console(ctx context.Context, command string) error {
	if err := Console(ctx, n.Addr(n.Ports.Health), n.cluster.opts.AdminToken, command); err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	return nil
}

// Console runs a console command at the address of a node's health port.
func Console(ctx context.Context, address, token, command string) error {
	_, err := request(ctx, http.MethodPost, "http://"+address+"/debug/console", token, command)
	return err
}

// ConsoleRows runs a console command that returns one table, and decodes its rows.
func ConsoleRows[Row any](ctx context.Context, address, token, command string) ([]Row, error) {
	var rows []Row
	err := ConsoleTables(ctx, address, token, command, &rows)
	return rows, err
}

// ConsoleTables runs a batch of console commands, and decodes each table into a pointer to a slice of rows.
func ConsoleTables(ctx context.Context, address, token, batch string, tables ...any) error {
	body, err := request(ctx, http.MethodPost, "http://"+address+"/debug/console?format=json", token, batch)
	if err != nil {
		return err
	}
	var results []json.RawMessage
	if err := json.Unmarshal(body, &results); err != nil {
		return err
	}
	for i := range min(len(results), len(tables)) {
		if err := json.Unmarshal(results[i], tables[i]); err != nil {
			return err
		}
	}
	return nil
}

// Report returns the fleet's readiness report, as "sluice report" prints it or as JSON.
func Report(ctx context.Context, address, token, format string) ([]byte, error) {
	return request(ctx, http.MethodGet, "http://"+address+"/debug/report?format="+format, token, "")
}

func request(ctx context.Context, method, url, token, command string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(command))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := (&http.Client{Timeout: consoleTimeout, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	const maxBody = 16 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %.4096s", resp.Status, strings.TrimSpace(string(body)))
	}
	return body, err
}
