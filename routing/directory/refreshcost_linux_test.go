package directory

import (
	"encoding/binary"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// BenchmarkRefresh measures a periodic read of 300,000 names that have not changed.
func BenchmarkRefresh(b *testing.B) {
	b.Run("file", func(b *testing.B) {
		c, text := largeDirectory(b)
		write(b, c.Directory.File, string(text))
		measureRefresh(b, c, len(text))
	})
	b.Run("query", func(b *testing.B) {
		c, text := largeDirectory(b)
		response := catalogResponse(string(text))
		c.Directory = catalogConfig(b, replayingCatalog(b, response), "x").Directory
		measureRefresh(b, c, len(response))
	})
}

func measureRefresh(b *testing.B, c *configs.Config, sourceBytes int) {
	var s *State
	refresh := func() {
		next, err := s.Next(b.Context(), c)
		if err != nil {
			b.Fatal(err)
		}
		if next.Err != nil || next.Mapping.Len() != 300_000 {
			b.Fatalf("read %d names: %v", next.Mapping.Len(), next.Err)
		}
		next.Commit(s, slog.New(slog.DiscardHandler))
		s = next
	}
	refresh()
	runtime.GC()
	b.ReportAllocs()
	before := processCPUTime(b)
	for b.Loop() {
		refresh()
	}
	b.ReportMetric((processCPUTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
	b.ReportMetric(float64(sourceBytes)/1e6, "source-MB/op")
}

func processCPUTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// catalogResponse converts ASCII lines of two cells into the packets of a result with two nvarchar columns.
func catalogResponse(csv string) []byte {
	nvarchar := tds.TypeInfo{ID: tds.TypeNVarChar, Size: 256}
	tokens := tds.AppendColMetadata(nil, []tds.Column{{Name: "name", Type: nvarchar}, {Name: "bucket", Type: nvarchar}}, tds.V74)
	for line := range strings.FieldsSeq(csv) {
		tokens = append(tokens, byte(tds.TokenRow))
		for cell := range strings.SplitSeq(line, ",") {
			tokens = binary.LittleEndian.AppendUint16(tokens, uint16(2*len(cell)))
			for _, letter := range []byte(cell) {
				tokens = append(tokens, letter, 0)
			}
		}
	}
	tokens = tds.Done{CurCmd: tds.CurCmdSelect}.Append(tokens, tds.V74)
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tokens)
}

// replayingCatalog starts a server that answers a query with the given packets, so that it uses almost no CPU time.
func replayingCatalog(b *testing.B, response []byte) net.Addr {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	tdstest.NewServerOn(b, l, tdstest.Script{
		tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptNotSupported}), tdstest.LoginOK(),
		tdstest.Expect(tds.PacketSQLBatch, nil), tdstest.SendRaw(response), tdstest.Serve(nil),
	})
	return l.Addr()
}
