package web

import (
	"compress/gzip"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// gzipWriters are reused because each allocates about 1 MB.
var gzipWriters = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed) // cannot fail, because the compression level is valid
	return z
}}

// compressed compresses the responses of h for clients that accept gzip. h must set Content-Type.
func compressed(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Accept-Encoding")
		if !acceptsGzip(strings.Join(r.Header.Values("Accept-Encoding"), ",")) {
			h(w, r)
			return
		}
		w.Header().Set("Content-Encoding", "gzip")
		z := gzipWriters.Get().(*gzip.Writer)
		z.Reset(w)
		h(gzipResponse{w, z}, r)
		_ = z.Close() // the client may have disconnected
		gzipWriters.Put(z)
	}
}

type gzipResponse struct {
	http.ResponseWriter
	body *gzip.Writer
}

func (g gzipResponse) Write(p []byte) (int, error) { return g.body.Write(p) }

// acceptsGzip reports whether an Accept-Encoding header names gzip with a weight above 0.
func acceptsGzip(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, weight, weighted := strings.Cut(item, ";")
		if strings.TrimSpace(coding) == "gzip" {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return !weighted || err == nil && q > 0
		}
	}
	return false
}
