package fleetsummary

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/routing"
)

func TestRefusedRedirectSaysThatARestartDoesNotApplyIt(t *testing.T) {
	refusal := routing.RedirectError{{Name: "erp1", From: "b1", To: "b2"}}.Error()
	var s summary
	s.addFailedUpgrade(status.Row{"failed_upgrade": "noon: " + refusal})
	for _, text := range []string{
		s.Advice[0].Remedy,
		fmt.Sprint(status.Health{ReloadRefused: true, ReloadUnconfirmed: true}.Problems()),
		fmt.Sprint(status.Health{Directory: &status.DirectoryHealth{Error: refusal}}.Public().Problems()),
	} {
		if !strings.Contains(text, "a restart does not apply") || strings.Contains(text, "may fail") || strings.Contains(text, "cannot be read") {
			t.Error(text)
		}
	}
}
