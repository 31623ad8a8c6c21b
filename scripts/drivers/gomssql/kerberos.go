package main

import (
	"context"
	"database/sql"
	"net/url"
	"os"
	"strconv"
	"strings"

	_ "github.com/microsoft/go-mssqldb/integratedauth/krb5"
)

// loginKerberos logs in TDS_KERBEROS times with the tickets in KRB5CCNAME, and
// returns the login names.
func loginKerberos(ctx context.Context, e endpoint) (string, error) {
	logins, err := strconv.Atoi(os.Getenv("TDS_KERBEROS"))
	if err != nil {
		return "", skipError{"TDS_KERBEROS is not set"}
	}
	dsn := e.dsn(func(u *url.URL, q url.Values) {
		u.User = nil
		q.Set("authenticator", "krb5")
		q.Set("krb5-dnslookupkdc", "false")
		q.Set("krb5-credcachefile", strings.TrimPrefix(os.Getenv("KRB5CCNAME"), "FILE:"))
	})
	names := make([]string, logins)
	for i := range names {
		names[i], err = withConn(ctx, dsn, func(c *sql.Conn) (name string, err error) {
			err = c.QueryRowContext(ctx, "SELECT SUSER_SNAME()").Scan(&name)
			return name, err
		})
		if err != nil {
			return "", err
		}
	}
	return strings.Join(names, " "), nil
}
