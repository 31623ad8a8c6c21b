package node_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// signModules makes sys.crypt_properties list the modules of app1 whose names begin with "signed". The embedded server has
// no signatures.
func signModules(s *sandbox.Server) {
	view := regexp.MustCompile(`\[app1\]\.sys\.crypt_properties`)
	s.SetRequestFault(sandbox.RequestFault{Match: view.MatchString, Rewrite: func(text string) string {
		return view.ReplaceAllString(text, "(SELECT 1 AS class, object_id AS major_id FROM app1.sys.objects WHERE name LIKE ''signed%'')")
	}})
}

// A signature can give a module VIEW SERVER STATE, so its count of users is wrong even if the caller lacks that permission.
func TestSignedModuleCannotCountUsers(t *testing.T) {
	for name, tt := range map[string]struct {
		schema          []string
		refused, served []string
	}{
		"procedure and trigger": {
			schema: []string{
				"CREATE PROC signed_users AS " + countDesks, "CREATE PROC users AS " + countDesks, "CREATE PROC signed_other AS SELECT 1",
				"CREATE PROC close_month AS EXEC signed_users", "CREATE TABLE closings (n int)",
				"CREATE TRIGGER signed_check ON closings AFTER INSERT AS IF (" + countDesks + ") > 1 ROLLBACK",
			},
			refused: []string{"EXEC signed_users", "EXEC close_month", "INSERT closings VALUES (1)"},
			served:  []string{"EXEC users", "EXEC signed_other", countDesks},
		},
		"function": {
			schema:  []string{"CREATE FUNCTION signed_count() RETURNS int AS BEGIN RETURN (" + countDesks + ") END"},
			refused: []string{"SELECT dbo.signed_count()"},
			served:  []string{"SELECT COUNT(*) FROM sys.objects"},
		},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			r := newViewsRig(t, configs.PoolingTransaction, tt.schema...)
			reader := r.connect(1) // its login reads the code
			run(t, reader, "BEGIN TRAN COMMIT")
			all := strings.Join(append(tt.refused, tt.served...), "; ")
			run(t, r.connect(2, asExecuteOnly), all)

			signModules(r.server)
			testwait.Pause(t.Context(), time.Minute)
			run(t, reader, "BEGIN TRAN COMMIT")
			for _, text := range tt.refused {
				r.refused(r.connect(2, asExecuteOnly), text, refusal.SessionList)
			}
			for _, text := range tt.served {
				run(t, r.connect(2, asExecuteOnly), text)
			}
		}))
	}
}
