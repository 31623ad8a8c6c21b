package storedcode

import (
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
)

func TestAnalysisOfLogonTriggers(t *testing.T) {
	const header = "CREATE TRIGGER gate ON ALL SERVER WITH EXECUTE AS 'sa' FOR LOGON AS "
	for body, want := range map[string]struct {
		readsHost bool
		stored    statement.LoginValues
	}{
		"IF APP_NAME() = 'Excel' ROLLBACK": {},
		"SET CONTEXT_INFO 0xAB":            {},
		"IF (SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE original_login_name = ORIGINAL_LOGIN()) > 3 ROLLBACK": {},

		"IF Host_Name() = 'LAPTOP' ROLLBACK": {readsHost: true},
		"IF EXISTS (SELECT 1 FROM sys.sysprocesses WHERE spid = @@SPID AND hostname = 'LAPTOP') ROLLBACK": {readsHost: true},
		"EXEC audit.dbo.check_login":                 {readsHost: true},
		"IF [dbo].[is allowed] () = 0 ROLLBACK":      {readsHost: true},
		"IF EXISTS (SELECT 1 FROM refused) ROLLBACK": {readsHost: true},

		"DECLARE @h sysname = HOST_NAME() EXEC sp_set_session_context N'host', @h":           {true, statement.LoginHostName},
		"DECLARE @a varbinary(128) = CAST(APP_NAME() AS varbinary(128)) SET CONTEXT_INFO @a": {stored: statement.LoginAppName},
	} {
		if reads, stored := mayReadHostName(header+body), storedLoginValues(header+body); reads != want.readsHost || stored != want.stored {
			t.Errorf("%s: may read the host name: %v; stores %v", body, reads, stored)
		}
	}
	if !mayReadHostName("") {
		t.Error("an encrypted trigger counts as harmless")
	}
}
