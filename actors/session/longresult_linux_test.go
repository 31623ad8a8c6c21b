package session

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// BenchmarkLongResultOverTLS reports the CPU time of an 8 MB result on a node that could buffer it, relative to a
// node that cannot. The two take turns, so other load on the machine affects both. A socket without nonblocking
// writes shows the cost of copying each part for another goroutine.
func BenchmarkLongResultOverTLS(b *testing.B) {
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"nonblocking": func(c net.Conn) net.Conn { return c },
		"copying":     func(c net.Conn) net.Conn { return struct{ net.Conn }{c} },
	} {
		b.Run(name, func(b *testing.B) {
			fetches := [...]func(){longResultOverTLS(b, wrap, true), longResultOverTLS(b, wrap, false)}
			var used [len(fetches)]time.Duration
			for b.Loop() {
				for i, fetch := range fetches {
					before := processCPU(b)
					fetch()
					used[i] += processCPU(b) - before
				}
			}
			b.ReportMetric(float64(used[0])/float64(used[1]), "cpu-ratio")
		})
	}
}

// longResultOverTLS returns a function that fetches the result. Its client does not decrypt, so that most of the
// CPU time is the node's.
func longResultOverTLS(b *testing.B, wrap func(net.Conn) net.Conn, buffers bool) (fetch func()) {
	const recordHeaderSize = 5
	request, _ := sampleExchange()
	info := tds.ServerError{Text: strings.Repeat("x", 2000)}
	body := tds.Done{}.Append(bytes.Repeat(info.Append(nil, tds.V74), 2000), tds.V74)
	response := tds.AppendMessage(nil, tds.PacketReply, 0, 51, tds.DefaultPacketSize, body)
	server := newServer(b, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, _ string) error {
		_, err := c.Conn().Write(response)
		return err
	}))
	n := startNode(b, server.Addr(), func(o *setup) {
		transactionPooled(1)(o)
		o.tls = true
	})
	if !buffers {
		n.srv.clientHost().Unread = nil
	}
	dialed, accepted := tdstest.Pair(b)
	n.srv.Accept(wrap(accepted))
	c, cfg := tdstest.NewClient(dialed), credentials()
	records := bufio.NewReaderSize(c.Conn(), 256<<10)
	cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
	if err := c.Connect(cfg); err != nil {
		b.Fatal(err)
	}
	return func() {
		_, err := c.Conn().Write(request)
		for left := len(response); left > 0 && err == nil; left -= tds.DefaultPacketSize { // each packet has one record
			var header []byte
			if header, err = records.Peek(recordHeaderSize); err == nil {
				_, err = records.Discard(recordHeaderSize + int(binary.BigEndian.Uint16(header[3:])))
			}
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}

func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
