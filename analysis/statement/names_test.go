package statement

import "testing"

func TestNamesWithAccents(t *testing.T) {
	for created, written := range map[string]string{"Preços": "PRECOS", "acao": "AÇÃO", "Łódź": "lodz", "Straße": "strasse", "café": "cafe\u0301"} {
		n, uses := NewNames([]string{created}, nil), map[string]BackendUse{created: BySPID}
		if !n.Has(toUTF16(written)) || n.Has(toUTF16(written+"s")) {
			t.Errorf("%s must be looked up as %s, but not under another name", created, written)
		}
		if n.IgnoringAccents().WithBackendUses(uses).Searched(toUTF16(written)).Same(Nothing()) {
			t.Errorf("%s is not %s although accents are ignored", written, created)
		}
		if !n.WithBackendUses(uses).Searched(toUTF16(written)).Same(Nothing()) {
			t.Errorf("%s is %s although accents matter", written, created)
		}
	}
}
