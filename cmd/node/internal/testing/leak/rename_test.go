package leak

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// renamingRelay returns the address of an unencrypted relay to server. It replaces each key
// of the names map by its value in requests, and the reverse in responses. A key and its
// value must have the same length, so that no length in a message changes.
func renamingRelay(t *testing.T, server string, names map[string]string) string {
	t.Helper()
	var there, back []string
	for from, to := range names {
		wideFrom, wideTo := string(tds.AppendUTF16(nil, from)), string(tds.AppendUTF16(nil, to))
		there, back = append(there, wideFrom, wideTo), append(back, wideTo, wideFrom, to, from)
	}
	requests, responses := strings.NewReplacer(there...), strings.NewReplacer(back...)
	var halves sync.WaitGroup
	t.Cleanup(halves.Wait)
	return serveLoopback(t, func(client net.Conn) {
		backend, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		defer backend.Close()
		// The relay ends only when the server has closed, so that its session is gone.
		halves.Go(func() {
			rename(backend, client, requests)
			_ = backend.(*net.TCPConn).CloseWrite()
			_ = backend.SetReadDeadline(time.Now().Add(responseTimeout))
		})
		rename(client, backend, responses)
		_, _ = io.Copy(io.Discard, backend)
	})
}

// rename copies messages, replacing names in them, until either connection fails. It
// keeps their packet boundaries, and also forwards a truncated message.
func rename(to io.Writer, from io.Reader, names *strings.Replacer) {
	for {
		headers, payload, readErr := readPackets(from)
		payload = []byte(names.Replace(string(payload)))
		var out []byte
		for _, h := range headers {
			n := min(int(binary.BigEndian.Uint16(h[2:]))-tds.HeaderSize, len(payload))
			out, payload = append(append(out, h[:]...), payload[:n]...), payload[n:]
		}
		if _, err := to.Write(out); err != nil || readErr != nil {
			return
		}
	}
}

// readPackets reads one message, or as much of it as arrives.
func readPackets(r io.Reader) (headers [][tds.HeaderSize]byte, payload []byte, err error) {
	for {
		var raw [tds.HeaderSize]byte
		if _, err := io.ReadFull(r, raw[:]); err != nil {
			return headers, payload, err
		}
		h, err := tds.ParseHeader(raw[:])
		if err != nil {
			return headers, payload, err
		}
		body := make([]byte, h.Length-tds.HeaderSize)
		n, err := io.ReadFull(r, body)
		headers, payload = append(headers, raw), append(payload, body[:n]...)
		if err != nil || h.Status&tds.StatusEOM != 0 {
			return headers, payload, err
		}
	}
}
