package fetch

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOversizedPageIsAnError(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxPage+1))
	}))
	defer s.Close()
	if page, err := Page(t.Context(), s.Client(), s.URL); !errors.As(err, new(*http.MaxBytesError)) {
		t.Errorf("got %d bytes and error %v", len(page), err)
	}
}
