package web_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// send returns a response without decompressing it.
func send(t *testing.T, r *http.Request) (code int, header http.Header, body []byte) {
	t.Helper()
	response, err := (&http.Transport{DisableKeepAlives: true, DisableCompression: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, response.Header, body
}

func TestMetricsAreCompressedOnRequest(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config()
	for b := 1; b <= 120; b++ {
		c.Buckets = append(c.Buckets, nodetest.Bucket(fmt.Sprintf("bucket-%03d", b), s, 2, fmt.Sprint("app", b)))
	}
	n := nodetest.Start(t, c)
	for accept, want := range map[string]string{
		"": "", "identity": "", "br, zstd": "", "gzip;q=0": "", "br, gzip ; q=0.000": "", "gzip;q=x": "",
		"gzip": "gzip", "zstd, GZIP;q=0.5, identity;q=0.1": "gzip",
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr("metrics").String()+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept-Encoding", accept)
		code, header, sent := send(t, r)
		if code != http.StatusOK || header.Get("Content-Encoding") != want || header.Get("Vary") != "Accept-Encoding" {
			t.Fatalf("%q: %d %v", accept, code, header)
		}
		text := sent
		if want != "" {
			z, err := gzip.NewReader(bytes.NewReader(sent))
			if err != nil {
				t.Fatal(err)
			}
			if text, err = io.ReadAll(z); err != nil || len(sent) > len(text)/5 {
				t.Errorf("%q: %d bytes for %d: %v", accept, len(sent), len(text), err)
			}
			t.Logf("%d bytes, compressed %d", len(text), len(sent))
		}
		if !bytes.Contains(text, []byte(`proxy_queue_length{bucket_id="bucket-120"} 0`)) {
			t.Errorf("%q: the last bucket is missing from %d bytes", accept, len(text))
		}
	}
}
