package inspect

import (
	"context"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
)

func TestMissingLoginIsReportedBeforeAnyQuestion(t *testing.T) {
	in := New(Options{Connect: func(context.Context) (storedcode.Conn, error) { return nil, ErrNoLogin }})
	defer in.Close()
	in.SetEnabled(true)
	in.SetLogin(Login{Missing: true})
	if s := in.Status(); s.Mode != Inactive || s.Reason != NoLogin {
		t.Errorf("without a login: %+v", s)
	}
	in.SetLogin(Login{Name: "sluice"})
	if s := in.Status(); s.Mode != Active {
		t.Errorf("with a login: %+v", s)
	}
}
