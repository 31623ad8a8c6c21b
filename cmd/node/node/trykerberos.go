package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/auth/kerberos"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// TryDelegation tests the SPN of each of a bucket's servers, and that the node may delegate to it.
func TryDelegation(ctx context.Context, c *configs.Config, b configs.EffectiveBucket, a *kerberos.Account) error {
	t, err := BackendTarget(c, b)
	if err != nil {
		return err
	}
	for _, address := range append([]string{t.Address}, t.FailoverAddresses...) {
		spn, err := serverSPN(ctx, t, address)
		if err == nil {
			err = a.CheckDelegation(ctx, spn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func serverSPN(ctx context.Context, t *backend.Target, address string) (string, error) {
	host, _, named := strings.Cut(address, `\`)
	if named { // only SQL Server Browser knows the port
		ctx, cancel := context.WithTimeout(ctx, t.ConnectTimeout)
		defer cancel()
		w, err := backend.Open(ctx, t, address, false)
		if err != nil {
			return "", fmt.Errorf("cannot determine the SPN: %w", err)
		}
		defer w.Close()
		return kerberos.SPN(host, w.RemoteAddr().(*net.TCPAddr).Port), nil
	}
	host, port, _ := net.SplitHostPort(address) // cannot fail: the configuration was validated
	n, err := strconv.Atoi(port)
	return kerberos.SPN(host, n), err
}
