package command

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestCheckListsUnreadableCode(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		"sa": {Password: nodetest.Password}, "plain": {Password: nodetest.Password, ExecuteOnly: true},
	}})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	for _, text := range []string{
		"CREATE TABLE t (a int)", "CREATE TRIGGER Audit ON t WITH ENCRYPTION AFTER INSERT AS RETURN", "CREATE PROC plain AS RETURN",
		"CREATE PROC trusted WITH ENCRYPTION AS RETURN", "CREATE VIEW Prices WITH ENCRYPTION AS SELECT a FROM t",
		"CREATE TRIGGER Changes ON DATABASE WITH ENCRYPTION FOR CREATE_TABLE AS RETURN", "CREATE TRIGGER rds_own ON DATABASE WITH ENCRYPTION FOR DROP_TABLE AS RETURN",
	} {
		if _, err := direct.ExecContext(t.Context(), text); err != nil {
			t.Fatal(text, err)
		}
	}
	const listed = `names: "Changes", "app1.dbo.Audit", "app1.dbo.Prices"; create the modules without WITH ENCRYPTION`
	for _, c := range []struct {
		user      string
		databases []string
		pooling   configs.PoolingMode
		want      string
	}{
		{"sa", []string{"app1"}, configs.PoolingTransaction, listed},
		{"sa", nil, configs.PoolingObserve, listed},
		{"plain", []string{"app1"}, configs.PoolingTransaction, `"plain" cannot read the definitions in ["app1"]; ` + costOfHiddenCode},
		{"", []string{"app1"}, configs.PoolingTransaction, "it has no username with which to read stored code; " + costOfHiddenCode},
		{"", []string{"app1"}, configs.PoolingSession, ""},
		{"sa", []string{"app1"}, configs.PoolingSession, ""},
	} {
		cfg := nodetest.Config(nodetest.Bucket("b", s, 5, c.databases...))
		cfg.Proxy.Pooling, cfg.Pool.StatelessProcedures = c.pooling, "dbo.trusted"
		cfg.Buckets[0].Username, cfg.Buckets[0].Password = c.user, nodetest.Password
		if c.user == "" {
			cfg.Buckets[0].Password = ""
		}
		var out strings.Builder
		err := check(t.Context(), cfg, true, false, &out)
		if err != nil || !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), "Audit") != (c.want == listed) {
			t.Errorf("%+v: %v\n%s", c, err, &out)
		}
		if got, want := strings.Contains(out.String(), costOfHiddenCode), strings.Contains(c.want, costOfHiddenCode); got != want {
			t.Errorf("%+v: the cost is named: %v", c, got)
		}
	}
}
