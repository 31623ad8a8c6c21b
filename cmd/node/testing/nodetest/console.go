package nodetest

import (
	"context"
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// ConsoleConfig is Config with one console login per role, named after the role.
func ConsoleConfig(buckets ...configs.Bucket) *configs.Config {
	c := Config(buckets...)
	for _, r := range []string{configs.RoleStats, configs.RoleOperator, configs.RoleAdmin} {
		c.Admin.Users = append(c.Admin.Users, configs.AdminUser{User: r, Password: Password, Roles: []string{r}})
	}
	return c
}

// Console returns a connection to the node's console.
func (n *Node) Console(t *testing.T, role string) *sql.Conn {
	t.Helper()
	return n.Conn(t, "sluice", "user", role)
}

// Rows returns the rows of a console command, as text by column name.
func Rows(t *testing.T, c *sql.Conn, command string) []map[string]string {
	t.Helper()
	all, err := QueryRows(t.Context(), c, command)
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return all
}

// QueryRows is Rows for commands that may fail.
func QueryRows(ctx context.Context, c *sql.Conn, command string) ([]map[string]string, error) {
	rows, err := c.QueryContext(ctx, command)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	all := []map[string]string{}
	for rows.Next() {
		values, targets := make([]any, len(names)), make([]any, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		row := map[string]string{}
		for i, name := range names {
			row[name] = status.Text(values[i])
		}
		all = append(all, row)
	}
	return all, rows.Err()
}
