package sandbox

import (
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestProducts(t *testing.T) {
	for name, want := range map[string]struct {
		major                                         byte
		version, use, level, context, cancelled, next string
	}{
		"2022":  {16, "[16.0.4135.4 3 Microsoft SQL Server 2022]", "[app2]", "[4]", "[<nil>]", "!254", "254"},
		"2025":  {17, "[17.0.5035.5 3 Microsoft SQL Server 2025]", "[app2]", "[4]", "[<nil>]", "", ""},
		"azure": {12, "[12.0.2000.8 5 Microsoft SQL Azure (RTM)]", "ERR:40508", "[2]", "[16]", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			product, err := ParseProduct(name)
			if err != nil {
				t.Fatal(err)
			}
			s := start(t, Options{Product: product, Databases: []string{"app1", "app2"}})
			if got := dial(t, s).preLogin(tds.EncryptNotSupported).Version.Major; got != want.major {
				t.Errorf("version %d in PRELOGIN, want %d", got, want.major)
			}
			c := connect(t, s, tds.Login7{Features: []tds.Feature{{ID: tds.FeatureSessionRecovery}}})
			check := func(what, got, want string) {
				t.Helper()
				if got != want {
					t.Errorf("%s: %q, want %q", what, got, want)
				}
			}
			c.sendBatch("WAITFOR DELAY '01:00'", 0)
			c.attention()
			check("cancelled request", reportedStates(t, c.readResponse()), want.cancelled)
			check("acknowledgement", formatResponse(c.readResponse()), "DONE:20/fd/0")
			check("next request", reportedStates(t, c.batch("SELECT 1")), want.next)
			check("request after that", reportedStates(t, c.batch("SELECT 1")), "")

			check("version", formatRows(c.batch("SELECT SERVERPROPERTY('ProductVersion'), SERVERPROPERTY('EngineEdition'), LEFT(@@VERSION, 25)")), want.version)
			check("context", formatRows(c.batch("SELECT DATALENGTH(CONTEXT_INFO())")), want.context)
			check("USE of the current database", formatRows(c.batch("USE APP1 SELECT DB_NAME()")), "[app1]")
			check("USE", formatRows(c.batch("USE app2 SELECT DB_NAME()")), want.use)
			c.batch("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
			c.sendBatch("SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID", tds.StatusReset)
			check("level after a reset", formatRows(c.readResponse()), want.level)
		})
	}
	if _, err := ParseProduct("2019"); !errors.Is(err, ErrOptions) {
		t.Errorf("unknown name: %v", err)
	}
	if _, err := Start(Options{Product: AzureSQL + 1}); !errors.Is(err, ErrOptions) {
		t.Errorf("unknown product: %v", err)
	}
}
